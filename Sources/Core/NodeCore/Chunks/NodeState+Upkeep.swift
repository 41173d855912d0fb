import Catalog
import FileAPI
import Membership
import Namespace
import Placement
import Primitives

// Rounds of upkeep (`ChunkUpkeep`): confirm, walk over all names, repair what is missing.

extension NodeState {
    /// Every second: whether a round is due.
    mutating func upkeepDue(into effects: inout [Effect]) {
        upkeep.noteAbsences(swim, now: now)
        upkeep.remote.served.expire(now: now)
        refreshFileCount()
        vouchForSessions(into: &effects)
        purgeDeleted(into: &effects)
        emptyTrashIfDue(into: &effects)
        beginAdoptions(into: &effects)
        scheduleSurveys(into: &effects)
        if upkeep.due == nil, knowsCatalog { upkeep.scheduleFirstRound(at: now + settings.upkeep.firstRound) }
        beginRoundIfDue(into: &effects)
    }

    mutating func beginRoundIfDue(into effects: inout [Effect]) {
        guard upkeep.beginRoundIfDue(now: now) else { return }
        let limit: Duration = upkeep.isRequested ? .seconds(10) : .seconds(60)
        begin(.background(.confirmNames), deadline: now + limit, into: &effects)
    }

    /// Something is known to be missing: the next round is soon.
    mutating func hastenUpkeep() { upkeep.hasten(to: now + .seconds(1)) }

    // MARK: Confirming

    /// Brings the replicas here to a state that holds all that was committed when the round began.
    /// A group whose leader does not answer is left out of the confirmed groups.
    mutating func performConfirmation(_ progress: inout RequestProgress, into effects: inout [Effect]) throws(Interrupt) {
        let index = try patientReadIndex(.catalog, &progress, into: &effects)
        try waitApplied(.catalog, index, Step(.applied), &progress)
        if progress.background.beginQueries() {
            let stored = catalog.filesystems.values.filter { $0.isStored && hasFiles($0.group) }.map(\.group)
            upkeep.confirmCatalog(groups: stored, now: now)
        }
        // Many are asked at the same time, and all of those looked at again with each answer: so not all of thousands.
        while let first = progress.background.groupsQueried, first < upkeep.groups.count {
            let last = min(first + Self.confirmedAtOnce, upkeep.groups.count)
            var isWaiting = false
            for number in first..<last where groups.contains(upkeep.groups[number]) {
                let group = upkeep.groups[number]
                do throws(Interrupt) {
                    let index = try readIndex(group, Step(.readIndex, number, in: .group), &progress, into: &effects)
                    try waitApplied(group, index, Step(.applied, number, in: .group), &progress)
                    upkeep.confirm(group)
                } catch {
                    if case .waiting = error { isWaiting = true }
                }
            }
            if isWaiting { throw .waiting }
            progress.background.advanceQueries(by: Self.confirmedAtOnce)
        }
    }

    private static var confirmedAtOnce: Int { 1_024 }

    private func hasFiles(_ group: GroupID) -> Bool { groups.with(group) { $0.machine.files != nil } ?? false }

    func isUnfinishedClone(_ record: FilesystemRecord) -> Bool {
        guard record.options.origin != nil else { return false }
        guard let state = groups[record.group]?.machine.files?.namespace else { return true }
        return state.version == VersionID(0) && state.statistics.inodes <= 1
    }

    /// The replicas that may receive chunks and that this round has not confirmed as current.
    private var unconfirmedReplicas: [ChunkUpkeep.StaleReplica] {
        catalog.filesystems.values.compactMap { record in
            guard record.isStored, !upkeep.isConfirmed(record.group) else { return nil }
            // A planned replica that has not begun receives chunks too.
            guard hasFiles(record.group) || record.plan.contains(settings.id) else { return nil }
            return ChunkUpkeep.StaleReplica(
                group: record.group, name: record.name ?? record.id.description, isUnfinishedClone: isUnfinishedClone(record))
        }
    }

    /// What is missing is fetched whether or not the round may sweep.
    mutating func finishConfirmation(into effects: inout [Effect]) {
        guard upkeep.phase == .confirming else { return }
        let stale = unconfirmedReplicas
        upkeep.beginScanning(stale: stale, startedAt: clock.startedAt, now: now)
        var states = OrderedTable<GroupID, NamespaceState>()
        let table = tableForUpkeep()
        for group in upkeep.groups {
            guard let (state, all) = groups.with(group, { $0.machine.files.map { ($0.namespace, $0.chunksInUse) } }) ?? nil else {
                upkeep.forbidSweep()
                continue
            }
            states[group] = state
            let names: ChunkScan =
                switch settings.mutant {
                case .olderVersionsUnmarked?: ChunkScan(state.tree, besides: nil)
                case .heldContentUnmarked?: ChunkScan(state)
                case .trashUnmarked? where withRecord(of: group, { $0.isActive }) == false: ChunkScan(state.tree, besides: state.tree)
                default: all
                }
            let wanted = placement(of: group, by: table)
            upkeep.addScan(names, of: group, state, placement: wanted)
        }
        if table.spreadsContent, upkeep.hasConfirmedCatalog { addRemoteScans(by: table, into: &effects) }
        keepLastCopies(into: &effects)
        upkeep.keepMarked(states, now: now)
        for (_, session) in sessions {
            guard session.volume != nil, !session.isDeleted else { continue }
            // Where the replica has left this node, nothing else here names what the session sees.
            for tree in session.trees { upkeep.markOnly(.scan(ChunkScan(tree, besides: states[session.group]?.tree))) }
        }
        for (group, tree) in server.openFiles.trees where groups.contains(group) { upkeep.markOnly(.scan(ChunkScan(tree, besides: nil))) }
        for (_, placement) in pusher.placements where placement.pushesLeft > 0 && !placement.hasLeft(settings.region) {
            upkeep.markOnly(.list(placement.chunks[...]))
        }
        upkeep.armTimer(now: now, into: &effects)
    }

