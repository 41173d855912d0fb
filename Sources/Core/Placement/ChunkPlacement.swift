package import Catalog
package import Primitives

/// Which copies make a chunk durable: enough copies in each region that counts, and enough regions.
package struct PlacementRule: Hashable, Sendable {
    package struct Share: Hashable, Sendable {
        package let region: RegionID
        /// Copies on distinct nodes from which on the region holds the chunk.
        package let needed: Int
        package init(region: RegionID, needed: Int) {
            self.region = region
            self.needed = needed
        }
    }

    package let commit: CommitRule
    /// By region name; a region that is not listed needs one copy.
    package let shares: [Share]
    /// Copies required in total, in any regions. With fewer than three regions, one region can be a majority by itself.
    package let minimumCopies: Int

    package init(commit: CommitRule, shares: [Share], minimumCopies: Int = 1) {
        self.commit = commit
        self.shares = shares
        self.minimumCopies = minimumCopies
    }

    /// The regions that hold a chunk of which copies lie in `regions`, one entry for each copy.
    package func holding(copiesIn regions: [RegionID]) -> [RegionID] {
        var out: [RegionID] = []
        for region in regions where !out.contains(region) {
            let needed = shares.first { $0.region == region }?.needed ?? 1
            if regions.count(where: { $0 == region }) >= needed { out.append(region) }
        }
        return out.sorted()
    }

    package func isSatisfied(copiesIn regions: [RegionID]) -> Bool {
        regions.count >= minimumCopies && commit.isSatisfied(regionsHolding: holding(copiesIn: regions))
    }
}

/// Where a copy of a chunk goes.
package struct ChunkDestination: Hashable, Sendable, CustomStringConvertible {
    package let node: NodeID
    package let region: RegionID
    package init(node: NodeID, region: RegionID) {
        self.node = node
        self.region = region
    }
    package var description: String { "\(node)@\(region)" }
}

