import Primitives

// Lists of the file system, which are POSIX's, as NFSv4 speaks of them, and back: draft-ietf-nfsv4-acl-mapping-05, in the way of Linux's
// server, so that its client's programs find what they know.

/// Rights of NFSv4 (acemask4), as far as POSIX has something like them.
private enum Rights {
    static let read: UInt32 = 0x1
    /// WRITE_DATA and APPEND_DATA.
    static let write: UInt32 = 0x2 | 0x4
    static let execute: UInt32 = 0x20
    static let deleteChild: UInt32 = 0x40
    /// READ_ATTRIBUTES, READ_ACL, SYNCHRONIZE: everybody has them.
    static let always: UInt32 = 0x80 | 0x2_0000 | 0x10_0000
    /// WRITE_ATTRIBUTES, WRITE_ACL: the owner has them.
    static let owners: UInt32 = 0x100 | 0x4_0000

    static func of(_ bits: UInt32, isDirectory: Bool) -> UInt32 {
        (bits & 4 != 0 ? read : 0) | (bits & 2 != 0 ? write | (isDirectory ? deleteChild : 0) : 0) | (bits & 1 != 0 ? execute : 0)
    }

    /// What is granted whole; half a right is none.
    static func bits(_ mask: UInt32, isDirectory: Bool) -> UInt32 {
        ([4, 2, 1] as [UInt32]).reduce(0) { bits, bit in
            let all = of(bit, isDirectory: isDirectory)
            return mask & all == all ? bits | bit : bits
        }
    }
}

/// The two lists of an object.
struct AccessLists: Hashable, Sendable {
    var access: AccessControlList
    /// Of a directory.
    var inherited: AccessControlList?

    func entries(isDirectory: Bool) -> [AccessEntry] {
        let flags = AccessEntry.Flag.inherits | AccessEntry.Flag.inheritOnly
        return Self.entries(access, flags: 0, isDirectory) + (inherited.map { Self.entries($0, flags: flags, isDirectory) } ?? [])
    }

    /// The first entry that speaks of a right decides in NFSv4, so who is named and has less than those behind is denied the rest first.
    /// A member of several groups has what one of them has: groups are allowed first, and denied then.
    private static func entries(_ list: AccessControlList, flags: UInt32, _ isDirectory: Bool) -> [AccessEntry] {
        let most = list.mask ?? 7
        let group = list.group & most
        let groups = list.groups.reduce(group) { $0 | $1.rights & most }
        let users = list.users.reduce(0) { $0 | $1.rights & most }
        var entries: [AccessEntry] = []
        func allow(_ who: AccessEntry.Who, _ bits: UInt32, _ more: UInt32 = 0, _ flag: UInt32 = 0) {
            let mask = Rights.of(bits, isDirectory: isDirectory) | Rights.always | more
            entries.append(AccessEntry(type: AccessEntry.allow, flags: flags | flag, mask: mask, who: who))
        }
        func deny(_ who: AccessEntry.Who, _ bits: UInt32, _ flag: UInt32 = 0) {
            guard bits != 0 else { return }
            let mask = Rights.of(bits, isDirectory: isDirectory)
            entries.append(AccessEntry(type: AccessEntry.deny, flags: flags | flag, mask: mask, who: who))
        }
        deny(.owner, ~list.owner & (users | groups | list.other))
        allow(.owner, list.owner, Rights.owners)
        for user in list.users {
            deny(.user(user.id), ~(user.rights & most) & (groups | list.other))
            allow(.user(user.id), user.rights & most)
        }
        allow(.group, group)
        for named in list.groups { allow(.namedGroup(named.id), named.rights & most, 0, AccessEntry.Flag.group) }
        deny(.group, ~group & list.other)
        for named in list.groups { deny(.namedGroup(named.id), ~(named.rights & most) & list.other, AccessEntry.Flag.group) }
        allow(.everyone, list.other)
        return entries
    }

