import Catalog
import Consensus
import FileAPI
import Membership
import Namespace
import Placement
import Primitives

// The leader of a group walks through all chunks that its file system names, every version of it, and
// asks each node that placement wants a copy on to bring it home. Whoever has a chunk already says so at
// once. A round that failed somewhere is repeated whole, after longer and longer pauses: it costs little
// where little is missing, and what no node has is not looked for all the time. The pauses begin anew with
// another plan, other nodes, and a node that comes back.

extension NodeState {
    /// Goes on with the round for this plan and these nodes; true when it is over and nothing failed.
    mutating func fill(_ id: GroupID, _ plan: ReplicaPlan, _ revision: UInt64, _ state: CatalogState, into effects: inout [Effect]) -> Bool
    {
        guard let files = groups[id]?.machine.files else { return false }
        // After a change of regions, a second round covers the commits that were made until the replicas had moved.
        let isRecheck = state.with(id) { $0.policy.scope.isChanging && $0.isSettled } ?? false
        let recheck = isRecheck ? (groups[id]?.applied ?? 0, raft.status(id)?.lastIndex ?? 0) : nil
        acceptLosses(of: id)
        guard rebalancer.continueFill(id, plan: revision, nodes: state.nodesRevision, recheck: recheck, files.namespace, now: now)
        else { return true }
        advanceFill(id, into: &effects)
        return rebalancer.fills[id]?.isDone ?? false
    }

    private mutating func advanceFill(_ id: GroupID, into effects: inout [Effect]) {
        guard var state = rebalancer.fills[id] else { return }
        let isAlone = directory.count < 2
        var portions = 0
        while state.mayRequest {
            if let (node, chunks) = state.beginRequest() {
                begin(.background(.bring(id, node, chunks)), deadline: now + .seconds(55), into: &effects)
                continue
            }
            guard portions < GroupFill.portionsPerTurn || !state.isScanning else { break }
            portions += 1
            guard let chunks = state.scanNext() else {
                if !state.hasQueued { break }
                continue
            }
            guard !isAlone, !chunks.isEmpty, let wanted = placement(of: id) else { continue }
            if settings.mutant == .drainWithoutContent, directory.values.contains(where: { $0.state == .draining }) { continue }
            for chunk in chunks {
                let living = wanted.destinations(of: chunk.id).filter { swim.member($0.node)?.status.isPresent ?? false }
                if wanted.scope.isChanging, !wanted.rule.isSatisfied(copiesIn: living.map(\.region)) { state.fail() }
                state.queue(chunk, for: living.map(\.node))
            }
        }
        if state.scheduleRetry(now: now), !state.lacking.isEmpty { requestSurvey(of: id, into: &effects) }
        if state.needsTurn { upkeep.armTimer(now: now, into: &effects) }
        rebalancer.store(state, of: id)
    }

    /// Gives one turn to each round that has stopped only to let other events run.
    mutating func continueFills(into effects: inout [Effect]) {
        for id in rebalancer.fills.keys(where: { $0.needsTurn }) { advanceFill(id, into: &effects) }
    }

    /// A move cannot harm chunks that are lost, so they do not hold it up. A failed fetch does not show that they are: a survey must.
    private mutating func acceptLosses(of id: GroupID) {
        guard let fill = rebalancer.fills[id], fill.lacksOnly, let found = contentFindings(of: id) else { return }
        if found.health.state == .lost, fill.lacking.isSubset(of: found.lacking) { rebalancer.acceptLosses(of: id) }
    }

    /// How a fill has `node` fetch its share.
    func fillCall(_ chunks: [ChunkReference], of group: GroupID, to node: NodeID) -> OutgoingCall.Body {
        if supports(.verifiedCopies), fillReleasesCopies(of: group, relyingOn: node) { return .content(.chunks(.verifiedMove, chunks)) }
        return isSpread(group) ? .content(.chunks(.move, chunks)) : .bring(chunks)
    }

    /// Whether copies will be freed because this fill has found them on `node`, without a check of surplus copies.
    private func fillReleasesCopies(of group: GroupID, relyingOn node: NodeID) -> Bool {
        guard let record = catalog.filesystem(of: group) else { return false }
        guard record.kind == .volume else {
            // A node that loses its replica deletes the chunks. One that has lost it earlier may still have them.
            return !record.isSettled && record.planRevision > 1
                || directory.values.contains { $0.state == .draining && $0.region == record.region }
        }
        // The second round of a change of regions ends it.
        let scope = record.policy.scope
        if scope.isChanging, record.isSettled, !scope.former.isEmpty { return true }
        // A drained node is removed. Its own region makes up for it, unless it was the last one there.
        let draining = directory.values.filter { $0.state == .draining && scope.mayHold($0.region) }
        return draining.contains { $0.region == region(of: node) || placement(of: group)?.copies(in: $0.region) == 0 }
    }

