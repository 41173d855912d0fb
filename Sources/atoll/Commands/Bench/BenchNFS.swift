import ArgumentParser
import Benchmarks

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

    @Option(parsing: .upToNextOption, help: "Parts to run: servers, distances, failover (default: all).")
    var parts: [NFSBench.Part] = NFSBench.Part.allCases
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
        let bench = NFSBench(
            parts: Set(parts), rounds: rounds, bytes: bytes, files: files, calls: calls, roundTripMilliseconds: ways,
            polls: !withoutPolling)
        try await bench.run(scratch: scratch, json: output.json)
    }
}

extension NFSBench.Part: ExpressibleByArgument {}
