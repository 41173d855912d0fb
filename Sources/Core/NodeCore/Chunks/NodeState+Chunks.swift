import Catalog
import FileAPI
import Membership
import Namespace
import Placement
import Primitives

// Where content goes: copies pushed to where placement wants them. The core sees ids and lengths only.

extension NodeState {
    func placement(of group: GroupID) -> ChunkPlacement? {
        withRecord(of: group) { record in
            ChunkPlacement(plan: record.plan, policy: record.policy, table: regionTable(from: record.plan.home))
        }
    }

    /// Begins to copy chunks that are durable here; the number names the placement.
    mutating func place(_ chunks: [ChunkReference], of group: GroupID, into effects: inout [Effect]) -> UInt64? {
        guard !chunks.isEmpty, let wanted = placement(of: group) else { return nil }
        upkeep.touches.record(chunks, for: group, now: now)
        let counts = countsOwnCopy(of: group, wanted)
        return pusher.place(chunks, of: group, on: wanted, layout(of: group), countsOwnCopy: counts, now: now, &requests, into: &effects)
    }

    /// The writer's copy does not count toward durability if it is about to be freed: in an on-demand region, on a node that is leaving a
    /// network file system, or on a draining node whose region has others.
    private func countsOwnCopy(of group: GroupID, _ wanted: ChunkPlacement) -> Bool {
        guard wanted.purpose != .nfs else { return withRecord(of: group) { $0.plan.isVoter(settings.id) } ?? false }
        let isLeaving = directory.with(settings.id) { $0.state != .active } == true && wanted.copies(in: settings.region) > 0
        return wanted.scope.stores(settings.region) && !isLeaving
    }

    func layout(of group: GroupID) -> Placement.Layout {
        Placement.Layout(plan: withRecord(of: group) { $0.planRevision } ?? 0, nodes: catalog.nodesRevision)
    }

    /// Whether it was made for other nodes. It may count a copy on a node that has been removed since, or wait for one for ever.
    private func isOutdated(_ placement: Placement) -> Bool { placement.layout != layout(of: placement.group) }

    func areOutdated(_ placed: [UInt64]?) -> Bool {
        placed?.contains { id in pusher.placements.with(id) { isOutdated($0) } == true } ?? false
    }

    /// Whether a commit may still count on a placement.
    func isCurrent(_ placement: Placement, within age: Duration) -> Bool { placement.started + age > now && !isOutdated(placement) }

    /// Lets the commits that wait for outdated placements make new ones.
    mutating func wakeOutdatedPlacements() {
        for id in pusher.placements.keys(where: { !$0.waiting.isEmpty && isOutdated($0) }) {
            for token in pusher.takeWaiters(of: id) { resolve(token, .done) }
        }
    }

    /// Sends again what failed a while ago, or what nobody has answered in time.
    mutating func retryPushes(into effects: inout [Effect]) {
        pusher.failOverdue(now: now, &requests, into: &effects)
        // A push to a node that hangs fails only at its timeout; gossip notices sooner.
        let isStalled = pusher.pushes.contains { swim.member($0.value.node)?.status != .alive }
        for (token, flight) in pusher.pushes where isStalled && swim.member(flight.node)?.status != .alive {
            // The other copies of its region wait for this one.
            if flight.parts.contains(where: \.hasFollowers) { pusher.pushed(token, ok: false, now: now, &requests, into: &effects) }
        }
        pusher.retry(usingSpares: isStalled, now: now, &requests, into: &effects)
    }

    /// Waits until every placement named has changed for the better; called until `isEnough`.
    mutating func waitForPlacement(
        _ ids: [UInt64], _ progress: inout RequestProgress, until isEnough: (Placement) -> Bool
    ) throws(Interrupt) {
        for id in ids {
            guard let entry = pusher.placements[id], !isEnough(entry) else { continue }
            guard entry.pushesLeft > 0 else { continue }
            let place = progress.nextPlacementStep()
            _ = try step(place, &progress) { node, token in
                node.pusher.addWaiter(token, to: id)
            }
        }
    }

    /// After ten minutes: placements that are complete, and those of sessions that have moved on or ended.
    mutating func forgetPlacements() {
        let old = pusher.idlePlacements(now: now)
        guard !old.isEmpty else { return }
        var wanted: Set<UInt64> = []
        for (_, session) in sessions { wanted.formUnion(session.volume?.placements ?? []) }
        pusher.forget(old, wanted: wanted)
    }

    // MARK: Copies that are kept for us

    /// After so long holders are told again what is in use, or asked again what they hold: a quarter of
    /// the age at which they may take it for garbage, so that some may be lost on the way.
    var vouchInterval: Duration { settings.garbage.grace / 4 }

