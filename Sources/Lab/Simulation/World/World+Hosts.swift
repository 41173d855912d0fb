import Catalog
import Consensus
import Membership
import NodeCore
import Placement
import Primitives
import Workloads

// Makes machines, and the state that their processes start with.
extension World {
    mutating func makeHosts(_ seed: UInt64) {
        var places: [(region: RegionID, place: Int)] = []
        for machines in options.machines {
            guard let place = options.map.regions.firstIndex(where: { $0.id == machines.region }) else {
                preconditionFailure("the map \(options.map.name) has no region \(machines.region)")
            }
            for _ in 0..<machines.count { places.append((machines.region, place)) }
        }
        let founders = places.enumerated().filter { !options.late.contains($0.offset) }.map { index, place in
            Self.introduction(index, place.region, store: UInt64(index) + 1).declaring(options.firstLevel)
        }
        cluster = ClusterConfig(clusterHigh: 1, clusterLow: seed, name: "simulated", founders: founders)
        connections = Array(repeating: Connection(), count: places.count * places.count)
        cuts = Array(repeating: 0, count: places.count * places.count)
        for (index, place) in places.enumerated() {
            let drift = Int64(chance.below(2 * options.driftPPM + 1) - options.driftPPM)
            // Boot times differ: the clocks' origins say nothing.
            let clock = Clock(origin: Int64(1 + chance.below(1_000_000)) * 1_000_000_000, driftPPM: drift, at: now)
            let level = options.late.contains(index) ? .newest : options.firstLevel
            let state = makeState(index, place.region, clock, .current, level, store: UInt64(index) + 1, restored: .init())
            let zone = hosts.count { $0.place == place.place } % Path.zones
            let host = Host(index: index, region: place.region, place: place.place, zone: zone, state: state, clock: clock)
            host.level = level
            host.space = options.diskSizes[index].map { DiskSpace(capacity: $0) }
            host.disk.storage = makeStorage(index, seed)
            hosts.append(host)
        }
        let firstZonePath = regionCount * regionCount
        pathBetween = hosts.flatMap { a in
            hosts.map { b in a.place == b.place && a.zone == b.zone ? firstZonePath + a.place : a.place * regionCount + b.place }
        }
    }

    private static func introduction(_ index: Int, _ region: RegionID, store: UInt64) -> NodeIntroduction {
        NodeIntroduction(
            region: region, name: "node\(index + 1)",
            endpoints: [
                NodeEndpoint(key: "gossip", host: "gossip", port: UInt16(index + 1)),
                NodeEndpoint(key: "peer", host: "peer", port: UInt16(index + 1)),
            ], weight: 100, store: store)
    }

    mutating func makeState(
        _ index: Int, _ region: RegionID, _ clock: Clock, _ program: Program, _ level: FeatureLevel, store: UInt64,
        restored: NodeState.Restored
    ) -> NodeState {
        let id = NodeID(UInt64(index) + 1)
        let civil = Self.civilOrigin + now + clock.civilOffset
        // As the live node: the incarnation follows civil time, the run is drawn.
        let member = MemberRecord(
            id: id, region: region,
            endpoints: [NamedEndpoint(NamedEndpoint.gossip, Self.gossip(index)), NamedEndpoint(NamedEndpoint.peer, Self.peer(index))],
            incarnation: UInt64(max(1, civil / 1_000_000_000)), run: chance.next(),
            facts: MemberFacts(wireVersion: UInt32(program.versions.upperBound)))
        var settings = NodeSettings(id: id, region: region)
        options.limits.apply(to: &settings)
        settings.snapshotEntries = options.snapshotEntries
        settings.upkeep.interval = options.upkeepInterval
        settings.garbage.grace = options.garbageGrace
        settings.replicaGrace = options.replicaGrace
        settings.introduction = Self.introduction(index, region, store: store).declaring(level)
        settings.swim.wire = UInt32(program.versions.lowerBound)...UInt32(program.versions.upperBound)
        settings.raft.mutant = mutant?.raft
        // A log segment must hold the largest append, and simulated disks have segments as small as 512 KiB.
        if options.storage == .real { settings.raft.maximumAppendBytes = min(settings.raft.maximumAppendBytes, 256 << 10) }
        settings.mutant = mutant?.node ?? nodeMutant
        if options.softVersionLimit != nil { settings.allowsUndoVersions = mutant != .undoVersionsDropped }
        settings.revealsDroppedVersions = true
        settings.revealsAppliedEntries = true
        let seeds = (0..<options.nodeCount).filter { $0 != index }.prefix(16).map(Self.peer)
        // Who joins later knows no founders, only whom to ask.
        var cluster = cluster
        if options.late.contains(index) { cluster.founders = [] }
        return NodeState(
            settings: settings, cluster: cluster, member: member, seeds: Array(seeds), restored: restored, seed: chance.next(),
            now: Instant(nanoseconds: clock.local(now)), civil: WallTime(nanoseconds: civil))
    }

}
