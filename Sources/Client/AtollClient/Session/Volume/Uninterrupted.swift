import FileAPI
import Synchronization

/// Work that goes on when its caller gives up. A change that has been sent must be followed to its reply: otherwise the node would have
/// a change that the journal lacks.
final class Uninterrupted<Value: Sendable>: Sendable {
    private struct State {
        var task: Task<Void, Never>?
        var result: Result<Value, FileFailure>?
        var waiter: CheckedContinuation<Void, Never>?
        /// Counts the waits, so that the timer of one does not end the next.
        var waits = 0
        var endedWaits = 0
        var mayBeDropped: Bool
        var hasBegun = false
        var isAbandoned = false
    }

    private let state: Mutex<State>

    /// With `mayBeDropped`, the work is cancelled if its caller gives up before `begin`.
    init(mayBeDropped: Bool) { state = Mutex(State(mayBeDropped: mayBeDropped)) }

    /// `whenAbandoned` receives the result if a caller had given up on work that was not dropped.
    func start(
        _ body: @escaping @Sendable () async throws(FileFailure) -> Value, whenAbandoned: @escaping @Sendable (Value?) async -> Void
    ) {
        let task = Task.immediate { [self] in
            let result: Result<Value, FileFailure>
            do throws(FileFailure) { result = .success(try await body()) } catch { result = .failure(error) }
            let (waiter, isAbandoned) = state.withLock { state in
                (state.result, state.task) = (result, nil)
                return (state.waiter.take(), state.isAbandoned && (state.hasBegun || !state.mayBeDropped))
            }
            if isAbandoned { await whenAbandoned(try? result.get()) }
            waiter?.resume()
        }
        state.withLock { if $0.result == nil { $0.task = task } }
    }

    /// Called before the work has any effect. False if it has been dropped.
    func begin() -> Bool {
        state.withLock { state in
            guard !state.isAbandoned || !state.mayBeDropped || state.hasBegun else { return false }
            state.hasBegun = true
            return true
        }
    }

    /// Whether the work need not be repeated in another session, because its caller has received an error.
    var isUnwanted: Bool { state.withLock { $0.isAbandoned && $0.mayBeDropped } }

    /// Returns nil if the caller is cancelled or `end` passes. `willContinue` is called once if the work then goes on without it.
    func result(until end: ContinuousClock.Instant?, willContinue: () -> Void) async -> Result<Value, FileFailure>? {
        let number = state.withLock { state in
            state.waits += 1
            return state.waits
        }
        @Sendable func stop() {
            state.withLock { state -> CheckedContinuation<Void, Never>? in
                guard state.waits == number else { return nil }
                state.endedWaits = number
                return state.waiter.take()
            }?.resume()
        }
        let timer = end.map { end in
            Task {
                try await Task.sleep(until: end)
                stop()
            }
        }
        defer { timer?.cancel() }
        await withTaskCancellationHandler {
            await withCheckedContinuation { waiter in
                let waits = state.withLock { state in
                    guard state.result == nil, state.endedWaits < number else { return false }
                    state.waiter = waiter
                    return true
                }
                if !waits { waiter.resume() }
            }
        } onCancel: {
            stop()
        }
        let (result, dropped) = state.withLock { state -> (Result<Value, FileFailure>?, Task<Void, Never>?) in
            guard state.result == nil, !exchange(&state.isAbandoned, with: true) else { return (state.result, nil) }
            guard state.hasBegun || !state.mayBeDropped else { return (nil, state.task) }
            willContinue()
            return (nil, nil)
        }
        dropped?.cancel()
        return result
    }
}
