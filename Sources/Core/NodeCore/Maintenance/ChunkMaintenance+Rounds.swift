import Catalog
import Namespace
import Placement
import Primitives

// The phases of a maintenance round: confirming, scanning and sweeping.
extension ChunkMaintenance {
    /// One turn of the sweep: lists the next page of stored chunks, or deletes the next batch.
    mutating func sweepTurn(_ node: inout NodeServices) {
        if awaitsAdoption(node) { node.touches.noteUnrecorded(at: node.now) }
        guard rounds.prepareSweepTurn(node.touches) else { return }
        if node.hasHaltedGroup {
            // Entries that a halted replica has not applied may reference any of the candidates.
            node.counters.sweepsHeldBack += 1
            rounds.skipRestOfSweep()
        }
        if rounds.endSweepIfFinished(interval: node.settings.upkeep.interval, now: node.now) {
            node.counters.sweeps += 1
        } else {
            node.emit(.chunks(rounds.nextSweepRequest(token: node.requests.makeToken(), now: node.now)))
        }
    }

    /// Brings the local replicas up to everything that was committed when the round began. A group whose leader does not answer stays
    /// unconfirmed.
    mutating func performConfirmation(_ node: inout NodeServices, _ progress: inout RequestProgress) throws(Interrupt) {
        try node.catchUp(with: .catalog, &progress)
        if progress.background.beginQueries() {
            let stored = node.catalog.filesystems.values.filter { $0.isStored && hasFiles($0.group, node) }.map(\.group)
            rounds.confirmCatalog(groups: stored, now: node.now)
        }
        // Each answer runs the request again over all groups in flight, so thousands of groups are queried in batches.
        while let first = progress.background.groupsQueried, first < rounds.groups.count {
            let last = min(first + Self.confirmedAtOnce, rounds.groups.count)
            var isWaiting = false
            for number in first..<last where node.groups.contains(rounds.groups[number]) {
                let group = rounds.groups[number]
                do throws(Interrupt) {
                    let index = try node.readIndex(group, Step(.readIndex, number, in: .group), &progress)
                    try node.waitApplied(group, index, Step(.applied, number, in: .group), &progress)
                    rounds.confirm(group)
                } catch {
                    if case .waiting = error { isWaiting = true }
                }
            }
            if isWaiting { throw .waiting }
            progress.background.advanceQueries(by: Self.confirmedAtOnce)
        }
    }

    private static var confirmedAtOnce: Int { 1_024 }

    private func hasFiles(_ group: GroupID, _ node: NodeServices) -> Bool { node.groups.with(group) { $0.machine.files != nil } ?? false }

    /// The replicas that may receive chunks and that this round has not confirmed as current.
    private func unconfirmedReplicas(_ node: NodeServices) -> [ChunkUpkeep.StaleReplica] {
        node.catalog.filesystems.values.compactMap { record in
            guard record.isStored, !rounds.isConfirmed(record.group) else { return nil }
            // A planned replica that has not begun receives chunks too.
            guard hasFiles(record.group, node) || record.plan.contains(node.settings.id) else { return nil }
            return ChunkUpkeep.StaleReplica(
                group: record.group, name: record.name ?? record.id.description, isUnfinishedClone: node.isUnfinishedClone(record))
        }
    }

    /// Begins the scan. Missing chunks are fetched whether or not the round may sweep.
    mutating func finishConfirmation(pinned: PinnedChunks, _ node: inout NodeServices) {
        guard rounds.phase == .confirming else { return }
        let stale = unconfirmedReplicas(node)
        rounds.beginScanning(stale: stale, touches: &node.touches, startedAt: node.clock.startedAt, now: node.now)
        var states = OrderedTable<GroupID, NamespaceState>()
        let table = regionTableWithGrace(node)
        for group in rounds.groups {
            guard let (state, all) = node.groups.with(group, { $0.machine.files.map { ($0.namespace, $0.chunksInUse) } }) ?? nil else {
                rounds.forbidSweep()
                continue
            }
            states[group] = state
            let names: ChunkScan =
                switch node.settings.mutant {
                case .olderVersionsUnmarked?: ChunkScan(state.tree, besides: nil)
                case .heldContentUnmarked?: ChunkScan(state)
                case .trashUnmarked? where node.withRecord(of: group, { $0.isActive }) == false: ChunkScan(state.tree, besides: state.tree)
                default: all
                }
            let wanted = placement(of: group, by: table, node)
            rounds.addScan(names, of: group, state, placement: wanted)
        }
        if table.spreadsContent, rounds.hasConfirmedCatalog { addRemoteScans(by: table, &node) }
        keepLastCopies(&node)
        rounds.keepMarked(states, now: node.now)
        // If the replica has left this node, only the session references what it sees.
        for (group, tree) in pinned.sessions { rounds.markOnly(.scan(ChunkScan(tree, besides: states[group]?.tree))) }
        for (group, tree) in pinned.removedFiles where node.groups.contains(group) { rounds.markOnly(.scan(ChunkScan(tree, besides: nil))) }
        for chunks in pinned.pushes { rounds.markOnly(.list(chunks[...])) }
        node.armMaintenanceTimer()
    }

    /// The region table in which a node that is only briefly absent counts as alive, and so keeps its chunks.
    func regionTableWithGrace(_ node: NodeServices) -> Catalog.RegionTable {
        var table = node.regionTable()
        for peer in table.nodes where !peer.isAlive {
            let since = rounds.absentSince[peer.id] ?? node.now
            if since + node.settings.upkeep.absence > node.now { table.setAlive(peer.id, true) }
        }
        return table
    }

    private func placement(of group: GroupID, by table: Catalog.RegionTable, _ node: NodeServices) -> ChunkPlacement? {
        node.withRecord(of: group) { ChunkPlacement(plan: $0.plan, policy: $0.policy, table: table) }
    }

    mutating func scan(_ node: inout NodeServices) {
        guard !rounds.isScanned else { return endScan(&node) }
        let records = node.settings.upkeep.slice * (rounds.isAwaited ? 8 : 1)
        if let (group, chunks, placement) = rounds.scanNext(limit: records) { maintain(chunks, of: group, placement, &node) }
        beginListings(&node)
    }

    private mutating func endScan(_ node: inout NodeServices) {
        node.counters.chunkRounds += 1
        if !rounds.endScan(interval: node.settings.upkeep.interval, now: node.now) { node.counters.sweepsHeldBack += 1 }
    }
}
