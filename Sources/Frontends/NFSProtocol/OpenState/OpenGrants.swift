/// The access that each user was granted through one open or delegation.
///
/// A stateid can be guessed, and a client may share an open owner or a delegation among its users. The stateid alone therefore does not
/// authorize I/O. A user listed here passed a permission check, and keeps that access after a chmod, as with a file descriptor.
struct OpenGrants: Sendable {
    /// Users per state. Beyond it the oldest entry is dropped, and that user's permissions are checked on each request.
    static let limit = 64

    private struct Grant: Sendable {
        let user: UInt32
        var access: UInt32
    }

    private var grants: [Grant] = []

    /// Whether the user has any of the `NFSShare` bits in `access`.
    func allows(_ access: UInt32, to user: UInt32) -> Bool { grants.contains { $0.user == user && $0.access & access != 0 } }

    mutating func add(_ access: UInt32, for user: UInt32) {
        if let index = grants.firstIndex(where: { $0.user == user }) {
            grants[index].access |= access
            return
        }
        if grants.count >= Self.limit { grants.removeFirst() }
        grants.append(Grant(user: user, access: access))
    }

    /// Removes the access that OPEN_DOWNGRADE gives up, so that another user's later OPEN does not restore it.
    mutating func restrict(to access: UInt32) {
        for index in grants.indices { grants[index].access &= access }
    }
}
