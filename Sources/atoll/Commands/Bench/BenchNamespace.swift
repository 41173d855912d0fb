import ArgumentParser
import Benchmarks

/// `atoll bench namespace`: what the state machine of one file system does alone, without log, network or disk.
struct BenchNamespace: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "namespace", abstract: "Benchmark one file system's state machine in isolation, on one core.",
        discussion: """
            Creates a tree of --files files, 100 per directory, then writes, renames and removes each file. Each operation is one log \
            command, applied as on a replica. Before the removals, it changes the tree once and recomputes the digest of the whole tree. \
            Results are medians of five rounds, with the minimum and maximum.
            """)

    @Option(help: "Number of files in the tree, 1,000 to 10,000,000.") var files = 100_000
    @OptionGroup var output: OutputOptions

    func validate() throws {
        guard (1_000...10_000_000).contains(files) else { throw ValidationError("--files must be 1000 to 10000000") }
    }

    func run() async throws { try await NamespaceSuite.run(files: files, json: output.json) }
}
