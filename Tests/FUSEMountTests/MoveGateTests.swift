import Synchronization
import Testing

@testable import FUSEMount

@Suite struct MoveGateTests {
    private final class Counter: Sendable {
        let value = Mutex(0)
    }

    let gate = MoveGate()

    private func pass(_ ticks: Int) { for _ in 0...ticks { gate.tick() } }

    @Test func retriesLastWhileARequestIsInFlight() async throws {
        await gate.beginRetry(of: 7)
        let lookup = try #require(gate.begin(.lookup, of: 7))
        await gate.beginRetry(of: 8)
        pass(MoveGate.idleTicks)
        gate.end(try #require(gate.begin(.open, of: 8)), isStale: false)
        gate.end(lookup, isStale: false)
        #expect(gate.hasRetries)
        pass(MoveGate.idleTicks)
        #expect(!gate.hasRetries)
    }

    @Test func aRetryThatNeverEndsExpires() async {
        await gate.beginRetry(of: 7)
        _ = gate.begin(.lookup, of: 7)
        pass(MoveGate.longestTicks)
        #expect(!gate.hasRetries)
    }

    @Test(arguments: [Int32(0), 7]) func anOpenEndsOnlyTheRetryOfAKnownThread(thread: Int32) async throws {
        await gate.beginRetry(of: thread)
        #expect(gate.begin(.open, of: 8) == nil)
        gate.end(try #require(gate.begin(.open, of: thread)), isStale: false)
        #expect(gate.hasRetries == (thread == 0))
    }

    @Test func anEarlierOpenDoesNotEndALaterRetry() async throws {
        await gate.beginRetry(of: 7)
        let open = try #require(gate.begin(.open, of: 7))
        gate.end(try #require(gate.begin(.lookup, of: 7)), isStale: true)
        await gate.beginRetry(of: 7)
        gate.end(open, isStale: false)
        #expect(gate.hasRetries)
    }

    @Test func movesAndRetriesNeverOverlap() async {
        let version = Counter()
        await withTaskGroup(of: Void.self) { group in
            group.addTask { for _ in 0..<2_000 { await gate.moving { version.value.withLock { $0 += 1 } } } }
            for thread: Int32 in 1...4 {
                group.addTask {
                    for _ in 0..<2_000 {
                        await gate.beginRetry(of: thread)
                        let before = version.value.withLock { $0 }
                        await Task.yield()
                        #expect(version.value.withLock { $0 } == before)
                        if let open = gate.begin(.open, of: thread) { gate.end(open, isStale: false) }
                    }
                }
            }
        }
    }
}
