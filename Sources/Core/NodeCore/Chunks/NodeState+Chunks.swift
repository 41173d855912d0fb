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
        let id = nextPlacement
        nextPlacement += 1
        var entry = Placement(chunks: chunks, group: group, targets: wanted, home: settings.region, now: now)
        var byNode = OrderedTable<NodeID, (region: RegionID, indices: [Int])>()
        for (index, chunk) in chunks.enumerated() {
            for destination in wanted.destinations(of: chunk.id) where destination.node != settings.id {
                var share = byNode[destination.node] ?? (destination.region, [])
                share.indices.append(index)
                byNode[destination.node] = share
            }
        }
        let shares = byNode.flatMap { entry.pushes(id, of: $0.value.indices, to: $0.key, in: $0.value.region) }
        entry.pushesLeft = shares.count
        placements[id] = entry
        for share in shares { push(share, into: &effects) }
        return id
    }

    /// A target in this region has failed. If the commit depends on it, the next node in line takes the copy.
    private mutating func pushToSpares(_ id: UInt64, into effects: inout [Effect]) {
        guard let entry = placements[id], !entry.isSatisfied, !entry.hasUsedSpares else { return }
        let region = settings.region
        let spares = entry.spareCopies(in: region, excluding: settings.id)
        let extra = spares.flatMap { entry.pushes(id, of: $0.value, to: $0.key, in: region) }
        _ = placements.update(id) {
            $0.hasUsedSpares = true
            $0.pushesLeft += extra.count
        }
        for share in extra { push(share, into: &effects) }
    }

    private mutating func push(_ push: ChunkPush, into effects: inout [Effect]) {
        guard placements.contains(push.placement) else { return }
        if !outboxes.contains(push.node) { outboxes[push.node] = PushOutbox() }
        guard outboxes.update(push.node, { $0.waiting.push(push) }) == true else {
            pushRetries.append((now + .seconds(1), push))
            return
        }
        sendPushes(to: push.node, into: &effects)
    }

    /// Sends what waits for a node: at once while little is under way, so that a commit is not held up; then
    /// all that has gathered in one, so that many small files cost few messages and few syncs there.
    private mutating func sendPushes(to node: NodeID, into effects: inout [Effect]) {
        while var outbox = outboxes[node], outbox.underWay < PushOutbox.limit, !outbox.waiting.isEmpty {
            var parts: [ChunkPush] = []
            var chunks: [ChunkReference] = []
            var seen: Set<ChunkID> = []
            var bytes: UInt64 = 0
            while let next = outbox.waiting.first {
                guard let entry = placements[next.placement] else {
                    _ = outbox.waiting.pop()
                    continue
                }
                let together = next.indices.reduce(bytes) { $0 + UInt64(entry.chunks[$1].length) }
                guard parts.isEmpty || chunks.count + next.indices.count <= ChunkPush.chunkLimit && together <= ChunkPush.byteLimit else {
                    break
                }
                _ = outbox.waiting.pop()
                parts.append(next)
                for index in next.indices where seen.insert(entry.chunks[index].id).inserted {
                    chunks.append(entry.chunks[index])
                    bytes += UInt64(entry.chunks[index].length)
                }
            }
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
            let isOneGroup = parts.allSatisfy { $0.group == first }
            effects.append(.pushChunks(chunks, to: node, token, group: isOneGroup ? first : nil))
        }
    }

    mutating func pushed(_ token: WaitToken, ok: Bool, into effects: inout [Effect]) {
        guard let flight = pushes.remove(token) else { return }
        _ = outboxes.update(flight.node) {
            $0.underWay -= 1
            $0.bytesUnderWay -= flight.bytes
        }
        for var push in flight.parts {
            if ok {
                _ = placements.update(push.placement) { $0.hold(push.indices, in: push.region) }
                endPush(push)
                continue
            }
            // A placement that a commit may wait for is never given up; one whose rule is kept already is,
            // after some minutes: the regions fetch what they lack when they apply the commit.
            push.attempts += 1
            if push.region == settings.region { pushToSpares(push.placement, into: &effects) }
            guard placements[push.placement]?.isSatisfied == false || push.attempts <= 60 else {
                endPush(push)
                continue
            }
            pushRetries.append((now + .milliseconds(min(5_000, 100 << min(push.attempts, 6))), push))
        }
        sendPushes(to: flight.node, into: &effects)
    }

    private mutating func endPush(_ push: ChunkPush) {
        _ = placements.update(push.placement) { $0.pushesLeft -= 1 }
        guard let entry = placements[push.placement] else { return }
        if entry.isSatisfied || entry.pushesLeft == 0 {
            for token in entry.waiting { resolve(token, .done, wait: EndedWait(rest: .copies, region: push.region)) }
            _ = placements.update(push.placement) { $0.waiting = [] }
        }
    }

    /// Sends again what failed a while ago, or what nobody has answered in time.
    mutating func retryPushes(into effects: inout [Effect]) {
        for (token, flight) in pushes where flight.timeoutAt <= now { pushed(token, ok: false, into: &effects) }
        // A push to a node that hangs fails only at its timeout; gossip notices sooner.
        let isStalled = pushes.contains { region(of: $0.value.node) == settings.region && swim.member($0.value.node)?.status != .alive }
        if isStalled { for (id, _) in placements { pushToSpares(id, into: &effects) } }
        let due = pushRetries.filter { $0.at <= now }
        pushRetries.removeAll { $0.at <= now }
        for retry in due { push(retry.push, into: &effects) }
    }

    /// Waits until every placement named has changed for the better; called until `isEnough`.
    mutating func waitForPlacement(
        _ ids: [UInt64], _ progress: inout RequestProgress, until isEnough: (Placement) -> Bool
    ) throws(Interrupt) {
        for id in ids {
            guard let entry = placements[id], !isEnough(entry) else { continue }
            guard entry.pushesLeft > 0 else { continue }
            let place = progress.nextPlacementStep()
            _ = try step(place, &progress) { node, token in
                _ = node.placements.update(id) { $0.waiting.append(token) }
            }
        }
    }

    /// After ten minutes: placements that are complete, and those of sessions that have moved on or ended.
    mutating func forgetPlacements() {
        let old = placements.filter { $0.value.started + .seconds(600) < now && $0.value.waiting.isEmpty }
        guard !old.isEmpty else { return }
        var wanted: Set<UInt64> = []
        for (_, session) in sessions { wanted.formUnion(session.volume?.placements ?? []) }
        for (id, entry) in old where entry.isSatisfied && entry.pushesLeft == 0 || !wanted.contains(id) { _ = placements.remove(id) }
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
            && volume.placements.allSatisfy { id in placements[id].map { $0.started + vouchInterval > now } ?? false }
        guard !isFresh, settings.mutant != .copiesTakenForFresh || volume.placements.isEmpty else { return volume.placements }
        var seen: Set<ChunkID> = []
        let changes = volume.changeSet(to: volume.staged.tree, latest: latestTree(session))
        guard let anew = place(changes.chunks.filter { seen.insert($0.id).inserted }, of: session.group, into: &effects) else { return [] }
        _ = updateVolume(session.id) { $0.placements = [anew] }
        return [anew]
    }

    /// Whether this node stood still, while it waited for these copies, for so long that holders may soon take them for garbage, or
    /// have: it is asked again when the wait is over.
    func haveAged(_ placed: [UInt64]) -> Bool {
        guard settings.mutant != .copiesTakenForFresh else { return false }
        return placed.contains { id in placements[id].map { $0.started + vouchInterval * 2 <= now } ?? false }
    }

    /// Tells the holders what the sessions here see or have staged and the file system's present state
    /// may not name: nobody else can know.
    mutating func vouchForSessions(into effects: inout [Effect]) {
        guard now >= nextVouch else { return }
        nextVouch = now + vouchInterval
        for (_, session) in sessions where !session.isDeleted {
            if let volume = session.volume { pinOnHolders(volume.trees, of: session.group, into: &effects) }
        }
        for (group, tree) in openFiles.trees { pinOnHolders([tree], of: group, into: &effects) }
    }

    private func pinOnHolders(_ trees: [NamespaceTree], of group: GroupID, into effects: inout [Effect]) {
        guard let wanted = placement(of: group) else { return }
        let present = groups[group]?.machine.files?.namespace.tree
        var seen: Set<ChunkID> = []
        var byNode = OrderedTable<NodeID, [ChunkReference]>()
        for tree in trees {
            var scan = ChunkScan(tree, besides: tree.salt == present?.salt ? present : nil)
            while let chunks = scan.next(limit: 4_096) {
                for chunk in chunks where seen.insert(chunk.id).inserted {
                    for destination in wanted.destinations(of: chunk.id) where destination.node != settings.id {
                        if byNode.update(destination.node, { $0.append(chunk) }) == nil { byNode[destination.node] = [chunk] }
                    }
                }
            }
        }
        for (node, chunks) in byNode {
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
        upkeep.adopted += 1
        awaitPushes(ChunkUpkeep.Adoption(number: upkeep.adopted, group: group, since: now, chunks: mine))
    }

    mutating func performRepair(_ group: GroupID, _ chunks: [ChunkReference], _ progress: inout RequestProgress) throws(Interrupt) {
        try fetch(chunks, of: group, number: 0, isBackground: true, &progress)
    }
}
