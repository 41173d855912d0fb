import Catalog
import Membership
import Placement
import Primitives

// Counting the copies of some chunks, for a survey.
extension Surveyor {
    /// Asks the chunks' targets, then the other nodes that store the file system, and last every node that may have cached them.
    /// Each round covers only the chunks that the one before left in doubt. A cached copy that is the last one becomes a stored copy.
    func countCopies(
        _ chunks: [ChunkReference], of group: GroupID, _ node: inout NodeServices, _ mover: ContentMover, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard let record = node.catalog.filesystem(of: group), let placement = node.placement(of: group) else { return }
        let scope = record.policy.scope
        let possible = node.directory.values.filter { $0.state != .removed && scope.mayHold($0.region) }
        let storing = possible.filter { peer in
            record.kind == .volume ? scope.stores(peer.region) || scope.former.contains(peer.region) : peer.region == record.plan.home
        }.map(\.id)
        var tally = ContentSurvey.Tally()
        // A reader's copy of a network file system's chunk in another region is no reason to hope for its return.
        tally.silent = Set((record.kind == .volume ? possible.map(\.id) : storing).filter { !node.swim.isPresent($0) })
        var holders: [ChunkID: [NodeID]] = [:]  // looked up only
        var asked: [ChunkID: [NodeID]] = [:]  // looked up only
        for chunk in chunks { asked[chunk.id] = placement.destinations(of: chunk.id).map(\.node) }
        let purposes: [ContentRequest.Purpose] = [.audit, .audit, .probe, .confirm]
        func collect(_ wanted: [ChunkReference], round: Int, _ nodes: (ChunkID) -> [NodeID]) throws(Interrupt) {
            var isWaiting = false
            for (peer, share) in wanted.byNode(nodes) where node.swim.isPresent(peer) {
                var missing: Set<ChunkID> = []
                switch mover.ask(peer, purposes[round], share, of: group, round: round, &node, &progress) {
                case .done?: break
                case .missing(let ids)?: missing = Set(ids)
                case nil:
                    // A stalled node answers at once or not at all.
                    let isStalled = node.disks.stalled.contains(peer)
                    let patience = Step(.wait, isStalled ? purposes.count + round : round)
                    node.requests.startTimer(patience, until: node.now + .seconds(isStalled ? 1 : 10), &progress)
                    if progress.hasEnded(patience) { fallthrough }
                    isWaiting = true
                    continue
                default:
                    tally.silent.insert(peer)
                    continue
                }
                for chunk in share where !missing.contains(chunk.id) { holders[chunk.id, default: []].append(peer) }
            }
            if isWaiting { throw .waiting }
        }
        try collect(chunks, round: 0) { asked[$0] ?? [] }
        let doubtful = chunks.filter { holders[$0.id]?.count ?? 0 < max(2, asked[$0.id]?.count ?? 0) }
        try collect(doubtful, round: 1) { chunk in storing.filter { asked[chunk]?.contains($0) != true } }
        for chunk in doubtful {
            let stored = holders[chunk.id] ?? []
            if stored.count == 1 { tally.soleHolders.insert(stored[0]) }
            for name in placement.regions where !stored.contains(where: { node.region(of: $0) == name }) {
                tally.gaps[name] = (tally.gaps[name] ?? 0) + UInt64(chunk.length)
            }
        }
        let unstored = doubtful.filter { holders[$0.id] == nil }
        try collect(unstored, round: 2) { _ in possible.map(\.id) }
        let cachers = holders
        if record.kind == .volume { try collect(unstored, round: 3) { cachers[$0] ?? [] } }
        for chunk in unstored {
            if let holder = holders[chunk.id]?.first {
                tally.soleHolders.insert(holder)
            } else if node.settings.mutant != .lossesUnreported {
                tally.lacking.append(chunk.id)
            }
        }
        progress.background.tally = tally
    }
}
