import Catalog
import Consensus
import Namespace
import Primitives

/// Decides when a replica saves a snapshot.
///
/// After a large snapshot, the next waits until the log has grown to a quarter of its size. That keeps the bytes of snapshots proportional
/// to those of the log, and the retained entries small beside the state. A snapshot with stored pages is as large as what it has added.
struct SnapshotSchedule {
    /// After a snapshot below this size, the limits of the settings decide alone.
    static let smallSize: UInt64 = 1 << 20
    /// The memory that a retained entry takes beside its payload, in Raft's log and in the write-ahead log's index.
    static let entryOverhead: UInt64 = 128
    /// This many times the entry limit always make a snapshot due: a restart replays them in one go.
    static let longestDelay: UInt64 = 32
    /// The weight of changes after which the tree is hashed, and that of each inode that was added or removed.
    private static let hashingWeight: UInt64 = 256 << 10
    private static let inodeWeight: UInt64 = 64

    /// The index of the last snapshot, and its bytes (0 if unknown).
    private var index: UInt64
    private var size: UInt64
    private var isSaving = false
    /// The payload of the entries applied since the last snapshot was begun.
    private var bytes = 0
    /// The memory of the entries that no snapshot covers, and the part of it that the snapshot in progress will cover.
    private var retained: UInt64 = 0
    private var covered: UInt64 = 0
    /// The index at which the last attempt failed, if it did.
    private var failedAt: UInt64?
    private var unhashed: UInt64 = 0
    private var hashedInodes: UInt64 = 0

    /// The records of the live tree in the last snapshot that was begun or received, if that has stored pages; otherwise 0.
    private var pagedRecords: Int

    init(index: UInt64, size: UInt64, pagedRecords: Int = 0) {
        self.index = index
        self.size = size
        self.pagedRecords = pagedRecords
    }

    /// Whether the tree has grown or shrunk by `change` records since its pages were stored. A restart loads pages much faster than it
    /// replays a large entry or decodes a snapshot without pages.
    func arePagesDue(applied: UInt64, records: Int, change: Int) -> Bool {
        !isSaving && failedAt == nil && applied > index && abs(records - pagedRecords) >= change
    }

    /// Bytes do not count while `hasUploads`, so that the parts of a large commit are not written again and again.
    func isDue(applied: UInt64, hasUploads: Bool, entryLimit: UInt64, byteLimit: Int) -> Bool {
        guard !isSaving, bytes >= byteLimit && !hasUploads || applied >= index + entryLimit else { return false }
        guard size >= Self.smallSize else { return true }
        // On a full disk each attempt takes all remaining space for a while, so a retry waits for an eighth of either limit: by default
        // 1,024 entries or 8 MiB.
        if let failedAt, applied < failedAt + entryLimit / 8, bytes < byteLimit / 8 { return false }
        return retained >= size / 4 || applied >= index + entryLimit * Self.longestDelay
    }

    mutating func noteApplied(bytes count: Int) {
        bytes += count
        retained += UInt64(count) + Self.entryOverhead
        unhashed += UInt64(count) + Self.entryOverhead
    }

    /// Returns true when the tree should be hashed. A snapshot needs its digest, which is computed on the event loop and costs what
    /// has changed since the last time: after a long log that would be the whole tree.
    mutating func takeHashingTurn(inodes: UInt64) -> Bool {
        let change = max(inodes, hashedInodes) - min(inodes, hashedInodes)
        guard unhashed + change * Self.inodeWeight >= Self.hashingWeight else { return false }
        unhashed = 0
        hashedInodes = inodes
        return true
    }

    mutating func noteReceived(index: UInt64, size: UInt64, pagedRecords: Int = 0) {
        self.pagedRecords = pagedRecords
        self.index = index
        self.size = size
        retained = 0
        covered = 0
        failedAt = nil
    }

    mutating func beginSaving(pagedRecords: Int = 0) {
        self.pagedRecords = pagedRecords
        isSaving = true
        bytes = 0
        covered = retained
    }

    mutating func endSaving(index: UInt64, size: UInt64, ok: Bool) {
        isSaving = false
        failedAt = ok ? nil : index
        guard ok else { return }
        self.index = index
        self.size = size
        retained -= covered
        covered = 0
    }
}

extension NodeServices {
    /// A tree's pages are stored at once when its records have changed by this many.
    var pagedChangeRecords: Int { 8 * settings.largeChangeRecords }

    func hasDuePages(_ id: GroupID) -> Bool {
        let change = pagedChangeRecords
        let isDue = groups.with(id) { !$0.hasUploads && $0.snapshots.arePagesDue(applied: $0.applied, records: $0.records, change: change) }
        return isDue == true
    }

    /// The snapshot that a replica should save now. A small state is written whole: its versions take less space as differences than as
    /// pages.
    func dueSnapshot(of id: GroupID) -> (SnapshotMetadata, GroupMachine)? {
        let (entries, bytes) = (settings.snapshotEntries, settings.snapshotBytes)
        let isDue = groups.with(id) {
            $0.snapshots.isDue(applied: $0.applied, hasUploads: $0.hasUploads, entryLimit: entries, byteLimit: bytes)
        }
        guard isDue == true || hasDuePages(id), let group = groups[id],
            let metadata = groups.raft.snapshotMetadata(of: id, at: group.applied)
        else { return nil }
        var machine = group.machine
        let hasLargeTree = machine.files.map { isLarge($0.namespace.tree) || $0.namespace.history.versions.contains { isLarge($0.tree) } }
        machine.isPaged = hasLargeTree == true
        return (metadata, machine)
    }
}
