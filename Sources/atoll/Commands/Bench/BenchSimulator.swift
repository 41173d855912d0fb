import ArgumentParser
import Benchmarks
import Experiments

/// `atoll bench simulator`: how fast clusters run under virtual time on this machine, beside what is aimed at.
struct BenchSimulator: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "simulator",
        abstract: "Benchmark the simulator on one core, with full clusters and with 1,000 gossip-only nodes.",
        discussion: "The three default scenarios take minutes in a debug build.")
    @Argument(help: "Scenarios to run.") var scenarios = ["idle-5x3", "steady-5", "gossip-1000"]
    @Option(parsing: .unconditional, help: "Random seed, 0 to 2^63-1.", transform: Seed.parse) var seed: UInt64 = 1
    @OptionGroup var output: OutputOptions

    func run() async throws { try await SimulatorSuite.run(scenarios: scenarios, seed: seed, json: output.json) }
}
