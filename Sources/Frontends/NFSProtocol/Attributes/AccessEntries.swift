import Primitives

/// One entry of an access control list of NFSv4 (nfsace4, RFC 8881 §6.2.1).
struct AccessEntry: Hashable, Sendable {
    enum Who: Hashable, Sendable {
        case owner
        case group
        case everyone
        case user(UInt32)
        case namedGroup(UInt32)
    }

    static let allow: UInt32 = 0
    static let deny: UInt32 = 1

    /// acetype4: also those of entries that only log, which are read and not taken.
    var type: UInt32
    var flags: UInt32
    var mask: UInt32
    var who: Who

    /// As many as a list of the file system can become: an entry that allows and one that denies for each, twice for a directory.
    static let maximumCount = 4 * AccessControlList.maximumEntries

    /// aceflag4.
    enum Flag {
        static let fileInherit: UInt32 = 0x1
        static let directoryInherit: UInt32 = 0x2
        static let inheritOnly: UInt32 = 0x8
        static let group: UInt32 = 0x40
        static let inherits = fileInherit | directoryInherit
    }
}

extension AccessEntry {
    func encode(to writer: inout XDRWriter) {
        writer.write(type)
        writer.write(flags)
        writer.write(mask)
        switch who {
        case .owner: writer.write("OWNER@")
        case .group: writer.write("GROUP@")
        case .everyone: writer.write("EVERYONE@")
        // Numbers as text, as owners are told.
        case .user(let number), .namedGroup(let number): writer.write("\(number)")
        }
    }
}

extension Arguments {
    /// The value of the attribute `acl`.
    mutating func accessEntries() throws(Stop) -> [AccessEntry] {
        var entries: [AccessEntry] = []
        for _ in 0..<(try count(limit: AccessEntry.maximumCount, minimumSize: 20)) {
            let (type, flags, mask) = (try uint32(), try uint32(), try uint32())
            entries.append(AccessEntry(type: type, flags: flags, mask: mask, who: try who(isGroup: flags & AccessEntry.Flag.group != 0)))
        }
        return entries
    }

    private mutating func who(isGroup: Bool) throws(Stop) -> AccessEntry.Who {
        let name = String(decoding: try opaque(limit: 1_024), as: UTF8.self)
        switch name {
        case "OWNER@": return .owner
        case "GROUP@": return .group
        case "EVERYONE@": return .everyone
        default:
            guard let first = name.utf8.first, (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(first), let number = UInt32(name),
                number != .max
            else { throw .status(.badowner) }
            return isGroup ? .namedGroup(number) : .user(number)
        }
    }
}
