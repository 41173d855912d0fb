package import Primitives

// How keys and records are laid out in the leaves of the map. Stored pages have this form (docs/formats/pages.md), so it is frozen.

extension Packer {
    /// Rotates the provisional bit to the bottom, so that a session's inode numbers are short too.
    fileprivate mutating func write(inode: UInt64) { write(number: inode &<< 1 | inode &>> 63) }
}

extension Unpacker {
    @inline(__always) fileprivate mutating func inode() -> UInt64 {
        let rotated = number()
        return rotated &>> 1 | rotated &<< 63
    }

    @inline(__always) fileprivate mutating func smallNumber() -> UInt32 { UInt32(truncatingIfNeeded: number()) }

    @inline(__always) fileprivate mutating func inodeType() -> InodeType { InodeType(rawValue: UInt32(fixed() as UInt8))! }
}

/// The inode, a byte with the kind and two flags, then the offset unless it is zero and the name unless it is empty.
extension NamespaceKey {
    static var hasOffset: UInt8 { 1 }
    static var hasName: UInt8 { 2 }

    package var packedSizeLimit: Int { 1 + 3 * Packer.numberLimit + name.count }

    package func pack(into packer: inout Packer) {
        packer.write(inode: inode)
        packer.write(fixed: kind << 2 | (offset == 0 ? 0 : Self.hasOffset) | (name.isEmpty ? 0 : Self.hasName))
        if offset != 0 { packer.write(number: offset) }
        if !name.isEmpty { packer.write(bytes: name) }
    }

    package init(unpacking unpacker: inout Unpacker) {
        let inode = unpacker.inode()
        let head: UInt8 = unpacker.fixed()
        let offset = head & Self.hasOffset == 0 ? 0 : unpacker.number()
        self.init(inode: inode, kind: head >> 2, offset: offset, name: head & Self.hasName == 0 ? [] : Array(unpacker.bytes()))
    }

    @inline(__always) package func compare(toPacked unpacker: inout Unpacker) -> Int {
        let otherInode = unpacker.inode()
        if inode != otherInode { return inode < otherInode ? -1 : 1 }
        let head: UInt8 = unpacker.fixed()
        if kind != head >> 2 { return kind < head >> 2 ? -1 : 1 }
        let otherOffset = head & Self.hasOffset == 0 ? 0 : unpacker.number()
        if offset != otherOffset { return offset < otherOffset ? -1 : 1 }
        guard head & Self.hasName != 0 else { return name.count }
        let otherName = unpacker.bytes()
        for index in 0..<min(name.count, otherName.count) where name[index] != otherName[index] {
            return name[index] < otherName[index] ? -1 : 1
        }
        return name.count - otherName.count
    }
}

/// A tag byte, then the fields of the case.
extension NamespaceRecord {
    enum Tag: UInt8 {
        case attributes, entry, extent, shortBytes, longBytes, link
    }

    /// Longer byte strings are attached by reference, so that versions and copies of a file share them.
    private static var shortBytesLimit: Int { 64 }

    /// Attributes are the largest case.
    package var packedSizeLimit: Int { 20 * Packer.numberLimit }

    package func pack(into packer: inout Packer) {
        switch self {
        case .attributes(let inode):
            packer.write(fixed: Tag.attributes.rawValue)
            inode.pack(into: &packer)
        case .entry(let target, let type):
            packer.write(fixed: Tag.entry.rawValue)
            packer.write(inode: target.rawValue)
            packer.write(fixed: UInt8(type.rawValue))
        case .extent(let length, let chunk, let chunkOffset):
            packer.write(fixed: Tag.extent.rawValue)
            packer.write(number: length)
            packer.write(fixed: chunk.id.words)
            packer.write(number: UInt64(chunk.length))
            packer.write(number: UInt64(chunkOffset))
        case .bytes(let bytes) where bytes.count <= Self.shortBytesLimit:
            packer.write(fixed: Tag.shortBytes.rawValue)
            packer.write(bytes: bytes)
        case .bytes(let bytes):
            packer.write(fixed: Tag.longBytes.rawValue)
            packer.attach(bytes)
        case .link: packer.write(fixed: Tag.link.rawValue)
        }
    }

