import Console
import Synchronization

/// Writes the conflicts of a mount's commits to its log, and keeps the lines until a client takes them. A background commit has no
/// caller that could receive its receipt.
final class ConflictNotices: Sendable {
    private static let capacity = 100

    private struct State {
        var lines: [String] = []
        var dropped = 0
    }

    private let state = Mutex(State())

    func report(_ text: String) {
        let line = MountNotice.conflict.line(text)
        Terminal.error(line)
        state.withLock { state in
            state.lines.append(line)
            guard state.lines.count > Self.capacity else { return }
            state.lines.removeFirst()
            state.dropped += 1
        }
    }

    /// The lines that no client has taken yet, oldest first, and the number of older ones that did not fit.
    func take() -> (lines: [String], dropped: Int) {
        let taken = state.withLock { exchange(&$0, with: State()) }
        return (taken.lines, taken.dropped)
    }
}
