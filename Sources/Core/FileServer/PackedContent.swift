package import Primitives

/// Cuts the stored payload of a batch into the content of its files, front to back.
package struct PackedContent {
    /// The offset at which a payload is written to its stage, with `overwrites`. A stage cuts such a write into chunks of 64 KiB, which
    /// bounds what a read of one file loads, and the space that one surviving file pins.
    package static let stageOffset: UInt64 = 64 << 10

    private var extents: ArraySlice<Extent>
    private let bytes: [UInt8]
    private let inlineLimit: Int
    private var position: UInt64

    /// `extents` and `bytes` are two forms of one stage, whose payload begins at `start`. Files up to `inlineLimit` bytes are taken from
    /// `bytes`, and larger ones from `extents`. A form that no file needs may be empty.
    package init(extents: [Extent], bytes: [UInt8] = [], inlineLimit: Int = 0, start: UInt64 = stageOffset) {
        self.extents = extents[...]
        self.bytes = bytes
        self.inlineLimit = inlineLimit
        position = start
    }

    /// The content of the next file.
    package mutating func next(length: Int) -> StoredContent {
        guard length > 0 else { return .inline([]) }
        let (start, end) = (position, position + UInt64(length))
        position = end
        guard length > inlineLimit else { return .inline(Array(bytes[Int(start)..<Int(end)])) }
        extents = extents.drop { $0.end <= start }
        let parts = extents.prefix { $0.offset < end }.map { extent in
            let (low, high) = (max(extent.offset, start), min(extent.end, end))
            return Extent(
                offset: low - start, length: high - low, chunk: extent.chunk, chunkOffset: extent.chunkOffset + UInt32(low - extent.offset))
        }
        precondition(parts.reduce(0) { $0 + $1.length } == end - start, "the stage does not cover a file of its batch")
        return .extents(parts, size: end - start)
    }
}
