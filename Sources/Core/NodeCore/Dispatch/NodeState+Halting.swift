import Catalog
import Consensus
import FileAPI
import Primitives

// Halting replicas that cannot be trusted. See docs/internals/cluster.md#replica-checks.
extension NodeState {
    /// Takes a replica out of its group. Its state no longer changes.
    mutating func haltReplica(_ halt: GroupHalt) {
        let id = halt.group
        if let tombstone = node.raft.tombstone(of: id) { _ = node.groups.update(id) { $0.tombstone = tombstone } }
        leaveRaft(id)
        let term = node.groups.with(id) { $0.term } ?? 0
        roleChanged(id, .follower, term, nil)
        let waits = node.groups.update(id) { group -> [WaitToken] in
            group.halt = halt
            let applied = group.applied
            defer { group.appliedWaits.removeAll { $0.index > applied } }
            return group.appliedWaits.filter { $0.index > applied }.map { $0.token }
        }
        let failure = halt.failure(operation: "read", object: "group \(id)", node: node.settings.id)
        for token in waits ?? [] { node.resolve(token, .failed(failure)) }
        node.emit(.publish(.groupHalted(halt)))
    }

    /// A replica that has been rebuilt or replaced by a snapshot since the check has no reported digest, and ignores the verdict.
    mutating func acceptVerdict(_ digest: Digest, at index: UInt64, of id: GroupID) {
        guard let own = node.groups[id]?.reportedDigest, own.index == index, own.digest != digest else { return }
        haltDivergedReplica(id, at: index)
    }

    /// Below `FeatureLevel.tombstones` the halt cannot be recorded, and lasts only until a restart.
    mutating func haltDivergedReplica(_ id: GroupID, at index: UInt64) {
        guard node.raft.contains(id) else { return }
        if node.supports(.tombstones) { driveRaft(.group(id, .diverged(index: index))) }
        haltReplica(GroupHalt(group: id, index: index, cause: .diverged))
    }
}
