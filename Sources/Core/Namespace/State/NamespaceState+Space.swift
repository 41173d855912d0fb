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
    /// It reads the whole tree, so call it on a copy, off the node's loop.
    package func deduplicatedBytes() -> UInt64 {
        var seen: Set<ChunkID> = []
        var total: UInt64 = 0
        var records = tree.records.makeIterator()
        while let (key, record) = records.next() {
            switch record {
            case .extent(_, let chunk, _): if seen.insert(chunk.id).inserted { total += UInt64(chunk.length) }
            case .bytes(let bytes): if key.kind == NamespaceKey.Kind.inline.rawValue { total += UInt64(bytes.count) }
            case .attributes, .entry, .link: break
            }
        }
        return total
    }
}
