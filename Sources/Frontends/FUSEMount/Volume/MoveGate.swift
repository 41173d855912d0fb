import Synchronization

/// Keeps a following mount on its version while the kernel retries a path lookup.
///
/// The kernel repeats a lookup only once after ESTALE, so a move during that retry would fail the system call. A move therefore waits for
/// the retries in progress, and new ESTALE replies wait for the move.
///
/// The kernel does not announce the end of a retry. It ends with the thread's next open or ESTALE, or when the thread has been idle.
final class MoveGate: Sendable {
    /// Time is counted in ticks, so that a stall of this process does not count against a retry.
    private static let tickLength = Duration.milliseconds(50)
    static let (idleTicks, longestTicks): (Int, Int) = (10, 200)
    /// Represents all threads outside the mount's PID namespace, and those beyond `threadLimit`. No request ends its retry.
    private static let anyThread: Int32 = 0
    private static let threadLimit = 4_096
    private static let lookupRequests: Set<RequestName> = [.lookup, .getattr, .readlink, .getxattr, .listxattr, .open, .opendir]

    /// A request that belongs to a retry.
    struct Ticket {
        fileprivate let thread: Int32
        fileprivate let retry: Flight
        fileprivate let isOpen: Bool
    }

    private struct Retry {
        let done = Flight()
        var requests = 0
        var idle = 0
        var age = 0
    }

    private struct State {
        var retries: [Int32: Retry] = [:]
        var move: Flight?
    }

    private let state = Mutex(State())

    var hasRetries: Bool { state.withLock { !$0.retries.isEmpty } }

    /// Runs `move` once no retry is in progress. The caller makes one move at a time.
    func moving<Failure>(_ move: () async throws(Failure) -> Void) async throws(Failure) {
        // The first wait delays no other thread. The second covers the retries that began meanwhile.
        for retry in state.withLock({ $0.retries.values.map(\.done) }) { await retry.wait() }
        let retries = state.withLock { state in
            state.move = Flight()
            return state.retries.values.map(\.done)
        }
        defer { state.withLock { $0.move.take() }?.end() }
        for retry in retries { await retry.wait() }
        try await move()
    }

    /// Returns when the thread may get ESTALE.
    func beginRetry(of thread: Int32) async {
        while !Task.isCancelled {
            let move = state.withLock { state -> Flight? in
                guard state.move == nil else { return state.move }
                let key = state.retries.count < Self.threadLimit ? thread : Self.anyThread
                // An earlier retry of the thread ends, so that repeated ESTALEs cannot starve a move.
                state.retries.updateValue(Retry(), forKey: key)?.done.end()
                return nil
            }
            guard let move else { return }
            await move.wait()
        }
    }

    /// Returns nil unless the request belongs to a retry.
    func begin(_ request: RequestName, of thread: Int32) -> Ticket? {
        state.withLock { state in
            guard let retry = state.retries[thread], Self.lookupRequests.contains(request) else { return nil }
            state.retries[thread]?.requests += 1
            return Ticket(thread: thread, retry: retry.done, isOpen: request == .open || request == .opendir)
        }
    }

    /// May be called after the kernel has the reply, when the thread is already in its next system call.
    func end(_ ticket: Ticket, isStale: Bool) {
        state.withLock { state in
            guard state.retries[ticket.thread]?.done === ticket.retry else { return }
            state.retries[ticket.thread]?.requests -= 1
            state.retries[ticket.thread]?.idle = 0
            if ticket.thread != Self.anyThread, ticket.isOpen || isStale { state.retries.removeValue(forKey: ticket.thread)?.done.end() }
        }
    }

    /// Ends idle and overdue retries until it is cancelled.
    func run() async {
        while (try? await Task.sleep(for: Self.tickLength)) != nil { tick() }
    }

    func tick() {
        state.withLock { state in
            // A thread may be waiting in the kernel for another thread's lookup of the same name.
            let isBusy = state.retries.values.contains { $0.requests > 0 }
            state.retries = state.retries.compactMapValues { retry in
                var retry = retry
                retry.age += 1
                if !isBusy { retry.idle += 1 }
                guard retry.idle > Self.idleTicks || retry.age > Self.longestTicks else { return retry }
                retry.done.end()
                return nil
            }
        }
    }
}
