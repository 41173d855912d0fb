/// What a store holds and has done since it was opened.
package struct ChunkStatistics: Hashable, Sendable {
    package var chunks = 0
    /// Uncompressed bytes of all chunks.
    package var rawBytes: UInt64 = 0
    /// Bytes that their frames take.
    package var storedBytes: UInt64 = 0
    /// Bytes of all packs; what exceeds `storedBytes` is dead, and compaction can free it.
    package var packBytes: UInt64 = 0
    package var packs = 0
    /// Chunks set apart because their bytes have decayed.
    package var quarantined = 0
    package var cacheBytes = 0
    package var cacheHits: UInt64 = 0
    package var cacheMisses: UInt64 = 0
    /// Chunks put that were there already.
    package var duplicateHits: UInt64 = 0
    package var syncs: UInt64 = 0
    /// Chunks swept since the store was opened, the bytes of their frames, and the bytes of packs given back.
    package var sweptChunks: UInt64 = 0
    package var sweptBytes: UInt64 = 0
    package var freedBytes: UInt64 = 0
    /// Bytes that compaction copied to other packs. They offset `freedBytes`.
    package var movedBytes: UInt64 = 0
    package init() {}
}
