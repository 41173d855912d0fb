import Dispatch
import Synchronization
import Testing

@testable import NodeRuntime

@Suite struct BackgroundLogStreamTests {
    private final class Lines: Sendable { let value = Mutex<[String]>([]) }

    @Test func aBlockedLogBlocksNoCallerAndReportsDroppedLines() {
        let gate = DispatchSemaphore(value: 0)
        let lines = Lines()
        let stream = BackgroundLogStream(limitBytes: 8) { line in
            if line == "one\n" { _ = gate.wait(timeout: DispatchTime.now() + DispatchTimeInterval.seconds(60)) }
            lines.value.withLock { $0.append(line) }
        }
        for line in ["one\n", "two\n", "three\n", "four\n"] { stream.write(line) }
        stream.flush(timeoutSeconds: 0)
        let whileBlocked: [String] = lines.value.withLock { $0 }
        #expect(whileBlocked.isEmpty)

        gate.signal()
        stream.flush(timeoutSeconds: 60)
        stream.write("five\n")
        stream.flush(timeoutSeconds: 60)
        let written: [String] = lines.value.withLock { $0 }
        let notice = "atoll: dropped 2 log lines because the log could not be written fast enough\n"
        #expect(written == ["one\n", "two\n", notice, "five\n"])
    }
}
