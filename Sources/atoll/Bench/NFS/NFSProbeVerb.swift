import APISchema
import ArgumentParser

/// `atoll bench nfs-probe`: what `bench nfs` runs in its client's kernel.
struct NFSProbeVerb: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "nfs-probe", abstract: "Work in a mount for `bench nfs`.", shouldDisplay: false)

    @Argument var measure: NFSMeasure
    @Argument var directories: [String]
    @Option var count = 1
    @Option var bytes = 0
    @Option var seed: UInt64 = 1

    func run() throws {
        let probes = directories.map { NFSProbe(root: $0, count: count, bytes: bytes, seed: seed) }
        let laps = probes.count == 1 ? [try probes[0].run(measure)] : try NFSProbe.inTurns(measure, probes)
        Show.json { $0.object { $0.field("laps", laps) } }
    }
}
