import APIClient
import APISchema
import Experiments
import Foundation
import LocalCluster
import Primitives

/// What a far client pays, counted: the kernel's client with a long way to the server, the same client beside a node of a far region, and the
/// client that `atoll compare` models. All do the same.
struct DistanceBench: Sendable {
    /// One measure at one distance, by file or call.
    struct Row: Sendable {
        var measure: NFSMeasure
        /// The round trip to the region in which the files live, ms.
        var way: Int
        var model: ModelledClient.Cost
        var distant: Counted
        /// What it took longer than without a distance, in round trips: a client does not wait for every answer. Nil where it was not
        /// measured without.
        var waits: Double?
        var regional: Counted
        /// The same where the node gives no delegations; of the farthest region, where it makes a difference.
        var undelegated: Counted?
    }

    /// What the kernel's client did, by file or call.
    struct Counted: Sendable {
        /// Requests that its server received.
        var requests: Double
        /// Waits of the server for another region.
        var roundTrips: Double
        var milliseconds: Double
    }

    /// In order, in a far region.
    struct Throughput: Sendable {
        var way: Int
        var read: Double
        var write: Double
        /// What a flow carries at most: its window by the round trip. MB/s; nil without a distance.
        var link: Double?
    }

    struct Figures: Sendable {
        var rows: [Row] = []
        var throughput: [Throughput] = []
        /// What a connection of the distant client took, ms, in the order of the ways.
        var connects: [Double] = []
    }

    /// In this order: later ones use what earlier ones made.
    static let measures: [NFSMeasure] = [
        .createWriteClose, .stat, .openReadClose, .openAgain, .makeDirectory, .walk, .rename, .remove,
    ]
    private static let (home, undelegated, export) = ("home", "undelegated", "bench")
    private static let window = 1 << 20
    private static func region(_ way: Int) -> String { "at-\(way)-ms" }

    /// Round trips in ms, each once.
    let ways: [Int]
    let count: Int
    let bytes: Int

    private var regions: [String] { [Self.home] + ways.map(Self.region) + [Self.undelegated] }

    func run(in folder: String) async throws -> Figures {
        let layout = BenchCluster.Layout(
            regions: regions, nodesPerRegion: 1, mapText: map, withoutDelegations: Self.undelegated)
        return try await BenchCluster.run(in: folder + "/distances", layout) { cluster in
            try await cluster.make(.nfs, Self.export)
            return try await ClientKernel.run(in: folder + "/far-client", servers: cluster.file.nodes.map(\.nfs)) { kernel in
                try await measure(cluster, kernel)
            }
        }
    }

    /// All links as long as that of the farther end to where the files live.
    private var map: String {
        func distance(_ region: String) -> Int { ways.first { Self.region($0) == region } ?? (region == Self.home ? 0 : ways.max() ?? 0) }
        let names = regions.map { "  \($0): {title: \($0), latitude: 0, longitude: 0, usd_per_gb: 0}" }
        var links: [String] = []
        for (place, a) in regions.enumerated() {
            for b in regions[(place + 1)...] {
                links.append("  - {between: [\(a), \(b)], rtt_ms: \(max(0.1, Double(max(distance(a), distance(b))))), gbps: 10}")
            }
        }
        return """
            schema: 1
            name: distances
            title: Regions at known distances
            source: invented
            date: 2026-12-20
            same_region: {zone_ms: 0.1, between_zones_ms: 0.1}
            flow_window: \(Self.window >> 20)MiB
            regions:
            \(names.joined(separator: "\n"))
            links:
            \(links.joined(separator: "\n"))

            """
    }

    private func measure(_ cluster: BenchCluster, _ kernel: ClientKernel) async throws -> Figures {
        var figures = Figures()
        for (place, region) in regions.enumerated() {
            try await kernel.mount(Self.export, of: place, at: "/mnt/\(region)")
            try await kernel.ask("mkdir /mnt/\(Self.home)/{distant,model,regional}-\(region)")
        }
        for (place, way) in ways.enumerated() {
            let region = Self.region(way)
            func folder(_ client: String, _ mount: String) -> String { "/mnt/\(mount)/\(client)-\(region)" }
            for client in ["distant", "model", "regional"] { _ = try await probe(kernel, .plant, folder(client, Self.home)) }
            let modelled = try await model(cluster, cluster.file.nodes[place + 1], "/model-\(region)")
            let regional = try await count(kernel, cluster, cluster.file.nodes[place + 1], folder("regional", region))
            figures.throughput.append(try await flow(kernel, folder("regional", region), way))
            try await kernel.setRoundTrip(milliseconds: way)
            let connect = try await probe(kernel, .connect, "/").milliseconds(of: count)
            figures.connects.append(connect)
            let distant = try await count(kernel, cluster, cluster.file.nodes[0], folder("distant", Self.home))
            try await kernel.setRoundTrip(milliseconds: 0)
            for (number, measure) in Self.measures.enumerated() {
                let near = figures.rows.first { $0.measure == measure && $0.way == 0 }
                figures.rows.append(
                    Row(
                        measure: measure, way: way, model: modelled[number], distant: distant[number],
                        waits: near.map { (distant[number].milliseconds - $0.distant.milliseconds) / connect }, regional: regional[number]))
            }
        }
        let others = try await countWithoutDelegations(kernel, cluster)
        for (measure, counted) in others {
            guard let row = figures.rows.firstIndex(where: { $0.measure == measure && $0.way == ways.max() }) else { continue }
            figures.rows[row].undelegated = counted
        }
        return figures
    }

