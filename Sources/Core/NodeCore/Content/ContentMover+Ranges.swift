import Catalog
import FileAPI
import Placement
import Primitives

// Reading ranges from neighbours. A short scattered read does so to avoid transferring whole chunks. So does a read whose chunks were
// evicted from memory before it could use them: ranges go straight into its buffer, where nothing can evict them.
extension ContentMover {
    /// The fetches of one read that only cache their chunks. Later ones store a surplus copy.
    static let cachedAttempts: Int = 3
    /// A longer read needs about half of an average chunk or more, and fetches whole chunks.
    private static let scatteredReadLimit: UInt32 = 128 << 10

    /// Returns nil if the caller must fetch the `missing` chunks instead. `attempt` is the number of fetches that the read has made.
    func readRanges(
        _ read: RangeRead, missing: [ChunkID], of group: GroupID, number: Int, attempt: Int, isScattered: Bool,
        _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> Payload? {
        let step = Step(.fetch, number, in: .ranges, attempt: attempt)
        var planned: RangeRead = read
        if !progress.hasBegun(step) {
            guard attempt > 0 || (isScattered && read.length <= Self.scatteredReadLimit),
                !progress.hasBegun(Step(.fetch, number, attempt: attempt)),
                let complete = plan(read, missing: missing, of: group, attempt: attempt, node)
            else { return nil }
            planned = complete
        }
        let value: StepValue = try node.step(step, &progress) { node, token in node.deferred.append(.chunks(.readRanges(planned, token))) }
        guard case .bytes(let payload) = value else { return nil }
        progress.cost.chunksFromRegion += UInt32(clamping: missing.count)
        return payload
    }

    /// Adds the holders and the timeout. Returns nil unless each missing chunk has a holder.
    private func plan(_ read: RangeRead, missing: [ChunkID], of group: GroupID, attempt: Int, _ node: NodeServices) -> RangeRead? {
        let region: RegionID = node.settings.region
        guard node.isSpread(group), node.scope(of: group).mayHold(region) else { return nil }
        let table = node.regionTable(from: region)
        let found: ChunkPlacement? = node.withRecord(of: group) { ChunkPlacement(plan: $0.plan, policy: $0.policy, table: table) }
        guard let placement = found else { return nil }
        var planned: RangeRead = read
        let absent = Set<ChunkID>(missing)
        for extent in read.extents {
            let holder: NodeID? = rangeHolder(of: extent.chunk.id, placement, node)
            if holder == nil, absent.contains(extent.chunk.id) { return nil }
            planned.holders.append(holder)
        }
        planned.yieldsToCaching = attempt == 0
        planned.isLastResort = attempt >= Self.cachedAttempts
        // The delays after which a fetch from an unmeasured source is given up, or hedged.
        let settings: FetchSettings = fetcher.fetches.settings
        let expected: Duration = table.link(region, region).transferTime(bytes: UInt64(read.length))
        planned.timeout = max(planned.isLastResort ? settings.minimumTimeout : settings.minimumHedge, expected * 2)
        return planned
    }

    /// A fetch begins with the chunk's first target. Ranges come from the last, so that the fetch after a timeout acts as a hedge.
    /// Returns nil if this node should have the chunk itself, so that the read restores its copy.
    private func rangeHolder(of chunk: ChunkID, _ placement: ChunkPlacement, _ node: NodeServices) -> NodeID? {
        var holders: [NodeID] = placement.targets(of: chunk, in: node.settings.region)
        if holders.isEmpty, let gateway = placement.gateway(of: chunk, in: node.settings.region) { holders = [gateway] }
        guard !holders.contains(node.settings.id) else { return nil }
        return holders.last { node.isResponsive($0) && !node.routes.relayed.contains($0) }
    }
}
