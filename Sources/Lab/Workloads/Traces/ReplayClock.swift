internal import FileTrace
internal import Primitives

/// Computes how long a recorded program would run. A replay makes its calls one at a time, in the recorded order. This clock puts each
/// call's duration back on its thread, after the thread's think time.
///
/// Threads run in parallel, except where the recording shows that one may have waited for another:
/// - A thread's first call follows all earlier calls, because some thread started it.
/// - Every call follows the end of the threads that had ended before it.
/// - A call follows earlier changes of its path and its directory, and a change follows earlier uses of its path.
/// - A commit that no thread made is the mount's own. It runs in the background, and the program ends after the last one.
struct ReplayClock: Sendable {
    /// The thread of each event; nil for a background commit.
    private let threads: [Int?]
    private var lastEvents: [Int: Int] = [:]  // looked up only
    private var threadEnds: [Int: Duration] = [:]  // looked up only
    private var pathTimes: [String: (changed: Duration, used: Duration)] = [:]  // looked up only
    /// The end of all calls, of the threads that have ended, and of the background commits.
    private var (latest, joined, committed) = (Duration.zero, Duration.zero, Duration.zero)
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
        now = max(joined, (threadEnds[thread] ?? latest) + (event.think ?? .zero))
        if event.verb == .commit { now = max(now, latest, committed) }
        for path in [event.path, event.to] where !path.isEmpty {
            let directory = path.utf8.lastIndex(of: UInt8(ascii: "/")).map { String(path[..<$0]) } ?? ""
            let own = event.verb.isChange ? pathTimes[path]?.used : pathTimes[path]?.changed
            now = max(now, own ?? .zero, pathTimes[directory]?.changed ?? .zero)
        }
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
        if lastEvents[thread] == index { joined = max(joined, now) }
        for path in [event.path, event.to] where !path.isEmpty {
            let (changed, used) = pathTimes[path] ?? (.zero, .zero)
            pathTimes[path] = (event.verb.isChange ? now : changed, max(used, now))
        }
    }
}
