import Catalog
import FileAPI
import Membership
import Namespace
import Placement
import Primitives

// A chunk enters a region through one node, its gateway. Readers on all nodes of the region thus share one wide-area transfer.

extension NodeState {
    /// Whether the group is a volume whose content is on all nodes of a region.
    func isSpread(_ group: GroupID) -> Bool { supports(.spreadContent) && withRecord(of: group) { $0.kind } == .volume }

    func scope(of group: GroupID) -> RegionScope { withRecord(of: group) { $0.policy.scope } ?? .everywhere }

    /// Has the gateways fetch the chunks that may not be in this region yet. After a failure or a timeout the caller fetches for itself.
    mutating func awaitGateways(
        _ chunks: [ChunkReference], of group: GroupID, number: Int, isBackground: Bool, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard isSpread(group), !progress.background.isGateway else { return }
        let (scope, timeout) = (scope(of: group), Step(.wait, number, in: .holder))
        let isLikelyRemote = isBackground || scope.isChanging || !scope.stores(settings.region)
        guard isLikelyRemote || progress.hasBegun(timeout) || wholeVersion(of: group) != self.progress(of: group)?.applied,
            let placement = placement(of: group)
        else { return }
        let (region, own) = (settings.region, settings.id)
        let shares = chunks.byNode { placement.gateway(of: $0, in: region).map { [$0] } ?? [] }
        var (isWaiting, bytes) = (false, UInt64(0))
        for (node, share) in shares where node != own && swim.member(node)?.status == .alive {
            requests.startTimer(timeout, until: now + .seconds(isLikelyRemote ? 10 : 1), &progress)
            let wanted = Array(share.prefix(ContentRequest.chunkLimit))
            switch ask(node, isBackground ? .prefetch : .read, wanted, of: group, round: number, &progress) {
            case nil: isWaiting = true
            case .computed(let fetched as UInt64)?: bytes += min(fetched, 1 << 40)
            default: break
            }
        }
        if isWaiting, !progress.hasEnded(timeout) { throw .waiting }
        progress.cost.wideAreaBytes += bytes
        if bytes > 0 { progress.cost.wideAreaRoundTrips += 1 }
    }

    /// An ordinary read does not reach the gateway if this node has a surplus copy, which garbage collection will free.
    mutating func warmGateways(_ chunks: [ChunkReference], of group: GroupID, _ progress: inout RequestProgress) throws(Interrupt) {
        let region = settings.region
        guard scope(of: group).onDemand.contains(region), let placement = placement(of: group) else { return }
        var (distinct, isWaiting) = (chunks, false)
        distinct.removeRepeatedChunks()
        for (node, share) in distinct.byNode({ placement.gateway(of: $0, in: region).map { [$0] } ?? [] }) {
            switch ask(node, .read, share, of: group, round: 1, &progress) {
            case nil: isWaiting = true
            case .failed(let failure)?: throw .failure(failure)
            default: break
            }
        }
        if isWaiting { throw .waiting }
    }

    /// Sends one call to `node` for each `round`. Returns nil until it has ended, so that several nodes can be asked at once.
    mutating func ask(
        _ node: NodeID, _ purpose: ContentRequest.Purpose, _ chunks: [ChunkReference], of group: GroupID, round: Int = 0,
        _ progress: inout RequestProgress
    ) -> StepValue? {
        let step = Step(.fetch, Int(truncatingIfNeeded: node.rawValue), in: .holder, attempt: round)
        if !progress.hasBegun(step) { call(group, .content(.chunks(purpose, chunks)), fixed: node, token: requests.begin(step, &progress)) }
        return progress.result(of: step)
    }

    /// The chunks that some node has not confirmed as durable.
    mutating func unconfirmed(
        _ shares: OrderedTable<NodeID, [ChunkReference]>, of group: GroupID, by purpose: ContentRequest.Purpose = .confirm,
        round: Int = 0, _ progress: inout RequestProgress
    ) throws(Interrupt) -> Set<ChunkID> {
        var (isWaiting, lacking) = (false, Set<ChunkID>())
        for (node, chunks) in shares {
            let isAlive = node == settings.id || swim.member(node)?.status == .alive
            switch isAlive ? ask(node, purpose, chunks, of: group, round: round, &progress) : .missing(chunks.map(\.id)) {
            case nil: isWaiting = true
            case .done?: break
            case .missing(let ids)?: lacking.formUnion(ids)
            default: lacking.formUnion(chunks.map(\.id))
            }
        }
        if isWaiting { throw .waiting }
        return lacking
    }

    mutating func serveContent(
        _ request: ContentRequest, of group: GroupID, for node: NodeID, _ progress: inout RequestProgress, into effects: inout [Effect]
    ) throws(Interrupt) -> Answer {
        switch request {
        case .references(let scan, let page):
            return .references(try referencePage(page, ofScan: scan, group, for: node, &progress, into: &effects))
        case .chunks(let purpose, let chunks) where purpose == .confirm || purpose == .verify:
            upkeep.touches.record(chunks, for: group, now: now)
            let value = try step(Step(.read), &progress) { node, token in
                node.deferred.append(.chunks(purpose == .verify ? .verify(chunks, token) : .claim(chunks, token)))
            }
            guard case .missing(let absent) = value else { return .done }
            // Without a replica, this is how the node learns of a push that was lost.
            if !groups.contains(group), let wanted = targets(of: group), upkeep.adoptions.acceptsPrompt(for: group, now: now) {
                let gone = Set(absent)
                adopt(chunks.filter { gone.contains($0.id) }, of: group, by: wanted)
            }
            return .lacking(absent)
        case .chunks(let purpose, let chunks) where purpose == .audit || purpose == .probe:
            if purpose == .probe { try requireAdoption(&progress, into: &effects) }
            let value = try step(Step(.read), &progress) { node, token in
                node.deferred.append(.chunks(purpose == .audit ? .audit(chunks, token) : .probe(chunks, token)))
            }
            return if case .missing(let absent) = value { .lacking(absent) } else { .done }
        case .chunks(let purpose, let chunks) where purpose == .move || purpose == .verifiedMove:
            try fetchMissing(chunks, of: group, isThrottled: isSpread(group), verifies: purpose == .verifiedMove, &progress)
            return progress.background.unavailableChunks.isEmpty ? .done : .lacking(progress.background.unavailableChunks)
        case .chunks(let purpose, let chunks):
            progress.background.isGateway = true
            try performReadahead(group, chunks, isBackground: purpose == .prefetch, &progress)
            if purpose == .read, scope(of: group).onDemand.contains(settings.region) {
                _ = try step(Step(.store), &progress) { node, token in node.deferred.append(.chunks(.cacheStored(chunks, group, token))) }
            }
            return .gathered(wideAreaBytes: progress.cost.wideAreaBytes)
        }
    }
}

extension [ChunkReference] {
    func byNode(_ nodes: (ChunkID) -> [NodeID]) -> OrderedTable<NodeID, [ChunkReference]> {
        var shares = OrderedTable<NodeID, [ChunkReference]>()
        for chunk in self {
            for node in nodes(chunk.id) where shares.update(node, { $0.append(chunk) }) == nil { shares[node] = [chunk] }
        }
        return shares
    }
}
