import Experiments
import Foundation
import LocalCluster
import Primitives

/// The parts of `atoll bench nfs`, one after the other.
package struct NFSBench: Sendable {
    package enum Part: String, CaseIterable, Sendable { case servers, distances, failover }

    let parts: Set<Part>
    let rounds: Int
    let bytes: Int
    let files: Int
    let calls: Int
    /// Round-trip times to the remote regions, in milliseconds.
    let roundTripMilliseconds: [Int]
    /// Whether the node that is compared with Ganesha busy-polls.
    let polls: Bool

    package init(parts: Set<Part>, rounds: Int, bytes: Int, files: Int, calls: Int, roundTripMilliseconds: [Int], polls: Bool) {
        self.parts = parts
        self.rounds = rounds
        self.bytes = bytes
        self.files = files
        self.calls = calls
        self.roundTripMilliseconds = roundTripMilliseconds
        self.polls = polls
    }

    package func run(scratch: String?, json: Bool) async throws {
        try ClientKernel.check()
        try BenchNetwork.enter()
        if !json { BenchHeader.show() }
        // What is written again stays in the node's packs until they are swept; the client's memory is a file in /dev/shm.
        let room = UInt64(bytes) * UInt64(rounds + 8) * 4 + 1 << 30
        let figures = try await BenchDirectory.run("bench nfs", in: scratch, needs: room) { directory, _ in try await measure(in: directory)
        }
        figures.show(asJSON: json)
    }

    private func measure(in directory: BenchDirectory) async throws -> NFSFigures {
        let others = OtherWork()
        var figures = NFSFigures(
            disk: directory.disk, rounds: rounds, bytes: bytes, files: files, calls: calls, polls: polls)
        if parts.contains(.servers) {
            figures.obstacle = try Ganesha.prepare(in: directory.path + "/ganesha")
            figures.servers = try await compareServers(in: directory.path, hasGanesha: figures.obstacle == nil)
        }
        if parts.contains(.distances) {
            figures.distances = try await DistanceBench(ways: roundTripMilliseconds.sorted(), count: calls, bytes: bytes).run(
                in: directory.path)
        }
        if parts.contains(.failover) { figures.outages = try await FailoverBench().run(in: directory.path) }
        // The servers' and the client's own work is in it too.
        figures.cores = others.cores()
        return figures
    }

    private func compareServers(in folder: String, hasGanesha: Bool) async throws -> [ServerComparison.Row] {
        try await BenchCluster.run(in: folder + "/near", BenchCluster.Layout(nodesPerRegion: 1, polls: polls)) { cluster in
            try await cluster.make(.nfs, "bench")
            let own = cluster.file.nodes[0].nfs
            guard hasGanesha else { return try await compare([("Atoll", own, 0, "bench")], folder) }
            return try await Ganesha.run(in: folder + "/ganesha") { other in
                try await compare(
                    [("Atoll", own, 0, "bench"), ("Ganesha", other, 1, Ganesha.synced), ("Ganesha as it comes", other, 1, Ganesha.plain)],
                    folder)
            }
        }
    }

    /// Each by its name, its server's address and place, and what it exports.
    private func compare(_ exports: [(name: String, address: String, server: Int, export: String)], _ folder: String) async throws
        -> [ServerComparison.Row]
    {
        let addresses = exports.prefix(2).map(\.address)
        return try await ClientKernel.run(in: folder + "/near-client", servers: addresses, isNear: true) { kernel in
            var servers: [ServerComparison.Server] = []
            for (place, one) in exports.enumerated() {
                let root = "/mnt/\(place)"
                try await kernel.mount(one.export, of: one.server, at: root)
                servers.append(ServerComparison.Server(name: one.name, root: root))
            }
            return try await ServerComparison(
                servers: servers, rounds: rounds, bytes: bytes, count: files, flushes: DiskFlushes(of: folder)
            ).run(kernel)
        }
    }
}
