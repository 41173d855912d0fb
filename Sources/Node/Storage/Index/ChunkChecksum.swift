import Chunks

/// The running CRC-64 of a chunk's raw bytes, at the end of each block. It takes one pass, and verifies any run of blocks by itself.
struct ChunkChecksum: Hashable, Sendable {
    private static let blockBytes = 16 << 10
    /// Hashing a smaller chunk costs little more than its row in the index would.
    private static let chunkBytesMin = 32 << 10

    /// Never empty. A single value, as older versions record it, stands for the whole chunk.
    let values: [UInt64]

    init?(values: [UInt64]) {
        guard !values.isEmpty else { return nil }
        self.values = values
    }

    /// Nil for a chunk that is too small to have one.
    init?(ofVerified raw: UnsafeRawBufferPointer) {
        guard Self.covers(raw.count) else { return nil }
        var running: UInt64 = 0
        values = stride(from: 0, to: raw.count, by: Self.blockBytes).map { start in
            running = CRC64.checksum(UnsafeRawBufferPointer(rebasing: raw[start...].prefix(Self.blockBytes)), after: running)
            return running
        }
    }

    static func covers(_ length: Int) -> Bool { length >= chunkBytesMin }

    /// The smallest range around `part` that can be verified, in a chunk of `length` bytes.
    func blocks(around part: Range<Int>, length: Int) -> Range<Int> {
        guard values.count == Self.blockCount(length) else { return 0..<length }
        return part.lowerBound / Self.blockBytes * Self.blockBytes..<min(length, Self.blockCount(part.upperBound) * Self.blockBytes)
    }

    /// `bytes` are the whole chunk, or a range from `blocks` that begins at `offset`.
    func matches(_ bytes: UnsafeRawBufferPointer, at offset: Int = 0) -> Bool {
        let (first, end) = (offset / Self.blockBytes, min(values.count, Self.blockCount(offset + bytes.count)))
        guard first < end else { return false }
        return CRC64.checksum(bytes, after: first == 0 ? 0 : values[first - 1]) == values[end - 1]
    }

    private static func blockCount(_ length: Int) -> Int { (length + blockBytes - 1) / blockBytes }
}
