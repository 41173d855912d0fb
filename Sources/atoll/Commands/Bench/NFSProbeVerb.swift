import APISchema
import ArgumentParser

/// `atoll bench nfs-probe`: what `bench nfs` runs in its client's kernel.
struct NFSProbeVerb: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "nfs-probe", abstract: "Run a workload in a mount for `bench nfs`.", shouldDisplay: false)

    @Argument(help: "Workload to run.") var measure: NFSMeasure
    @Argument(help: "Directories to run in; several take turns.") var directories: [String]
    @Option(help: "Number of operations.") var count = 1
    @Option(help: "File size in bytes.") var bytes = 0
    @Option(help: "Random seed.") var seed: UInt64 = 1

    func run() throws {
        let probes = directories.map { NFSProbe(root: $0, count: count, bytes: bytes, seed: seed) }
        let laps = probes.count == 1 ? [try probes[0].run(measure)] : try NFSProbe.inTurns(measure, probes)
        Show.json { $0.object { $0.field("laps", laps) } }
    }
}
