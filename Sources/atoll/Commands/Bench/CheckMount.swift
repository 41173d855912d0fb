import ArgumentParser
import Foundation
import Primitives
import Simulation

/// `atoll check mount`: random operations in mounts, held against a model of POSIX.
struct CheckMount: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "mount", abstract: "Test mounts against a POSIX model with random operations from several processes.",
        discussion: """
            Generates histories of 200 calls from a seed: reads, writes, appends, truncations, shared mappings, holes, links, renames, \
            attribute changes and removal of open files. Compares every result, and the final state of each history, with the model. A \
            failing history is minimized and printed with the command that reproduces it.

            Without a directory, it starts a one-node cluster and tests mounts of both file system kinds. With --faults, the cluster has \
            two regions of two nodes each.

            With two directories, which must be mounts of one network file system, it checks close-to-open consistency instead: the mounts \
            rewrite, read and append in turns while background threads list, stat and follow the files. Without a directory and without \
            --faults, that check follows the histories on the network file system.
            """)

    enum Kind: String, CaseIterable, ExpressibleByArgument, Sendable {
        case nfs, volume
        /// A name of its own: both kinds share one catalog.
        var name: String { "tried-\(rawValue)" }
    }

    @Option(
        parsing: .unconditional, help: "Seed of the first history, 0 to 2^63-1. Later histories use consecutive seeds.",
        transform: Seed.parse)
    var seed: UInt64 = 1
    @Option(help: "Number of operations per file system kind, 1 to 1,000,000,000.")
    var operations = 20_000
    @Option(help: "Number of processes that take turns in each history, 1 to 16.")
    var processes = 2
    @Option(help: "Number of concurrent histories, each with its own directory and processes, 1 to 64.")
    var parallel = 8
    @Option(help: "Test only one file system kind: nfs or volume.")
    var kind: Kind?
    @Option(
        help: ArgumentHelp(
            "Inject and clear a fault at this interval: kill nodes, or cut the link to the file system's region.",
            valueName: "seconds"))
    var faults: Double?
    @Option(help: "Parent directory for the temporary cluster (default: TMPDIR, else /var/tmp).")
    var scratch: String?
    @Argument(help: "Directory to test, in a mount or on any other file system.")
    var directory: String?
    @Argument(help: "A second mount of the same network file system: check close-to-open consistency between the two.")
    var secondDirectory: String?

    func validate() throws {
        guard (1...1_000_000_000).contains(operations) else { throw ValidationError("--operations must be 1 to 1000000000") }
        guard (1...16).contains(processes) else { throw ValidationError("--processes must be 1 to 16") }
        guard (1...64).contains(parallel) else { throw ValidationError("--parallel must be 1 to 64") }
        guard directory == nil || (kind == nil && faults == nil && scratch == nil) else {
            throw ValidationError(
                "--kind, --faults and --scratch apply only to the temporary cluster that starts when no directory is given")
        }
        if let faults, !(0.5...3_600).contains(faults) { throw ValidationError("--faults takes 0.5 to 3600 seconds") }
    }

    func run() async throws {
        let trial = MountTrial(
            seed: seed, operations: operations, processes: processes, parallel: parallel, kinds: kind.map { [$0] } ?? Kind.allCases,
            faults: faults)
        if let directory {
            let place = LocalFiles.absolute(directory)
            if let secondDirectory {
                let second = LocalFiles.absolute(secondDirectory)
                return try await Interruptible.run("check mount") { try await trial.run(between: place, and: second, stop: $0) }
            }
            return try await Interruptible.run("check mount") { try await trial.run(in: place, stop: $0) }
        }
        try MountPoint.requireFUSE()
        try await Interruptible.run("check mount") { [scratch] stop in
            try await BenchDirectory.run("check mount", in: scratch, needs: 4 << 30) { folder in
                try await telling("check mount") { try await trial.run(inMountsBelow: folder.path, stop: stop) }
            }
        }
    }
}

/// What `check mount` was asked for.
struct MountTrial: Sendable {
    let seed: UInt64
    let operations: Int
    let processes: Int
    let parallel: Int
    let kinds: [CheckMount.Kind]
    /// Seconds between faults.
    let faults: Double?

    func run(in directory: String, stop: StopFlag) async throws {
        try tell(directory, try await histories(directory, stop).run(), repeats: directory)
    }

    /// A round is a rewrite, a read and an append: about ten system calls.
    func run(between first: String, and second: String, stop: StopFlag) async throws {
        try await CloseToOpenCheck(first, second, seed: seed, rounds: max(1, operations / 10), stop: stop).run()
    }

    func run(inMountsBelow folder: String, stop: StopFlag) async throws {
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

    private func run(_ kind: CheckMount.Kind, _ cluster: BenchCluster, _ place: String, _ stop: StopFlag) async throws {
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
