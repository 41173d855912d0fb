import Catalog
import FileAPI
import Membership
import Namespace
import Placement
import Primitives

// Rounds of upkeep (`ChunkUpkeep`): confirm, walk over all names, repair what is missing.

extension NodeState {
    private static let turn: Duration = .milliseconds(20)

    /// Every second: whether a round is due.
    mutating func upkeepDue(into effects: inout [Effect]) {
        noteAbsences()
        vouchForSessions(into: &effects)
        purgeDeleted(into: &effects)
        beginAdoptions(into: &effects)
        if upkeep.due == nil, knowsCatalog { upkeep.due = now + settings.upkeep.firstRound }
        beginRoundIfDue(into: &effects)
    }

    /// A requested round does not wait for repairs: on a full disk they fail until it has run.
    mutating func beginRoundIfDue(into effects: inout [Effect]) {
        guard upkeep.phase == .idle else { return }
        if let request = upkeep.requested {
            upkeep.requested = nil
            upkeep.serving = (outcome: CollectionOutcome(id: request.id), horizon: request.horizon)
        } else {
            guard let due = upkeep.due, due <= now, upkeep.missing.isEmpty, upkeep.repairs == 0 else { return }
        }
        upkeep.phase = .confirming
        upkeep.maySweep = false
        upkeep.foundMissing = false
        upkeep.groups = []
        upkeep.catalogConfirmed = nil
        upkeep.confirmedGroups = OrderedTable()
        upkeep.marks.begin(ranges: upkeep.ranges, groups: [], now: now)
        let limit: Duration = upkeep.serving == nil ? .seconds(60) : .seconds(10)
        begin(.background(.confirmNames), deadline: now + limit, into: &effects)
    }

    private mutating func noteAbsences() {
        let absent = swim.absentMembers
        guard !absent.isEmpty || !upkeep.absentSince.isEmpty else { return }
        for id in upkeep.absentSince.keys where !absent.contains(id) && swim.member(id) != nil { _ = upkeep.absentSince.remove(id) }
        for id in absent where !upkeep.absentSince.contains(id) { upkeep.absentSince[id] = now }
    }

    /// Something is known to be missing: the next round is soon.
    mutating func hastenUpkeep() {
        if let due = upkeep.due { upkeep.due = min(due, now + .seconds(1)) }
    }

    // MARK: Confirming

