import Console
import Experiments
import Foundation
import MountHost
import Primitives
import Simulation

/// What `check mount` was asked for.
package struct MountTrial: Sendable {
    package enum Kind: String, CaseIterable, Sendable {
        case nfs, volume
        /// A name of its own: both kinds share one catalog.
        var name: String { "tried-\(rawValue)" }
    }

    let seed: UInt64
    let operations: Int
    let processes: Int
    let parallel: Int
    let kinds: [Kind]
    /// Seconds between faults.
    let faults: Double?

    package init(seed: UInt64, operations: Int, processes: Int, parallel: Int, kinds: [Kind], faults: Double?) {
        self.seed = seed
        self.operations = operations
        self.processes = processes
        self.parallel = parallel
        self.kinds = kinds
        self.faults = faults
    }

    /// Checks `directory` against the model, or checks close-to-open consistency between it and `second`.
    package func run(in directory: String, and second: String?) async throws {
        let (first, second) = (LocalFiles.absolute(directory), second.map { LocalFiles.absolute($0) })
        try await Interruptible.run("check mount") { stop in
            if let second { return try await run(between: first, and: second, stop: stop) }
            try tell(first, try await histories(first, stop).run(), repeats: first)
        }
    }

    /// Checks mounts of a temporary cluster, which is created below `scratch`.
    package func runOnTemporaryCluster(scratch: String?) async throws {
        try MountPoint.requireFUSE()
        try await BenchDirectory.run("check mount", in: scratch, needs: 4 << 30) { try await run(inMountsBelow: $0.path, stop: $1) }
    }

    /// A round is a rewrite, a read and an append: about ten system calls.
    private func run(between first: String, and second: String, stop: StopFlag) async throws {
        try await CloseToOpenCheck(first, second, seed: seed, rounds: max(1, operations / 10), stop: stop).run()
    }

    private func run(inMountsBelow folder: String, stop: StopFlag) async throws {
        let layout =
            faults == nil
            ? BenchCluster.Layout(nodesPerRegion: 1)
            : BenchCluster.Layout(regions: [MountFaults.home, BenchCluster.region], nodesPerRegion: 2)
        try await BenchCluster.run(in: folder + "/cluster", layout) { cluster in
            for kind in kinds { try await run(kind, cluster, "\(folder)/\(kind.rawValue)", stop) }
        }
    }

    private func histories(_ place: String, _ stop: StopFlag) -> HistoryRun {
        HistoryRun(
            in: place, seed: seed, operations: operations, processes: processes, parallel: parallel, shrinks: faults == nil, stop: stop)
    }

    private func run(_ kind: Kind, _ cluster: BenchCluster, _ place: String, _ stop: StopFlag) async throws {
        try await cluster.make(kind == .nfs ? .nfs : .volume, kind.name)
        let (outcome, broken) = try await BenchedMount.run(
            "\(kind.rawValue)/\(kind.name)", of: cluster, region: BenchCluster.region, at: place
        ) { mount in
            let breaker = faults.map { seconds in
                Task { try await MountFaults(cluster: cluster, mount: mount.point, seconds: seconds).run() }
            }
            let result: Result<HistoryRun.Outcome, any Error>
            do { result = .success(try await histories(mount.path, stop).run()) } catch { result = .failure(error) }
            breaker?.cancel()
            let broken = try await breaker?.value ?? 0
            return (try result.get(), broken)
        }
        try tell("a \(kind == .nfs ? "network file system" : "volume")", outcome, faults: broken, repeats: "--kind \(kind.rawValue)")
        if kind == .nfs, faults == nil { try await runBetweenMounts(of: "nfs/\(kind.name)", cluster, place, stop) }
    }

    private func runBetweenMounts(of source: String, _ cluster: BenchCluster, _ place: String, _ stop: StopFlag) async throws {
        try await BenchedMount.run(source, of: cluster, region: BenchCluster.region, at: place + "-a") { first in
            try await BenchedMount.run(source, of: cluster, region: BenchCluster.region, at: place + "-b") { second in
                try await run(between: first.path, and: second.path, stop: stop)
            }
        }
    }

    private func tell(_ place: String, _ outcome: HistoryRun.Outcome, faults: Int = 0, repeats: String) throws {
        if Terminal.errorIsTerminal { Terminal.errorPart("\r\u{1b}[K") }
        if let failure = outcome.failure {
            Terminal.line("\(place): \(failure)")
            throw CommandFailure(
                "check mount", place, "it differs from the model",
                hint:
                    "reproduce: atoll check mount --seed \(failure.seed) --operations \(HistoryRun.length) --processes \(processes) --parallel 1 "
                    + repeats)
        }
        let broken = faults > 0 ? ", with \(faults) \(faults == 1 ? "fault" : "faults") injected" : ""
        Terminal.line(
            "\(place): \(outcome.calls) operations in \(outcome.histories) histories, \(outcome.speed), all matching the model\(broken)")
    }
}
