import Foundation

/// The file system user and the groups of the thread that has made a request, as the mount's user namespace sees them.
///
/// A request never has the supplementary groups. With FUSE_ALLOW_IDMAP it has a user and a group only if it creates an object, even
/// through a mount that is not idmapped. /proc supplies the rest. It does not apply a mount's idmapping, so a caller that is shifted by
/// one counts as neither root, owner nor member. The kernel checks permissions itself, with the mapping.
struct CallerCredentials {
    /// FUSE_INVALID_UIDGID.
    private static let missing = UInt32.max

    /// Whether /proc shows every caller, which it does in the initial PID namespace (PROC_PID_INIT_INO).
    static let areAlwaysKnown: Bool = {
        var status = stat()
        return stat("/proc/self/ns/pid", &status) == 0 && status.st_ino == 0xEFFF_FFFC
    }()

    /// Nil if neither the request nor /proc has it.
    let user: UInt32?
    private let groups: [UInt32]

    init(_ caller: Caller, thread: Int32) {
        let status = try? FileHandle(forReadingAtPath: "/proc/\(thread)/status")?.readToEnd()
        // The thread's name need not be UTF-8.
        let lines = String(decoding: status ?? Data(), as: UTF8.self).split(separator: "\n")
        func ids(_ key: String) -> [UInt32] {
            lines.first { $0.hasPrefix(key) }?.split(whereSeparator: \.isWhitespace).compactMap { UInt32($0) } ?? []
        }
        // These two lines have the real, effective, saved and file system ids.
        user = caller.user == Self.missing ? ids("Uid:").last : caller.user
        groups = (caller.group == Self.missing ? Array(ids("Gid:").suffix(1)) : [caller.group]) + ids("Groups:")
    }

    func isRootOrMember(of group: UInt32) -> Bool { user == 0 || groups.contains(group) }
}
