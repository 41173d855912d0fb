/// Finds the open files of a volume that have had unsynced changes for long, such as logs. A background commit leaves those out.
struct UnsyncedFiles {
    /// What one background commit does about open files.
    struct Plan {
        /// The nodes to sync now.
        let due: [UInt64]
        /// The nodes that were open for writing at the previous commit too.
        let lasting: Set<UInt64>
        /// Whether one of those keeps unsynced changes.
        let leavesChanges: Bool
    }

    /// With a commit every 5 s, a change is stored within the 30 s of a local disk's writeback.
    private static let age = Duration.seconds(20)

    /// By node: `Node.changedHere` after its last sync from here, and when it was first seen changed since.
    private var files: [UInt64: (synced: UInt64?, since: ContinuousClock.Instant?)] = [:]
    /// When each file was first seen open for writing.
    private var writable: [UInt64: ContinuousClock.Instant] = [:]
    /// The files that have been synced from here, and so published unfinished, since they were opened.
    private var logs: Set<UInt64> = []

    /// With `aligns`, all logs are due when one file is. They would otherwise take turns at being unsynced, and prevent every reload.
    mutating func plan(in table: NodeTable, now: ContinuousClock.Instant, aligns: Bool) -> Plan {
        let written = Set(table.opens.files.values.filter(\.hasWritten).map(\.node))
        files = files.filter { written.contains($0.key) }
        logs.formIntersection(written)
        for number in written {
            guard let node = table[number], node.pending != nil || node.changedHere != files[number]?.synced else { continue }
            files[number] = (nil, files[number]?.since ?? now)
        }
        let changed: [UInt64: ContinuousClock.Instant] = files.compactMapValues { $0.since }
        var due = Set(changed.filter { now - $0.value >= Self.age }.keys)
        if aligns, !due.isEmpty { due.formUnion(logs.intersection(changed.keys)) }
        let lasting = table.opens.written.intersection(writable.keys)
        writable = Dictionary(uniqueKeysWithValues: table.opens.written.map { ($0, writable[$0] ?? now) })
        // A new log that is still empty is a staged change too.
        if aligns { due.formUnion(writable.filter { !written.contains($0.key) && now - $0.value >= Self.age }.keys) }
        return Plan(due: due.sorted(), lasting: lasting, leavesChanges: !lasting.intersection(changed.keys).isSubset(of: due))
    }

    mutating func didSync(_ number: UInt64, changed: UInt64?) {
        files[number] = (changed, nil)
        logs.insert(number)
    }
}
