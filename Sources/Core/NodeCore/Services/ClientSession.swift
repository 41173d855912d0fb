import Catalog
import FileAPI
import Namespace
import Primitives

/// A client's attachment to a file system, at the node that it talks to.
struct ClientSession {
    let id: SessionID
    let filesystem: FilesystemID
    let group: GroupID
    let options: SessionOptions
    fileprivate(set) var lastUse: Instant
    /// Operations under way; a session in use is not idle.
    fileprivate(set) var active = 0
    /// Its file system is gone; every operation fails with ESTALE.
    fileprivate(set) var isDeleted = false
    /// Its file system is deleted, but may return from the trash. New operations fail with ESTALE; the session keeps its chunks and locks.
    fileprivate(set) var isSuspended = false

    var context: SessionContext { SessionContext(id: id, filesystem: filesystem, group: group, options: options) }

    /// Whether `operation` runs while the session is suspended. The NFS server's working copy takes no new changes, but still commits
    /// those that it has acknowledged, so that they are replicated with the volume and return with it.
    func allowsInTrash(_ operation: FileOperation) -> Bool {
        switch operation {
        case .sessionStatus, .close, .commit, .reload: options.journal != nil
        default: operation.releasesClaim
        }
    }
}

/// The open sessions of both kinds of file system. The accessors are inlined, like those of `Replicas`.
struct ClientSessions {
    private var table = OrderedTable<SessionID, ClientSession>()

    var count: Int { table.count }
    @inline(__always) subscript(id: SessionID) -> ClientSession? { table[id] }
    @inline(__always) func with<Result>(_ id: SessionID, _ body: (ClientSession) -> Result) -> Result? { table.with(id, body) }
    func keys(where isWanted: (ClientSession) -> Bool) -> [SessionID] { table.keys(where: isWanted) }

    mutating func add(_ new: SessionContext, isSuspended: Bool, now: Instant) {
        table[new.id] = ClientSession(
            id: new.id, filesystem: new.filesystem, group: new.group, options: new.options, lastUse: now, isSuspended: isSuspended)
    }

    mutating func remove(_ id: SessionID) -> ClientSession? { table.remove(id) }
    mutating func noteUse(of id: SessionID, now: Instant) { _ = table.update(id) { $0.lastUse = now } }
    mutating func beginOperation(in id: SessionID, now: Instant) { _ = table.update(id) { ($0.active, $0.lastUse) = ($0.active + 1, now) } }
    mutating func endOperation(in id: SessionID) { _ = table.update(id) { $0.active -= $0.active > 0 ? 1 : 0 } }

    /// Suspends the sessions of deleted file systems, ends those of destroyed ones, and resumes those of undeleted ones.
    mutating func followDeletions(in state: CatalogState) {
        for (id, session) in table {
            let (isActive, isStored) = state.filesystems.with(session.filesystem) { ($0.isActive, $0.isStored) } ?? (false, false)
            guard !isActive || session.isSuspended else { continue }
            _ = table.update(id) { ($0.isSuspended, $0.isDeleted) = (!isActive, $0.isDeleted || !isStored) }
        }
    }
}

/// What does not change of a session, handed to the programs of its operations.
struct SessionContext {
    let id: SessionID
    let filesystem: FilesystemID
    let group: GroupID
    let options: SessionOptions
    /// Set only in the context with which the session is opened.
    var openedAt = Instant.zero
    /// Of one operation: by whose rights it is carried out, in place of the session's.
    var asker: Credentials?
    /// Of one sequenced change.
    var mark: SequenceMark?
    /// Of one removal or rename on a network file system.
    var conditions: [NameCondition] = []
    /// Of one query in an earlier view: the tree that it reads.
    var view: NamespaceTree?
}
