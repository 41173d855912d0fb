import Primitives

/// Checks that the bytes of one entry have the packed form, because `Unpacker` checks no bounds.
struct PackedEntryCheck {
    private let bytes: UnsafeRawBufferPointer
    /// Beyond the end once a field has not fitted.
    private var position = 0

    static func accepts(_ bytes: UnsafeRawBufferPointer, hasAttachment: Bool) -> Bool {
        var check = PackedEntryCheck(bytes: bytes)
        return check.skipEntry(hasAttachment: hasAttachment) && check.position == bytes.count
    }

    private init(bytes: UnsafeRawBufferPointer) { self.bytes = bytes }

    private mutating func skipEntry(hasAttachment: Bool) -> Bool {
        skipNumbers(1)
        let head = byte()
        if head & NamespaceKey.hasOffset != 0 { skipNumbers(1) }
        if head & NamespaceKey.hasName != 0 { skipBytes() }
        guard NamespaceKey.Kind(rawValue: head >> 2) != nil, let tag = NamespaceRecord.Tag(rawValue: byte()) else { return false }
        switch tag {
        case .attributes:
            guard skipType() else { return false }
            skipNumbers(7)
            position += 8
            skipNumbers(7)
            position += 8
        case .entry:
            skipNumbers(1)
            guard skipType() else { return false }
        case .extent:
            skipNumbers(1)
            position += Digest.byteCount
            skipNumbers(2)
        case .shortBytes: skipBytes()
        case .longBytes, .link: break
        }
        return hasAttachment == (tag == .longBytes)
    }

    /// 0 beyond the end.
    private mutating func byte() -> UInt8 {
        defer { position += 1 }
        return position < bytes.count ? bytes[position] : 0
    }

    private mutating func skipType() -> Bool { InodeType(rawValue: UInt32(byte())) != nil }

    private mutating func skipNumbers(_ count: Int) {
        for _ in 0..<count {
            let extra = byte().trailingZeroBitCount
            position += extra
        }
    }

    /// Names and short values have a length of one or two bytes.
    private mutating func skipBytes() {
        let first = Int(byte())
        let length = first & 1 != 0 ? first >> 1 : first & 2 != 0 ? (Int(byte()) << 8 | first) >> 2 : bytes.count
        position += length
    }
}
