import FileAPI
import Primitives

/// One name in a saved tree (docs/formats/backup.md#entries).
struct Entry: Sendable, XDRCodable {
    /// The source's inode number, and that of the directory; the root's parent is 0.
    var inode: UInt64
    var parent: UInt64
    var name: [UInt8]
    /// A further hard link to an inode that an earlier entry describes. It has no details or content of its own.
    var isLink = false
    var status: Status
    var accessed: WallTime
    var details = Details()
    /// The first bytes of a file, if the cluster keeps them with its metadata. Extents take precedence.
    var head: [UInt8] = []
    /// Ranges of the file and the objects that hold them. What neither they nor `head` cover is a hole.
    var extents: [Extent] = []
    /// Objects that are arrays of further extents, so that a large file needs little memory.
    var extentPages: [Digest] = []

    /// The attributes that a restored object must have.
    struct Status: Hashable, Sendable {
        var type: FileType
        var mode, links, owner, group: UInt32
        var size, device: UInt64
        var modified: WallTime
    }

    struct Details: Hashable, Sendable {
        var target: [UInt8] = []
        /// Sorted by name; includes ACLs.
        var xattrs: [Xattr] = []
    }

    struct Xattr: Hashable, Sendable {
        var name, value: [UInt8]
    }

    var isDirectory: Bool { status.type == .directory }
    /// Whether later entries can refer to this one.
    var isReferenced: Bool { isDirectory || (status.links > 1 && !isLink) }

    init(_ attributes: FileAttributes, parent: UInt64, name: [UInt8]) {
        inode = attributes.inode.rawValue
        self.parent = parent
        self.name = name
        status = Status(attributes)
        accessed = attributes.accessed
    }

    func encode(to writer: inout XDRWriter) {
        writer.write(inode)
        writer.write(parent)
        writer.write(opaque: name)
        writer.write(isLink)
        status.encode(to: &writer)
        writer.write(accessed.nanoseconds)
        writer.write(opaque: details.target)
        writer.write(UInt32(details.xattrs.count))
        for xattr in details.xattrs {
            writer.write(opaque: xattr.name)
            writer.write(opaque: xattr.value)
        }
        writer.write(opaque: head)
        writer.write(extents)
        writer.write(extentPages)
    }

    init(from reader: inout XDRReader) throws(XDRError) {
        inode = try reader.uint64()
        parent = try reader.uint64()
        name = Array(try reader.opaque(limit: 255))
        isLink = try reader.bool()
        let word = try reader.uint32()
        guard let type = FileType(rawValue: word) else { throw .badValue(what: "file type", value: UInt64(word)) }
        status = Status(
            type: type, mode: try reader.uint32(), links: try reader.uint32(), owner: try reader.uint32(),
            group: try reader.uint32(), size: try reader.uint64(), device: try reader.uint64(),
            modified: WallTime(nanoseconds: try reader.int64()))
        accessed = WallTime(nanoseconds: try reader.int64())
        details.target = Array(try reader.opaque(limit: 4_096))
        for _ in 0..<(try reader.count()) {
            details.xattrs.append(Xattr(name: Array(try reader.opaque()), value: Array(try reader.opaque())))
        }
        head = Array(try reader.opaque(limit: 4_096))
        extents = try reader.array()
        extentPages = try reader.array()
    }

    /// Calls `body` with the file's extents, a page at a time and in order.
    func forEachExtentPage(in store: any BackupStore, _ body: ([Extent]) async throws -> Void) async throws {
        try await body(extents)
        for page in extentPages { try await body(try await store.list(page, of: Extent.self)) }
    }
}

extension Entry.Status {
    init(_ attributes: FileAttributes) {
        self.init(
            type: attributes.type, mode: attributes.type == .symlink ? 0o777 : attributes.mode, links: attributes.links,
            owner: attributes.owner, group: attributes.group, size: attributes.type == .file ? attributes.size : 0,
            device: attributes.device, modified: attributes.modified)
    }

    func encode(to writer: inout XDRWriter) {
        for word in [type.rawValue, mode, links, owner, group] { writer.write(word) }
        writer.write(size)
        writer.write(device)
        writer.write(modified.nanoseconds)
    }
}

extension Extent {
    var isWholeChunk: Bool { length == UInt64(chunk.length) }

    /// The extent's part of its chunk's bytes.
    func part(of bytes: [UInt8]) -> ArraySlice<UInt8> { bytes.dropFirst(Int(chunkOffset)).prefix(Int(length)) }
}
