import ArgumentParser
import Benchmarks

/// `atoll bench mount`: what mounts do beside a file system in C, from afar, with trees, and how much memory they take.
struct BenchMount: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "mount", abstract: "Benchmark mounts of both file system kinds against a C passthrough to the local disk.",
        discussion: """
            Requires FUSE. Starts temporary clusters and stops them afterwards.

            On one node, it runs the same measurements in turn on a network file system, a volume and libfuse's passthrough_ll example \
            (compiled with gcc). "Served by the mount" means that the file was first evicted from the kernel's page cache; the mount \
            process or its node still has the data.

            With two regions on the aws map, it measures the first read of a file from the remote region, and a tree of small files that \
            one region creates and the other traverses. "cold" measures link utilization during the first read of a large remote file, \
            at several bandwidths and round-trip times.
            """)

    @Option(parsing: .upToNextOption, help: "Parts to run: local, memory, far, tree, cold (default: all).")
    var parts: [MountBench.Part] = MountBench.Part.allCases
    @Option(help: "Size in bytes of the file to read and write, 1 MiB to 1 GiB (default 32 MiB).")
    var bytes = 32 << 20
    @Option(help: "Number of rounds after one warm-up round, 1 to 100.")
    var rounds = 3
    @Option(help: "Duration of each timed loop in seconds, 0.01 to 60 (default 1).")
    var seconds = 1.0
    @Option(
        help:
            "Bytes per long read in the memory and cross-region parts, 1 MiB to 64 GiB (default 256 MiB; at most 1 GiB for cold)."
    )
    var stream = 256 << 20
    @Option(parsing: .upToNextOption, help: "Link bandwidths for cold: up to four, each 1 to 10000 Mbit/s (default: 100 400).")
    var rates = [100, 400]
    @Option(parsing: .upToNextOption, help: "Round-trip times for cold: up to four, each 1 to 500 ms (default: 20 80).")
    var ways = [20, 80]
    @Option(help: "Number of files in the tree, 10 to 1,000,000.")
    var files = 100
    @Option(help: "Directory for temporary files (default: TMPDIR, else /var/tmp).")
    var scratch: String?
    @OptionGroup var output: OutputOptions

    func validate() throws {
        guard (1 << 20...1 << 30).contains(bytes) else { throw ValidationError("--bytes must be 1048576 to 1073741824") }
        guard (1...100).contains(rounds) else { throw ValidationError("--rounds must be 1 to 100") }
        guard (0.01...60).contains(seconds) else { throw ValidationError("--seconds must be 0.01 to 60") }
        guard (1 << 20...64 << 30).contains(stream) else { throw ValidationError("--stream must be 1048576 to 68719476736") }
        guard (10...1_000_000).contains(files) else { throw ValidationError("--files must be 10 to 1000000") }
        guard (1...4).contains(rates.count), rates.allSatisfy((1...10_000).contains) else {
            throw ValidationError("--rates must be one to four numbers of 1 to 10000")
        }
        guard (1...4).contains(ways.count), ways.allSatisfy((1...500).contains) else {
            throw ValidationError("--ways must be one to four numbers of 1 to 500")
        }
    }

    func run() async throws {
        let bench = MountBench(
            parts: Set(parts), bytes: bytes, rounds: rounds, seconds: seconds, stream: stream, files: files, rates: rates, ways: ways)
        try await bench.run(scratch: scratch, json: output.json)
    }
}

extension MountBench.Part: ExpressibleByArgument {}
