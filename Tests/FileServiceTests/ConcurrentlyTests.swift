import FileService
import Synchronization
import Testing

@Suite struct ConcurrentlyTests {
    private struct Failure: Error {}

    private final class Calls: Sendable {
        let counts = Mutex((started: 0, inFlight: 0, peak: 0))

        func run(for duration: Duration) async {
            counts.withLock { $0 = ($0.started + 1, $0.inFlight + 1, max($0.peak, $0.inFlight + 1)) }
            try? await Task.sleep(for: duration)
            counts.withLock { $0.inFlight -= 1 }
        }
    }

    @Test func resultsKeepTheirOrderAndCallsStayWithinTheWidth() async {
        let calls = Calls()
        let expected: [Int?] = (0..<20).map { $0.isMultiple(of: 2) ? nil : $0 }
        let results = await (0..<20).concurrently(width: 4) { index in
            await calls.run(for: .milliseconds(index * 7 % 5))
            return expected[index]
        }
        #expect(results == expected)
        #expect(calls.counts.withLock { $0.peak } <= 4)
    }

    @Test(.timeLimit(.minutes(1))) func aFailureCancelsTheOtherCallsAndStartsNoMore() async {
        let calls = Calls()
        await #expect(throws: Failure.self) {
            try await (0..<20).concurrently(width: 4) { index in
                if index == 2 { throw Failure() }
                await calls.run(for: .seconds(3_600))
            }
        }
        #expect(calls.counts.withLock { $0.started } == 3)
    }

    @Test(.timeLimit(.minutes(1))) func cancellationSkipsNoElement() async {
        let calls = Calls()
        let task = Task { await (0..<20).concurrently(width: 2) { _ in await calls.run(for: .seconds(3_600)) } }
        task.cancel()
        #expect(await task.value.count == 20)
    }
}
