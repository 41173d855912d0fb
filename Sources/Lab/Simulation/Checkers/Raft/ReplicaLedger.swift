import Consensus
import NodeCore
import Primitives

/// The entries that one machine's replicas have applied, and those that they hold durably.
///
/// It follows the node's writes and their completions, so it serves both kinds of storage and machines that are down. A write whose
/// completion the node has not seen does not count: the node cannot have acknowledged it.
struct ReplicaLedger {
    private struct Run {
        let term: UInt64
        let first: UInt64
        var last: UInt64
    }

    private struct DurableLog {
        private var snapshotIndex: UInt64 = 0
        /// The entries after the snapshot, by term.
        private var runs: [Run] = []

        init() {}

        var isEmpty: Bool { snapshotIndex == 0 && runs.isEmpty }

        mutating func write(_ entries: [RaftEntry], truncatingFrom truncation: UInt64?) {
            let cut = min(truncation ?? .max, entries.first?.index ?? .max)
            runs.removeAll { $0.first >= cut }
            if let run = runs.last, run.last >= cut { runs[runs.count - 1].last = cut - 1 }
            for entry in entries {
                if let run = runs.last, run.term == entry.term, run.last + 1 == entry.index {
                    runs[runs.count - 1].last = entry.index
                } else {
                    runs.append(Run(term: entry.term, first: entry.index, last: entry.index))
                }
            }
        }

        mutating func saveSnapshot(at index: UInt64) {
            snapshotIndex = max(snapshotIndex, index)
            runs.removeAll { $0.last <= index }
        }

        func holds(_ mark: ReplicaPosition.Mark) -> Bool {
            mark.index <= snapshotIndex || runs.contains { $0.term == mark.term && $0.first <= mark.index && mark.index <= $0.last }
        }
    }

    private struct Write {
        let token: UInt64
        let group: GroupID
        let persist: RaftPersist
    }

    private var durableLogs: [GroupID: DurableLog] = [:]  // looked up only
    private var appliedMarks: [GroupID: ReplicaPosition.Mark] = [:]  // looked up only
    private var unsyncedWrites: [Write] = []
    /// The groups whose replica the node has deleted, and for which it has written nothing since.
    private var deleted: Set<GroupID> = []  // looked up only
    /// The groups whose deleted replica came back with a restart, because the deletion had not reached the disk.
    private(set) var revived: Set<GroupID> = []  // looked up only

    init() {}

    func holds(_ mark: ReplicaPosition.Mark, of group: GroupID) -> Bool { durableLogs[group]?.holds(mark) ?? false }

    /// Whether the disk has a replica, even one that the node has not loaded or started yet. A tombstone is none.
    func storesReplica(of group: GroupID) -> Bool { durableLogs[group]?.isEmpty == false }

    mutating func noteApplied(_ entry: RaftEntry, of group: GroupID) {
        guard entry.index > appliedMarks[group]?.index ?? 0 else { return }
        appliedMarks[group] = ReplicaPosition.Mark(index: entry.index, term: entry.term)
    }

    mutating func noteWrites(_ writes: [(GroupID, RaftPersist)], token: UInt64) {
        for (group, persist) in writes {
            unsyncedWrites.append(Write(token: token, group: group, persist: persist))
            deleted.remove(group)
        }
    }

    /// The log is synced in order.
    mutating func noteSynced(through token: UInt64) {
        let synced = Array(unsyncedWrites.prefix(while: { $0.token <= token }))
        unsyncedWrites.removeFirst(synced.count)
        for write in synced {
            durableLogs[write.group, default: DurableLog()].write(write.persist.entries, truncatingFrom: write.persist.truncateFrom)
        }
    }

    mutating func noteSnapshot(of group: GroupID, at index: UInt64) {
        durableLogs[group, default: DurableLog()].saveSnapshot(at: index)
        deleted.remove(group)
    }

    mutating func noteRestart(from restored: NodeState.Restored) {
        durableLogs = [:]
        unsyncedWrites = []
        for (group, raft, _) in restored.groups {
            if deleted.contains(group), raft.snapshot != nil || !raft.entries.isEmpty { revived.insert(group) }
            durableLogs[group, default: DurableLog()].write(raft.entries, truncatingFrom: nil)
            noteSnapshot(of: group, at: raft.snapshot?.index ?? 0)
        }
    }

    /// Returns the newest entry that the replica had applied.
    mutating func remove(_ group: GroupID) -> ReplicaPosition.Mark? {
        durableLogs[group] = nil
        deleted.insert(group)
        revived.remove(group)
        unsyncedWrites.removeAll { $0.group == group }
        return appliedMarks.removeValue(forKey: group)
    }

    /// A rebuild may replace the entries after `index`.
    mutating func forgetApplied(of group: GroupID, after index: UInt64) {
        if let mark = appliedMarks[group], mark.index > index { appliedMarks[group] = nil }
    }
}
