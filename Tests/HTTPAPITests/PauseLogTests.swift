import Testing

@testable import HTTPAPI

@Suite struct PauseLogTests {
    private let origin = ContinuousClock.now

    private func log(ticks: some Sequence<Int>) -> PauseLog {
        var log = PauseLog(at: origin)
        for second in ticks { log.tick(at: origin + .seconds(second)) }
        return log
    }

    @Test func regularTicksAreNoPause() { #expect(log(ticks: 1...100).longest(since: origin) == .zero) }

    @Test(arguments: [(0, 40), (31, 10), (36, 6), (41, 6), (50, 0)]) func onlyTheTimeSinceTheStartCounts(start: Int, longest: Int) {
        #expect(log(ticks: [1, 41, 42, 48, 49, 50]).longest(since: origin + .seconds(start)) == .seconds(longest))
    }

    @Test(arguments: [([1, 41], 1), ([1, 41, 42], 1), ([1, 41, 42, 43], 43)])
    func aRequestJustAfterAPauseMayHaveArrivedAtItsStart(ticks: [Int], arrival: Int) {
        #expect(log(ticks: ticks).earliestArrival == origin + .seconds(arrival))
    }

    @Test func aFullLogForgetsNoPause() {
        let lengths = Array((3...200).reversed())
        let ends = lengths.indices.map { lengths[...$0].reduce(0, +) }
        let log = log(ticks: ends)
        for (end, length) in zip(ends, lengths) { #expect(log.longest(since: origin + .seconds(end - length)) >= .seconds(length)) }
    }
}
