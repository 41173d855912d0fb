internal import FileTrace
internal import Primitives

/// Computes how long a recorded program would run. A replay makes its calls one at a time, in the recorded order. This clock puts each
/// call's duration back on its thread, after the thread's think time.
///
/// Threads run in parallel, except where the recording shows that one may have waited for another:
/// - A thread starts after the calls that preceded its first think time, because one of their threads started it.
/// - A thread that waited for a lock resumes after the calls that preceded the grant.
/// - A call follows the end of the threads that ended during its think time.
/// - A call follows earlier changes of its path and its directory, and a change follows earlier uses of its path.
/// - A commit that no thread made is the mount's own. It runs in the background, and the program ends after the last one.
struct ReplayClock: Sendable {
    /// The thread of each event; nil for a background commit.
    private let threads: [Int?]
    private var lastEvents: [Int: Int] = [:]  // looked up only
    private var threadEnds: [Int: Duration] = [:]  // looked up only
    private var pathTimes: [String: (changed: Duration, used: Duration)] = [:]  // looked up only
    /// The end of all calls, and of the background commits.
    private var (latest, committed) = (Duration.zero, Duration.zero)
    /// For each call in turn: its recorded time, and `latest` after it.
    private var history: [(at: Duration, latest: Duration)] = []
    /// The last calls of threads that have ended: in recorded order, without those that a later one outlasts.
    private var exits: [(at: Duration, end: Duration)] = []
    /// The recorded time of a thread's previous call, if that took a lock.
    private var lockRequests: [Int: Duration] = [:]  // looked up only
    /// A mount polls for a lock after 20 ms. A shorter wait was not for another thread.
    private static let lockWaitMin = Duration.milliseconds(20)
    private var current: (index: Int, event: Trace.Event)?
    /// The time on the thread of the current event.
    private(set) var now = Duration.zero

    init(_ events: [Trace.Event]) {
        let hasThreads = events.contains { $0.thread != nil }
        // The kernel closes a file on behalf of no thread.
        var users: [String: Int] = [:]  // looked up only
        var threads: [Int?] = []
        for (index, event) in events.enumerated() {
            let thread = event.thread ?? (hasThreads && event.verb == .commit ? nil : users[event.path] ?? -1)
            users[event.path] = thread
            threads.append(thread)
            if let thread { lastEvents[thread] = index }
        }
        self.threads = threads
    }

    /// The time until everything so far has ended.
    var total: Duration { max(latest, committed, now) }

    mutating func begin(_ event: Trace.Event, at index: Int) {
        end()
        current = (index, event)
        guard let thread = threads[index] else { return now = max(latest, committed) }
        let think = event.think ?? .zero
        let idleSince = event.at - think
        var start = threadEnds[thread] ?? endOfCalls(until: idleSince)
        if event.thread != nil {
            if let asked = lockRequests[thread], idleSince - asked >= Self.lockWaitMin { start = max(start, endOfCalls(until: idleSince)) }
            lockRequests[thread] = event.verb == .lock || event.verb == .lockShared ? event.at : nil
        }
        now = max(start + think, exits.first { $0.at >= idleSince }?.end ?? .zero)
        if event.verb == .commit { now = max(now, latest, committed) }
        for path in [event.path, event.to] where !path.isEmpty {
            let directory = path.utf8.lastIndex(of: UInt8(ascii: "/")).map { String(path[..<$0]) } ?? ""
            let own = event.verb.isChange ? pathTimes[path]?.used : pathTimes[path]?.changed
            now = max(now, own ?? .zero, pathTimes[directory]?.changed ?? .zero)
        }
    }

    /// The end of all calls that the recording began up to `time`.
    private func endOfCalls(until time: Duration) -> Duration {
        var (low, high) = (0, history.count)
        while low < high {
            let middle = (low + high) / 2
            if history[middle].at <= time { low = middle + 1 } else { high = middle }
        }
        return low == 0 ? .zero : history[low - 1].latest
    }

    mutating func spend(_ time: Duration) { now += time }

    /// Ends the last event. Time that is spent afterwards follows everything.
    mutating func finish() {
        end()
        now = total
    }

    private mutating func end() {
        guard let (index, event) = current.take() else { return }
        guard let thread = threads[index] else { return committed = now }
        (threadEnds[thread], latest) = (now, max(latest, now))
        history.append((event.at, latest))
        if lastEvents[thread] == index {
            while let last = exits.last, last.end <= now { exits.removeLast() }
            exits.append((event.at, now))
        }
        for path in [event.path, event.to] where !path.isEmpty {
            let (changed, used) = pathTimes[path] ?? (.zero, .zero)
            pathTimes[path] = (event.verb.isChange ? now : changed, max(used, now))
        }
    }
}
