internal import Catalog
internal import Placement
internal import Primitives
internal import Reports
internal import Workloads

/// Where one layout of a bill keeps its data, and the bytes that it stores and sends for a load.
struct BillLayout: Sendable {
    /// A replaced chunk stays at least this long after it was written: `limits.garbage_grace_s` plus `limits.upkeep_interval_s`.
    static let garbageMinutes = 40.0
    /// The share of a read cache that holds chunks from other regions.
    static let cacheShare = 7.0 / 8

    let kind: Bill.Kind
    /// The primary or home region first.
    let stored: [RegionID]
    let onDemand: [RegionID]
    let survivesRegionLoss: Bool
    private let map: RegionMap
    /// Of each chunk, in all regions together.
    private let copies: Int
    private let keptVersions: Int

    /// All regions must be in the cluster.
    init(_ kind: Bill.Kind, stored: [RegionID], onDemand: [RegionID] = [], keptVersions: Int = 1, in cluster: PlannedCluster) {
        var policy = kind == .nfs ? ReplicationPolicy.nfs : .volume
        if kind != .nfs { policy.scope = RegionScope(stored: stored, onDemand: onDemand) }
        let planner = ReplicaPlanner(group: GroupID(1), purpose: kind == .nfs ? .nfs : .volume, policy: policy, table: cluster.table)
        guard let plan = try? planner.plan(home: stored[0]) else { preconditionFailure("\(stored[0]) has no node") }
        let placement = ChunkPlacement(plan: plan, policy: policy, table: cluster.table)
        (self.kind, self.stored, self.onDemand, self.keptVersions, map) = (kind, stored, onDemand, keptVersions, cluster.map)
        copies = placement.regions.reduce(0) { $0 + placement.copies(in: $1) }
        survivesRegionLoss = VolumeLayout.toleratedFailures(voters: plan.voters.map(\.region)) > 0
    }

    var command: String {
        func list(_ regions: [RegionID]) -> String { regions.map(\.name).joined(separator: ",") }
        guard kind != .nfs else { return ShellWords.line(["atoll", "nfs", "create", "NAME", "--primary", stored[0].name]) }
        return ShellWords.line(
            ["atoll", "volume", "create", "NAME", "--home", stored[0].name, "--replicate-to", list(stored)]
                + (onDemand.isEmpty ? [] : ["--on-demand", list(onDemand)]) + ["--keep-versions", "\(keptVersions)"])
    }

    func cost(of load: MonthlyLoad, dollarsPerGigabyteMonth: Double) -> Bill.Cost {
        let meanWrite = load.writtenBytes / load.writes.reduce(0) { $0 + $1.perMonth }
        let retained = load.dataBytes + Double(keptVersions - 1) * meanWrite
        let uncollected = load.writtenBytes * Self.garbageMinutes / 60 / MonthlyLoad.hoursPerMonth
        let storedBytes = (max(retained, uncollected) * Double(copies)).rounded()
        let cacheBytes = (load.dataBytes / Self.cacheShare * Double(onDemand.count)).rounded()
        let traffic = transfers(of: load).map { link, bytes in
            Bill.Traffic(from: link.from.name, to: link.to.name, bytes: bytes.rounded(), usd: bytes / 1e9 * link.dollarsPerGigabyte)
        }
        return Bill.Cost(
            storedBytes: storedBytes, cacheBytes: cacheBytes, storageUsd: (storedBytes + cacheBytes) / 1e9 * dollarsPerGigabyteMonth,
            traffic: traffic)
    }

    /// The bytes a month on each link that carries content.
    func transfers(of load: MonthlyLoad) -> [(link: RegionMap.Link, bytes: Double)] {
        var sent: [[RegionID]: Double] = [:]  // looked up only
        for write in load.writes {
            // A writer sends each chunk once to every region that stores it. Further copies are made within the region.
            for region in stored { sent[[RegionID(write.region), region], default: 0] += write.volume }
        }
        for read in load.reads {
            let region = RegionID(read.region)
            if kind == .nfs {
                sent[[stored[0], region], default: 0] += read.volume
            } else if onDemand.contains(region) {
                let sources = map.links.filter { $0.to == region && stored.contains($0.from) }
                guard let nearest = sources.min(by: { $0.roundTrip < $1.roundTrip }) else { preconditionFailure("\(region) has no link") }
                sent[[nearest.from, region], default: 0] += load.writes.reduce(0) { $0 + load.newBytes(of: read, from: $1) }
            }
        }
        return map.links.compactMap { link in sent[[link.from, link.to]].map { (link, $0) } }
    }
}