    private func model(_ cluster: BenchCluster, _ node: ClusterFile.Node, _ root: String) async throws -> [ModelledClient.Cost] {
        let client = try cluster.client(node, connections: 4)
        do {
            let filesystem = try await client.filesystem(kind: .nfs, name: Self.export).id
            let costs = try await ModelledClient.run(at: client, filesystem, root: root, count: count) { modelled in
                var costs: [ModelledClient.Cost] = []
                for measure in Self.measures { costs.append(try await modelled.measure(measure)) }
                return costs
            }
            await client.shutdown()
            return costs
        } catch {
            await client.shutdown()
            throw error
        }
    }

    // MARK: The kernel's client

    private func probe(_ kernel: ClientKernel, _ measure: NFSMeasure, _ root: String, count: Int? = nil) async throws -> NFSLap {
        // No two places have the same content.
        let seed = root.utf8.reduce(UInt64(measure.rawValue.utf8.count)) { $0 &* 31 &+ UInt64($1) }
        return try await kernel.measure(measure, in: root, count: count ?? self.count, bytes: bytes, seed: seed)
    }

    private func count(_ kernel: ClientKernel, _ cluster: BenchCluster, _ node: ClusterFile.Node, _ root: String) async throws -> [Counted]
    {
        var all: [Counted] = []
        for measure in Self.measures { all.append(try await count(kernel, cluster, node, root, measure)) }
        return all
    }

    private func count(
        _ kernel: ClientKernel, _ cluster: BenchCluster, _ node: ClusterFile.Node, _ root: String, _ measure: NFSMeasure
    ) async throws -> Counted {
        if measure == .openAgain {
            _ = try await probe(kernel, .settle, root, count: 4)
        } else {
            try await kernel.forget()
        }
        let client = try cluster.client(node, connections: 1)
        do {
            let before = try await NFSCounters.read(client)
            let lap = try await probe(kernel, measure, root)
            let after = try await NFSCounters.read(client)
            await client.shutdown()
            return Counted(
                requests: (after.requests - before.requests) / Double(count),
                roundTrips: (after.roundTrips - before.roundTrips) / Double(count), milliseconds: lap.milliseconds(of: count))
        } catch {
            await client.shutdown()
            throw error
        }
    }

    private func countWithoutDelegations(_ kernel: ClientKernel, _ cluster: BenchCluster) async throws -> [(NFSMeasure, Counted)] {
        let root = "/mnt/\(Self.undelegated)/regional-\(Self.undelegated)"
        let node = cluster.file.nodes[regions.count - 1]
        var all: [(NFSMeasure, Counted)] = []
        _ = try await probe(kernel, .plant, root)
        for measure in [NFSMeasure.createWriteClose, .openReadClose, .openAgain, .walk] {
            all.append((measure, try await count(kernel, cluster, node, root, measure)))
        }
        return all
    }

    private func flow(_ kernel: ClientKernel, _ root: String, _ way: Int) async throws -> Throughput {
        let write = try await probe(kernel, .write, root).megabytesPerSecond
        try await kernel.forget()
        let read = try await probe(kernel, .read, root).megabytesPerSecond
        let link = way > 0 ? Double(Self.window) / Double(way) / 1e3 : nil
        return Throughput(way: way, read: read, write: write, link: link)
    }
}

/// What the NFS server of a node has counted, from its metrics.
struct NFSCounters: Sendable {
    var requests = 0.0
    var roundTrips = 0.0

    static func read(_ client: APIClient) async throws -> NFSCounters {
        let metrics = try await NodeMetrics.read(client)
        return NFSCounters(requests: metrics["atoll_nfs_calls_total"], roundTrips: metrics["atoll_wide_area_round_trips_total"])
    }
}
