import Catalog
import FileAPI
import Membership
import Namespace
import Placement
import Primitives

// Maintenance of content that is spread beyond a volume's replicas (docs/internals/storage.md#content-on-all-nodes).
extension ChunkMaintenance {
    /// Records visited for one page.
    private static var pageRecords: Int { 2_048 }

    /// Queues a listing for each volume whose content may be needed here, and that this round does not scan locally.
    mutating func addRemoteScans(by table: Catalog.RegionTable, _ node: inout NodeServices) {
        let (local, here) = (Set(rounds.groups), node.settings.region)
        let volumes = node.catalog.filesystems.values.filter { $0.isStored && $0.kind == .volume && $0.policy.scope.mayHold(here) }
        let present = Set(volumes.map(\.group))
        node.emit(.chunks(.retainCached(volumes.map(\.group))))
        for group in rounds.remote.unreplicated.keys {
            if rounds.isConfirmed(group) || !present.contains(group) {
                rounds.remote.forget(group)
            } else if local.contains(group) {
                // A new replica that has not caught up does not reference the chunks that were here before it.
                rounds.lackReferences()
            }
        }
        for record in volumes where !local.contains(record.group) && node.settings.mutant != .remoteReferencesIgnored {
            rounds.remote.noteUnreplicated(record.group)
            let alive = record.plan.replicas.filter { $0.node != node.settings.id && node.swim.member($0.node)?.status == .alive }
            let near = alive.filter { $0.region == here }
            let (choices, id) = (near.isEmpty ? alive : near, node.nextRandom())
            guard !choices.isEmpty else {
                failListing(of: record.group, node)
                continue
            }
            let placement = ChunkPlacement(plan: record.plan, policy: record.policy, table: table)
            rounds.addScan(
                RemoteScan(id: id, group: record.group, replica: choices[Int(id % UInt64(choices.count))].node, placement: placement))
        }
    }

    /// Stores what the read cache has of volumes whose replicated regions have lost all their nodes: it may be the last copy. Such a chunk
    /// is then a surplus copy. Without disk space it stays cached, even if its volume is deleted or excluded, and each round tries again.
    /// `atoll gc` warns until then. While such a volume has no replica here, the round deletes nothing.
    mutating func keepLastCopies(_ node: inout NodeServices) {
        let cached = node.catalog.filesystems.values.filter { $0.isStored && $0.policy.scope.onDemand.contains(node.settings.region) }
        guard !cached.isEmpty else { return }
        let nodes = regionTableWithGrace(node).nodes
        let stranded = cached.filter { record in !nodes.contains { $0.isAlive && record.policy.scope.stores($0.region) } }
        let groups = stranded.map(\.group)
        let earlier = exchange(&rounds.remote.stranded, with: groups)
        guard !groups.isEmpty else { return }
        // The cache may have chunks of commits that no listing has named, and storing them records no touch.
        for group in groups where rounds.remote.unreplicated.contains(group) {
            rounds.remote.last.discard(group)
            rounds.lackReferences()
        }
        // A shared chunk is cached for one volume only, so the whole cache is stored once. What is not needed is freed as surplus.
        node.emit(.chunks(.storeCached(groups.allSatisfy(earlier.contains) ? groups : node.catalog.filesystems.values.map(\.group))))
    }

    mutating func beginListings(_ node: inout NodeServices) {
        while rounds.mayAudit, let scan = rounds.remote.waiting.popLast() {
            rounds.beginCheck()
            start(.listReferences(scan), within: .seconds(10), &node)
        }
    }

    mutating func endListing(_ scan: RemoteScan, _ result: StepValue?, _ node: inout NodeServices) {
        rounds.endCheck(keeping: [], of: scan.group)
        guard case .computed(let page as ReferencePage)? = result else { return failListing(of: scan.group, node) }
        rounds.notePage(page, of: scan)
        maintain(page.chunks, of: scan.group, scan.placement, &node)
        var next = scan
        next.page += 1
        if !page.isLast { rounds.remote.waiting.append(next) }
    }

    /// Without a replica, the node cannot know that a clone is finished.
    private mutating func failListing(of group: GroupID, _ node: NodeServices) {
        guard node.settings.mutant != .failedListingIgnored else { return }
        let volume = node.withRecord(of: group) {
            ChunkUpkeep.StaleReplica(group: group, name: $0.label, isUnfinishedClone: $0.options.origin != nil)
        }
        guard let volume else { return rounds.lackReferences() }
        rounds.failListing(of: volume, startedAt: node.clock.startedAt)
    }

    mutating func referencePage(
        _ page: UInt32, ofScan id: UInt64, _ group: GroupID, for peer: NodeID, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> ReferencePage {
        let failure = Interrupt.failure(
            FileFailure(.unavailable, operation: "list", object: "group \(group)", cause: "this node cannot list it"))
        guard node.groups.contains(group), node.region(of: peer).map(node.scope(of: group).mayHold) == true else { throw failure }
        if page == 0 {
            try node.catchUp(with: group, &progress)
            guard let hosted = node.groups[group], let scan = hosted.machine.files?.chunksInUse else { throw failure }
            rounds.remote.served.put(ServedScans.Entry(node: peer, id: id, group: group, index: hosted.applied, scan: scan, used: node.now))
        }
        guard var entry = rounds.remote.served.take(id, of: group, for: peer, page: page) else { throw failure }
        var (chunks, budget) = ([ChunkReference](), Self.pageRecords)
        var isLast = false
        for _ in 0..<Self.pageRecords where budget > 0 && !isLast {
            if let more = entry.scan.next(budget: &budget) { chunks += more } else { isLast = true }
        }
        chunks.removeRepeatedChunks()
        (entry.page, entry.used) = (page + 1, node.now)
        if !isLast { rounds.remote.served.put(entry) }
        return ReferencePage(chunks: chunks, isLast: isLast, index: entry.index)
    }

    /// Marks and audits the referenced chunks that belong here. The others stay marked unless their own holders confirm them.
    mutating func maintain(_ chunks: [ChunkReference], of group: GroupID, _ placement: ChunkPlacement, _ node: inout NodeServices) {
        var (mine, others) = ([ChunkReference](), [ChunkReference]())
        for chunk in chunks {
            if placement.isTarget(node.settings.id, of: chunk.id) { mine.append(chunk) } else { others.append(chunk) }
        }
        // Without a draining node, its region may have too few nodes for all copies.
        let dropsSurplus =
            placement.isSpread && (node.directory[node.settings.id]?.state == .active || !placement.scope.stores(node.settings.region))
        rounds.mark(dropsSurplus ? mine : chunks, of: group)
        if !mine.isEmpty { rounds.beginAudit(mine, of: group, token: node.requests.makeToken(), into: &node.effects) }
        guard dropsSurplus, !others.isEmpty else { return }
        beginSurplusCheck(SurplusCheck(group: group, placement: placement, chunks: others), &node)
    }
}
