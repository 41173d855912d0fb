import FileAPI
import Primitives

/// What the server knows of delegations beside their states (docs/internals/nfs-server.md#delegations).
///
/// The server never sends CB_GETATTR for a write delegation: its answer would be as slow as a recall, and already stale.
struct Delegations: Sendable {
    /// A delegation that somebody waits for.
    struct Recall: Sendable {
        let since: Instant
        /// When its client is asked, again where it was not heard.
        var next: Instant
        /// A call is under way, or was answered: what is awaited is DELEGRETURN.
        var isAsked = false
        /// How often the client has said that it has no such delegation.
        var denials = 0
    }

    /// The question to a file system's leader which delegations are wanted back.
    struct Watch: Sendable {
        var call: CallID?
        var asked: Instant
        /// What was told before this number is known.
        var after: UInt64 = 0
        /// Delegations of the file system, and when there was one last.
        var held = 0
        var used: Instant
    }

    struct Return: Hashable, Sendable {
        let filesystem: ExportID
        let inode: InodeID
        let name: NFSDelegationName
    }

    /// By the numbers of their states.
    var recalls: [UInt64: Recall] = [:]
    /// Asked for, and not told to the client yet. A client is given one of a file at most: would it get another, it would return one,
    /// and rely on what the leader does not know of.
    var grants: [UInt64: (file: ClientFile, writes: Bool)] = [:]
    var watches: [ExportID: Watch] = [:]
    /// On their way back to the leader, and to be tried again.
    var returning: [CallID: Return] = [:]
    var returnAgain: [Return] = []
    var callbacks: [UInt32: Callback] = [:]
    var nextCallback: UInt32 = 1
    /// Connections to clients of 4.0.
    var dialled: [ConnectionID: ClientID] = [:]
    var nextDialled: UInt64 = 1
    var figures = NFSDelegationFigures()
}

/// What `/metrics` shows of delegations.
package struct NFSDelegationFigures: Hashable, Sendable {
    package var held = 0
    package var granted: UInt64 = 0
    package var recalled: UInt64 = 0
    /// Taken from clients that did not give them back.
    package var revoked: UInt64 = 0
    package init() {}
}

struct ClientFile: Hashable, Sendable {
    let client: ClientID
    let object: ObjectKey
}

/// Files that clients have opened of late. A delegation is an entry of the file system's log, which is worth it for a file that
/// is opened again. The older half is forgotten when there are too many.
struct OpenedBefore: Sendable {
    static let limit = 8_192
    private var recent: Set<ClientFile> = []
    private var older: Set<ClientFile> = []

    func contains(_ object: ObjectKey, by client: ClientID) -> Bool {
        let opened = ClientFile(client: client, object: object)
        return recent.contains(opened) || older.contains(opened)
    }

    mutating func insert(_ object: ObjectKey, by client: ClientID) {
        if recent.count >= Self.limit { (older, recent) = (recent, []) }
        recent.insert(ClientFile(client: client, object: object))
    }
}
