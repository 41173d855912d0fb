import Catalog
import FileAPI
import Membership
import Namespace
import Placement
import Primitives

/// Moves chunks between this node and others. It sees only their ids and lengths; the host moves the bytes.
///
/// - Writers call `place`, which pushes chunks to the nodes that should store them, and `waitForPlacement` until enough have them.
/// - Readers call `readBytes` or `fetch`. All requests share one transfer of each chunk (`ChunkFetches`).
/// - Chunks that only sessions reference are pinned periodically on their holders, so that garbage collection keeps them.
struct ContentMover {
    var pusher: ChunkPusher
    var fetcher = ChunkFetcher()

    init(_ settings: NodeSettings) { pusher = ChunkPusher(node: settings.id, region: settings.region) }

    func checkInvariants() {
        fetcher.fetches.checkInvariants()
        precondition(pusher.relays.isEmpty, "a relay was not begun")
        for (id, placement) in pusher.placements {
            precondition(placement.pushesLeft >= 0 && placement.copies.count == placement.chunks.count, "placement \(id)")
        }
    }

    /// Begins to copy chunks that are durable here. Returns the placement's id.
    mutating func place(_ chunks: [ChunkReference], of group: GroupID, _ node: inout NodeServices) -> UInt64? {
        guard !chunks.isEmpty, let wanted = node.placementForWrites(of: group) else { return nil }
        node.touches.record(chunks, for: group, now: node.now)
        let counts = countsOwnCopy(of: group, wanted, node)
        return pusher.place(
            chunks, of: group, on: wanted, node.layout(of: group), countsOwnCopy: counts, now: node.now, &node.requests, into: &node.effects
        )
    }

    /// The writer's copy does not count toward durability if it is about to be freed: in an on-demand region, on a node that is leaving a
    /// network file system, or on a draining node whose region has others.
    private func countsOwnCopy(of group: GroupID, _ wanted: ChunkPlacement, _ node: NodeServices) -> Bool {
        guard wanted.purpose != .nfs else { return node.withRecord(of: group) { $0.plan.isVoter(node.settings.id) } ?? false }
        let isLeaving = node.directory.with(node.settings.id) { $0.state != .active } == true && wanted.copies(in: node.settings.region) > 0
        return wanted.scope.stores(node.settings.region) && !isLeaving
    }

    /// Whether the plan or the nodes have changed since. The placement may then count a copy on a removed node, or wait for one forever.
    private func isOutdated(_ placement: Placement, _ node: NodeServices) -> Bool { placement.layout != node.layout(of: placement.group) }

    func areOutdated(_ placed: [UInt64]?, _ node: NodeServices) -> Bool {
        placed?.contains { id in pusher.placements.with(id) { isOutdated($0, node) } == true } ?? false
    }

    /// Whether a commit may still count on a placement.
    private func isCurrent(_ placement: Placement, within age: Duration, _ node: NodeServices) -> Bool {
        placement.started + age > node.now && !isOutdated(placement, node)
    }

    /// Lets the commits that wait for outdated placements make new ones.
    mutating func wakeOutdatedPlacements(_ node: inout NodeServices) {
        for id in pusher.placements.keys(where: { !$0.waiting.isEmpty && isOutdated($0, node) }) {
            for token in pusher.takeWaiters(of: id) { node.resolve(token, .done) }
        }
    }

    mutating func followRoutes(_ node: NodeServices) { pusher.cutOff = node.routes.relayed }

    /// Fails the pushes that have timed out, and resends those whose retry is due.
    mutating func retryPushes(_ node: inout NodeServices) {
        pusher.failOverdue(now: node.now, &node.requests, into: &node.effects)
        // A push to a node that hangs fails only at its timeout; gossip notices sooner.
        let isStalled = pusher.pushes.contains { !node.isResponsive($0.value.node) }
        for (token, flight) in pusher.pushes where isStalled && !node.isResponsive(flight.node) {
            // The other copies of its region wait for this one.
            if flight.parts.contains(where: \.hasFollowers) {
                pusher.pushed(token, ok: false, now: node.now, &node.requests, into: &node.effects)
            }
        }
        pusher.retry(usingSpares: isStalled, now: node.now, &node.requests, into: &node.effects)
    }

    /// Waits for progress of the first placement that is not `isEnough`. Returns once each one is, or has no pushes left.
    mutating func waitForPlacement(
        _ ids: [UInt64], _ node: inout NodeServices, _ progress: inout RequestProgress, until isEnough: (Placement) -> Bool
    ) throws(Interrupt) {
        for id in ids {
            guard let entry = pusher.placements[id], !isEnough(entry) else { continue }
            guard entry.pushesLeft > 0 else { continue }
            let place = progress.nextPlacementStep()
            _ = try node.step(place, &progress) { node, token in
                pusher.addWaiter(token, to: id)
            }
        }
    }

    /// Runs every second. Forgets placements after ten minutes, unless they are incomplete and `wanted`.
    mutating func forgetPlacements(_ node: NodeServices, wanted: () -> Set<UInt64>) {
        let old = pusher.idlePlacements(now: node.now)
        if !old.isEmpty { pusher.forget(old, wanted: wanted()) }
    }

