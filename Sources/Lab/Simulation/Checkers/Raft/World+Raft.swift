import Catalog
import Consensus
import NodeCore
import Primitives

// Feeds the checkers of Raft's guarantees.
extension World {
    /// After a divergence the nodes may trap, so the run ends there. A mutant that another checker must catch runs on.
    var mustStopAtDivergence: Bool { agreement.hasDiverged && (mutant?.kind ?? .convergence) == .convergence }

    func noteDurable(by event: Event, on node: Int) {
        switch event {
        case .logDurable(let token): hosts[node].ledger.noteSynced(through: token)
        case .snapshotSaved(let group, let metadata, true, _), .snapshotReceived(let group, let metadata, _):
            hosts[node].ledger.noteSnapshot(of: group, at: metadata.index)
        default: break
        }
    }

    mutating func checkAppliedEntries(on node: Int) {
        let applied = hosts[node].state.takeAppliedEntries()
        // A founder with a replaced disk may found a second cluster (docs/internals/cluster.md#founding).
        guard !applied.isEmpty, !hosts[node].isReplaced else { return }
        for (group, entry) in applied {
            hosts[node].ledger.noteApplied(entry, of: group)
            let wasIntact = !agreement.hasDiverged
            switch agreement.note(entry, of: group, on: node) {
            case .agrees: statistics.checks.count(.convergence)
            case .forgotten: break
            case .differs(let text): if wasIntact { violate(.convergence, text) }
            }
        }
    }

    /// A replica that has moved may be deleted only if a majority of its successors durably hold every entry that it has applied.
    ///
    /// The successors are the voters of the plan that the node knows. They may have moved on in turn, so the voters of the group's
    /// newest configuration count too. A lost disk counts as a holder, because no node can know of the loss at once.
    mutating func checkDeletion(of group: GroupID, on node: Int) {
        let id = hosts[node].id
        guard let mark = hosts[node].ledger.remove(group), let record = hosts[node].ask({ $0.catalog.filesystem(of: group) }),
            record.isStored, !record.plan.contains(id)
        else { return }
        statistics.checks.count(.durability)
        statistics.coverage.faults.insert(.move)
        func isHeld(by voters: [NodeID]) -> Bool {
            let holders = voters.map { hosts[Self.index(of: $0)] }.filter { $0.isReplaced || $0.ledger.holds(mark, of: group) }
            return holders.count > voters.count / 2
        }
        let planned = record.plan.voters.map(\.node)
        if isHeld(by: planned) || isHeld(by: agreement.voters(of: group) ?? []) { return }
        let entry = "entry \(mark.index) of term \(mark.term)"
        violate(.durability, "n\(node + 1) deletes its replica of \(record.label), although no majority of \(planned) holds \(entry)")
    }

    /// A rebuild keeps every entry that a survivor knows to be committed, and may replace the rest.
    mutating func expectRebuild(of group: GroupID) {
        var kept: UInt64 = 0
        for host in hosts where host.isUp && !host.isReplaced {
            let replicas = host.ask { $0.recoveryReport.replicas }
            kept = max(kept, replicas.first(where: { $0.group == group })?.position?.committed.index ?? 0)
        }
        agreement.forget(group, after: kept)
        for host in hosts { host.ledger.forgetApplied(of: group, after: kept) }
    }
}