/// Which nodes hold the copies of a chunk of one file system.
///
/// - *nfs*: the nodes of the group's voters, in the primary region; durable on a majority of them,
///   as the metadata is.
/// - *volume*: `copiesPerRegion` nodes of every region that stores it, chosen by weighted rendezvous hashing of the chunk's name (see
///   `Rendezvous`), so that load follows capacity and a node that joins takes only its share. All nodes that accept data are candidates;
///   below feature level 10, only the volume's replicas are. The default is two copies where a region
///   has two nodes, else one. One copy makes a region count as holding the chunk; under durability `region` all copies must be
///   there. If the log survives the loss of a node, so must the content: a commit then waits for at least two copies.
///
/// Nodes believed dead are passed over while others are there: the next by lot takes their place.
/// Whoever reads looks in the same order; anti-entropy brings copies back to where they belong.
package struct ChunkPlacement: Sendable {
    struct Candidate: Sendable {
        let node: NodeID
        let salt: UInt64
        let weight: UInt32
        let isAlive: Bool
        let zone: String?
    }

    /// What one region holds.
    struct Share: Sendable {
        let region: RegionID
        let copies: Int
        /// Copies from which on the region counts.
        let needed: Int
        let candidates: [Candidate]
        /// Whether two candidates are in one zone. If not, every choice is spread.
        private let sharesZones: Bool

        /// Nil for a region that holds nothing.
        init?(_ region: RegionID, plan: ReplicaPlan, policy: ReplicationPolicy, table: RegionTable) {
            let usesAll = table.spreadsContent && (plan.voters + plan.learners).contains { $0.region == region }
            let members = table.nodes(in: region).filter {
                plan.purpose == .nfs ? plan.isVoter($0.id) : $0.acceptsData && (usesAll || plan.contains($0.id))
            }
            guard !members.isEmpty else { return nil }
            self.region = region
            let wanted = Int(policy.copiesPerRegion)
            if plan.purpose == .nfs {
                needed = plan.majority
                copies = wanted == 0 ? members.count : min(members.count, max(wanted, needed))
            } else {
                let alive = members.count(where: \.isAlive)
                copies = min(members.count, wanted == 0 ? 2 : wanted)
                needed = policy.durability == .region ? max(1, min(copies, alive)) : 1
            }
            candidates = members.map {
                Candidate(node: $0.id, salt: Rendezvous.salt($0.id), weight: $0.weight, isAlive: $0.isAlive, zone: $0.zone)
            }
            let zones = members.compactMap(\.zone)
            sharesZones = Set(zones).count < zones.count
        }

        /// The best nodes for a chunk, in distinct zones as far as possible.
        func pick(_ count: Int, _ chunk: ChunkID, ignoringLiveness: Bool) -> [NodeID] {
            guard sharesZones else { return lowestLots(count, chunk, ignoringLiveness: ignoringLiveness) }
            let ranked = lowestLots(candidates.count, chunk, ignoringLiveness: ignoringLiveness)
            let living = ignoringLiveness ? ranked.count : candidates.count(where: \.isAlive)
            let spread = Array(ranked[..<living]).spread { node in candidates.first { $0.node == node }?.zone }
            return Array((spread + ranked[living...]).prefix(count))
        }

        /// The lowest lots, by insertion into a short list: few are picked of few.
        private func lowestLots(_ count: Int, _ chunk: ChunkID, ignoringLiveness: Bool) -> [NodeID] {
            let key = Rendezvous.key(chunk)
            var best: [(lot: UInt64, node: NodeID)] = []
            for candidate in candidates {
                // The dead come behind all the living.
                let penalty: UInt64 = candidate.isAlive || ignoringLiveness ? 0 : 1 << 63
                let entry = (Rendezvous.lot(key: key, salt: candidate.salt, weight: candidate.weight) | penalty, candidate.node)
                let position = best.firstIndex { entry < $0 } ?? best.count
                guard position < count else { continue }
                best.insert(entry, at: position)
                if best.count > count { best.removeLast() }
            }
            return best.map(\.node)
        }
    }

    package let purpose: GroupPurpose
    package let rule: PlacementRule
    /// Nearest to home first.
    let shares: [Share]
    /// The nodes of the on-demand regions.
    private let caches: [Share]
    package let scope: RegionScope
    /// Whether this is a volume whose content is on all nodes of a region.
    package let isSpread: Bool

    package init(plan: ReplicaPlan, policy: ReplicationPolicy, table: RegionTable) {
        purpose = plan.purpose
        (scope, isSpread) = (policy.scope, table.spreadsContent && plan.purpose == .volume)
        shares = table.nearestFirst(from: plan.home).filter(policy.scope.stores).compactMap {
            Share($0, plan: plan, policy: policy, table: table)
        }
        caches = policy.scope.onDemand.compactMap { Share($0, plan: plan, policy: policy, table: table) }
        let needs = shares.map { PlacementRule.Share(region: $0.region, needed: $0.needed) }
        // Independent of liveness: a node that is cut off considers all others dead, and must not accept its own copy as enough.
        let minimumCopies = min(2, plan.majority, shares.reduce(0) { $0 + $1.copies })
        rule = PlacementRule(
            commit: CommitRule(durability: policy.durability, plan: plan, scope: policy.scope),
            shares: needs.sorted { $0.region < $1.region },
            minimumCopies: minimumCopies)
    }

    /// The regions that get copies, nearest to home first.
    package var regions: [RegionID] { shares.map(\.region) }

    package func copies(in region: RegionID) -> Int { shares.first { $0.region == region }?.copies ?? 0 }

    /// The nodes of a region that shall hold the chunk, best first. With `ignoringLiveness` the
    /// answer is the same on all nodes, whatever gossip says: what anti-entropy compares by.
    package func targets(of chunk: ChunkID, in region: RegionID, ignoringLiveness: Bool = false) -> [NodeID] {
        guard let share = shares.first(where: { $0.region == region }) else { return [] }
        return share.pick(share.copies, chunk, ignoringLiveness: ignoringLiveness)
    }

    /// Up to `count` nodes of a region in the order in which a reader asks them.
    package func holders(of chunk: ChunkID, in region: RegionID, count: Int) -> [NodeID] {
        guard let share = shares.first(where: { $0.region == region }) else { return [] }
        return share.pick(count, chunk, ignoringLiveness: false)
    }

    /// The node through which a chunk enters a region: its first target, or in an on-demand region the node that caches it.
    package func gateway(of chunk: ChunkID, in region: RegionID) -> NodeID? {
        let share = shares.first { $0.region == region } ?? caches.first { $0.region == region }
        return share?.pick(1, chunk, ignoringLiveness: false).first
    }

    /// The nodes that must confirm a chunk before a node of `region` deletes its surplus copy. Empty if it must keep the copy.
    package func guarantors(of chunk: ChunkID, in region: RegionID) -> [NodeID] {
        if copies(in: region) > 0 { return targets(of: chunk, in: region) }
        let all = destinations(of: chunk)
        return rule.isSatisfied(copiesIn: all.map(\.region)) ? all.map(\.node) : []
    }

    /// The node of a region that is next in line after the chunk's targets, if there is one.
    package func spare(for chunk: ChunkID, in region: RegionID) -> NodeID? {
        let copies = copies(in: region)
        return holders(of: chunk, in: region, count: copies + 1).dropFirst(copies).first
    }

    /// All nodes that shall hold the chunk, nearest region first.
    package func destinations(of chunk: ChunkID) -> [ChunkDestination] {
        shares.flatMap { share in
            share.pick(share.copies, chunk, ignoringLiveness: false).map { ChunkDestination(node: $0, region: share.region) }
        }
    }

    package func isTarget(_ node: NodeID, of chunk: ChunkID, ignoringLiveness: Bool = false) -> Bool {
        guard let share = shares.first(where: { $0.candidates.contains { $0.node == node } }) else { return false }
        return share.pick(share.copies, chunk, ignoringLiveness: ignoringLiveness).contains(node)
    }
}

