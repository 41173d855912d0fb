import Primitives

extension NamespaceState {
    /// Replaces the quota of a session's private copy. The replicated state changes its quota only through `configure`.
    package mutating func setSessionQuota(bytes: UInt64?, inodes: UInt64?) {
        precondition(isSession, "only a session may change its quota outside the log")
        settings.maximumBytes = bytes
        settings.maximumInodes = inodes
    }

    /// Bytes of the distinct chunks that the live tree references, uncompressed, plus its inline data.
    ///
    /// Its time grows with the number of chunks, so call it on a copy, off the node's loop.
    package func deduplicatedBytes() -> UInt64 {
        var seen: Set<ChunkID> = []
        var total: UInt64 = 0
        tree.records.root.forEachSummarised { total += $0.summary.inlineBytes }
        var scan = ChunkScan(tree, besides: nil)
        while let chunks = scan.next(limit: 4_096) {
            for chunk in chunks where seen.insert(chunk.id).inserted { total += UInt64(chunk.length) }
        }
        return total
    }
}