    /// Who is away for a while only keeps its place.
    func tableForUpkeep() -> Catalog.RegionTable {
        var table = regionTable()
        for node in table.nodes where !node.isAlive {
            let since = upkeep.absentSince[node.id] ?? now
            if since + settings.upkeep.absence > now { table.setAlive(node.id, true) }
        }
        return table
    }

    private func placement(of group: GroupID, by table: Catalog.RegionTable) -> ChunkPlacement? {
        withRecord(of: group) { ChunkPlacement(plan: $0.plan, policy: $0.policy, table: table) }
    }

    // MARK: Walking

    mutating func upkeepTurn(into effects: inout [Effect]) {
        upkeep.timerFired()
        switch upkeep.phase {
        case .idle, .confirming: break
        case .scanning: if upkeep.mayAudit { scan(into: &effects) }
        case .sweeping: sweepTurn(into: &effects)
        }
        repair(into: &effects)
        continuePinning(into: &effects)
        continueFills(into: &effects)
        continueSurveys(into: &effects)
        let isBusy = upkeep.phase == .scanning || upkeep.phase == .sweeping || upkeep.repairs.hasWaiting
        if isBusy { upkeep.armTimer(now: now, into: &effects) }
    }

    private mutating func scan(into effects: inout [Effect]) {
        guard !upkeep.isScanned else { return endScan() }
        let records = settings.upkeep.slice * (upkeep.isAwaited ? 8 : 1)
        if let (group, chunks, placement) = upkeep.scanNext(limit: records) { maintain(chunks, of: group, placement, into: &effects) }
        beginListings(into: &effects)
    }

    private mutating func endScan() {
        counters.chunkRounds += 1
        if !upkeep.endScan(interval: settings.upkeep.interval, now: now) { counters.sweepsHeldBack += 1 }
    }

    // MARK: Repair

    /// Looks for what commands named a few seconds ago.
    private mutating func beginAdoptions(into effects: inout [Effect]) {
        while let adoption = upkeep.adoptions.takeDue(now: now) {
            upkeep.adoptions.beginAudit(adoption, token: requests.makeToken(), into: &effects)
        }
    }

    /// The first chunks of an adoption: what is missing is waited for while pushes move, and fetched when they do not.
    private mutating func looked(_ adoption: AdoptionQueue.Adoption, _ missing: [ChunkReference], into effects: inout [Effect]) {
        // What is missing of a file system that was deleted meanwhile has been swept.
        guard groups.contains(adoption.group) || isSpread(adoption.group) && withRecord(of: adoption.group, { $0.isStored }) == true else {
            return
        }
        var rest = adoption
        rest.chunks = Array(adoption.chunks.dropFirst(AdoptionQueue.auditSize))
        if missing.count < adoption.chunks.count - rest.chunks.count { upkeep.adoptions.noteArrival(for: adoption, now: now) }
        if !missing.isEmpty, upkeep.adoptions.isAdvancing(adoption) {
            (rest.since, rest.chunks) = (now, missing + rest.chunks)
            // What does not fit is left to the next round.
            if !upkeep.adoptions.requeue(rest) { hastenUpkeep() }
            return
        }
        repairLater(missing, of: adoption.group, into: &effects)
        if !rest.chunks.isEmpty { upkeep.adoptions.beginAudit(rest, token: requests.makeToken(), into: &effects) }
    }

    /// What the store lacks of what it was asked for.
    mutating func audited(_ token: WaitToken, _ missing: [ChunkReference], into effects: inout [Effect]) {
        if let adoption = upkeep.adoptions.endAudit(token) { return looked(adoption, missing, into: &effects) }
        guard let group = upkeep.endAudit(token) else {
            // A request asked.
            resolve(token, missing.isEmpty ? .done : .missing(missing.map(\.id)))
            return
        }
        repairLater(missing, of: group, into: &effects)
    }

    private mutating func repairLater(_ missing: [ChunkReference], of group: GroupID, into effects: inout [Effect]) {
        counters.chunksMissing += UInt64(missing.count)
        if !missing.isEmpty { upkeep.noteMissing() }
        upkeep.repairs.add(missing, of: group)
        upkeep.armTimer(now: now, into: &effects)
    }

    /// Fetches the next of what is missing: one batch of a group at a time, and no more bytes a second than is set.
    private mutating func repair(into effects: inout [Effect]) {
        let rate = settings.upkeep.repairBytesPerSecond
        guard let batch = upkeep.repairs.beginBatch(bytesPerSecond: rate, now: now) else { return }
        begin(.background(.repairChunks(batch.group, batch.chunks)), deadline: now + .seconds(120), into: &effects)
    }

    mutating func finishRepair(_ chunks: [ChunkReference], _ failure: FileFailure?, into effects: inout [Effect]) {
        upkeep.repairs.endBatch()
        if failure == nil {
            counters.chunksRepaired += UInt64(chunks.count)
        } else {
            counters.adoptionsFailed += 1
            upkeep.hasten(to: now + settings.upkeep.interval / 10)
        }
        if upkeep.repairs.hasWaiting { upkeep.armTimer(now: now, into: &effects) }
    }
}
