package import Primitives

/// Finds, in portions, the files that have content in any of some chunks.
package struct AffectedFiles: Sendable {
    private let chunks: Set<ChunkID>
    private var records: NamespaceTree.Records.Iterator
    private var last: UInt64?
    package private(set) var count = 0

    package init(_ tree: NamespaceTree, chunks: Set<ChunkID>) {
        self.chunks = chunks
        records = tree.records.makeIterator()
    }

    /// Visits up to `limit` records, and passes each file to `found`. Returns true once all are visited.
    package mutating func advance(limit: Int, found: (InodeID) -> Void = { _ in }) -> Bool {
        for _ in 0..<limit {
            guard let (key, record) = records.next() else { return true }
            guard case .extent(_, let chunk, _) = record, key.inode != last, chunks.contains(chunk.id) else { continue }
            last = key.inode
            count += 1
            found(InodeID(key.inode))
        }
        return false
    }
}

extension NamespaceState {
    /// The retained versions that refer to any of `chunks`, oldest first. Takes one walk of a tree, and one of each version's changes.
    package func versions(referringTo chunks: Set<ChunkID>) -> [VersionID] {
        func weight(_ record: NamespaceRecord?) -> Int {
            if case .extent(_, let chunk, _)? = record, chunks.contains(chunk.id) { 1 } else { 0 }
        }
        var (found, references) = ([VersionID](), 0)
        var previous: NamespaceTree?
        for version in history.versions {
            if let previous {
                var differences = version.tree.records.differences(from: previous.records)
                while let difference = differences.next() { references += weight(difference.new) - weight(difference.old) }
            } else {
                var records = version.tree.records.makeIterator()
                while let (_, record) = records.next() { references += weight(record) }
            }
            if references > 0 { found.append(version.id) }
            previous = version.tree
        }
        return found
    }
}
