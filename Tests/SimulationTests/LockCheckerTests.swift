import FileAPI
import Testing

@testable import Simulation

@Suite struct LockCheckerTests {
    private func check(_ holds: [(Int, Int64, Int64)]) -> String? {
        LockChecker.check(holds.map { LockHold(client: $0.0, from: $0.1 * 1_000_000, until: $0.2 * 1_000_000) })
    }

    @Test func oneHolderAtATime() {
        #expect(check([]) == nil)
        #expect(check([(1, 0, 10), (2, 10, 20), (1, 25, 30)]) == nil)
        // In whatever order they were recorded.
        #expect(check([(1, 25, 30), (2, 10, 20), (1, 0, 10)]) == nil)
        #expect(check([(1, 0, 10), (2, 9, 20)])?.contains("client 2 held 0..<end alone from 9") == true)
        // A long hold covers those that begin within it, not only the next one.
        #expect(check([(1, 0, 100), (2, 100, 110), (3, 105, 106)]) != nil)
        #expect(check([(1, 0, 100), (2, 0, 1)]) != nil)
    }
}

/// A lock may be refused only where somebody may have held what is in its way.
@Suite struct LockClaimsTests {
    private static let whole = LockJob.Ask(range: LockJob.wholeFile, exclusive: true)
    private static let front = LockJob.Ask(range: LockRange(start: 0, length: 10), exclusive: false)
    private static let back = LockJob.Ask(range: LockRange(start: 10, length: 5), exclusive: true)
    private static let second: Int64 = 1_000_000_000

    /// Client 1 asks at 10, is told at 20 that it has given back (or is gone); client 2 asks at `from` and is refused.
    private func refuse(_ ask: LockJob.Ask, from: Int64, first: LockJob.Ask = whole, isLeft: Bool? = nil, calmSince: Int64 = 0) -> Bool {
        var claims = LockClaims()
        claims.asks(1, first, at: 10)
        if let isLeft, from > 20 { claims.end(1, isLeft: isLeft, at: 20) }
        claims.asks(2, ask, at: from)
        if let isLeft, from <= 20 { claims.end(1, isLeft: isLeft, at: 20) }
        return claims.refuse(2, calmSince: calmSince) == nil
    }

    @Test func whoMayHoldItExplainsARefusal() {
        #expect(refuse(Self.whole, from: 15), "it was not told yet whether it has it")
        #expect(refuse(Self.whole, from: 20, isLeft: false), "it gave it back while the other asked")
        #expect(!refuse(Self.whole, from: 21, isLeft: false), "it had given it back")
        #expect(refuse(Self.front, from: 15) && !refuse(Self.front, from: 15, first: Self.front), "shared ones go together")
        #expect(!refuse(Self.back, from: 15, first: Self.front), "they do not meet")
    }

    @Test func whatWasLeftEndsWithItsLease() {
        #expect(refuse(Self.whole, from: 60 * Self.second, isLeft: true))
        #expect(!refuse(Self.whole, from: 121 * Self.second, isLeft: true))
        #expect(refuse(Self.whole, from: 121 * Self.second, isLeft: true, calmSince: 2 * Self.second), "a new leader gives a whole lease")
    }

    /// What a client has itself is not in its way, but what it had before it lost its session may be.
    @Test func ownLocksExplainNothing() {
        var claims = LockClaims()
        claims.asks(1, Self.front, at: 1)
        claims.asks(1, Self.whole, at: 2)
        #expect(claims.refuse(1, calmSince: 0) == Self.whole)
        claims.end(1, isLeft: true, at: 3)
        claims.asks(1, Self.whole, at: 4)
        #expect(claims.refuse(1, calmSince: 0) == nil)
        #expect(claims.held == 1, "of what is over the last moment is kept")
    }
}
