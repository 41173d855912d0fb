import Catalog
import Consensus
package import FileAPI
package import Primitives

// Halting replicas that cannot be trusted, and rebuilding them. See docs/internals/cluster.md#replica-checks.
extension NodeState {
    /// Takes a replica out of its group. Its state no longer changes.
    mutating func haltReplica(_ halt: GroupHalt) {
        let id = halt.group
        if let tombstone = node.groups.raft.tombstone(of: id) { _ = node.groups.update(id) { $0.keepTombstone(tombstone) } }
        leaveRaft(id)
        let term = node.groups.with(id) { $0.term } ?? 0
        roleChanged(id, .follower, term, nil)
        let waits = node.groups.update(id) { $0.stop(halt) }
        let failure = halt.failure(operation: "read", object: "group \(id)", node: node.settings.id)
        for token in waits ?? [] { node.resolve(token, .failed(failure)) }
        node.emit(.publish(.groupHalted(halt)))
    }

    /// A replica that has been rebuilt or replaced by a snapshot since the check has no reported digest, and ignores the verdict.
    mutating func acceptVerdict(_ digest: Digest, at index: UInt64, of id: GroupID) {
        guard let own = node.groups[id]?.reportedDigest, own.index == index, own.digest != digest else { return }
        haltDivergedReplica(id, at: index)
    }

    mutating func haltDivergedReplica(_ id: GroupID, at index: UInt64) {
        guard node.groups.raft.contains(id) else { return }
        driveRaft(.group(id, .diverged(index: index)))
        haltReplica(GroupHalt(group: id, index: index, cause: .diverged))
    }

    package func refusalToRebuild(_ id: GroupID) -> FileFailure? {
        let object = id == .catalog ? "the catalog" : "group \(id.rawValue)"
        guard node.halt(of: id)?.hasDiverged == true else {
            return FileFailure(.conflict, operation: "rebuild", object: object, cause: "this node has no diverged replica of it")
        }
        return id == .catalog ? nil : node.halt(of: .catalog)?.failure(operation: "rebuild", object: object, node: node.settings.id)
    }

    /// The empty replica inherits the floor, and so supports no log that lacks what its predecessor has acknowledged. Its higher term
    /// deposes a leader that still counts on those entries.
    mutating func rebuildReplica(_ id: GroupID) {
        guard refusalToRebuild(id) == nil, let group = node.groups[id], let old = group.tombstone, let halt = group.halt else { return }
        var state = HardState(term: old.term + 1)
        state.floor = old.floor
        guard id != .catalog else {
            node.emit(.removeGroup(id, leaving: state))
            return haltReplica(GroupHalt(group: id, index: halt.index, cause: .discarded))
        }
        guard let record = node.catalog.filesystem(of: id) else { return }
        for session in node.sessions.keys(where: { $0.group == id }) { closeSession(session) }
        removeGroup(id, leaving: state)
        startGroup(record)
        follow(record)
    }
}