    /// A node that is gone brings nothing: the round goes on without waiting for it.
    mutating func failBrings(to node: NodeID) {
        fail(FileFailure(.unavailable, operation: "copy", object: "chunks to \(node)", cause: "the node is gone")) { call in
            switch call.body {
            case .bring, .content: call.fixed == node
            default: false
            }
        }
    }

    mutating func bringEnded(
        _ id: GroupID, _ chunks: [ChunkReference], to node: NodeID, _ failure: FileFailure?, lacking: [ChunkID],
        into effects: inout [Effect]
    ) {
        let isThrottled = failure?.has(.repairThrottled) == true
        if isThrottled { rebalancer.requeue(chunks, for: node, of: id) }
        rebalancer.endFillRequest(id, hasFailed: failure != nil && !isThrottled, lacking: lacking)
        advanceFill(id, into: &effects)
    }

    /// Fetches those of these chunks that are not here; the data plane knows which are, and says at the end which it
    /// has for good: what has arrived can be read earlier than it is durable.
    mutating func fetchMissing(
        _ chunks: [ChunkReference], of group: GroupID, isThrottled: Bool = false, verifies: Bool = false, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        upkeep.touches.record(chunks, for: group, now: now)
        let value = try step(Step(.read), &progress) { node, token in
            node.deferred.append(.chunks(verifies ? .verify(chunks, token) : .claim(chunks, token)))
        }
        guard case .missing(let absent) = value else { return }
        let gone = Set(absent)
        let wanted = chunks.filter { gone.contains($0.id) }
        if isThrottled {
            try awaitRepairBandwidth(for: wanted, &progress)
            try requireSpaceToMove(wanted, of: group, &progress)
        }
        let unavailable = try fetchEach(wanted, of: group, &progress)
        progress.background.endFetch(unavailable: unavailable)
        let nowhere = Set(unavailable)
        let arrived = wanted.filter { !nowhere.contains($0.id) }
        guard !arrived.isEmpty else { return }
        var kept = try step(Step(.read, 1), &progress) { node, token in node.deferred.append(.chunks(.claim(arrived, token))) }
        if case .missing(let cached) = kept, supports(.spreadContent) {
            // The fetch may have joined a reader's, which only fills the cache.
            try fetch(arrived.filter { cached.contains($0.id) }, of: group, number: 0, attempt: 1, isBackground: true, &progress)
            kept = try step(Step(.read, 2), &progress) { node, token in node.deferred.append(.chunks(.claim(arrived, token))) }
        }
        guard case .missing(let lost) = kept else { return }
        throw .failure(
            FileFailure(
                .ioError, operation: "copy", object: "chunk \(lost[0].hex)", cause: "the disk lost it before it was durable",
                hint: "it will be copied again"))
    }

    private mutating func awaitRepairBandwidth(for chunks: [ChunkReference], _ progress: inout RequestProgress) throws(Interrupt) {
        if !progress.hasBegun(Step(.wait)) {
            let (bytes, rate) = (chunks.reduce(0) { $0 + UInt64($1.length) }, settings.upkeep.repairBytesPerSecond)
            guard let start = upkeep.repairs.reserve(bytes, bytesPerSecond: rate, now: now, latest: now + .seconds(30)) else {
                requests.startTimer(Step(.wait, 1), until: now + .seconds(5), &progress)
                // The refusal follows a pause, because the leader repeats the request at once.
                throw progress.hasEnded(Step(.wait, 1)) ? .failure(.throttled) : .waiting
            }
            requests.startTimer(Step(.wait), until: start, &progress)
        }
        guard progress.hasEnded(Step(.wait)) else { throw .waiting }
    }

    /// Fetches all; the chunks that are nowhere are the result.
    private mutating func fetchEach(_ wanted: [ChunkReference], of group: GroupID, _ progress: inout RequestProgress) throws(Interrupt)
        -> [ChunkID]
    {
        do throws(Interrupt) {
            try fetch(wanted, of: group, number: 0, isBackground: true, &progress)
            return []
        } catch {
            guard case .failure = error else { throw error }
        }
        // Some of them are nowhere: each for itself, so that the others come and those have a name.
        var lacking: [ChunkID] = []
        var isWaiting = false
        var failed: Interrupt?
        for (position, chunk) in wanted.enumerated() {
            do throws(Interrupt) {
                try fetch([chunk], of: group, number: 1 + position, isBackground: true, &progress)
            } catch {
                switch error {
                case .waiting: isWaiting = true
                case .failure(let failure): if failure.code == .unavailable { lacking.append(chunk.id) } else { failed = error }
                }
            }
        }
        if isWaiting { throw .waiting }
        if let failed { throw failed }
        return lacking
    }
}
