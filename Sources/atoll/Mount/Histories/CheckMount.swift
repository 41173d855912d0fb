import ArgumentParser
import Foundation
import Primitives
import Simulation

/// `atoll check mount`: random operations in mounts, held against a model of POSIX.
struct CheckMount: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "mount", abstract: "Try random operations of several processes in mounts, against a model of POSIX.",
        discussion: """
            Reads, writes, appends, truncations, shared mappings, holes, links, renames, attributes, and files that are removed while they are \
            open, in histories of 200 calls from a seed. Each answer is compared, and in the end of a history all that is there. Without a \
            directory a cluster of one node is started, and both kinds of file system are tried in mounts of it; with --faults it has two \
            regions of two nodes. What differs from the model is made as short as can be, and told with the command that repeats it.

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
        parsing: .unconditional, help: "The seed of the first history, 0 to 2^63-1; the next ones have the next.", transform: Seed.parse)
    var seed: UInt64 = 1
    @Option(help: "How many operations in each kind, 1 to 1,000,000,000.")
    var operations = 20_000
    @Option(help: "Processes that take turns in a history, 1 to 16.")
    var processes = 2
    @Option(help: "Histories at the same time, each with a directory and processes of its own, 1 to 64.")
    var parallel = 8
    @Option(help: "One kind only: nfs or volume.")
    var kind: Kind?
    @Option(
        help: ArgumentHelp(
            "Break something under the mount this often, and mend it: nodes are killed, the link to the file system's region is cut.",
            valueName: "seconds"))
    var faults: Double?
    @Option(help: "Where the cluster's directory goes (default: TMPDIR, else /var/tmp).")
    var scratch: String?
    @Argument(help: "Try this directory: a mount, or that of another file system.")
    var directory: String?
    @Argument(help: "A second mount of the same network file system: check close-to-open consistency between the two.")
    var secondDirectory: String?

    func validate() throws {
        guard (1...1_000_000_000).contains(operations) else { throw ValidationError("--operations must be 1 to 1000000000") }
        guard (1...16).contains(processes) else { throw ValidationError("--processes must be 1 to 16") }
        guard (1...64).contains(parallel) else { throw ValidationError("--parallel must be 1 to 64") }
        guard directory == nil || (kind == nil && faults == nil && scratch == nil) else {
            throw ValidationError("--kind, --faults and --scratch are for the cluster that is started where no directory is named")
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
                    "repeat it: atoll check mount --seed \(failure.seed) --operations \(HistoryRun.length) --processes \(processes) --parallel 1 "
                    + repeats)
        }
        let broken = faults > 0 ? ", with \(faults) \(faults == 1 ? "fault" : "faults") underneath" : ""
        Terminal.line(
            "\(place): \(outcome.calls) operations in \(outcome.histories) histories, \(outcome.speed), as the model has them\(broken)")
    }
}
