import ArgumentParser
import Foundation
import Primitives

/// `atoll bench nfs`: the NFS server beside another one, and what it costs to be far away, with the kernel's own client.
struct BenchNFS: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "nfs", abstract: "Benchmark the NFS server against NFS-Ganesha, and measure the cost of cross-region access.",
        discussion: """
            Starts temporary clusters and stops them afterwards. The client is User-Mode Linux. Requires root and the packages \
            user-mode-linux, socat, nfs-common, kmod and iproute2; the comparison also requires nfs-ganesha-vfs.

            "servers" runs one node and NFS-Ganesha in turn on the same disk and counts disk flushes. Both sync every change before they \
            reply. It also reports Ganesha's default configuration, which does not sync directory changes.

            "distances" reports requests, round trips and latency for one workload at several round-trip times. It compares a client far \
            from its server, a client next to a node in the remote region, and the client that `atoll compare` models.

            "failover" measures how long a client with a lock and uncommitted writes waits when its server, or the leader, is killed.
            """)

    enum Part: String, CaseIterable, ExpressibleByArgument, Sendable { case servers, distances, failover }

    @Option(parsing: .upToNextOption, help: "Parts to run: servers, distances, failover (default: all).")
    var parts: [Part] = Part.allCases
    @Option(help: "Number of rounds per server after one warm-up round, 1 to 100.")
    var rounds = 5
    @Option(help: "Size in bytes of the file for sequential reads and writes, 1 MiB to 128 MiB (default 32 MiB).")
    var bytes = 32 << 20
    @Option(help: "Number of files or random reads per round, 10 to 10,000.")
    var files = 500
    @Option(help: "Number of calls of each kind at each distance, 1 to 1,000.")
    var calls = 20
    @Option(
        parsing: .upToNextOption,
        help: "Round-trip times to the remote regions: up to four distinct values, each 0 to 500 ms (default: 0 20 80).")
    var ways = [0, 20, 80]
    @Flag(help: "Disable busy polling on the node that is compared with Ganesha (nfs.poll_us: 0).")
    var withoutPolling = false
    @Option(help: "Directory for temporary files (default: TMPDIR, else /var/tmp).")
    var scratch: String?
    @OptionGroup var output: OutputOptions

    func validate() throws {
        guard (1...100).contains(rounds) else { throw ValidationError("--rounds must be 1 to 100") }
        guard (1 << 20...128 << 20).contains(bytes) else { throw ValidationError("--bytes must be 1048576 to 134217728") }
        guard (10...10_000).contains(files) else { throw ValidationError("--files must be 10 to 10000") }
        guard (1...1_000).contains(calls) else { throw ValidationError("--calls must be 1 to 1000") }
        guard (1...4).contains(ways.count), Set(ways).count == ways.count, ways.allSatisfy((0...500).contains) else {
            throw ValidationError("--ways must be one to four different numbers of 0 to 500")
        }
    }

    func run() async throws {
        try ClientKernel.check()
        try BenchNetwork.enter()
        let isJSON = output.json
        if !isJSON {
            if let note = Bench.buildNote { Terminal.error(note) }
            Terminal.line("\(Machine.processor).")
        }
        // What is written again stays in the node's packs until they are swept; the client's memory is a file in /dev/shm.
        let room = UInt64(bytes) * UInt64(rounds + 8) * 4 + 1 << 30
        let figures = try await Interruptible.run("bench nfs") { [self] _ in
            try await BenchDirectory.run("bench nfs", in: scratch, needs: room) { directory in
                try await telling("bench nfs") { try await measure(in: directory) }
            }
        }
        if isJSON { Show.json { figures.write(to: &$0) } } else { figures.show() }
    }

    private func measure(in directory: BenchDirectory) async throws -> NFSFigures {
        let others = OtherWork()
        var figures = NFSFigures(
            disk: directory.disk, note: directory.note, rounds: rounds, bytes: bytes, files: files, calls: calls, polls: !withoutPolling)
        if parts.contains(.servers) {
            figures.obstacle = try Ganesha.prepare(in: directory.path + "/ganesha")
            figures.servers = try await compareServers(in: directory.path, hasGanesha: figures.obstacle == nil)
        }
        if parts.contains(.distances) {
            figures.distances = try await DistanceBench(ways: ways.sorted(), count: calls, bytes: bytes).run(in: directory.path)
        }
        if parts.contains(.failover) { figures.outages = try await FailoverBench().run(in: directory.path) }
        // The servers' and the client's own work is in it too.
        figures.cores = others.cores()
        return figures
    }

    private func compareServers(in folder: String, hasGanesha: Bool) async throws -> [ServerComparison.Row] {
        try await BenchCluster.run(in: folder + "/near", BenchCluster.Layout(nodesPerRegion: 1, polls: !withoutPolling)) { cluster in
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
