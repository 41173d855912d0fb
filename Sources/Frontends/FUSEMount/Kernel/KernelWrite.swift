import NIOCore

/// A WRITE request of the kernel.
struct KernelWrite {
    enum Source {
        /// write(2), which the kernel has copied into its pages.
        case cached
        /// write(2) with O_DIRECT.
        case direct
        /// Pages that a mapping has changed.
        case writeback
    }

    let number: UInt64
    let open: UInt64
    let offset: UInt64
    var bytes: ByteBuffer
    let source: Source
    let appends: Bool
    let thread: Int32
    /// Set by `PageGuard.admit`, for a writeback.
    var transfer: PageTraffic.Transfer?

    var range: Range<UInt64> { offset..<offset + UInt64(bytes.readableBytes) }
    var pages: Range<UInt64> { PageTraffic.pages(offset, bytes.readableBytes) }

    /// Takes the bytes of `other` where the two overlap within `limits`.
    mutating func apply(_ other: KernelWrite, within limits: Range<UInt64>) {
        let shared = range.clamped(to: other.range).clamped(to: limits)
        guard !shared.isEmpty,
            let part = other.bytes.getSlice(at: other.bytes.readerIndex + Int(shared.lowerBound - other.offset), length: shared.count)
        else { return }
        bytes.setBuffer(part, at: bytes.readerIndex + Int(shared.lowerBound - offset))
    }
}