/// The chunks of one file system that one node shall hold: what `ChunkPlacement.isTarget` says of it, and nothing of other regions. It is
/// asked with each entry of a log that names chunks.
package struct ChunkTargets: Sendable {
    private let node: NodeID
    private let share: ChunkPlacement.Share?
    /// The region's candidates that have no replica, and so do not see the log.
    private let contentOnly: [NodeID]

    package init(of node: NodeID, plan: ReplicaPlan, policy: ReplicationPolicy, table: RegionTable) {
        self.node = node
        share = table.region(of: node).flatMap {
            policy.scope.stores($0) ? ChunkPlacement.Share($0, plan: plan, policy: policy, table: table) : nil
        }
        contentOnly = share?.candidates.filter { $0.isAlive && !plan.contains($0.node) }.map(\.node) ?? []
    }

    package var hasContentOnlyNodes: Bool { !contentOnly.isEmpty }

    package func contains(_ chunk: ChunkID) -> Bool {
        share.map { $0.pick($0.copies, chunk, ignoringLiveness: false).contains(node) } ?? false
    }

    /// The targets whose copies this replica checks: itself, and if it is the chunk's first replica, those without a replica.
    package func checkedNodes(of chunk: ChunkID) -> [NodeID] {
        guard let share, hasContentOnlyNodes else { return contains(chunk) ? [node] : [] }
        let order = share.pick(share.candidates.count, chunk, ignoringLiveness: false)
        let isFirst = order.first { !contentOnly.contains($0) } == node
        return order.prefix(share.copies).filter { $0 == node || isFirst && contentOnly.contains($0) }
    }

    package func checks(_ chunk: ChunkID) -> Bool { hasContentOnlyNodes ? !checkedNodes(of: chunk).isEmpty : contains(chunk) }
}
