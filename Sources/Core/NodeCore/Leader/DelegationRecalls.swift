import Primitives

/// The delegations that the leader is recalling, and the requests that wait for them.
struct DelegationRecalls {
    private struct File: Comparable {
        let group: GroupID
        let inode: InodeID
        static func < (a: Self, b: Self) -> Bool { (a.group, a.inode) < (b.group, b.inode) }
    }

    private struct Recall {
        let began: Instant
        /// When the holders' servers were last notified, and the sequence number of that notification.
        var notified: Instant
        var number: UInt64
        /// When a request last needed the file.
        var wanted: Instant
    }

    private typealias Queues = OrderedTable<GroupID, [RequestScheduler.Key]>

    /// Servers are notified again at this interval, in case they missed a recall.
    private static let repeatInterval = Duration.seconds(1)
    /// A recalled file is not delegated again for this long.
    private static let coolDown = Duration.seconds(30)

    private var files = OrderedTable<File, Recall>()
    private var notifications: UInt64 = 0
    /// Requests that wait for a delegation to end. They run again after each entry of the group.
    private var waiters = Queues()
    /// Servers' polls for recalls.
    private var watchers = Queues()

    func isRecalled(_ inode: InodeID, in group: GroupID) -> Bool { files.contains(File(group: group, inode: inode)) }

    /// The group's recalls whose sequence number exceeds `after`, in the order of those numbers.
    func recalled(in group: GroupID, after: UInt64) -> [(number: UInt64, inode: InodeID)] {
        var found: [(number: UInt64, inode: InodeID)] = []
        for (file, recall) in files.entries(from: File(group: group, inode: InodeID(0))) {
            guard file.group == group else { break }
            if recall.number > after { found.append((recall.number, file.inode)) }
        }
        return found.sorted { $0.number < $1.number }
    }

    /// Recalls a file for the running request, which then waits. Returns the time at which the recall began.
    mutating func recall(_ inode: InodeID, in group: GroupID, term: UInt64, now: Instant, _ requests: inout RequestScheduler) -> Instant {
        let file = File(group: group, inode: inode)
        let known = files[file]
        var recall = known ?? Recall(began: now, notified: now, number: 0, wanted: now)
        recall.wanted = now
        if known == nil || recall.notified + Self.repeatInterval <= now {
            notifications += 1
            recall.notified = now
            // A later leader has a greater term.
            recall.number = term << 32 | notifications & 0xffff_ffff
            requests.schedule(watchers.remove(group) ?? [])
        }
        files[file] = recall
        Self.enlist(requests.current.key, for: group, in: &waiters)
        return recall.began
    }

    /// Runs a request again when the group next has a recall to announce.
    mutating func watch(_ group: GroupID, by key: RequestScheduler.Key) { Self.enlist(key, for: group, in: &watchers) }

    /// Call after entries were applied: a delegation may have ended.
    mutating func wakeWaiters(of group: GroupID, _ requests: inout RequestScheduler) {
        if let keys = waiters.remove(group) { requests.schedule(keys) }
    }

    mutating func drop(_ group: GroupID, _ requests: inout RequestScheduler) {
        wakeWaiters(of: group, &requests)
        requests.schedule(watchers.remove(group) ?? [])
        for file in files.keys where file.group == group { _ = files.remove(file) }
    }

    /// Call once a second. Forgets old recalls and finished polls, and lets waiters check whether a holder's lease has expired.
    mutating func tick(now: Instant, _ requests: inout RequestScheduler) {
        guard !files.isEmpty || !watchers.isEmpty else { return }
        for file in files.keys(where: { $0.wanted + Self.coolDown < now }) { _ = files.remove(file) }
        for group in waiters.keys { wakeWaiters(of: group, &requests) }
        for group in watchers.keys {
            let living = watchers[group]?.filter { requests.peek($0) != nil } ?? []
            watchers[group] = living.isEmpty ? nil : living
        }
    }

    private static func enlist(_ key: RequestScheduler.Key, for group: GroupID, in queues: inout Queues) {
        var queue = queues[group] ?? []
        if !queue.contains(key) { queue.append(key) }
        queues[group] = queue
    }
}
