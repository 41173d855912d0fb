import Catalog
import FileAPI
import Placement
import Primitives

/// Copies new chunks to the nodes that placement chooses, and wakes the steps that wait for the copies.
///
/// If the first push to a region fails or gossip suspects its target, the other targets get their copies directly. Retries alternate
/// between push and relay. For network file systems, every copy is pushed directly.
struct ChunkPusher {
    private let localNode: NodeID
    private let region: RegionID
    private(set) var placements = OrderedTable<UInt64, Placement>()
    private(set) var pushes = OrderedTable<WaitToken, PushFlight>()
    private(set) var outboxes = OrderedTable<NodeID, PushOutbox>()
    private var retries: [(at: Instant, push: ChunkPush)] = []
    private var nextPlacement: UInt64 = 1
    /// To be begun before the current event ends.
    var relays: [ChunkRelay] = []
    var pins = SessionPins()
    /// The volumes whose pushes this node refuses, because they exclude its region.
    var refused = OrderedTable<GroupID, Bool>()
    /// The peers behind a cut link. They fetch their copies through other nodes.
    var cutOff: [NodeID] = []

    init(node: NodeID, region: RegionID) {
        localNode = node
        self.region = region
    }

    var isBusy: Bool { !retries.isEmpty || !pushes.isEmpty }

    // MARK: Placements

    /// A placement that has been forgotten counts as satisfied.
    func areSatisfied(_ ids: [UInt64]) -> Bool { ids.allSatisfy { id in placements.with(id) { $0.isSatisfied } ?? true } }

    func placement(awaitedBy token: WaitToken) -> Placement? { placements.first { $0.value.waiting.contains(token) }?.value }

    /// Ends the step of `token` with the next push after which the placement is satisfied or has no pushes left.
    mutating func addWaiter(_ token: WaitToken, to id: UInt64) { _ = placements.update(id) { $0.waiting.append(token) } }

    mutating func takeWaiters(of id: UInt64) -> [WaitToken] { placements.update(id) { exchange(&$0.waiting, with: []) } ?? [] }

    /// The placements that are older than ten minutes and that no step waits for.
    func idlePlacements(now: Instant) -> [UInt64] { placements.keys { $0.started + .seconds(600) < now && $0.waiting.isEmpty } }

    /// Forgets the `idle` placements, except for incomplete ones that are `wanted`.
    mutating func forget(_ idle: [UInt64], wanted: Set<UInt64>) {
        for id in idle {
            let isComplete = placements.with(id) { $0.isSatisfied && $0.pushesLeft == 0 } ?? true
            if isComplete || !wanted.contains(id) { _ = placements.remove(id) }
        }
    }

    mutating func restrict(_ group: GroupID, to scope: RegionScope) {
        for id in placements.keys(where: { $0.group == group }) { _ = placements.update(id) { $0.scope = scope } }
    }

    // MARK: Pushes

    /// Begins to copy chunks that are durable here. Returns the number of the placement.
    mutating func place(
        _ chunks: [ChunkReference], of group: GroupID, on wanted: ChunkPlacement, _ layout: Placement.Layout, countsOwnCopy: Bool,
        now: Instant, _ requests: inout RequestScheduler, into effects: inout [Effect]
    ) -> UInt64 {
        let id = nextPlacement
        nextPlacement += 1
        var entry = Placement(
            chunks: chunks, group: group, targets: wanted, layout: layout, ownCopyIn: countsOwnCopy ? region : nil, now: now)
        var byNode = OrderedTable<NodeID, (region: RegionID, indices: [Int])>()
        let isRelayed = entry.relays(from: region)
        for (index, chunk) in chunks.enumerated() {
            var previous: RegionID?
            for destination in wanted.destinations(of: chunk.id) where destination.node != localNode {
                if exchange(&previous, with: destination.region) == destination.region, isRelayed, destination.region != region { continue }
                var share = byNode[destination.node] ?? (destination.region, [])
                share.indices.append(index)
                byNode[destination.node] = share
            }
        }
        let shares = byNode.flatMap { entry.pushes(id, of: $0.value.indices, to: $0.key, in: $0.value.region) }
        entry.pushesLeft = shares.count
        placements[id] = entry
        for var share in shares {
            share.hasFollowers = isRelayed && share.region != region && wanted.copies(in: share.region) > 1
            push(share, now: now, &requests, into: &effects)
        }
        return id
    }

