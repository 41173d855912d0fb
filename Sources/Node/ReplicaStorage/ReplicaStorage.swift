package import Consensus
package import NodeCore
package import Primitives
package import Storage

/// What the replicas of a node have on its disk: Raft's writes as records of the log, snapshots, and both read back
/// when the node starts. The live node and the simulator's machines use the same, so that what is simulated is what runs.
package enum ReplicaStorage {
    // MARK: Written

    package static func records(_ writes: [(GroupID, RaftPersist)]) -> [LogRecord] {
        var records: [LogRecord] = []
        for (group, write) in writes {
            if let from = write.truncateFrom { records.append(LogRecord(group, .truncateFrom(from))) }
            for entry in write.entries {
                records.append(LogRecord(group, .entry(index: entry.index, term: entry.term, payload: entry.xdrBytes)))
            }
            if let hard = write.hardState { records.append(LogRecord(group, .hardState(hard.xdrBytes))) }
        }
        return records
    }

    /// The records of `Effect.removeGroup`. They must be appended together.
    package static func records(removing group: GroupID, leaving state: HardState?) -> [LogRecord] {
        [LogRecord(group, .groupRemoved)] + (state.map { [LogRecord(group, .hardState($0.xdrBytes))] } ?? [])
    }

    /// What the log is told of a snapshot whose file is there.
    package static func records(_ group: GroupID, _ metadata: SnapshotMetadata) -> [LogRecord] {
        [
            LogRecord(group, .snapshot(metadata.xdrBytes)),
            LogRecord(group, .compactedThrough(index: metadata.index, term: metadata.term)),
        ]
    }

    /// Writes a snapshot, tells the log of it (`record`), and only then lets older ones go: a log that names a snapshot
    /// which is not there keeps the node from starting. False where `record` says that the group has left this node.
    package static func save(
        _ group: GroupID, _ metadata: SnapshotMetadata, _ machine: GroupMachine, in snapshots: SnapshotStore,
        record: () throws(StorageError) -> Bool
    ) throws(StorageError) -> Bool {
        try saveMeasuring(group, metadata, machine, in: snapshots, record: record) != nil
    }

    /// As `save`. Returns the bytes of the content, or nil if the group has left this node.
    package static func saveMeasuring(
        _ group: GroupID, _ metadata: SnapshotMetadata, _ machine: GroupMachine, in snapshots: SnapshotStore,
        record: () throws(StorageError) -> Bool
    ) throws(StorageError) -> UInt64? {
        let writer = try snapshots.begin(group, index: metadata.index, term: metadata.term, meta: metadata.xdrBytes)
        try machine.encodeSnapshot { (piece) throws(StorageError) in try writer.write(piece) }
        _ = try writer.finish()
        guard try record() else { return nil }
        try snapshots.deleteOlder(group, than: metadata.index)
        return writer.written
    }

    // MARK: Read back

    /// Decodes a snapshot while reading it, so that the file is never in memory as a whole. Throws if the file is unreadable or
    /// corrupt; returns a failure if it is intact and cannot be decoded.
    package static func load(_ info: SnapshotInfo, from snapshots: SnapshotStore) throws(StorageError)
        -> Result<GroupMachine, MachineSnapshotError>
    {
        let reader = SnapshotReader(info, in: snapshots)
        let decoded = Result { () throws(MachineSnapshotError) in
            try GroupMachine(snapshotLength: Int(clamping: info.length), group: info.group, read: reader.read)
        }
        try reader.finish()
        return decoded
    }

    /// The snapshot that a group's log begins with. Throws `ReplicaDamage` where it is destroyed or gone.
    package static func snapshot(_ group: RecoveredGroup, _ snapshots: SnapshotStore) throws -> (SnapshotMetadata, GroupMachine) {
        func damage(_ path: String, _ offset: UInt64, _ what: String) -> ReplicaDamage {
            ReplicaDamage(group: group.group, compacted: group.compactedIndex, path: path, offset: offset, what: what)
        }
        // A newer one may be there of which the log was never told: it ended in between, and may lack entries that this one holds.
        // What comes next would not follow.
        let info = try snapshots.list(group.group).last { $0.index == group.compactedIndex && $0.term == group.compactedTerm }
        guard let info else {
            // One that is destroyed is not in the list.
            if let found = try snapshots.destroyed(group.group).first { throw damage(found.path, found.offset, found.what) }
            throw damage(snapshots.folder(of: group.group), 0, "the snapshot before the log's entries is missing")
        }
        do {
            return (try SnapshotMetadata(xdr: info.meta), try load(info, from: snapshots).get())
        } catch StorageError.corrupt(let path, let offset, let what) {
            throw damage(path, offset, what)
        } catch let error as MachineSnapshotError {
            throw damage(snapshots.path(of: info), 0, error.cause)
        } catch let error as XDRError {
            throw damage(snapshots.path(of: info), 0, "its metadata cannot be read: \(error)")
        }
    }

    /// What the log and the snapshots hold, as Raft wants it. Throws `ReplicaDamage` and `ReplicaRefusal`, and what the
    /// disk says.
    package static func restore(_ recovered: [RecoveredGroup], _ snapshots: SnapshotStore) throws -> NodeState.Restored {
        var out = NodeState.Restored()
        for group in recovered {
            var machine: GroupMachine?
            var metadata: SnapshotMetadata?
            if group.compactedIndex > 0 || group.snapshot != nil { (metadata, machine) = try snapshot(group, snapshots) }
            let entries = try group.entries.map { try RaftEntry(xdr: $0.payload) }
            let hard = try group.hardState.map { try HardState(xdr: $0) } ?? HardState()
            let raft = RaftRestored(hardState: hard, snapshot: metadata, entries: entries, initialConfiguration: .empty)
            if let problem = raft.problem { throw ReplicaRefusal(group: group.group, problem: problem) }
            out.groups.append((group.group, raft, machine))
        }
        return out
    }
}