    /// The copies that a commit of this session waits for. Where they were made long ago, holders are asked
    /// again for everything that the commit will name: until it is in the log nothing else keeps it there.
    mutating func freshPlacements(_ session: SessionContext, _ volume: VolumeSession, into effects: inout [Effect]) -> [UInt64] {
        let isFresh =
            !volume.placements.isEmpty
            && volume.placements.allSatisfy { id in pusher.placements[id].map { isCurrent($0, within: vouchInterval) } ?? false }
        let isTrusted = settings.mutant == .copiesTakenForFresh && !volume.placements.isEmpty && !areOutdated(volume.placements)
        guard !isFresh, !isTrusted else { return volume.placements }
        let chunks = volume.chunks(publishing: volume.staged.tree, latest: latestTree(session))
        guard let placement = place(chunks, of: session.group, into: &effects) else { return [] }
        _ = updateVolume(session.id) { $0.placements = [placement] }
        return [placement]
    }

    /// Whether this node stood still, while it waited for these copies, for so long that holders may soon take them for garbage, or
    /// have: it is asked again when the wait is over.
    func haveAged(_ placed: [UInt64]) -> Bool {
        guard settings.mutant != .copiesTakenForFresh else { return false }
        return placed.contains { id in pusher.placements[id].map { !isCurrent($0, within: vouchInterval * 2) } ?? false }
    }

    /// Tells the holders what the sessions here see or have staged and the file system's present state
    /// may not name: nobody else can know.
    mutating func vouchForSessions(into effects: inout [Effect]) {
        guard pusher.pins.isDue(now: now) else { return }
        var trees: [(group: GroupID, tree: NamespaceTree, present: NamespaceTree?)] = []
        for (_, session) in sessions where !session.isDeleted {
            for tree in session.trees { trees.append((session.group, tree, liveTree(of: session.group))) }
        }
        for (group, tree) in server.openFiles.trees { trees.append((group, tree, liveTree(of: group))) }
        pusher.pins.begin(trees, interval: vouchInterval, now: now)
        continuePinning(into: &effects)
    }

    func liveTree(of group: GroupID) -> NamespaceTree? { groups.with(group) { $0.machine.files?.namespace.tree } ?? nil }

    mutating func continuePinning(into effects: inout [Effect]) {
        guard pusher.pins.isWalking else { return }
        let found = pusher.pins.nextTurn(now: now)
        for (group, chunks) in found { pinOnHolders(chunks, of: group, into: &effects) }
        if pusher.pins.isWalking { upkeep.armTimer(now: now, into: &effects) }
    }

    private func pinOnHolders(_ pinned: [ChunkReference], of group: GroupID, into effects: inout [Effect]) {
        guard let wanted = placement(of: group) else { return }
        // Fills move only what the volume references, so these chunks may still be on the holders of an earlier placement.
        let everyone = catalog.nodes.values.filter { swim.isPresent($0.id) && wanted.scope.mayHold($0.region) }.map(\.id)
        let byNode = pinned.byNode { wanted.isSpread ? everyone : wanted.destinations(of: $0).map(\.node) }
        for (node, chunks) in byNode where node != settings.id {
            for start in stride(from: 0, to: chunks.count, by: 4_096) {
                effects.append(.chunks(.vouch(Array(chunks[start..<min(start + 4_096, chunks.count)]), to: node, group: group)))
            }
        }
    }

    // MARK: Bringing chunks home

    /// Chunks that a command named: those that placement wants here are looked for when the pushes had
    /// their time, and fetched where they did not come.
    mutating func adopt(_ chunks: [ChunkReference], of group: GroupID, by wanted: ChunkTargets) {
        let mine = chunks.filter { wanted.contains($0.id) }
        guard !mine.isEmpty else { return }
        if !upkeep.adoptions.add(mine, of: group, now: now) { hastenUpkeep() }
    }

    mutating func performRepair(_ group: GroupID, _ chunks: [ChunkReference], _ progress: inout RequestProgress) throws(Interrupt) {
        // The only copy may be in the read cache, from a time when the chunk belonged elsewhere.
        let value = try step(Step(.read), &progress) { node, token in node.deferred.append(.chunks(.claim(chunks, token))) }
        guard case .missing(let ids) = value else { return }
        let absent = Set(ids)
        let wanted = chunks.filter { absent.contains($0.id) }
        try requireSpaceToMove(wanted, of: group, &progress)
        try fetch(wanted, of: group, number: 0, isBackground: true, &progress)
    }
}
