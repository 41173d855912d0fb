import DequeModule
import Dispatch
import Synchronization

/// A few threads for blocking or long work; more work than threads waits in order.
///
/// Each worker is a serial queue, which always gets a thread. A concurrent queue would share one thread per processor with all tasks of
/// the process, so a commit and a snapshot could together keep a node from answering HTTP requests.
final class BoundedExecutor: Sendable {
    private struct State {
        var waiting = Deque<@Sendable () -> Void>()
        var idle: [DispatchQueue]
    }
    private let state: Mutex<State>

    init(label: String, width: Int) { state = Mutex(State(idle: (0..<width).map { _ in DispatchQueue(label: label) })) }

    func run(_ body: @escaping @Sendable () -> Void) {
        let worker = state.withLock { state in
            state.waiting.append(body)
            return state.idle.popLast()
        }
        guard let worker else { return }
        worker.async { [self] in
            while let body = next(for: worker) { body() }
        }
    }

    private func next(for worker: DispatchQueue) -> (@Sendable () -> Void)? {
        state.withLock { state in
            if let body = state.waiting.popFirst() { return body }
            state.idle.append(worker)
            return nil
        }
    }
}
