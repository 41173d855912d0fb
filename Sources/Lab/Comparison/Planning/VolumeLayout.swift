internal import Catalog
internal import Placement
package import Primitives
package import Workloads

/// The machines of a cluster that is planned.
package struct PlannedCluster: Sendable {
    let map: RegionMap
    let table: RegionTable

    /// One node in each region of the map where `nodesPerRegion` says nothing.
    package init(map: RegionMap, nodesPerRegion: [RegionID: Int] = [:]) {
        self.map = map
        var nodes: [RegionTable.Node] = []
        for region in map.regions {
            for _ in 0..<max(1, nodesPerRegion[region.id] ?? 1) {
                nodes.append(.init(id: NodeID(UInt64(nodes.count + 1)), region: region.id))
            }
        }
        var table = RegionTable(nodes: nodes)
        for link in map.links { table.setLink(link.from, link.to, RegionLink(roundTrip: link.roundTrip)) }
        self.table = table
    }

    func milliseconds(_ a: RegionID, _ b: RegionID) -> Double { a == b ? 0 : map.roundTrip(a, b)?.inMilliseconds ?? 0 }
    func dollars(_ a: RegionID, _ b: RegionID) -> Double { a == b ? 0 : map.link(from: a, to: b)?.dollarsPerGigabyte ?? 0 }
}

/// One way to lay out a volume for a mix of clients, and what they would wait and pay for distance alone: a closed form over
/// the map. Voters are those that `ReplicaPlanner` chooses for a home, for the number of regions that are to vote, and for
/// where the leader goes. Other sets need not be looked for: the one whose home is the leader's region has the nearest majority
/// that any set of as many regions has.
package struct VolumeLayout: Sendable {
    /// What a volume may be told of its voters (`ReplicationPolicy.voterRegions`).
    static let voterChoices = [1, 3, 5]
    /// What a file may have to travel within the log (`ClusterConfig.inlineLimit`).
    static let inlineMax: UInt64 = 4_096

    package let home: RegionID
    package let voterRegions: Int
    /// Where the leader is once the clients have been at work for a while.
    package let leader: RegionID
    /// The region of each voter, the nearest to the leader first.
    package let voters: [RegionID]
    /// From the leader to the nearest majority, in milliseconds.
    package let majority: Double
    /// From the leader to each other region and its replicas, in order of the map: who gets the log from whom.
    package let replicas: [(region: RegionID, count: Int)]
    /// By region of clients, in their order: milliseconds to the leader, until enough regions have the content, dollars for 10⁹ bytes.
    private let figures: [Figures]
    private struct Figures: Sendable {
        var region: RegionID
        var toLeader: Double
        var placement: Double
        var dollars: Double
    }

    /// Nil where no such plan can be made.
    package init?(home: RegionID, voterRegions: Int, in cluster: PlannedCluster, for clients: ClientMix) {
        var policy = ReplicationPolicy.volume
        policy.voterRegions = UInt32(voterRegions)
        func planned(_ keeping: ReplicaPlan?, _ writers: RegionID?) -> ReplicaPlan? {
            var planner = ReplicaPlanner(
                group: GroupID(1), purpose: .volume, policy: policy, table: cluster.table, keeping: keeping, writers: writers)
            planner.followsDistance = true
            return try? planner.plan(home: home)
        }
        guard let first = planned(nil, nil) else { return nil }
        let leader = Self.leader(home: home, first, clients)
        let plan = leader == home ? first : planned(first, leader) ?? first
        let distances = plan.voters.map { cluster.milliseconds(leader, $0.region) }.sorted()
        self.home = home
        self.voterRegions = voterRegions
        self.leader = leader
        voters = plan.voters.map(\.region).sorted { (cluster.milliseconds(leader, $0), $0) < (cluster.milliseconds(leader, $1), $1) }
        majority = distances[distances.count / 2]
        let replicas = cluster.map.regions.compactMap { region -> (region: RegionID, count: Int)? in
            let count = plan.replicas.count { $0.region == region.id }
            return region.id == leader || count == 0 ? nil : (region.id, count)
        }
        self.replicas = replicas
        let isInline = clients.writeBytes <= Self.inlineMax
        let placement = ChunkPlacement(plan: plan, policy: policy, table: cluster.table)
        let log = replicas.reduce(0.0) { $0 + Double($1.count) * cluster.dollars(leader, $1.region) }
        figures = clients.entries.map { entry in
            let here = entry.region
            let near = cluster.map.regions.map(\.id).sorted { (cluster.milliseconds(here, $0), $0) < (cluster.milliseconds(here, $1), $1) }
            let needed = placement.rule.commit.required(nearestFirst: near).map { cluster.milliseconds(here, $0) }.max() ?? 0
            let copies = placement.regions.reduce(0.0) { $0 + cluster.dollars(here, $1) }
            return Figures(
                region: here, toLeader: cluster.milliseconds(here, leader), placement: isInline ? 0 : needed,
                dollars: isInline ? cluster.dollars(here, leader) + log : copies)
        }
    }

    /// The leader follows the region that writes twice as much as the home (`WriterTally`), but for volumes that have a majority
    /// of their voters at home. Clients are taken to commit equally often.
    private static func leader(home: RegionID, _ plan: ReplicaPlan, _ clients: ClientMix) -> RegionID {
        guard plan.voters.count(where: { $0.region == home }) * 2 <= plan.voters.count else { return home }
        let most = clients.entries.sorted { ($1.count, $0.region) < ($0.count, $1.region) }.first
        guard let most, most.count >= 2 * clients.count(in: home), most.count > 0 else { return home }
        return most.region
    }

    /// Regions that may all be lost at one moment, whichever they are, while commits go on.
    package var outlives: Int { Self.toleratedFailures(voters: voters) }

    /// `voters` has the region of each voter.
    static func toleratedFailures(voters: [RegionID]) -> Int {
        var shares: [Int] = []
        for (place, region) in voters.enumerated() where !voters[..<place].contains(region) { shares.append(voters.count { $0 == region }) }
        var left = voters.count
        var lost = 0
        for share in shares.sorted(by: >) {
            left -= share
            guard left * 2 > voters.count else { break }
            lost += 1
        }
        return lost
    }

    private func figure(_ region: RegionID) -> Figures? { figures.first { $0.region == region } }

    /// Milliseconds of distance in a commit from a region of clients: until enough regions have its content, to the leader, and from there to the
    /// nearest majority.
    package func commit(from region: RegionID) -> Double { figure(region).map { $0.placement + $0.toLeader + majority } ?? 0 }
    /// In a reload of the latest version: to the leader. Reads of what is there wait for nothing.
    package func reload(from region: RegionID) -> Double { figure(region)?.toLeader ?? 0 }
    /// US dollars for 10⁹ bytes that are committed in a region of clients to reach every replica: with the log, by way of the leader, what is
    /// small; straight from the region that commits, what is larger.
    package func dollarsPerGigabyte(from region: RegionID) -> Double { figure(region)?.dollars ?? 0 }
}
