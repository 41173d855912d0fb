import Dispatch
import Synchronization

/// Measures a value whose source can block indefinitely, such as the chunk index on a hung disk, without blocking the caller.
///
/// At most one measurement runs at a time, on the sampler's own queue. When it takes longer than `timeout`, callers get the previous value.
final class BlockingSampler<Value: Sendable>: Sendable {
    struct Sample: Sendable {
        /// Nil until the first measurement has finished.
        let value: Value?
        /// The current measurement has timed out, so `value` is from an earlier one.
        let isStale: Bool
    }

    private struct State {
        var last: Value?
        /// Identifies the measurement in flight.
        var current: UInt64?
        var started: UInt64 = 0
        var hasTimedOut = false
        /// Callers wait here for at most `timeout`.
        var waiters: [CheckedContinuation<Sample, Never>] = []
    }

    private let state = Mutex(State())
    private let queue: DispatchQueue
    private let timers: DispatchQueue
    private let timeoutMilliseconds: Int
    private let measure: @Sendable () -> Value

    init(label: String, timeoutMilliseconds: Int, measure: @escaping @Sendable () -> Value) {
        queue = DispatchQueue(label: label)
        timers = DispatchQueue(label: label + ".timeout")
        self.timeoutMilliseconds = timeoutMilliseconds
        self.measure = measure
    }

    /// Returns within the timeout, and at once while a measurement that has timed out is still blocked.
    func sample() async -> Sample {
        await withCheckedContinuation { (continuation: CheckedContinuation<Sample, Never>) in self.enqueue(continuation) }
    }

    private func enqueue(_ continuation: CheckedContinuation<Sample, Never>) {
        let begun = state.withLock { state -> UInt64? in
            if state.hasTimedOut {
                continuation.resume(returning: Sample(value: state.last, isStale: true))
                return nil
            }
            state.waiters.append(continuation)
            guard state.current == nil else { return nil }
            state.started += 1
            state.current = state.started
            return state.started
        }
        guard let begun else { return }
        queue.async { [self] in finish(measure()) }
        timers.asyncAfter(deadline: .now() + .milliseconds(timeoutMilliseconds)) { [self] in timeOut(begun) }
    }

    private func finish(_ value: Value) {
        state.withLock { state in
            state.last = value
            state.current = nil
            state.hasTimedOut = false
            Self.resumeWaiters(&state)
        }
    }

    private func timeOut(_ measurement: UInt64) {
        state.withLock { state in
            guard state.current == measurement else { return }
            state.hasTimedOut = true
            Self.resumeWaiters(&state)
        }
    }

    private static func resumeWaiters(_ state: inout State) {
        let sample = Sample(value: state.last, isStale: state.hasTimedOut)
        for waiter in state.waiters { waiter.resume(returning: sample) }
        state.waiters = []
    }
}
