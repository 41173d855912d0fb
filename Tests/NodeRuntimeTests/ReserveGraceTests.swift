import Testing

@testable import NodeRuntime

@Suite struct ReserveGraceTests {
    @Test func aShortageAdmitsWritesForAWhileAndUpToAQuarterOfTheReserve() {
        let (grace, start) = (ReserveGrace(reserveBytes: 400), ContinuousClock.now)
        #expect(grace.admit(10, free: 10, now: start) == .admitted)
        #expect(grace.admit(60, free: 0, now: start) == .firstOfShortage)
        #expect(grace.admit(40, free: 0, now: start + .seconds(1)) == .admitted)
        #expect(grace.admit(1, free: 0, now: start + .seconds(2)) == .refused)

        #expect(grace.admit(1, free: 1, now: start + .seconds(3)) == .admitted)
        #expect(grace.admit(1, free: 0, now: start + .seconds(4)) == .firstOfShortage)
        #expect(grace.admit(1, free: 0, now: start + .seconds(4) + ReserveGrace.duration) == .refused)
    }
}
