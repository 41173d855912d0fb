import Catalog
import Consensus
import Namespace
import NodeCore
import Placement
import Primitives

/// What the checker knows of a volume with regions.
struct Residency {
    let place: Int
    let replicasPerRegion: UInt32
    let firstScope: RegionScope
    /// Every scope that has been requested. Once the last change is complete, only that one.
    var scopes: [RegionScope]
    /// The plan at each request for other regions.
    var earlierPlans: [ReplicaPlan] = []
    var requestTimes: [Int64] = []
    var group: GroupID?
    var chunks: Set<ChunkID> = []  // looked up only

    func allows(_ region: RegionID) -> Bool { scopes.contains { ($0.stored + $0.onDemand).contains(region) } }
}

// No chunk, log entry or snapshot of a volume reaches a region outside its set, and a removed region frees its copies.
extension World {
    mutating func checkResidency(of effect: Effect, from node: Int) {
        if residency?.group == nil {
            let known = residentRecord?.group
            residency?.group = known
        }
        guard let group = residency?.group else { return }
        switch effect {
        case .pushChunks(let chunks, _, _, group): residency?.chunks.formUnion(chunks.map(\.id))
        case .sendSnapshot(group, let to, _), .sendImage(group, let to, _): requireResidency("a snapshot", on: Self.index(of: to))
        case .send(let to, _, .call(_, .propose(group, _)), _), .send(let to, _, .tellingCall(_, .propose(group, _)), _),
            .send(let to, _, .expiringCall(_, .propose(group, _), _, _), _):
            requireResidency("a proposal", on: Self.index(of: to))
        case .send(let to, let lane, .relayed(let relayed), _):
            guard case .message(let message) = relayed.content else { break }
            checkResidency(of: .send(to: to, lane, message, attachment: nil), from: node)
        case .send(let to, _, .raft(let batch), _):
            for item in batch.items where item.group == group {
                if case .append(let append) = item.message, !append.entries.isEmpty {
                    requireResidency("a log entry", on: Self.index(of: to))
                }
            }
        default: break
        }
    }

    mutating func checkResidency(of chunks: [ChunkReference], on node: Int) {
        guard residency != nil, let chunk = chunks.first(where: { residency?.chunks.contains($0.id) == true }) else { return }
        requireResidency("chunk \(chunk.id)", on: node)
    }

    private mutating func requireResidency(_ what: @autoclosure () -> String, on node: Int) {
        guard let residency else { return }
        statistics.checks.count(.content)
        guard !residency.allows(hosts[node].region) else { return }
        violate(
            .content, "\(what()) of \(filesystems[residency.place].name) went to n\(node + 1) in \(hosts[node].region), outside its regions"
        )
    }

    /// The newest record that a running machine has.
    var residentRecord: FilesystemRecord? {
        guard let id = residency.flatMap({ filesystems[$0.place].id }) else { return nil }
        return hosts.filter(\.isUp).compactMap { host in host.ask { $0.catalogRecord(id) } }.max { $0.planRevision < $1.planRevision }
    }

    /// Whether the chunk belongs on the node, and no content is moving.
    func isSettledTarget(_ node: Int, of chunk: ChunkID) -> Bool {
        let catalog = hosts[node].state.catalog
        guard let record = residency?.group.flatMap({ catalog.filesystem(of: $0) }), record.isSettled, !record.policy.scope.isChanging,
            record.settledNodes == catalog.nodesRevision
        else { return false }
        return ChunkPlacement(plan: record.plan, policy: record.policy, table: catalog.regionTable).destinations(of: chunk).contains {
            Self.index(of: $0.node) == node
        }
    }

    /// What keeps the last change of regions from being complete; nil if nothing does.
    func unfinishedMove() -> String? {
        guard let place = residency?.place, !filesystems[place].isGone, let record = residentRecord else { return nil }
        // A request that is still pending may widen the regions again.
        let lastRequest = max(residency?.requestTimes.last ?? 0, hosts.map(\.pausedUntil).max() ?? 0)
        guard lastRequest + Self.catalogPatience < now else { return "a request for other regions is pending" }
        guard !record.policy.scope.isChanging else { return "the change of regions has not completed" }
        guard let files = replica(of: place), let named = try? NamedChunks(files.namespace) else { return "there is no replica" }
        for host in hosts where host.isUp && !record.policy.scope.admits(host.region) {
            if host.state.machine(of: record.id) != nil { return "n\(host.index + 1) keeps its replica" }
            if !host.cached.isEmpty || named.chunks.contains(where: { liesDurably($0, host.index) }) {
                return "n\(host.index + 1) keeps chunks"
            }
        }
        return named.chunks.first { !isDurable($0, place) && !isLegitimatelyLost($0) }.map { "too few regions have chunk \($0)" }
    }
}
