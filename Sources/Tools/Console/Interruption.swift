import Foundation
import Synchronization

/// What Ctrl-C (SIGINT) or SIGTERM does to a `put` or `get`: half-written local files are taken away,
/// one line says what is left, and the program ends by that signal, as shells expect.
package enum Interruption {
    private struct State {
        var isWatching = false
        var operation = ""
        var left = ""
        var parts: Set<String> = []
    }

    private static let state = Mutex(State())

    /// From here on; `left` says what an interrupted command leaves behind.
    package static func watch(_ operation: String, left: String) {
        let isFirst = state.withLock { state in
            defer { state.isWatching = true }
            (state.operation, state.left) = (operation, left)
            return !state.isWatching
        }
        if isFirst { Signals.watch([SIGINT, SIGTERM]) { end($0) } }
    }

    /// Replaces what an interrupted command says that it leaves behind.
    package static func leaves(_ left: String) { state.withLock { $0.left = left } }

    /// Creates a temporary file that an interruption removes, under the lock so that no signal comes in between. Returns as open(2).
    package static func create(part: String) -> Int32 {
        let (file, problem): (Int32, Int32) = state.withLock { state in
            state.parts.insert(part)
            return (open(part, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode_t(0o600)), errno)
        }
        errno = problem
        return file
    }

    package static func end(part: String) { state.withLock { _ = $0.parts.remove(part) } }

    /// Ends the program after `delay`, unless the returned function is called first. `limit` is the command's `--timeout`.
    /// It is no task, because a blocked command can occupy the only thread that runs tasks.
    package static func enforce(_ limit: Duration, after delay: Duration, _ operation: String) -> () -> Void {
        let timer = DispatchWorkItem { end(operation, "not done within \(Show.figure(limit / .seconds(1))) s (--timeout)") }
        DispatchQueue.global().asyncAfter(deadline: .now() + delay / .seconds(1), execute: timer)
        return timer.cancel
    }

    /// Ends the program at once with a line of its own, exit code 1; nothing half-written is left.
    package static func end(_ operation: String, _ cause: String) -> Never {
        state.withLock { state in
            for part in state.parts { unlink(part) }
            let left = state.left.isEmpty ? "" : "; \(state.left)"
            Terminal.error((Terminal.errorIsTerminal ? "\r\u{1b}[K" : "") + "atoll: \(operation): \(cause)\(left)")
            Exit.now(1)
        }
    }

    private static func end(_ number: Int32) {
        // Held to the end: no new part is begun meanwhile.
        state.withLock { state in
            for part in state.parts { unlink(part) }
            Terminal.error((Terminal.errorIsTerminal ? "\r\u{1b}[K" : "") + "atoll: \(state.operation): interrupted; \(state.left)")
            Signals.end(by: number)
        }
    }
}
