import FileAPI
import Synchronization

/// Orders the calls of one session, so that no commit publishes half of a write and no reload changes a file under a reader.
final class CallGate: Sendable {
    enum Access: Sendable {
        case read
        case change
        /// Waits for changes, and holds new ones back.
        case commit
        /// Waits for all calls, and holds new ones back.
        case exclusive
    }

    private struct State {
        var reads = 0
        var changes = 0
        /// A commit or exclusive call that is running, or waiting for earlier calls.
        var barrier: Access?
    }

    private let state = Mutex(State())

    /// Waits for its turn until `end` or a cancellation. After success the caller must `leave`.
    func enter(_ access: Access, until end: ContinuousClock.Instant) async throws {
        try await wait(until: end) { state in
            guard state.barrier == nil || access == .read && state.barrier == .commit else { return false }
            switch access {
            case .read: state.reads += 1
            case .change: state.changes += 1
            case .commit, .exclusive: state.barrier = access
            }
            return true
        }
        guard access == .commit || access == .exclusive else { return }
        do {
            try await wait(until: end) { $0.changes == 0 && (access == .commit || $0.reads == 0) }
        } catch {
            leave(access)
            throw error
        }
    }

    func leave(_ access: Access) {
        state.withLock { state in
            switch access {
            case .read: state.reads -= 1
            case .change: state.changes -= 1
            case .commit, .exclusive: state.barrier = nil
            }
        }
    }

    private func wait(until end: ContinuousClock.Instant, _ isReady: (inout State) -> Bool) async throws {
        while !state.withLock({ isReady(&$0) }) {
            guard .now < end else { throw FileFailure(.busy, "other calls of this session are still running") }
            try await Task.sleep(for: .milliseconds(2))
        }
    }
}
