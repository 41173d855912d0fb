import Dispatch
import Synchronization

/// Writes log lines on a queue of its own, so that a log file on a hung disk, or a full pipe, blocks no caller.
///
/// Lines that would exceed `limitBytes` of waiting text are dropped. The next line that fits is preceded by their count.
package final class BackgroundLogStream: TextOutputStream, Sendable {
    private struct Backlog: Sendable {
        var bytes = 0
        var droppedLines = 0
    }

    private let queue = DispatchQueue(label: "atoll.log")
    private let backlog = Mutex(Backlog())
    private let limitBytes: Int
    private let output: @Sendable (String) -> Void

    package init(limitBytes: Int = 1 << 20, output: @escaping @Sendable (String) -> Void) {
        self.limitBytes = limitBytes
        self.output = output
    }

    package func write(_ line: String) {
        let size = line.utf8.count
        guard let dropped = reserve(size) else { return }
        queue.async {
            if dropped > 0 { self.output("atoll: dropped \(dropped) log lines because the log could not be written fast enough\n") }
            self.output(line)
            self.backlog.withLock { $0.bytes -= size }
        }
    }

    /// Waits until the accepted lines are written, or the timeout passes.
    package func flush(timeoutSeconds: Int) {
        let written = DispatchSemaphore(value: 0)
        queue.async { _ = written.signal() }
        _ = written.wait(timeout: DispatchTime.now() + DispatchTimeInterval.seconds(timeoutSeconds))
    }

    /// Returns the number of lines dropped since the last accepted one, or nil if this line does not fit.
    private func reserve(_ size: Int) -> Int? {
        let limit = limitBytes
        return backlog.withLock { state -> Int? in
            guard state.bytes + size <= limit else {
                state.droppedLines += 1
                return nil
            }
            let dropped = state.droppedLines
            state.bytes += size
            state.droppedLines = 0
            return dropped
        }
    }
}
