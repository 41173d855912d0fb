package import Primitives

extension NamespaceState {
    /// Bytes of the chunks that past versions reference and the live tree does not. Each chunk counts once, uncompressed.
    /// The versions in `dropped` (ascending) are left out.
    ///
    /// It reads what changed between versions and then the live tree, so call it on a copy, off the node's loop.
    package func historyBytes(without dropped: [VersionID] = []) -> UInt64 {
        var unsharedLengths: [ChunkID: UInt32] = [:]
        var total: UInt64 = 0
        var newer = tree
        var skipped = dropped[...]
        for version in history.versions.reversed() {
            if skipped.last == version.id {
                skipped.removeLast()
                continue
            }
            var scan = ChunkScan(version.tree, besides: newer)
            while let chunks = scan.next(limit: 4_096) {
                for chunk in chunks where unsharedLengths.updateValue(chunk.length, forKey: chunk.id) == nil {
                    total += UInt64(chunk.length)
                }
            }
            newer = version.tree
        }
        var live = ChunkScan(tree, besides: nil)
        while total > 0, let chunks = live.next(limit: 4_096) {
            for chunk in chunks { total -= UInt64(unsharedLengths.removeValue(forKey: chunk.id) ?? 0) }
        }
        return total
    }
}
