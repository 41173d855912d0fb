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

    // MARK: Read back

    /// The file of the snapshot that a group's log begins with. A newer one may exist of which the log has no record. The node then
    /// stopped in between, and its log may lack entries that the newer one covers.
    private static func snapshotFile(of group: RecoveredGroup, _ snapshots: ReplicaSnapshots) throws(StorageError) -> SnapshotInfo? {
        try snapshots.files.list(group.group).last { $0.index == group.compactedIndex && $0.term == group.compactedTerm }
    }

    /// About how many records `restore` will load for a group.
    package static func records(toLoad group: RecoveredGroup, _ snapshots: ReplicaSnapshots) -> UInt64 {
        let snapshot = group.snapshot == nil ? nil : try? snapshotFile(of: group, snapshots)
        let files = [snapshot].compactMap { $0 } + ((try? snapshots.files.images(group.group)) ?? [])
        return files.reduce(0) { $0 + UInt64($1.pagedSize ?? 0) * 1_024 + $1.length / 64 }
    }

    /// What the log and the snapshots hold, as Raft wants it. Call `ReplicaSnapshots.beginLoading` first. Throws `ReplicaDamage`,
    /// `ReplicaRefusal` and the disk's errors. `readsLeaves` is that of `ReplicaSnapshots.load`.
    package static func restore(_ recovered: [RecoveredGroup], _ snapshots: ReplicaSnapshots, readsLeaves: Bool = true) throws
        -> NodeState.Restored
    {
        var out = NodeState.Restored()
        for group in recovered {
            let (metadata, machine, images) = try state(of: group, snapshots, readsLeaves: readsLeaves)
            let entries = try group.entries.map { try RaftEntry(xdr: $0.payload) }
            let hard = try group.hardState.map { try HardState(xdr: $0) } ?? HardState()
            let raft = RaftRestored(hardState: hard, snapshot: metadata, entries: entries, initialConfiguration: .empty)
            if let problem = raft.problem { throw ReplicaRefusal(group: group.group, problem: problem) }
            out.groups.append((group.group, raft, machine))
            out.images += images.map { (group.group, $0) }
            snapshots.endLoading(group.group)
        }
        return out
    }

    /// The snapshot that a group's log begins with, and the images that its entries may need. Throws `ReplicaDamage` if one is
    /// corrupt or missing.
    package static func state(of group: RecoveredGroup, _ snapshots: ReplicaSnapshots, readsLeaves: Bool = true) throws -> (
        SnapshotMetadata?, GroupMachine?, [GroupMachine]
    ) {
        func damage(_ path: String, _ offset: UInt64, _ what: String) -> ReplicaDamage {
            ReplicaDamage(group: group.group, compacted: group.compactedIndex, path: path, offset: offset, what: what)
        }
        func load(_ info: SnapshotInfo) throws -> GroupMachine {
            switch try snapshots.load(info, readsLeaves: readsLeaves) {
            case .success(let machine): return machine
            case .failure(let error): throw damage(snapshots.files.path(of: info), 0, error.cause)
            }
        }
        do {
            guard group.compactedIndex > 0 || group.snapshot != nil else {
                return (nil, nil, try snapshots.files.images(group.group).map(load))
            }
            guard let info = try snapshotFile(of: group, snapshots) else {
                // A corrupt file is not listed.
                if let found = try snapshots.files.destroyed(group.group).first { throw damage(found.path, found.offset, found.what) }
                throw damage(snapshots.files.folder(of: group.group), 0, "the snapshot before the log's entries is missing")
            }
            let metadata: SnapshotMetadata
            do { metadata = try SnapshotMetadata(xdr: info.meta) } catch {
                throw damage(snapshots.files.path(of: info), 0, "its metadata cannot be read: \(error)")
            }
            let machine = try load(info)
            if machine.acceptsImages { return (metadata, machine, try snapshots.files.images(group.group).map(load)) }
            try snapshots.dropImages(group.group)
            return (metadata, machine, [])
        } catch StorageError.corrupt(let path, let offset, let what) {
            throw damage(path, offset, what)
        }
    }
}