    /// Where POSIX can not say the same, the nearest list that grants no more. Entries that log, and inheritance that POSIX does not know,
    /// are refused.
    init(_ entries: [AccessEntry], isDirectory: Bool) throws(Stop) {
        var (own, new) = (Subjects(), Subjects())
        for entry in entries {
            let known = AccessEntry.Flag.inherits | AccessEntry.Flag.inheritOnly | AccessEntry.Flag.group
            guard entry.type <= AccessEntry.deny, entry.flags & ~known == 0 else { throw .status(.attrnotsupp) }
            guard entry.flags & AccessEntry.Flag.inherits != 0 else {
                own.hear(entry)
                continue
            }
            guard isDirectory else { throw .status(.attrnotsupp) }
            // One of files or directories is both: POSIX has one list for them.
            new.hear(entry)
            if entry.flags & AccessEntry.Flag.inheritOnly == 0 { own.hear(entry) }
        }
        access = try own.list(isDirectory: isDirectory)
        guard new.hasHeard else { return }
        // As setfacl does it where somebody is named and the others are not.
        if !new.namesOwner { new.owner = own.owner }
        if !new.namesGroup { new.group = own.group }
        if !new.namesEveryone { new.other = own.other }
        inherited = try new.list(isDirectory: isDirectory)
    }

    init(access: AccessControlList, inherited: AccessControlList?) {
        self.access = access
        self.inherited = inherited
    }
}

/// What the entries of a list settle for each whom it speaks of: of each right the first word counts.
private struct Subjects {
    struct Verdict {
        private(set) var allowed: UInt32 = 0
        private(set) var denied: UInt32 = 0

        mutating func deny(_ mask: UInt32) { denied |= mask & ~allowed }
        mutating func hear(_ entry: AccessEntry) {
            if entry.type == AccessEntry.deny { deny(entry.mask) } else { allowed |= entry.mask & ~denied }
        }
    }

    typealias Named = (id: UInt32, verdict: Verdict)
    var owner = Verdict()
    var group = Verdict()
    var other = Verdict()
    /// What holds for whoever is named later.
    private var unnamed = Verdict()
    private var users: [Named] = []
    private var groups: [Named] = []
    private(set) var namesOwner = false
    private(set) var namesGroup = false
    private(set) var namesEveryone = false
    private(set) var hasHeard = false

    mutating func hear(_ entry: AccessEntry) {
        hasHeard = true
        switch entry.who {
        case .owner:
            namesOwner = true
            owner.hear(entry)
        case .user(let id):
            let denied = Self.hear(entry, id, in: &users, unnamed)
            // The owner may be that user.
            if entry.type == AccessEntry.deny { owner.deny(denied) }
        case .group:
            namesGroup = true
            group.hear(entry)
            if entry.type == AccessEntry.deny { denyMembers(group.denied) }
        case .namedGroup(let id):
            let denied = Self.hear(entry, id, in: &groups, unnamed)
            guard entry.type == AccessEntry.deny else { return }
            group.deny(denied)
            denyMembers(denied)
        case .everyone:
            namesEveryone = true
            owner.hear(entry)
            group.hear(entry)
            other.hear(entry)
            unnamed.hear(entry)
            for place in users.indices { users[place].verdict.hear(entry) }
            for place in groups.indices { groups[place].verdict.hear(entry) }
        }
    }

    /// What a group is denied, each user may be denied by it, and whoever is in another group too.
    private mutating func denyMembers(_ mask: UInt32) {
        owner.deny(mask)
        unnamed.deny(mask)
        for place in users.indices { users[place].verdict.deny(mask) }
        for place in groups.indices { groups[place].verdict.deny(mask) }
    }

    private static func hear(_ entry: AccessEntry, _ id: UInt32, in named: inout [Named], _ unnamed: Verdict) -> UInt32 {
        let place = named.firstIndex { $0.id == id } ?? named.count
        if place == named.count { named.append((id, unnamed)) }
        named[place].verdict.hear(entry)
        return named[place].verdict.denied
    }

    func list(isDirectory: Bool) throws(Stop) -> AccessControlList {
        func bits(_ verdict: Verdict) -> UInt32 { Rights.bits(verdict.allowed, isDirectory: isDirectory) }
        func entries(_ named: [Named]) -> [AccessControlList.Entry] { named.map { .init(id: $0.id, rights: bits($0.verdict)) } }
        let (users, groups) = (entries(users), entries(groups))
        let mask = (users + groups).reduce(bits(group)) { $0 | $1.rights }
        do {
            return try AccessControlList(
                owner: bits(owner), users: users, group: bits(group), groups: groups, mask: users.isEmpty && groups.isEmpty ? nil : mask,
                other: bits(other))
        } catch {
            // Too many entries are left.
            throw .status(.fbig)
        }
    }
}