    /// Brings the replicas here to a state that holds all that was committed when the round began.
    /// A group whose leader does not answer is left out of `confirmedGroups`.
    mutating func performConfirmation(_ progress: inout RequestProgress, into effects: inout [Effect]) throws(Interrupt) {
        let index = try patientReadIndex(.catalog, &progress, into: &effects)
        try waitApplied(.catalog, index, Step(.applied), &progress)
        if progress.background.groupsQueried == nil {
            progress.background.groupsQueried = 0
            upkeep.catalogConfirmed = now
            upkeep.groups = catalog.filesystems.values.filter { $0.isActive && hasFiles($0.group) }.map(\.group)
            upkeep.marks.begin(ranges: upkeep.ranges, groups: upkeep.groups, now: now)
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
                    upkeep.confirmedGroups[group] = true
                } catch {
                    if case .waiting = error { isWaiting = true }
                }
            }
            if isWaiting { throw .waiting }
            progress.background.groupsQueried = first + Self.confirmedAtOnce
        }
    }

    private static var confirmedAtOnce: Int { 1_024 }

    private func hasFiles(_ group: GroupID) -> Bool { groups.with(group) { $0.machine.files != nil } ?? false }

    private func isUnfinishedClone(_ record: FilesystemRecord) -> Bool {
        guard record.options.origin != nil else { return false }
        guard let state = groups[record.group]?.machine.files?.namespace else { return true }
        return state.version == VersionID(0) && state.statistics.inodes <= 1
    }

    /// Sets how far back the sweep keeps touched chunks. Returns false if there is no safe horizon: the catalog is not confirmed,
    /// or a replica has not been current since this node started.
    private mutating func chooseHorizon() -> Bool {
        guard let confirmed = upkeep.catalogConfirmed, let idle = try? upkeep.marks.idle(now: now) else { return false }
        var horizon: Instant = upkeep.serving?.horizon ?? (now - idle)
        var stale = OrderedTable<GroupID, Instant>()
        var isKnown = true
        for record in catalog.filesystems.values where record.isActive && !upkeep.confirmedGroups.contains(record.group) {
            // A planned replica that has not begun receives chunks too.
            guard hasFiles(record.group) || record.plan.contains(settings.id) else { continue }
            let since: Instant = upkeep.staleSince[record.group] ?? upkeep.previousConfirmation ?? startedAt
            stale[record.group] = since
            let cutoff: Instant = since - settings.garbage.grace
            // `upkeep.touches` lacks the touches before a restart, and those for a clone.
            if cutoff <= startedAt || isUnfinishedClone(record) { horizon = min(horizon, cutoff) }
            if since == startedAt { isKnown = false }
            let name: String = record.name ?? record.id.description
            upkeep.serving?.outcome.unconfirmed.append(name)
        }
        upkeep.touches.expire(confirmed: confirmed, staleSince: stale, grace: settings.garbage.grace)
        upkeep.staleSince = stale
        upkeep.previousConfirmation = confirmed
        upkeep.horizon = horizon
        return isKnown
    }

    /// What is missing is fetched whether or not the round may sweep.
    mutating func finishConfirmation(into effects: inout [Effect]) {
        guard upkeep.phase == .confirming else { return }
        let hasHorizon = chooseHorizon()
        upkeep.maySweep = hasHorizon
        upkeep.phase = .scanning
        upkeep.scans = []
        var states = OrderedTable<GroupID, NamespaceState>()
        let table = tableForUpkeep()
        for group in upkeep.groups {
            guard let state = groups.with(group, { $0.machine.files?.namespace }) ?? nil else {
                upkeep.maySweep = false
                continue
            }
            states[group] = state
            let names = settings.mutant == .olderVersionsUnmarked ? ChunkScan(state.tree, besides: nil) : ChunkScan(state)
            upkeep.scans.append(
                ChunkUpkeep.Scan(finishes: group, repairs: group, placement: placement(of: group, by: table), names: .scan(names)))
            if let earlier = upkeep.earlier[group] { markOnly(.scan(ChunkScan(earlier, besides: state))) }
        }
        upkeep.earlier = states
        markLastRequested(besides: states)
        for (_, session) in sessions {
            guard let volume = session.volume, !session.isDeleted else { continue }
            // Where the replica has left this node, nothing else here names what the session sees.
            for tree in volume.trees { markOnly(.scan(ChunkScan(tree, besides: states[session.group]?.tree))) }
        }
        for (group, tree) in openFiles.trees where groups.contains(group) { markOnly(.scan(ChunkScan(tree, besides: nil))) }
        for (_, placement) in placements where placement.pushesLeft > 0 { markOnly(.list(placement.chunks)) }
        armUpkeep(into: &effects)
    }

    /// After one grace period, sessions have pinned their chunks again and the states can be released.
    private mutating func markLastRequested(besides states: OrderedTable<GroupID, NamespaceState>) {
        if let last = upkeep.lastRequested, last.at + settings.garbage.grace < now { upkeep.lastRequested = nil }
        guard upkeep.serving != nil else { return }
        if let last = upkeep.lastRequested {
            for (group, earlier) in last.states {
                if let state = states[group] { markOnly(.scan(ChunkScan(earlier, besides: state))) }
            }
        }
        upkeep.lastRequested = (states: states, at: now)
    }

    private mutating func markOnly(_ names: ChunkUpkeep.Scan.Names) {
        upkeep.scans.append(ChunkUpkeep.Scan(finishes: nil, repairs: nil, placement: nil, names: names))
    }

    /// Who is away for a while only keeps its place.
    private func tableForUpkeep() -> Catalog.RegionTable {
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

    mutating func armUpkeep(into effects: inout [Effect]) {
        guard !upkeep.isTicking else { return }
        upkeep.isTicking = true
        effects.append(.startTimer(.upkeep, generation: 0, at: now + Self.turn))
    }

    mutating func upkeepTurn(into effects: inout [Effect]) {
        upkeep.isTicking = false
        switch upkeep.phase {
        case .idle, .confirming: break
        case .scanning: if upkeep.audits.count < ChunkUpkeep.auditLimit { scan(into: &effects) }
        case .sweeping: sweepTurn(into: &effects)
        }
        repair(into: &effects)
        let isBusy = upkeep.phase == .scanning || upkeep.phase == .sweeping || !upkeep.missing.isEmpty
        if isBusy { armUpkeep(into: &effects) }
    }

    private mutating func scan(into effects: inout [Effect]) {
        guard var current = upkeep.scans.popLast() else {
            if upkeep.audits.isEmpty { endScan() }
            return
        }
        var names: [ChunkReference] = []
        switch current.names {
        case .list(let chunks): names = chunks
        case .scan(var scan):
            if let portion = scan.next(limit: settings.upkeep.slice) {
                names = portion
                current.names = .scan(scan)
                upkeep.scans.append(current)
            } else if let group = current.finishes {
                try? upkeep.marks.finish(group)
            }
        }
        if upkeep.marks.isMarking {
            do { try upkeep.marks.mark(names) } catch {
                upkeep.maySweep = false
                upkeep.narrowRanges()
            }
        }
        guard let group = current.repairs, let placement = current.placement else { return }
        let mine = names.filter { placement.isTarget(settings.id, of: $0.id) }
        guard !mine.isEmpty else { return }
        let token = requests.makeToken()
        upkeep.audits[token] = group
        effects.append(.chunks(.audit(mine, token)))
    }

    private mutating func endScan() {
        counters.chunkRounds += 1
        let interval = settings.upkeep.interval
        // A round that marked all it could ends with the sweep.
        guard upkeep.maySweep, upkeep.marks.isMarking else {
            counters.sweepsHeldBack += 1
            let next = now + (upkeep.foundMissing ? interval / 10 : interval)
            upkeep.endRound(hasSwept: false, next: next)
            return
        }
        beginSweep()
    }

    // MARK: Repair

    /// Too many at once are left to the next round over all names.
    mutating func awaitPushes(_ adoption: ChunkUpkeep.Adoption) {
        if !upkeep.adoptions.push(adoption) { hastenUpkeep() }
    }

    /// Looks for what commands named a few seconds ago.
    private mutating func beginAdoptions(into effects: inout [Effect]) {
        while !upkeep.adoptions.isEmpty, upkeep.looks.count < ChunkUpkeep.looksLimit, let first = upkeep.adoptions.first, first.at <= now {
            _ = upkeep.adoptions.pop()
            look(for: first, into: &effects)
        }
    }

    private mutating func look(for adoption: ChunkUpkeep.Adoption, into effects: inout [Effect]) {
        let token = requests.makeToken()
        upkeep.looks[token] = adoption
        effects.append(.chunks(.audit(Array(adoption.chunks.prefix(ChunkUpkeep.lookedAtOnce)), token)))
    }

    /// The first chunks of an adoption: what is missing is waited for while pushes move, and fetched when they do not.
    private mutating func looked(_ adoption: ChunkUpkeep.Adoption, _ missing: [ChunkReference], into effects: inout [Effect]) {
        // What is missing of a file system that was deleted meanwhile has been swept.
        guard groups.contains(adoption.group) else { return }
        var rest = adoption
        rest.chunks = Array(adoption.chunks.dropFirst(ChunkUpkeep.lookedAtOnce))
        if missing.count < adoption.chunks.count - rest.chunks.count { upkeep.noteMove(of: adoption, now) }
        if !missing.isEmpty, upkeep.hasMoved(upTo: adoption) {
            (rest.since, rest.chunks) = (now, missing + rest.chunks)
            return awaitPushes(rest)
        }
        repairLater(missing, of: adoption.group, into: &effects)
        if !rest.chunks.isEmpty { look(for: rest, into: &effects) }
    }

    /// What the store lacks of what it was asked for.
    mutating func audited(_ token: WaitToken, _ missing: [ChunkReference], into effects: inout [Effect]) {
        if let adoption = upkeep.looks.remove(token) { return looked(adoption, missing, into: &effects) }
        guard let group = upkeep.audits.remove(token) else {
            // A request asked.
            resolve(token, missing.isEmpty ? .done : .missing(missing.map(\.id)))
            return
        }
        repairLater(missing, of: group, into: &effects)
    }

    private mutating func repairLater(_ missing: [ChunkReference], of group: GroupID, into effects: inout [Effect]) {
        counters.chunksMissing += UInt64(missing.count)
        if !missing.isEmpty { upkeep.foundMissing = true }
        for chunk in missing where !upkeep.missing.push(ChunkUpkeep.Missing(group: group, chunk: chunk)) { break }
        armUpkeep(into: &effects)
    }

    /// Fetches the next of what is missing: one batch of a group at a time, and no more bytes a second than is set.
    private mutating func repair(into effects: inout [Effect]) {
        guard upkeep.repairs < ChunkUpkeep.repairLimit, upkeep.repairAt <= now, let first = upkeep.missing.first else { return }
        var batch: [ChunkReference] = []
        var bytes: UInt64 = 0
        while batch.count < 64, let next = upkeep.missing.first, next.group == first.group, bytes < 8 << 20 {
            _ = upkeep.missing.pop()
            batch.append(next.chunk)
            bytes += UInt64(next.chunk.length)
        }
        upkeep.repairs += 1
        upkeep.repairAt = now + .microseconds(Int64(bytes * 1_000_000 / max(1, settings.upkeep.repairBytesPerSecond)))
        begin(.background(.repairChunks(first.group, batch)), deadline: now + .seconds(120), into: &effects)
    }

    mutating func finishRepair(_ chunks: [ChunkReference], _ failure: FileFailure?, into effects: inout [Effect]) {
        upkeep.repairs -= 1
        if failure == nil {
            counters.chunksRepaired += UInt64(chunks.count)
        } else {
            counters.adoptionsFailed += 1
            if let due = upkeep.due { upkeep.due = min(due, now + settings.upkeep.interval / 10) }
        }
        if !upkeep.missing.isEmpty { armUpkeep(into: &effects) }
    }
}
