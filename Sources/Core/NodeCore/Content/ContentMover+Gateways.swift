import Catalog
import FileAPI
import Membership
import Namespace
import Placement
import Primitives

// A chunk enters a region through one node, its gateway. Readers on all nodes of the region thus share one wide-area transfer.
extension ContentMover {
    /// Has the gateways fetch the chunks that may not be in this region yet. After a failure or a timeout the caller fetches for itself.
    ///
    /// The caller waits up to 10 s in an on-demand region, during a change of regions, and for a background fetch. It waits up to 1 s if
    /// the newest version is merely incomplete here, and otherwise not at all. A gateway never queries another.
    func awaitGateways(
        _ chunks: [ChunkReference], of group: GroupID, number: Int, isBackground: Bool, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard node.isSpread(group), !progress.background.isGateway else { return }
        let (scope, timeout) = (node.scope(of: group), Step(.wait, number, in: .holder))
        let isLikelyRemote = isBackground || scope.isChanging || !scope.stores(node.settings.region)
        guard
            isLikelyRemote || progress.hasBegun(timeout)
                || ReplicationLag.completeVersion(of: group, node) != node.volumeProgress(of: group)?.applied,
            let placement = node.placement(of: group)
        else { return }
        let (region, own) = (node.settings.region, node.settings.id)
        let shares = chunks.byNode { placement.gateway(of: $0, in: region).map { [$0] } ?? [] }
        var (isWaiting, bytes) = (false, UInt64(0))
        for (peer, share) in shares where peer != own && node.isResponsive(peer) {
            node.requests.startTimer(timeout, until: node.now + .seconds(isLikelyRemote ? 10 : 1), &progress)
            let wanted = Array(share.prefix(ContentRequest.chunkLimit))
            switch ask(peer, isBackground ? .prefetch : .read, wanted, of: group, round: number, &node, &progress) {
            case nil: isWaiting = true
            case .computed(let fetched as UInt64)?: bytes += min(fetched, 1 << 40)
            default: break
            }
        }
        if isWaiting, !progress.hasEnded(timeout) { throw .waiting }
        progress.cost.wideAreaBytes += bytes
        if bytes > 0 { progress.cost.wideAreaRoundTrips += 1 }
    }

    /// Has a relay fetch chunks that may be only behind a cut link, so that the caller can fetch them from it. Returns false if there is
    /// no relay to ask.
    func awaitRelay(
        _ chunks: [ChunkReference], of group: GroupID, _ step: Step, _ node: inout NodeServices, _ progress: inout RequestProgress
    )
        throws(Interrupt) -> Bool
    {
        if !progress.hasBegun(step) {
            let relays = node.routes.relayed.compactMap { node.relay(to: $0, for: group) }
            guard let relay = relays.first(where: node.isResponsive), !progress.background.isGateway else { return false }
            let wanted = Array(chunks.prefix(ContentRequest.chunkLimit))
            node.call(group, .content(.chunks(.read, wanted)), fixed: relay, token: node.requests.begin(step, &progress))
        }
        guard progress.hasEnded(step) else { throw .waiting }
        return true
    }

    /// An ordinary read does not reach the gateway if this node has a surplus copy, which garbage collection will free.
    func warmGateways(_ chunks: [ChunkReference], of group: GroupID, _ node: inout NodeServices, _ progress: inout RequestProgress)
        throws(Interrupt)
    {
        let region = node.settings.region
        guard node.scope(of: group).onDemand.contains(region), let placement = node.placement(of: group) else { return }
        var (distinct, isWaiting) = (chunks, false)
        distinct.removeRepeatedChunks()
        for (peer, share) in distinct.byNode({ placement.gateway(of: $0, in: region).map { [$0] } ?? [] }) {
            switch ask(peer, .read, share, of: group, round: 1, &node, &progress) {
            case nil: isWaiting = true
            case .failed(let failure)?: throw .failure(failure)
            default: break
            }
        }
        if isWaiting { throw .waiting }
    }

    /// Sends one call to `peer` for each `round`. Returns nil until it has ended, so that several nodes can be asked at once.
    func ask(
        _ peer: NodeID, _ purpose: ContentRequest.Purpose, _ chunks: [ChunkReference], of group: GroupID, round: Int = 0,
        _ node: inout NodeServices, _ progress: inout RequestProgress
    ) -> StepValue? {
        let step = Step(.fetch, Int(truncatingIfNeeded: peer.rawValue), in: .holder, attempt: round)
        if !progress.hasBegun(step) {
            node.call(group, .content(.chunks(purpose, chunks)), fixed: peer, token: node.requests.begin(step, &progress))
        }
        return progress.result(of: step)
    }

    /// The chunks that some node has not confirmed as durable.
    func unconfirmed(
        _ shares: OrderedTable<NodeID, [ChunkReference]>, of group: GroupID, by purpose: ContentRequest.Purpose = .confirm, round: Int = 0,
        _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> Set<ChunkID> {
        var (isWaiting, lacking) = (false, Set<ChunkID>())
        for (peer, chunks) in shares {
            let isAlive = peer == node.settings.id || node.isResponsive(peer)
            switch isAlive ? ask(peer, purpose, chunks, of: group, round: round, &node, &progress) : .missing(chunks.map(\.id)) {
            case nil: isWaiting = true
            case .done?: break
            case .missing(let ids)?: lacking.formUnion(ids)
            default: lacking.formUnion(chunks.map(\.id))
            }
        }
        if isWaiting { throw .waiting }
        return lacking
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
