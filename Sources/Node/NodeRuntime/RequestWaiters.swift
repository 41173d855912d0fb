import FileAPI
import NIOCore
import NodeCore
import Primitives
import Synchronization

/// The front ends' calls that await the core's reply. Each is resumed once.
final class RequestWaiters: Sendable {
    private struct State {
        var waiting: [RequestID: @Sendable (Reply) -> Void] = [:]
        var next: UInt64 = 1
    }
    private let state = Mutex(State())

    var isEmpty: Bool { state.withLock { $0.waiting.isEmpty } }

    /// Posts what `make` builds for a new request id, and waits for its reply. A cancelled task is
    /// told to the core, which answers then.
    func ask(_ post: @escaping @Sendable (Event) -> Void, _ make: (RequestID) -> Event) async -> Reply {
        let id = next()
        let event = make(id)
        return await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                state.withLock { $0.waiting[id] = { continuation.resume(returning: $0) } }
                post(event)
            }
        } onCancel: {
            post(.abandoned(id))
        }
    }

    /// The same without a task: `then` is called on the core's loop, and must not block.
    func ask(_ post: (Event) -> Void, _ make: (RequestID) -> Event, then: @escaping @Sendable (Reply) -> Void) -> RequestID {
        let id = next()
        state.withLock { $0.waiting[id] = then }
        post(make(id))
        return id
    }

    private func next() -> RequestID {
        state.withLock { state in
            defer { state.next += 1 }
            return RequestID(state.next)
        }
    }

    func resume(_ id: RequestID, _ reply: Reply) -> Bool {
        guard let then = state.withLock({ $0.waiting.removeValue(forKey: id) }) else { return false }
        then(reply)
        return true
    }

    /// The node stops: whoever still waits is told so.
    func failAll(_ failure: FileFailure) {
        let all = state.withLock { state in
            defer { state.waiting = [:] }
            return Array(state.waiting.values)
        }
        for then in all { then(.failed(failure)) }
    }
}