    /// A target has failed. Where one more copy in this region (for an on-demand writer, the home) is enough,
    /// the next node in line takes it.
    private mutating func pushToSpares(_ id: UInt64, now: Instant, _ requests: inout RequestScheduler, into effects: inout [Effect]) {
        guard let entry = placements[id], !entry.isSatisfied, !entry.hasUsedSpares else { return }
        let isStored = entry.targets.scope.stores(region)
        let region = isStored ? region : entry.targets.regions.first ?? region
        // Without a copy here that counts, the other target may not have answered yet either.
        let spares = entry.spareCopies(in: region, count: isStored ? 1 : 2, excluding: localNode)
        let extra = spares.flatMap { entry.pushes(id, of: $0.value, to: $0.key, in: region) }
        _ = placements.update(id) {
            $0.hasUsedSpares = true
            $0.pushesLeft += extra.count
        }
        for share in extra { push(share, now: now, &requests, into: &effects) }
    }

    private mutating func push(_ push: ChunkPush, now: Instant, _ requests: inout RequestScheduler, into effects: inout [Effect]) {
        guard placements.contains(push.placement) else { return }
        var push = push
        if cutOff.contains(push.node) { push.isRelay = true }
        if !outboxes.contains(push.node) { outboxes[push.node] = PushOutbox() }
        guard outboxes.update(push.node, { $0.waiting.push(push) }) == true else {
            retries.append((now + .seconds(1), push))
            return
        }
        sendPushes(to: push.node, now: now, &requests, into: &effects)
    }

    /// Sends what waits for a node: at once while little is under way, so that a commit is not held up; then
    /// all that has gathered in one, so that many small files cost few messages and few syncs there.
    private mutating func sendPushes(to node: NodeID, now: Instant, _ requests: inout RequestScheduler, into effects: inout [Effect]) {
        while var outbox = outboxes[node], outbox.underWay < PushOutbox.limit, outbox.hasWaiting {
            var parts: [ChunkPush] = []
            var chunks: [ChunkReference] = []
            var seen: Set<ChunkID> = []
            var bytes: UInt64 = 0
            var earlier = exchange(&outbox.passedOver, with: [])[...]
            while outbox.passedOver.count < PushOutbox.passedOverLimit, let next = earlier.popFirst() ?? outbox.waiting.pop() {
                guard let entry = placements[next.placement] else { continue }
                guard entry.scope.mayHold(next.region), !entry.hasLeft(region) else {
                    endPush(next, now: now, &requests)
                    continue
                }
                // A flight names one group, by which its receiver may refuse it.
                if let first = parts.first, first.isRelay != next.isRelay || first.group != next.group {
                    outbox.passedOver.append(next)
                    continue
                }
                let together = next.indices.reduce(bytes) { $0 + UInt64(entry.chunks[$1].length) }
                guard parts.isEmpty || chunks.count + next.indices.count <= ChunkPush.chunkLimit && together <= ChunkPush.byteLimit else {
                    outbox.passedOver.append(next)
                    break
                }
                parts.append(next)
                for index in next.indices where seen.insert(entry.chunks[index].id).inserted {
                    chunks.append(entry.chunks[index])
                    bytes += UInt64(entry.chunks[index].length)
                }
            }
            outbox.passedOver += earlier
            if !parts.isEmpty { outbox.underWay += 1 }
            outbox.bytesUnderWay += bytes
            outboxes[node] = outbox
            guard !parts.isEmpty else { continue }
            let token = requests.makeToken()
            // An acknowledgement that is lost must not hold up a commit for ever: 30 s, and time for the bytes at 256 KiB/s,
            // with those of the pushes before it, which take the same link.
            let timeout = Duration.seconds(30) + .milliseconds(Int64(outbox.bytesUnderWay / 262))
            pushes[token] = PushFlight(node: node, parts: parts, bytes: bytes, timeoutAt: now + timeout)
            let first: GroupID = parts[0].group
            if parts[0].isRelay {
                relays.append(ChunkRelay(token: token, node: node, group: first, chunks: chunks))
                continue
            }
            effects.append(.pushChunks(chunks, to: node, token, group: first))
        }
    }