    /// Nil once it has been forgotten.
    func placement(_ id: UInt64) -> Placement? { pusher.placements[id] }

    func placement(by token: WaitToken) -> Placement? { pusher.placement(awaitedBy: token) }

    func areSatisfied(_ placed: [UInt64]) -> Bool { pusher.areSatisfied(placed) }

    var isPushing: Bool { pusher.isBusy }

    var hasRelays: Bool { !pusher.relays.isEmpty }

    mutating func takeRelay() -> ChunkRelay? { pusher.relays.popLast() }

    mutating func pushEnded(_ token: WaitToken, ok: Bool, _ node: inout NodeServices) {
        pusher.pushed(token, ok: ok, now: node.now, &node.requests, into: &node.effects)
    }

    func chunksBeingPushed(_ node: NodeServices) -> [[ChunkReference]] {
        pusher.placements.values.filter { $0.pushesLeft > 0 && !$0.hasLeft(node.settings.region) }.map(\.chunks)
    }

    // MARK: Pins

    /// The interval at which chunks in use are pinned or offered again on their holders. It is a quarter of the grace period of garbage
    /// collection, so that some messages may be lost.
    private func pinInterval(_ node: NodeServices) -> Duration { node.settings.garbage.grace / 4 }

    /// Whether this node stalled for so long while it waited for these copies that their holders may have collected them, or soon will.
    /// Check it after the wait.
    func haveAged(_ placed: [UInt64], _ node: NodeServices) -> Bool {
        guard node.settings.mutant != .copiesTakenForFresh else { return false }
        return placed.contains { id in pusher.placements[id].map { !isCurrent($0, within: pinInterval(node) * 2, node) } ?? false }
    }

    /// The time by which a command that names these chunks must be in the log, because nothing else keeps them on their holders.
    func appendDeadline(for placed: [UInt64], _ node: NodeServices) -> Instant? {
        guard node.settings.mutant != .copiesTakenForFresh else { return nil }
        // The age of a forgotten placement is unknown.
        return placed.map { id in pusher.placements.with(id) { $0.started + node.settings.garbage.trustedFor } ?? node.now }.min()
    }

    func arePinsDue(_ node: NodeServices) -> Bool { pusher.pins.isDue(now: node.now) }

    /// Pins, on the nodes that store them, the chunks of these trees that the live trees do not reference. Requires `arePinsDue`.
    mutating func beginPinning(_ trees: [(group: GroupID, tree: NamespaceTree)], _ node: inout NodeServices) {
        pusher.pins.begin(trees.map { ($0.group, $0.tree, node.liveTree(of: $0.group)) }, interval: pinInterval(node), now: node.now)
        continuePinning(&node)
    }

    mutating func continuePinning(_ node: inout NodeServices) {
        guard pusher.pins.isWalking else { return }
        let found = pusher.pins.nextTurn(now: node.now)
        for (group, chunks) in found { pinOnHolders(chunks, of: group, &node) }
        if pusher.pins.isWalking { node.armMaintenanceTimer() }
    }

    private func pinOnHolders(_ pinned: [ChunkReference], of group: GroupID, _ node: inout NodeServices) {
        guard let wanted = node.placement(of: group) else { return }
        // Fills move only what the volume references, so these chunks may still be on the holders of an earlier placement.
        let everyone = node.catalog.nodes.values.filter { node.swim.isPresent($0.id) && wanted.scope.mayHold($0.region) }.map(\.id)
        let byNode = pinned.byNode { wanted.isSpread ? everyone : wanted.destinations(of: $0).map(\.node) }
        for (peer, chunks) in byNode where peer != node.settings.id {
            for start in stride(from: 0, to: chunks.count, by: 4_096) {
                node.emit(.chunks(.vouch(Array(chunks[start..<min(start + 4_096, chunks.count)]), to: peer, group: group)))
            }
        }
    }

    /// Stops the pushes to regions that a volume has left. If it has left this one, refuses pushes and cancels fetches.
    mutating func followScope(_ record: FilesystemRecord, _ node: inout NodeServices) {
        let isExcluded = record.isStored && !record.policy.scope.mayHold(node.settings.region)
        if pusher.refused.contains(record.group) != isExcluded {
            pusher.refused[record.group] = isExcluded ? true : nil
            node.emit(.chunks(.refusePushes(record.group, isExcluded)))
            if isExcluded { cancelFetches(of: record.group, &node) }
        }
        if !record.policy.scope.stored.isEmpty { pusher.restrict(record.group, to: record.policy.scope) }
    }

    func areFresh(_ placed: [UInt64], _ node: NodeServices) -> Bool {
        !placed.isEmpty
            && placed.allSatisfy { id in pusher.placements.with(id) { isCurrent($0, within: pinInterval(node), node) } ?? false }
    }
}

extension FileFailure {
    static var copiesTooOld: String { "it took so long that limits.garbage_grace_s no longer protects the copies of its content" }
}
