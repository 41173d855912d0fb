/// Finds the open files of a volume that have had unsynced changes for long, such as logs. A background commit leaves those out.
struct UnsyncedFiles {
    /// With a commit every 5 s, a change is stored within the 30 s of a local disk's writeback.
    private static let age = Duration.seconds(20)

    /// By node: `Node.changedHere` after its last sync from here, and when it was first seen changed since.
    private var files: [UInt64: (synced: UInt64?, since: ContinuousClock.Instant?)] = [:]

    /// Returns the nodes to sync now.
    mutating func due(in table: NodeTable, now: ContinuousClock.Instant) -> [UInt64] {
        let written = Set(table.opens.files.values.filter(\.hasWritten).map(\.node))
        files = files.filter { written.contains($0.key) }
        for number in written {
            guard let node = table[number], node.pending != nil || node.changedHere != files[number]?.synced else { continue }
            files[number] = (nil, files[number]?.since ?? now)
        }
        return files.filter { $0.value.since.map { now - $0 >= Self.age } ?? false }.keys.sorted()
    }

    mutating func didSync(_ number: UInt64, changed: UInt64?) { files[number] = (changed, nil) }
}
