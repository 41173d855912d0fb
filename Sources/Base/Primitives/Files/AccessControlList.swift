/// A POSIX access control list: acl(5), after the withdrawn draft 17 of IEEE 1003.1e.
///
/// Whoever has one is valid: the three entries that every file has are fields, named users and groups are ascending and without
/// duplicates, and where there are any there is a mask. Rights are the bits of a mode: 4 read, 2 write, 1 execute.
package struct AccessControlList: Hashable, Sendable {
    /// What a named user, or a named group, may do as far as the mask lets them.
    package struct Entry: Hashable, Sendable {
        package let id: UInt32
        package let rights: UInt32
        package init(id: UInt32, rights: UInt32) {
            self.id = id
            self.rights = rights
        }
    }

    /// Why something is no such list.
    package struct Fault: Error, Hashable, Sendable {
        package let cause: String
    }

    package private(set) var owner: UInt32
    package let users: [Entry]
    /// Of the owning group.
    package private(set) var group: UInt32
    package let groups: [Entry]
    /// The most that named users, the owning group and named groups have. Without it the list says what a mode says.
    package private(set) var mask: UInt32?
    package private(set) var other: UInt32

    /// As many as the 4,096 bytes hold that Linux takes from a file system in user space (`fuse_get_acl`).
    package static let maximumEntries = 511

    /// `users` and `groups` may be in any order. The mask may be left out only where there are none.
    package init(owner: UInt32, users: [Entry] = [], group: UInt32, groups: [Entry] = [], mask: UInt32? = nil, other: UInt32) throws(Fault)
    {
        self.owner = owner
        self.users = try Self.ordered(users, "user")
        self.group = group
        self.groups = try Self.ordered(groups, "group")
        self.mask = mask
        self.other = other
        guard mask != nil || users.isEmpty && groups.isEmpty else { throw Fault(cause: "named users or groups need a mask") }
        guard [owner, group, mask ?? 0, other].allSatisfy({ $0 <= 7 }) else { throw Fault(cause: "rights are read, write and execute") }
        guard 4 + users.count + groups.count <= Self.maximumEntries else {
            throw Fault(cause: "it has more than \(Self.maximumEntries) entries")
        }
    }

    /// The three entries that every file has, with the rights of a mode.
    package init(mode: UInt32) {
        (owner, group, other) = (mode >> 6 & 7, mode >> 3 & 7, mode & 7)
        (users, groups, mask) = ([], [], nil)
    }

    private static func ordered(_ entries: [Entry], _ what: String) throws(Fault) -> [Entry] {
        let sorted = entries.sorted { $0.id < $1.id }
        for (place, entry) in sorted.enumerated() {
            guard entry.rights <= 7 else { throw Fault(cause: "rights are read, write and execute") }
            guard entry.id != .max else { throw Fault(cause: "a named \(what) without a number") }
            guard place == 0 || sorted[place - 1].id != entry.id else { throw Fault(cause: "\(what) \(entry.id) is named twice") }
        }
        return sorted
    }

    // MARK: The mode

    /// The permission bits that say the same, as far as a mode can: its group bits are the mask.
    package var mode: UInt32 { owner << 6 | (mask ?? group) << 3 | other }

    /// What a mode says of a file whose list this is.
    package mutating func take(mode: UInt32) {
        owner = mode >> 6 & 7
        if mask == nil { group = mode >> 3 & 7 } else { mask = mode >> 3 & 7 }
        other = mode & 7
    }

    // MARK: Access

    /// Whether somebody who is not the owner of the file, and not root, has all of `rights` ("access check algorithm" of acl(5)).
    /// `owning` is the file's group.
    package func grants(_ rights: UInt32, to user: UInt32, owning: UInt32, isMember: (UInt32) -> Bool) -> Bool {
        let most = mask ?? 7
        if let entry = users.first(where: { $0.id == user }) { return rights & ~(entry.rights & most) == 0 }
        var matches = false
        if isMember(owning) {
            if rights & ~(group & most) == 0 { return true }
            matches = true
        }
        for entry in groups where isMember(entry.id) {
            // One entry must have all of them; what several have together does not count.
            if rights & ~(entry.rights & most) == 0 { return true }
            matches = true
        }
        return !matches && rights & ~other == 0
    }
}
