import Catalog
import Consensus
import FileAPI
import Membership
import Placement
import Primitives

// Fills: a group's leader walks over the chunks of all versions, and has each target fetch its share. A node that has a chunk confirms it
// at once. A round with any failure is repeated in full, with exponential backoff: that is cheap if little is missing, and lost chunks are
// not searched for constantly. A new plan, a change of nodes or a returning node resets the backoff.
extension Rebalancer {
    /// Continues the round for this plan and these nodes. Returns true once it has ended without a failure.
    mutating func fill(
        _ id: GroupID, _ plan: ReplicaPlan, _ revision: UInt64, _ state: CatalogState, _ surveyor: inout Surveyor,
        _ node: inout NodeServices
    ) -> Bool {
        guard let files = node.groups.files(of: id) else { return false }
        // `undoFailedMoves` proposes that plan. Nothing more is copied meanwhile.
        guard planUndoingMove(of: id, node) == nil else { return false }
        // After a change of regions, a second round covers the commits that were made until the replicas had moved.
        let isRecheck = state.with(id) { $0.policy.scope.isChanging && $0.isSettled } ?? false
        let recheck = isRecheck ? (node.groups[id]?.applied ?? 0, node.groups.raft.status(id)?.lastIndex ?? 0) : nil
        acceptSurveyedLosses(of: id, surveyor, node)
        guard continueFill(id, plan: revision, nodes: state.nodesRevision, recheck: recheck, files.namespace, now: node.now)
        else { return true }
        advanceFill(id, &surveyor, &node)
        return fills[id]?.isDone ?? false
    }

    private mutating func advanceFill(_ id: GroupID, _ surveyor: inout Surveyor, _ node: inout NodeServices) {
        guard var state = fills[id] else { return }
        let isAlone = node.directory.count < 2
        var portions = 0
        while state.mayRequest {
            if let (peer, chunks) = state.beginRequest() {
                if let refusal = node.startTask(.bring(id, peer, chunks), within: .seconds(55)) {
                    finishTransfer(id, chunks, to: peer, refusal, lacking: [], &surveyor, &node)
                }
                continue
            }
            guard portions < GroupFill.portionsPerTurn || !state.isScanning else { break }
            portions += 1
            guard let chunks = state.scanNext() else {
                if !state.hasQueued { break }
                continue
            }
            guard !isAlone, !chunks.isEmpty, let wanted = node.placement(of: id) else { continue }
            if node.settings.mutant == .drainWithoutContent, node.directory.values.contains(where: { $0.state == .draining }) { continue }
            for chunk in chunks {
                let living = wanted.destinations(of: chunk.id).filter { node.swim.member($0.node)?.status.isPresent ?? false }
                if wanted.scope.isChanging, !wanted.rule.isSatisfied(copiesIn: living.map(\.region)) { state.fail() }
                state.queue(chunk, for: living.map(\.node))
            }
        }
        if state.scheduleRetry(now: node.now), !state.lacking.isEmpty { surveyor.requestSurvey(of: id, &node) }
        if state.needsTurn { node.armMaintenanceTimer() }
        store(state, of: id)
    }

    /// Gives one turn to each round that has stopped only to let other events run.
    mutating func continueFills(_ surveyor: inout Surveyor, _ node: inout NodeServices) {
        for id in fills.keys(where: { $0.needsTurn }) { advanceFill(id, &surveyor, &node) }
    }

    /// A move cannot harm chunks that are lost, so they do not hold it up. A failed fetch does not show that they are: a survey must.
    private mutating func acceptSurveyedLosses(of id: GroupID, _ surveyor: Surveyor, _ node: NodeServices) {
        guard let fill = fills[id], fill.lacksOnly, let found = surveyor.contentFindings(of: id, node) else { return }
        if found.health.state == .lost, fill.lacking.isSubset(of: found.lacking) { acceptLosses(of: id) }
    }

    /// The call with which a fill has `peer` fetch its share.
    private func fillCall(_ chunks: [ChunkReference], of group: GroupID, to peer: NodeID, _ node: NodeServices) -> OutgoingCall.Body {
        if fillReleasesCopies(of: group, relyingOn: peer, node) {
            return .content(.chunks(.verifiedMove, chunks))
        }
        return node.isSpread(group) ? .content(.chunks(.move, chunks)) : .bring(chunks)
    }

    /// Whether copies will be freed because this fill has found them on `peer`, without a check of surplus copies.
    private func fillReleasesCopies(of group: GroupID, relyingOn peer: NodeID, _ node: NodeServices) -> Bool {
        guard let record = node.catalog.filesystem(of: group) else { return false }
        guard record.kind == .volume else {
            // A node that loses its replica deletes the chunks. One that has lost it earlier may still have them.
            return !record.isSettled && record.planRevision > 1
                || node.directory.values.contains { $0.state == .draining && $0.region == record.region }
        }
        // The second round of a change of regions ends it.
        let scope = record.policy.scope
        if scope.isChanging, record.isSettled, !scope.former.isEmpty { return true }
        // A drained node is removed. Its own region makes up for it, unless it was the last one there.
        let draining = node.directory.values.filter { $0.state == .draining && scope.mayHold($0.region) }
        return draining.contains { $0.region == node.region(of: peer) || node.placement(of: group)?.copies(in: $0.region) == 0 }
    }

    mutating func finishTransfer(
        _ id: GroupID, _ chunks: [ChunkReference], to peer: NodeID, _ failure: FileFailure?, lacking: [ChunkID], _ surveyor: inout Surveyor,
        _ node: inout NodeServices
    ) {
        let isThrottled = failure?.has(.repairThrottled) == true
        if isThrottled { requeue(chunks, for: peer, of: id) }
        if failure?.code == .noSpace { noteFullDisk(in: id) }
        endFillRequest(id, hasFailed: failure != nil && !isThrottled, lacking: lacking)
        advanceFill(id, &surveyor, &node)
    }

    func performTransfer(
        _ chunks: [ChunkReference], of group: GroupID, to peer: NodeID, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        let value = try node.step(Step(.fetch), &progress) { node, token in
            node.call(group, fillCall(chunks, of: group, to: peer, node), fixed: peer, token: token)
        }
        if case .missing(let ids) = value { progress.background.endFetch(unavailable: ids) }
    }
}
