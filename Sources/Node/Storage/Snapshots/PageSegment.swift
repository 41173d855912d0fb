import Chunks
package import Primitives

/// An immutable file of pages (docs/formats/pages.md#segments): a header, the pages, an index and a trailer. A page's address verifies its
/// bytes, and a CRC-32C covers the header and the index.
package struct PageSegment: Sendable {
    package struct Slot: Hashable, Sendable {
        package let address: Digest
        package let offset: UInt64
        package let length: UInt32
    }

    static let magic: UInt64 = 0x4154_4F4C_5041_4745
    static let version: UInt32 = 1
    private static let (headerSize, slotSize, trailerSize) = (24, 36, 8)

    /// Where the first page begins. The others follow without gaps.
    package static var firstOffset: UInt64 { UInt64(headerSize) }

    /// The group whose snapshot first had these pages.
    package let group: GroupID
    package let slots: [Slot]

    /// Reads the header and the index.
    init(_ file: File) throws(StorageError) {
        func corrupt(_ what: String) -> StorageError { .corrupt(path: file.path, offset: 0, what: what) }
        let size = Int(try file.size())
        guard size >= Self.headerSize + Self.trailerSize else { throw corrupt("it is too short for a page segment") }
        let header = try file.read(at: 0, count: Self.headerSize)
        let (magic, version, sum) = header.withUnsafeBytes { ($0.uint64(at: 0), $0.uint32(at: 8), CRC32C.checksum($0.part(0, 20))) }
        guard magic == Self.magic, header.withUnsafeBytes({ $0.uint32(at: 20) }) == sum else {
            throw corrupt("the page segment's header is corrupt")
        }
        guard version <= Self.version else { throw .newerFormat(path: file.path, found: UInt64(version), supported: UInt64(Self.version)) }
        let trailer = try file.read(at: UInt64(size - Self.trailerSize), count: Self.trailerSize)
        let (count, expected) = trailer.withUnsafeBytes { (Int($0.uint32(at: 0)), $0.uint32(at: 4)) }
        let start = size - Self.trailerSize - count * Self.slotSize
        guard start >= Self.headerSize else { throw corrupt("the page segment's index is corrupt") }
        let index = try file.read(at: UInt64(start), count: count * Self.slotSize + 4)
        guard index.withUnsafeBytes({ CRC32C.checksum($0) }) == expected else { throw corrupt("the page segment's index is corrupt") }
        var offset = UInt64(Self.headerSize)
        slots = index.withUnsafeBytes { index in
            (0..<count).map { number in
                let slot = Slot(
                    address: index.digest(at: number * Self.slotSize), offset: offset, length: index.uint32(at: number * Self.slotSize + 32)
                )
                offset += UInt64(slot.length)
                return slot
            }
        }
        guard offset == UInt64(start) else { throw corrupt("the page segment's index does not cover its pages") }
        group = GroupID(header.withUnsafeBytes { $0.uint64(at: 12) })
    }

    /// Calls `body` with each slot, and whether its bytes are intact.
    func verify(_ file: File, _ body: (Slot, _ isIntact: Bool) -> Void) {
        for slot in slots { body(slot, (try? file.read(at: slot.offset, count: Int(slot.length))).map { SHA256.hash($0) } == slot.address) }
    }

    /// Writes the whole file. `pages` divides `content` into pages.
    static func write(_ content: [UInt8], pages: [(address: Digest, length: UInt32)], of group: GroupID, to file: File) throws(StorageError)
    {
        var header = XDRWriter()
        header.write(magic)
        header.write(version)
        header.write(group.rawValue)
        header.write(header.bytes.withUnsafeBytes { CRC32C.checksum($0) })
        var index = XDRWriter(reserving: pages.count * slotSize + trailerSize)
        for page in pages {
            index.write(page.address)
            index.write(page.length)
        }
        index.write(UInt32(pages.count))
        index.write(index.bytes.withUnsafeBytes { CRC32C.checksum($0) })
        try file.write(header.bytes, at: 0)
        try file.write(content, at: UInt64(headerSize))
        try file.write(index.bytes, at: UInt64(headerSize + content.count))
    }
}
