// The form in which Linux hands lists over as extended attributes: `linux/posix_acl_xattr.h`, version 2, little-endian.

extension AccessControlList {
    /// `e_tag` of an entry, in the order in which they stand.
    private enum Tag: UInt16 {
        case owner = 1
        case user = 2
        case group = 4
        case namedGroup = 8
        case mask = 16
        case other = 32
    }

    /// The extended attribute that holds the list by which access is checked.
    package static let accessName = Array("system.posix_acl_access".utf8)
    /// That of a directory from which new entries have theirs.
    package static let defaultName = Array("system.posix_acl_default".utf8)

    private static let version: UInt32 = 2
    private static let headerBytes = 4
    private static let entryBytes = 8

    package init(xattr bytes: [UInt8]) throws(Fault) {
        func number(_ at: Int, _ count: Int) -> UInt32 { (0..<count).reduce(0) { $0 | UInt32(bytes[at + $1]) << UInt32(8 * $1) } }
        guard bytes.count >= Self.headerBytes, (bytes.count - Self.headerBytes) % Self.entryBytes == 0 else {
            throw Fault(cause: "\(bytes.count) bytes are no list of entries")
        }
        guard number(0, 4) == Self.version else { throw Fault(cause: "it is of version \(number(0, 4)), not \(Self.version)") }
        guard (bytes.count - Self.headerBytes) / Self.entryBytes <= Self.maximumEntries else {
            throw Fault(cause: "it has more than \(Self.maximumEntries) entries")
        }
        var entries: [(tag: Tag, entry: Entry)] = []
        for at in stride(from: Self.headerBytes, to: bytes.count, by: Self.entryBytes) {
            guard let tag = Tag(rawValue: UInt16(number(at, 2))) else { throw Fault(cause: "an entry of kind \(number(at, 2))") }
            guard entries.last.map({ $0.tag.rawValue <= tag.rawValue }) ?? true else { throw Fault(cause: "its entries are out of order") }
            entries.append((tag, Entry(id: number(at + 4, 4), rights: number(at + 2, 2))))
        }
        func all(_ tag: Tag) -> [Entry] { entries.filter { $0.tag == tag }.map(\.entry) }
        func only(_ tag: Tag) throws(Fault) -> UInt32? {
            let found = all(tag)
            guard found.count <= 1 else { throw Fault(cause: "an entry stands there twice") }
            return found.first?.rights
        }
        guard let owner = try only(.owner), let group = try only(.group), let other = try only(.other) else {
            throw Fault(cause: "it lacks the entry of the owner, the owning group or others")
        }
        try self.init(
            owner: owner, users: all(.user), group: group, groups: all(.namedGroup), mask: try only(.mask), other: other)
    }

    package var xattr: [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(Self.headerBytes + (4 + users.count + groups.count) * Self.entryBytes)
        func put(_ number: UInt32, _ count: Int) {
            for place in 0..<count { bytes.append(UInt8(truncatingIfNeeded: number >> UInt32(8 * place))) }
        }
        func add(_ tag: Tag, _ rights: UInt32, _ id: UInt32 = .max) {
            put(UInt32(tag.rawValue), 2)
            put(rights, 2)
            put(id, 4)
        }
        put(Self.version, Self.headerBytes)
        add(.owner, owner)
        for user in users { add(.user, user.rights, user.id) }
        add(.group, group)
        for group in groups { add(.namedGroup, group.rights, group.id) }
        if let mask { add(.mask, mask) }
        add(.other, other)
        return bytes
    }
}
