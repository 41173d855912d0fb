import ArgumentParser
import Benchmarks

/// `atoll bench raft`: what a durable, replicated change costs with three processes on this machine.
struct BenchRaft: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "raft", abstract: "Benchmark Raft replication across three processes with fsync, against this disk's fdatasync.",
        discussion: """
            Starts a temporary cluster of three nodes in one region on loopback, and stops it afterwards. Runs 1, 64 and 1,000 \
            closed-loop clients: first with requests that bypass the log, then with writes that all three nodes replicate and sync.
            """)

    @Option(help: "Duration of each of the seven loops in seconds, 0.2 to 600.")
    var seconds = 5.0

    @Option(help: "Parent directory for the temporary cluster (default: TMPDIR, else /var/tmp).")
    var scratch: String?

    @OptionGroup var output: OutputOptions

    func validate() throws {
        guard (0.2...600).contains(seconds) else { throw ValidationError("--seconds must be 0.2 to 600") }
    }

    func run() async throws { try await RaftSuite.run(seconds: seconds, scratch: scratch, json: output.json) }
}
