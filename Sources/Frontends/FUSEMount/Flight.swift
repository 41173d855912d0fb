import Synchronization

/// Something that several wait for, each no longer than its own request goes on.
final class Flight: Sendable {
    private struct State {
        var isOver = false
        var waiting: [UInt64: CheckedContinuation<Void, Never>] = [:]
        var next: UInt64 = 0
    }
    private let state = Mutex(State())

    var isOver: Bool { state.withLock { $0.isOver } }

    /// Until it is over, or the waiting task is cancelled.
    func wait() async {
        let number = state.withLock { state in
            state.next += 1
            return state.next
        }
        await withTaskCancellationHandler {
            await withCheckedContinuation { (done: CheckedContinuation<Void, Never>) in
                let waits = state.withLock { state in
                    // A cancellation that came before this one was there to be found.
                    guard !state.isOver, !Task.isCancelled else { return false }
                    state.waiting[number] = done
                    return true
                }
                if !waits { done.resume() }
            }
        } onCancel: {
            state.withLock { $0.waiting.removeValue(forKey: number) }?.resume()
        }
    }

    /// As `wait`, and no longer than `limit`.
    func wait(atMost limit: Duration) async {
        let waiting = Task { await wait() }
        let end = Task {
            try? await Task.sleep(for: limit)
            waiting.cancel()
        }
        await withTaskCancellationHandler {
            await waiting.value
        } onCancel: {
            waiting.cancel()
        }
        end.cancel()
    }

    func end() {
        let waiting = state.withLock { state in
            defer { (state.isOver, state.waiting) = (true, [:]) }
            return state.waiting
        }
        for done in waiting.values { done.resume() }
    }
}
