import Catalog
import FileAPI
import Membership
import Namespace
import Placement
import Primitives

// Maintenance of content that is spread beyond a volume's replicas (docs/internals/storage.md#content-on-all-nodes).

extension NodeState {
    /// Records visited for one page.
    private static var pageRecords: Int { 2_048 }

    /// Queues a listing for each volume whose content may be needed here, and that this round does not scan locally.
    mutating func addRemoteScans(by table: Catalog.RegionTable, into effects: inout [Effect]) {
        let (local, here) = (Set(upkeep.groups), settings.region)
        let volumes = catalog.filesystems.values.filter { $0.isStored && $0.kind == .volume && $0.policy.scope.mayHold(here) }
        let present = Set(volumes.map(\.group))
        effects.append(.chunks(.retainCached(volumes.map(\.group))))
        for group in upkeep.remote.unreplicated.keys {
            if upkeep.isConfirmed(group) || !present.contains(group) {
                upkeep.remote.forget(group)
            } else if local.contains(group) {
                // A new replica that has not caught up does not reference the chunks that were here before it.
                upkeep.lackReferences()
            }
        }
        for record in volumes where !local.contains(record.group) && settings.mutant != .remoteReferencesIgnored {
            upkeep.remote.noteUnreplicated(record.group)
            let alive = record.plan.replicas.filter { $0.node != settings.id && swim.member($0.node)?.status == .alive }
            let near = alive.filter { $0.region == here }
            let (choices, id) = (near.isEmpty ? alive : near, generator.next())
            guard !choices.isEmpty else {
                failListing(of: record.group)
                continue
            }
            let placement = ChunkPlacement(plan: record.plan, policy: record.policy, table: table)
            upkeep.addScan(
                RemoteScan(id: id, group: record.group, replica: choices[Int(id % UInt64(choices.count))].node, placement: placement))
        }
    }

    /// Stores what the read cache has of volumes whose replicated regions have lost all their nodes: it may be the last copy.
    mutating func keepLastCopies(into effects: inout [Effect]) {
        let cached = catalog.filesystems.values.filter { $0.isStored && $0.policy.scope.onDemand.contains(settings.region) }
        guard !cached.isEmpty else { return }
        let nodes = tableForUpkeep().nodes
        let stranded = cached.filter { record in !nodes.contains { $0.isAlive && record.policy.scope.stores($0.region) } }
        let groups = stranded.map(\.group)
        let earlier = exchange(&upkeep.remote.stranded, with: groups)
        guard !groups.isEmpty else { return }
        // The cache may have chunks of commits that no listing has named, and storing them records no touch.
        for group in groups where upkeep.remote.unreplicated.contains(group) {
            upkeep.remote.last.discard(group)
            upkeep.lackReferences()
        }
        // A shared chunk is cached for one volume only, so the whole cache is stored once. What is not needed is freed as surplus.
        effects.append(.chunks(.storeCached(groups.allSatisfy(earlier.contains) ? groups : catalog.filesystems.values.map(\.group))))
    }

    mutating func beginListings(into effects: inout [Effect]) {
        while upkeep.mayAudit, let scan = upkeep.remote.waiting.popLast() {
            upkeep.beginCheck()
            begin(.background(.listReferences(scan)), deadline: now + .seconds(10), into: &effects)
        }
    }

    mutating func endListing(_ scan: RemoteScan, _ result: StepValue?, into effects: inout [Effect]) {
        upkeep.endCheck(keeping: [], of: scan.group)
        guard case .computed(let page as ReferencePage)? = result else { return failListing(of: scan.group) }
        upkeep.notePage(page, of: scan)
        maintain(page.chunks, of: scan.group, scan.placement, into: &effects)
        var next = scan
        next.page += 1
        if !page.isLast { upkeep.remote.waiting.append(next) }
    }

    /// Without a replica, the node cannot know that a clone is finished.
    private mutating func failListing(of group: GroupID) {
        guard settings.mutant != .failedListingIgnored else { return }
        let volume = withRecord(of: group) {
            ChunkUpkeep.StaleReplica(group: group, name: $0.label, isUnfinishedClone: $0.options.origin != nil)
        }
        guard let volume else { return upkeep.lackReferences() }
        upkeep.failListing(of: volume, startedAt: clock.startedAt)
    }

    mutating func referencePage(
        _ page: UInt32, ofScan id: UInt64, _ group: GroupID, for node: NodeID, _ progress: inout RequestProgress,
        into effects: inout [Effect]
    ) throws(Interrupt) -> ReferencePage {
        let failure = Interrupt.failure(
            FileFailure(.unavailable, operation: "list", object: "group \(group)", cause: "this node cannot list it"))
        guard groups.contains(group), region(of: node).map(scope(of: group).mayHold) == true else { throw failure }
        if page == 0 {
            try waitApplied(group, try patientReadIndex(group, &progress, into: &effects), Step(.applied), &progress)
            guard let hosted = groups[group], let scan = hosted.machine.files?.chunksInUse else { throw failure }
            upkeep.remote.served.put(ServedScans.Entry(node: node, id: id, group: group, index: hosted.applied, scan: scan, used: now))
        }
        guard var entry = upkeep.remote.served.take(id, of: group, for: node, page: page) else { throw failure }
        var (chunks, budget) = ([ChunkReference](), Self.pageRecords)
        var isLast = false
        for _ in 0..<Self.pageRecords where budget > 0 && !isLast {
            if let more = entry.scan.next(budget: &budget) { chunks += more } else { isLast = true }
        }
        chunks.removeRepeatedChunks()
        (entry.page, entry.used) = (page + 1, now)
        if !isLast { upkeep.remote.served.put(entry) }
        return ReferencePage(chunks: chunks, isLast: isLast, index: entry.index)
    }

    /// Marks and audits the referenced chunks that belong here. The others stay marked unless their own holders confirm them.
    mutating func maintain(_ chunks: [ChunkReference], of group: GroupID, _ placement: ChunkPlacement, into effects: inout [Effect]) {
        var (mine, others) = ([ChunkReference](), [ChunkReference]())
        for chunk in chunks {
            if placement.isTarget(settings.id, of: chunk.id) { mine.append(chunk) } else { others.append(chunk) }
        }
        // Without a draining node, its region may have too few nodes for all copies.
        let dropsSurplus = placement.isSpread && (directory[settings.id]?.state == .active || !placement.scope.stores(settings.region))
        upkeep.mark(dropsSurplus ? mine : chunks, of: group)
        if !mine.isEmpty { upkeep.beginAudit(mine, of: group, token: requests.makeToken(), into: &effects) }
        guard dropsSurplus, !others.isEmpty else { return }
        beginSurplusCheck(SurplusCheck(group: group, placement: placement, chunks: others), into: &effects)
    }
}
