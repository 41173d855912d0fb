import Catalog
import Consensus
import Namespace
import Primitives

// A surviving node's part in the recovery from a lost majority (docs/internals/cluster.md#recovery).
extension NodeState {
    /// Incomplete while `isLoading`.
    package var recoveryReport: RecoveryReport {
        let hosted = node.groups.keys.filter { node.withRecord(of: $0) { $0.isStored } != false }
        var replicas = hosted.map {
            RecoveryReport.Replica(group: $0, position: node.groups.raft.position(of: $0), lastChange: lastChange(of: $0))
        }
        // A rebuild must use a later term than any tombstone.
        for (group, tombstone) in node.groups.tombstones {
            replicas.append(RecoveryReport.Replica(group: group, position: ReplicaPosition(tombstone: tombstone), lastChange: nil))
        }
        return RecoveryReport(node: node.settings.id, replicas: replicas)
    }

    private func lastChange(of group: GroupID) -> WallTime? {
        guard let payload = node.groups.raft.lastCommand(of: group) else {
            return node.groups.with(group) { $0.filesystem?.kind == .volume ? $0.machine.files?.namespace.history.latest.time : nil } ?? nil
        }
        return group == .catalog ? (try? CatalogCommand(xdr: payload))?.at : (try? FilesCommand(xdr: payload))?.at
    }

    mutating func recover(_ step: RecoveryStep) {
        switch step {
        case .inspect: break
        case .fence(let nodes): admission.fence(nodes.filter { $0 != node.settings.id })
        case .rebuild(let group, let order):
            let isClone = node.withRecord(of: group) { $0.options.origin != nil }
            guard isClone != nil || group == .catalog else { return }
            let time = node.wallTime
            let command = isClone.map { FilesCommand(stamp: nil, at: time, body: .rebuilt(isClone: $0, skipsClaims: true)).xdrBytes }
            driveRaft(.group(group, .rebuild(order, command: command)))
        }
    }
}
