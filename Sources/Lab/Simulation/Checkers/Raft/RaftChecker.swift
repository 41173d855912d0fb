import Catalog
import Consensus
import NodeCore
import Primitives

/// Checks Raft's guarantees: one leader in a term, the same entries on all replicas, and no deletion of a replica that is needed.
struct RaftChecker {
    private var elections = ElectionHistory()
    private var agreement = EntryAgreement()

    /// After a divergence the nodes may trap, so the run ends there. A mutant that another checker must catch runs on.
    func mustStopAtDivergence(_ world: World) -> Bool { agreement.hasDiverged && (world.mutant?.kind ?? .convergence) == .convergence }

    func noteDurable(by event: Event, on host: Host) {
        switch event {
        case .logDurable(let token): host.ledger.noteSynced(through: token)
        case .snapshotSaved(let group, let metadata, true, _), .snapshotReceived(let group, let metadata, _):
            host.ledger.noteSnapshot(of: group, at: metadata.index)
        default: break
        }
    }

    mutating func checkElection(of node: Int, in group: GroupID, term: UInt64, _ world: inout World) {
        // A rebuilt group may reuse a term that only lost nodes have seen.
        let wasRebuilt = world.operations?.rebuilt.contains(group) == true
        let id = world.hosts[node].id
        if let known = elections.note(leader: id, of: group, term: term), !wasRebuilt || !world.hosts[World.index(of: known)].isRetired {
            world.violate(.election, "\(known) and \(world.hosts[node].id) lead \(group) in term \(term)")
        }
    }

    mutating func checkAppliedEntries(on node: Int, _ world: inout World) {
        let applied = world.hosts[node].state.takeAppliedEntries()
        // A founder with a replaced disk may found a second cluster (docs/internals/cluster.md#founding).
        guard !applied.isEmpty, !world.hosts[node].isReplaced else { return }
        for (group, entry) in applied {
            world.hosts[node].ledger.noteApplied(entry, of: group)
            let wasIntact = !agreement.hasDiverged
            switch agreement.note(entry, of: group, on: node) {
            case .agrees: world.statistics.checks.count(.convergence)
            case .forgotten: break
            case .differs(let text): if wasIntact { world.violate(.convergence, text) }
            }
        }
    }

    /// A replica that has moved may be deleted only if a majority of its successors durably hold every entry that it has applied.
    ///
    /// The successors are the voters of the plan that the node knows. They may have moved on in turn, so the voters of the group's
    /// newest configuration count too. A lost disk counts as a holder, because no node can know of the loss at once.
    mutating func checkDeletion(of group: GroupID, on node: Int, _ world: inout World) {
        let id = world.hosts[node].id
        guard let mark = world.hosts[node].ledger.remove(group), let record = world.hosts[node].ask({ $0.catalog.filesystem(of: group) }),
            record.isStored, !record.plan.contains(id)
        else { return }
        world.statistics.checks.count(.durability)
        world.statistics.coverage.faults.insert(.move)
        func isHeld(by voters: [NodeID]) -> Bool {
            let holders = voters.map { world.hosts[World.index(of: $0)] }.filter { $0.isReplaced || $0.ledger.holds(mark, of: group) }
            return holders.count > voters.count / 2
        }
        let planned = record.plan.voters.map(\.node)
        if isHeld(by: planned) || isHeld(by: agreement.voters(of: group) ?? []) { return }
        let entry = "entry \(mark.index) of term \(mark.term)"
        world.violate(.durability, "n\(node + 1) deletes its replica of \(record.label), although no majority of \(planned) holds \(entry)")
    }

    /// A rebuild keeps every entry that a survivor knows to be committed, and may replace the rest.
    mutating func expectRebuild(of group: GroupID, _ world: inout World) {
        var kept: UInt64 = 0
        for host in world.hosts where host.isUp && !host.isReplaced {
            let replicas = host.ask { $0.recoveryReport.replicas }
            kept = max(kept, replicas.first(where: { $0.group == group })?.position?.committed.index ?? 0)
        }
        agreement.forget(group, after: kept)
        for host in world.hosts { host.ledger.forgetApplied(of: group, after: kept) }
    }
}
