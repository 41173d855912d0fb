import Testing

@testable import FUSEMount

@Suite struct RequestPollingTests {
    private func polls(_ threads: [UInt32], isIdle: Bool = true, _ polling: inout RequestPolling) -> Int {
        threads.count { polling.shouldPoll(after: $0, isIdle: isIdle) }
    }

    @Test func onlyASingleCallerThatHasItsRepliesIsPolledFor() {
        var polling = RequestPolling()
        #expect(polls((0..<100).map { 1 + $0 / 4 % 2 }, &polling) == 0)
        #expect(polls(Array(repeating: 0, count: 100), &polling) == 0)
        #expect(polls(Array(repeating: 7, count: 100), isIdle: false, &polling) == 0)
        #expect(polls([7, 0, 7], &polling) == 3)
        #expect(polls([8, 7], &polling) == 0)
    }

    @Test func aSlowCallerIsSeldomPolledFor() {
        var polling = RequestPolling()
        _ = polls(Array(repeating: 7, count: RequestPolling.streakNeeded), &polling)
        var count = 0
        for _ in 0..<100 where polling.shouldPoll(after: 7, isIdle: true) {
            polling.didFindNothing()
            count += 1
        }
        #expect(count == 100 / (RequestPolling.penalty + 1))
    }
}