    package init(unpacking unpacker: inout Unpacker) {
        switch Tag(rawValue: unpacker.fixed())! {
        case .attributes: self = .attributes(Inode(unpacking: &unpacker))
        case .entry: self = .entry(InodeID(unpacker.inode()), unpacker.inodeType())
        case .extent:
            let length = unpacker.number()
            let chunk = ChunkReference(id: ChunkID(words: unpacker.fixed()), length: unpacker.smallNumber())
            self = .extent(length: length, chunk: chunk, chunkOffset: unpacker.smallNumber())
        case .shortBytes: self = .bytes(Array(unpacker.bytes()))
        case .longBytes: self = .bytes(unpacker.attachment)
        case .link: self = .link
        }
    }
}

/// A field that usually equals another, or is close to it, is stored as the difference.
extension Inode {
    fileprivate func pack(into packer: inout Packer) {
        packer.write(fixed: UInt8(type.rawValue))
        packer.write(number: UInt64(mode) << 2 | (hasACL ? 1 : 0) | (hasDefaultACL ? 2 : 0))
        packer.write(number: UInt64(links))
        packer.write(number: UInt64(owner))
        packer.write(number: UInt64(group))
        packer.write(number: size)
        packer.write(number: allocated ^ size)
        packer.write(number: device)
        packer.write(fixed: changed.nanoseconds)
        packer.write(modified.nanoseconds, near: changed.nanoseconds)
        packer.write(born.nanoseconds, near: changed.nanoseconds)
        packer.write(accessed.nanoseconds, near: born.nanoseconds)
        packer.write(number: changeID)
        packer.write(number: changeID &- editID)
        packer.write(number: verifier)
        packer.write(inode: parent.rawValue)
        packer.write(fixed: nameHash)
    }

    @inline(__always) fileprivate init(unpacking unpacker: inout Unpacker) {
        type = unpacker.inodeType()
        let bits = unpacker.number()
        mode = UInt32(truncatingIfNeeded: bits >> 2)
        hasACL = bits & 1 != 0
        hasDefaultACL = bits & 2 != 0
        links = unpacker.smallNumber()
        owner = unpacker.smallNumber()
        group = unpacker.smallNumber()
        size = unpacker.number()
        allocated = unpacker.number() ^ size
        device = unpacker.number()
        changed = WallTime(nanoseconds: unpacker.fixed())
        modified = WallTime(nanoseconds: unpacker.number(near: changed.nanoseconds))
        born = WallTime(nanoseconds: unpacker.number(near: changed.nanoseconds))
        accessed = WallTime(nanoseconds: unpacker.number(near: born.nanoseconds))
        changeID = unpacker.number()
        editID = changeID &- unpacker.number()
        verifier = unpacker.number()
        parent = InodeID(unpacker.inode())
        nameHash = unpacker.fixed()
    }
}

/// The few fields of an entry that a scan over many leaves needs. Reading them allocates nothing.
enum PackedFact {
    case chunk(ChunkReference)
    case inline(bytes: Int)
    /// An inode without links, or an entry that may be a `HiddenName`.
    case removedFile
    case none

    @inline(__always) init(_ unpacker: inout Unpacker) {
        _ = unpacker.number()
        let head: UInt8 = unpacker.fixed()
        if head & NamespaceKey.hasOffset != 0 { _ = unpacker.number() }
        let name = head & NamespaceKey.hasName != 0 ? unpacker.bytes() : UnsafeRawBufferPointer(start: nil, count: 0)
        let isInline = head >> 2 == NamespaceKey.Kind.inline.rawValue
        switch NamespaceRecord.Tag(rawValue: unpacker.fixed())! {
        case .attributes:
            // The type and the mode precede the links.
            _ = unpacker.fixed() as UInt8
            _ = unpacker.number()
            self = unpacker.number() == 0 ? .removedFile : .none
        case .entry: self = name.first == UInt8(ascii: ".") && name.starts(with: HiddenName.prefix) ? .removedFile : .none
        case .extent:
            _ = unpacker.number()
            self = .chunk(ChunkReference(id: ChunkID(words: unpacker.fixed()), length: unpacker.smallNumber()))
        case .shortBytes: self = isInline ? .inline(bytes: unpacker.bytes().count) : .none
        case .longBytes: self = isInline ? .inline(bytes: unpacker.attachment.count) : .none
        case .link: self = .none
        }
    }
}
