import Synchronization

/// The requests of a mount that are under way. The kernel tells once when a process that waits got a signal, which need
/// not end it: most requests are answered before anyone would notice. What still runs after a moment, or later, is given up and
/// answered EINTR once the process is to end (`EndingSignals`), so that a program can always be ended. Timers and children that
/// end are no reason: programs do not expect EINTR of files.
final class RequestTasks: Sendable {
    /// Under way at once; more are refused. What gives something back never is: the kernel asks for it once, and has as many
    /// of that under way as it has threads that close or unlock, and a bounded number behind their backs.
    static let limit = 4_096
    /// How long a request goes on after a signal. The wait for a lock ends at once.
    static let grace = Duration.seconds(2)

    private struct Running {
        let task: Task<Void, Never>
        /// Over with the first signal.
        let interruption: Flight?
        /// That waits for it.
        let process: Int32
    }

    private struct State {
        var tasks: [UInt64: Running] = [:]
        /// Told before their task was known here, or over before it was.
        var interrupted: Set<UInt64> = []
        var ended: Set<UInt64> = []
        var next: UInt64 = 1
        var count = 0
        /// Requests that have their replies and are not counted yet.
        var replied: Set<UInt64> = []
        /// At most one for each thread that is asking the mount for a report.
        var reports: [(awaited: Set<UInt64>, send: @Sendable () -> Void)] = []
    }
    private let state = Mutex(State())

    /// A number for a new request; nil where too many are under way.
    func begin(isRelease: Bool) -> UInt64? {
        state.withLock { state in
            guard isRelease || state.count < Self.limit else { return nil }
            state.count += 1
            defer { state.next += 1 }
            return state.next
        }
    }

    func run(_ id: UInt64, _ task: Task<Void, Never>, interruption: Flight?, for process: Int32) {
        let isInterrupted = state.withLock { state in
            if state.ended.remove(id) != nil { return false }
            state.tasks[id] = Running(task: task, interruption: interruption, process: process)
            return state.interrupted.remove(id) != nil
        }
        if isInterrupted { interrupt(id) }
    }

    func end(_ id: UInt64) {
        state.withLock { state in
            state.count -= 1
            state.interrupted.remove(id)
            if state.tasks.removeValue(forKey: id) == nil { state.ended.insert(id) }
        }
        releaseReports(waitingFor: id)
    }

    func willReply(_ id: UInt64) { state.withLock { _ = $0.replied.insert(id) } }

    /// Runs `send` once every request that has its reply by now has ended, so a program's report includes the calls that it has made.
    func afterReplied(_ send: @escaping @Sendable () -> Void) {
        let isDue = state.withLock { state in
            if !state.replied.isEmpty { state.reports.append((state.replied, send)) }
            return state.replied.isEmpty
        }
        if isDue { send() }
    }

    func releaseReports(waitingFor id: UInt64) {
        let due = state.withLock { state -> [@Sendable () -> Void] in
            guard state.replied.remove(id) != nil, !state.reports.isEmpty else { return [] }
            for index in state.reports.indices { state.reports[index].awaited.remove(id) }
            defer { state.reports.removeAll { $0.awaited.isEmpty } }
            return state.reports.filter { $0.awaited.isEmpty }.map(\.send)
        }
        for send in due { send() }
    }

    func interrupt(_ id: UInt64) {
        let found = state.withLock { state -> Running? in
            if let found = state.tasks[id] { return found }
            state.interrupted.insert(id)
            return nil
        }
        guard let found else { return }
        found.interruption?.end()
        Task {
            // Of signals behind the first the kernel tells nothing.
            repeat { try? await Task.sleep(for: Self.grace) } while isUnderWay(id) && !EndingSignals.areWaiting(for: found.process)
            found.task.cancel()
        }
    }

    /// umount(8) calls stat and statfs on the mount point before it runs its helper, so it would block for as long as an outage lasts.
    /// If those calls fail, it reads the mount table instead.
    func limitForUmount(_ id: UInt64) {
        guard isUnderWay(id) else { return }
        Task {
            try? await Task.sleep(for: Self.grace)
            guard let found = state.withLock({ $0.tasks[id] }), RequestLog.name(of: found.process) == "umount" else { return }
            found.task.cancel()
        }
    }

    private func isUnderWay(_ id: UInt64) -> Bool { state.withLock { $0.tasks[id] != nil } }

    var count: Int { state.withLock { $0.count } }
}
