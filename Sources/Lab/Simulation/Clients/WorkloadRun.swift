import Catalog
import NodeCore
package import Primitives
package import Workloads

/// Workloads in a world of their own: a cluster under virtual time, without faults, and clients in its
/// regions that carry out cells of workloads one after the other or together. What it gives is a
/// function of its options, its seed and what is asked of it, in order.
package struct WorkloadRun {
    package struct Options: Sendable {
        package var world: WorldOptions
        package var seed: UInt64
        package var costs: WorkloadCosts
        package init(world: WorldOptions, seed: UInt64, costs: WorkloadCosts) {
            self.world = world
            self.seed = seed
            self.costs = costs
            // Content ends where the real chunker would end it.
            self.world.cutsByContent = true
            // A disk with a cache that survives power loss; what a machine's own takes longer is in the costs.
            self.world.disk.syncMicroseconds = 60...120
        }
    }

    /// What a cell came to.
    package struct CellResult: Sendable {
        package var samples: [Sample]
        /// As it ended.
        package var cursor: any ClientCursor
    }

    /// A client and the file system that it works on. `stamp` tells its content from other runs'.
    package struct Cell: Sendable {
        package var cursor: any ClientCursor
        package var filesystem: FilesystemID
        package var stamp: UInt64
        package init(_ cursor: any ClientCursor, on filesystem: FilesystemID, stamp: UInt64) {
            self.cursor = cursor
            self.filesystem = filesystem
            self.stamp = stamp
        }
    }

    package struct Failure: Error, Sendable, CustomStringConvertible {
        package let description: String
    }

    /// Virtual time for one round of cells, at most.
    static let cellsMax = Duration.seconds(6 * 3_600)
    /// Events between two looks at whether somebody wants it to stop.
    static let eventsAtOnce = 2_000

    var sim: Simulator
    /// Whether workloads run on modelled mounts.
    package var modelsMounts = false

    package init(_ options: Options) {
        sim = Simulator(World(options.world, seed: options.seed))
        sim.cellPool.costs = options.costs
    }

    package var now: Instant { Instant(nanoseconds: sim.world.now) }
    package var events: UInt64 { sim.world.statistics.events }

    /// Idle time passes.
    package mutating func pass(_ span: Duration) { sim.run(until: sim.world.now + span.inNanoseconds) }

    /// Starts the machines and waits until they know each other.
    package mutating func start() throws(Failure) {
        for node in sim.world.hosts.indices { sim.world.after(Int64(node) * 1_000_000, .fault(.restart(node))) }
        let isUp = sim.run(until: sim.world.now + 60_000_000_000) { sim in
            sim.world.hosts.allSatisfy { $0.isUp && $0.state.catalog.nodes.count == sim.world.hosts.count }
        }
        guard isUp else { throw Failure(description: "the simulated cluster did not come up within a minute") }
        // Distances are known after some probes.
        pass(.seconds(10))
    }

    /// `voterRegions`: 1, 3 or 5, of a volume; nil for the standard.
    package mutating func create(
        _ name: String, _ kind: FilesystemKind, home: RegionID, voterRegions: UInt32? = nil, stored: [RegionID] = [],
        onDemand: [RegionID] = []
    ) throws(Failure) -> FilesystemID {
        let scope = RegionScope(stored: stored, onDemand: onDemand)
        return try create(FilesystemInWorld(name: name, kind: kind, home: home, voterRegions: voterRegions, scope: scope))
    }

    mutating func create(_ filesystem: FilesystemInWorld) throws(Failure) -> FilesystemID {
        let place = sim.world.filesystems.count
        sim.world.filesystems.append(filesystem)
        let node = try self.node(in: filesystem.home)
        sim.world.create(place, at: node)
        let isMade = sim.run(until: sim.world.now + 60_000_000_000) { $0.world.filesystems[place].id != nil && $0.world.isSettled }
        guard isMade, let id = sim.world.filesystems[place].id else {
            throw Failure(description: "the simulated file system \(filesystem.name) was not created within a minute")
        }
        // Its group elects a leader, which moves home.
        pass(.seconds(5))
        return id
    }

    /// Carries out cells at the same time, each at the first node of its region. `wirePercent`: what
    /// compression leaves of their content; `faults`: what happens meanwhile, and how long after the
    /// beginning. Nil where `shouldStop` said so; faults that are not due yet happen all the same.
    /// `length` is the cells' planned duration, which does not count against `cellsMax`. `progress` gets the virtual time.
    package mutating func run(
        _ cells: [Cell], wirePercent: Int, faults: [(after: Duration, fault: Fault)] = [], shouldStop: () -> Bool,
        length: Duration = .zero, progress: (Instant) -> Void = { _ in }
    ) throws(Failure) -> [CellResult]? {
        sim.world.wirePercent = Int64(max(1, min(100, wirePercent)))
        sim.cellPool.cells = []
        for cell in cells {
            // As the live comparison does: whoever prepares uses another node than whoever measures, where there is one.
            let first = try node(in: cell.cursor.task.region)
            let node = cell.cursor.isPreparation ? nodes(in: cell.cursor.task.region).last ?? first : first
            sim.cellPool.cells.append(
                WorkloadCell(cell.cursor, node: node, filesystem: cell.filesystem, kind: cell.cursor.task.kind, stamp: cell.stamp))
            if modelsMounts, let root = cell.cursor.mountRoot {
                sim.cellPool.cells[sim.cellPool.cells.count - 1].mount = MountModel(cell.cursor.task, root: root)
            }
        }
        for (after, fault) in faults { sim.world.after(after.inNanoseconds, .fault(fault)) }
        for index in sim.cellPool.cells.indices { sim.cellPool.beginStep(index, &sim.world) }
        let end = sim.world.now + (length + Self.cellsMax).inNanoseconds
        while !sim.cellPool.cells.allSatisfy(\.isDone) {
            for _ in 0..<Self.eventsAtOnce where !sim.cellPool.cells.allSatisfy(\.isDone) {
                guard sim.step(until: end) else {
                    throw Failure(description: "the simulated clients were not done after six hours of virtual time")
                }
            }
            if shouldStop() { return nil }
            progress(now)
        }
        defer { sim.cellPool.cells = [] }
        if let violation = sim.world.violations.first { throw Failure(description: "the simulated cluster failed a check: \(violation)") }
        return sim.cellPool.cells.map { CellResult(samples: $0.samples, cursor: $0.cursor) }
    }

    /// A region's nodes, by number.
    package func nodes(in region: RegionID) -> [Int] { sim.world.hosts.indices.filter { sim.world.hosts[$0].region == region } }
    package var nodes: [Int] { Array(sim.world.hosts.indices) }

    private func node(in region: RegionID) throws(Failure) -> Int {
        guard let node = sim.world.hosts.firstIndex(where: { $0.region == region }) else {
            throw Failure(description: "no simulated node is in \(region)")
        }
        return node
    }

    /// Whether content is in flight between nodes, including the answers to fetches that were cancelled.
    package var isTransferring: Bool {
        let time = sim.world.now
        return sim.world.hosts.contains { !$0.transfers.isEmpty } || sim.world.connections.contains { $0.lastBulkArrival > time }
    }

    /// The size of the chunks on all disks.
    package var storedBytes: UInt64 {
        sim.world.hosts.reduce(0) { sum, host in host.disk.chunkOrder.reduce(sum) { $0 + (sim.world.contents[$1]?.length ?? 0) } }
    }

    /// Bytes sent so far over each direction between two regions.
    package var linkBytes: [(from: RegionID, to: RegionID, bytes: UInt64)] {
        let regions = sim.world.options.map.regions
        var out: [(from: RegionID, to: RegionID, bytes: UInt64)] = []
        for (a, from) in regions.enumerated() {
            for (b, to) in regions.enumerated() where a != b {
                out.append((from.id, to.id, sim.world.bytesSent(a, b)))
            }
        }
        return out
    }
}

extension WorkloadRun {
    /// Who leads a file system, and who votes.
    package struct Leadership: Hashable, Sendable {
        /// Where the leader is; nil while there is none.
        package var leader: RegionID?
        /// Where the cluster wants it: the region that writes most by far, else the home.
        package var wanted: RegionID
        /// The region of each voter, by name.
        package var voters: [RegionID]
        /// Whether the group is as its plan says, the leader included.
        package var isSettled: Bool
    }

    /// As the newest catalog that a node has says it; nil where the file system is not known.
    package func leadership(of id: FilesystemID) -> Leadership? {
        guard let place = sim.world.filesystems.firstIndex(where: { $0.id == id }) else { return nil }
        let records = sim.world.hosts.filter(\.isUp).compactMap { $0.state.catalog.filesystems[id] }
        guard let record = records.max(by: { $0.planRevision < $1.planRevision }) else { return nil }
        let leader = sim.world.leaderRegion(of: place)
        return Leadership(
            leader: leader, wanted: record.leaderRegion, voters: record.plan.voters.map(\.region).sorted(),
            isSettled: record.isSettled && leader == record.leaderRegion)
    }
}
