package import Primitives

/// A client's attachment to one file system, on the node that it talks to.
package struct SessionID: Hashable, Comparable, Sendable {
    package let rawValue: UInt64
    package init(_ rawValue: UInt64) { self.rawValue = rawValue }
    package static func < (a: SessionID, b: SessionID) -> Bool { a.rawValue < b.rawValue }
}

/// A session that ended with its node, or that its client can not reach any more.
package struct SessionPredecessor: Hashable, Sendable {
    package var node: NodeID
    package var session: SessionID
    package init(node: NodeID, session: SessionID) {
        self.node = node
        self.session = session
    }
}

package struct SessionOptions: Hashable, Sendable {
    package var readOnly: Bool
    /// A volume's past version; such a session is read-only.
    package var version: VersionID?
    package var userID: UInt32
    package var groupID: UInt32
    /// Idle time after which the node may end the session: 1 s to 24 h.
    package var idleLimit: Duration
    /// Network file systems: how long attributes and entries are believed without asking
    /// (Linux `actimeo`, default 3 s); 0 asks each time.
    package var attributeCache: Duration
    /// Refuse to use a network file system from another region than its own.
    package var requireLocal = false
    /// Volumes: what is staged is committed by the node this often, 1 s to 1 h; nil (default) never. Files
    /// open for writing are left out until they are closed or synced.
    package var commitEvery: Duration?
    /// Resumable sessions: if the client stops responding, the node commits its closed and synced files as a recovery, with this message.
    package var silentCommitMessage: String?
    /// Volumes: an object that the session made keeps its number when a commit gives it one of the volume's, as long as
    /// the session lasts (of the last 262,144 of them). Mounts want it: programs tell files apart by their numbers.
    package var keepsNumbers = false
    /// Volumes: a commit publishes and changes nothing that the session sees; only a reload brings in what others committed. Without it,
    /// a commit that the client asks for moves the session to the committed version.
    package var keepsSnapshot = false
    /// Volumes: the `ExclusiveWriter.claim` under which the session writes, or 0.
    package var claim: UInt64 = 0
    /// Volumes: what is staged can be had as a journal (`JournalPart`), for a front end that keeps it on a disk, and the session begins
    /// with what such a journal holds; empty for a new one. Its objects keep their numbers, also in the session that comes after it, and files
    /// that are open for reading go on in each version that it moves to.
    package var journal: [[UInt8]]?
    /// Volumes: the session begins on this version, which need not be the newest, and changes it: for one that goes on
    /// with what a session on another node had.
    package var startsAt: VersionID?
    /// Network file systems: the session takes the place of another node's, whose locks end before this one is opened.
    package var succeeds: SessionPredecessor?
    /// The credential that opens the session; it becomes part of the session's id. Set by the API server, never by its clients.
    package var owner: SessionOwner?
    /// Network file systems: the SHA-256 of the token that the client has replaced. It lets the session succeed that token's sessions.
    package var formerToken: Digest?
    /// The owner of those sessions. Set by the API server.
    package var formerOwner: SessionOwner?
    /// Network file systems: a replacement, rename or removal fails with `conflict` unless this file is still in this version. For the
    /// session of one conditional request.
    package var expectedFile: FileVersion?
    /// Network file systems: the front end's clients look names up themselves, so that an operation is not preceded by the
    /// look-ups of a client of this project's own model (docs/internals/nfs-client-model.md). They read ahead themselves too.
    package var asksOnce = false
    /// Network file systems: closing a file that was read waits for the server, as Linux's client does: for who measures what such a client
    /// pays. The server keeps nothing of opens, so that for others it costs nothing.
    package var waitsForCloses = false
    /// Network file systems: a change that waits for an NFS client to give a delegation back goes on until the operation's deadline.
    /// If not it fails after some 2 s (`FileFailure.Reason.recall`), and the front end's clients ask again.
    package var waitsForRecalls = true
    /// Volumes: opening first catches up with the leader. Only the API server turns it off.
    package var catchesUp = true
    /// Volumes, in an on-demand region: a read also puts its chunks in their gateways' read caches, wherever it finds them.
    package var warms = false
    /// Each outcome tells where its time went (`FileOutcome.waits`).
    package var tellsWaits = false
    /// Whether a session with these options may take over the locks and receipts of `other`.
    package func maySucceed(_ other: SessionID) -> Bool { other.owner == owner || formerOwner != nil && other.owner == formerOwner }

    package init(
        readOnly: Bool = false, version: VersionID? = nil, userID: UInt32 = 0, groupID: UInt32 = 0, idleLimit: Duration = .seconds(600),
        attributeCache: Duration = .seconds(3)
    ) {
        self.readOnly = readOnly
        self.version = version
        self.userID = userID
        self.groupID = groupID
        self.idleLimit = idleLimit
        self.attributeCache = attributeCache
    }
}
