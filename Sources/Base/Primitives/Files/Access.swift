/// A POSIX permission. The raw value is its bit in each class of a mode.
package enum Access: UInt32, Sendable, Hashable {
    case read = 4
    case write = 2
    case execute = 1

    /// The POSIX permission check. Root may do everything, but may execute a file only if one of its execute bits is set.
    ///
    /// `list` returns the file's access control list. It is called only if the mode cannot decide: the owner's rights are those of the
    /// mode, and no entry grants what both the group bits (the list's mask) and the bits of others deny.
    package func isGranted(
        to user: UInt32, mode: UInt32, owner: UInt32, group: UInt32, isDirectory: Bool, isMember: (UInt32) -> Bool,
        list: () -> AccessControlList? = { nil }
    ) -> Bool {
        if user == 0 { return self != .execute || isDirectory || mode & 0o111 != 0 }
        if user == owner { return mode >> 6 & rawValue != 0 }
        guard (mode | mode >> 3) & rawValue != 0 else { return false }
        if let list = list() { return list.grants(rawValue, to: user, owning: group, isMember: isMember) }
        return mode >> (isMember(group) ? 3 : 0) & rawValue != 0
    }
}
