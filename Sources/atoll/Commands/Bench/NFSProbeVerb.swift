import ArgumentParser
import Benchmarks

/// `atoll bench nfs-probe`: what `bench nfs` runs in its client's kernel.
struct NFSProbeVerb: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "nfs-probe", abstract: "Run a workload in a mount for `bench nfs`.", shouldDisplay: false)

    @Argument(help: "Workload to run.") var measure: NFSMeasure
    @Argument(help: "Directories to run in; several take turns.") var directories: [String]
    @Option(help: "Number of operations.") var count = 1
    @Option(help: "File size in bytes.") var bytes = 0
    @Option(help: "Random seed.") var seed: UInt64 = 1

    func run() throws { try NFSProbe.report(measure, in: directories, count: count, bytes: bytes, seed: seed) }
}

extension NFSMeasure: ExpressibleByArgument {}