    mutating func pushed(_ token: WaitToken, ok: Bool, now: Instant, _ requests: inout RequestScheduler, into effects: inout [Effect]) {
        guard let flight = pushes.remove(token) else { return }
        _ = outboxes.update(flight.node) {
            $0.underWay -= 1
            $0.bytesUnderWay -= flight.bytes
        }
        for var push in flight.parts {
            // After a failure the followers do not wait for a retry: they get their copies directly.
            if exchange(&push.hasFollowers, with: false), let followers = placements[push.placement]?.followers(of: push, isRelay: ok) {
                _ = placements.update(push.placement) { $0.pushesLeft += followers.count }
                for follower in followers { self.push(follower, now: now, &requests, into: &effects) }
            }
            if ok {
                _ = placements.update(push.placement) { $0.hold(push.indices, in: push.region) }
                endPush(push, now: now, &requests)
                continue
            }
            // A placement that a commit may wait for is never given up; one whose rule is kept already is,
            // after some minutes: the regions fetch what they lack when they apply the commit.
            push.attempts += 1
            // Retries alternate: by now the target's region may have the chunks, or this node may not, as for a copied file.
            if placements.with(push.placement, { $0.targets.isSpread }) == true { push.isRelay.toggle() }
            pushToSpares(push.placement, now: now, &requests, into: &effects)
            guard placements[push.placement]?.isSatisfied == false || push.attempts <= 60 else {
                endPush(push, now: now, &requests)
                continue
            }
            retries.append((now + .milliseconds(min(5_000, 100 << min(push.attempts, 6))), push))
        }
        sendPushes(to: flight.node, now: now, &requests, into: &effects)
    }

    private mutating func endPush(_ push: ChunkPush, now: Instant, _ requests: inout RequestScheduler) {
        _ = placements.update(push.placement) { $0.pushesLeft -= 1 }
        guard let entry = placements[push.placement] else { return }
        if entry.isSatisfied || entry.pushesLeft == 0 {
            for token in entry.waiting { requests.resolve(token, .done, wait: EndedWait(rest: .copies, region: push.region), now: now) }
            _ = placements.update(push.placement) { $0.waiting = [] }
        }
    }

    /// Fails the pushes that were not acknowledged in time.
    mutating func failOverdue(now: Instant, _ requests: inout RequestScheduler, into effects: inout [Effect]) {
        for (token, flight) in pushes where flight.timeoutAt <= now { pushed(token, ok: false, now: now, &requests, into: &effects) }
    }

    /// Resends the pushes whose retry is due. With `usingSpares`, spare nodes first take the copies that commits still wait for.
    mutating func retry(usingSpares: Bool, now: Instant, _ requests: inout RequestScheduler, into effects: inout [Effect]) {
        if usingSpares {
            let wanting = placements.keys(where: { !$0.hasUsedSpares && !$0.isSatisfied })
            for id in wanting { pushToSpares(id, now: now, &requests, into: &effects) }
        }
        let due = retries.filter { $0.at <= now }
        retries.removeAll { $0.at <= now }
        for retry in due { push(retry.push, now: now, &requests, into: &effects) }
    }
}
