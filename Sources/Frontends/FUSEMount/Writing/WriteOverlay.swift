import NIOCore

/// The writes to a file since some moment, in order. Laid over content that was read at any time after that moment, they give the file
/// as this mount's programs must see it, whether or not that content already includes some of them.
struct WriteOverlay {
    static let (writeLimit, byteLimit) = (1_024, 1 << 20)

    /// The `ContentCache.Content.state` under which the content below the writes is cached.
    let state: UInt64
    private var writes: [(offset: Int, bytes: ByteBuffer)] = []
    private var byteCount = 0

    init(state: UInt64) { self.state = state }

    /// Returns false if there is no room for the write. The overlay is then incomplete and must be dropped.
    mutating func add(_ bytes: ByteBuffer, at offset: UInt64) -> Bool {
        guard writes.count < Self.writeLimit, byteCount + bytes.readableBytes <= Self.byteLimit, offset < 1 << 60 else { return false }
        writes.append((Int(offset), bytes))
        byteCount += bytes.readableBytes
        return true
    }

    /// `base` is the content of `range`, and is shorter if the file ended there. A write beyond that end leaves zeros before it.
    func apply(to base: [ByteBuffer], of range: Range<Int>) -> ByteBuffer {
        var result = ByteBuffer()
        for piece in base { result.writeImmutableBuffer(piece) }
        for (offset, bytes) in writes {
            let end = min(range.upperBound, offset + bytes.readableBytes)
            let gap = end - range.lowerBound - result.readableBytes
            if gap > 0 { result.writeRepeatingByte(0, count: gap) }
            let start = max(range.lowerBound, offset)
            guard start < end, let part = bytes.getSlice(at: bytes.readerIndex + start - offset, length: end - start) else { continue }
            result.setBuffer(part, at: start - range.lowerBound)
        }
        return result
    }
}
