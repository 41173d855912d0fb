import ArgumentParser
import Benchmarks

/// `atoll bench chunks`: what chunking, hashing, compressing and storing cost.
struct BenchChunks: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "chunks", abstract: "Benchmark the chunk store against a sequential baseline.",
        discussion: """
            Uses two inputs: incompressible random bytes, and machine code (this program, or --input). Each round chunks, hashes and \
            compresses the input on one thread (the baseline), ingests it durably into a new store, ingests it again, and writes it to a \
            plain file. The baseline compresses every new chunk in full; the store tries a sample first and skips incompressible data.

            Results are medians, with the minimum and maximum. "Per core" means per second of CPU time, summed over all threads.
            """)

    @Option(help: "Size of each input in bytes, held in memory: 1 MiB to 4 GiB (default 256 MiB).")
    var bytes = 256 << 20

    @Option(help: "File or directory to use as input instead of this program.")
    var input: String?

    @Option(help: "Number of rounds after one warm-up round, 1 to 100.")
    var rounds = 5

    @Option(help: "Directory for temporary files (default: TMPDIR, else /var/tmp).")
    var scratch: String?

    @OptionGroup var output: OutputOptions

    func validate() throws {
        guard (BenchInput.minimumBytes...4 << 30).contains(bytes) else { throw ValidationError("--bytes must be 1048576 to 4294967296") }
        guard (1...100).contains(rounds) else { throw ValidationError("--rounds must be 1 to 100") }
    }

    func run() async throws { try await ChunkSuite.run(bytes: bytes, input: input, rounds: rounds, scratch: scratch, json: output.json) }
}
