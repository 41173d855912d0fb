import Catalog
import FileAPI
import FileServer
import Primitives

/// The session of a client node for which a compound is executed.
struct ServedSession {
    let group: GroupID
    let node: NodeID
    let id: SessionID
    let context: SessionContext
    var stamp: ClientStamp?
    /// The groups of the user by whose rights changes are made; nil where they are not checked.
    let groups: [UInt32]?
    /// The registered client of the node's NFS server for which it asks.
    let client: UInt64?
    /// The file version on which the compound's change is conditional.
    let expectedFile: FileVersion?
    /// The lock on which the compound is conditional.
    let fence: LockFence?
    /// The log keeps a receipt for the compound's change under this mark.
    let mark: SequenceMark?
    /// The names on which the compound's change is conditional.
    let conditions: [NameCondition]?
    /// The snapshot that the compound reads; nil for the live tree.
    let snapshot: VersionID?
    /// The files and directories that this node still has memory for.
    let filesLeft: UInt64

    var logged: LoggedSession { LoggedSession(node: node, session: id) }
}

extension Compound {
    var client: UInt64? { if case .asClient(let number)? = requests.first { number } else { nil } }

    func fence(from node: NodeID) -> LockFence? {
        guard case .ifLocked(let inode, let owner)? = requests.last else { return nil }
        return LockFence(inode: inode, owner: LockOwner(node: node, session: session, owner: owner))
    }

    var snapshot: VersionID? { if case .inSnapshot(let version)? = requests.last { version } else { nil } }

    var mark: SequenceMark? {
        for case .marked(let mark) in requests.suffix(2) { return mark }
        return nil
    }

    var conditions: [NameCondition]? {
        for case .ifNamed(let conditions) in requests.suffix(3) { return conditions }
        return nil
    }

    var enforcedGroups: [UInt32]? {
        if case .enforce(let groups)? = requests.dropFirst(client == nil ? 0 : 1).first { groups } else { nil }
    }
}
