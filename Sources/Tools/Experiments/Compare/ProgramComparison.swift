import Comparison
import Console
import FUSEMount
import Foundation
import LocalCluster
import Primitives
import Reports
import Workloads

/// Runs the user's command in a real mount of each kind from each region. Every run has a new file system and a new mount.
struct ProgramComparison: Sendable {
    let command: [String]
    /// Each round runs the command once on each kind from each region.
    let rounds: Int
    let cluster: LiveCluster
    let options: ComparisonOptions
    /// The report folder, which receives the command's output.
    let folder: String
    let progress: CompareProgress

    struct Outcome: Sendable {
        let program: ProgramRuns
        let notes: [String]
        let failure: Failure?
        /// What the recorded run did that would behave differently on a volume.
        let migration: MigrationReport
    }

    struct Failure: Sendable {
        let error: CommandFailure
        /// The end of the command's standard error.
        let errors: [String]
    }

    private struct Site: Sendable {
        let filesystem: FilesystemID
        let region: RegionID
        let round: Int
    }

    private static let changes: [RequestName] = [
        .setattr, .mknod, .mkdir, .symlink, .link, .unlink, .rmdir, .rename, .setxattr, .removexattr, .create, .write, .fallocate, .copy,
    ]

    private func log(kind: String, region: String) -> String {
        "\(folder)/\(ProgramRuns.logName(kind: kind, region: region))"
    }

    func run() async throws -> Outcome {
        let scratch = try ProgramMount.makeScratch()
        defer { rmdir(scratch) }
        var sites: [Site] = []
        let result: Result<Outcome, any Error>
        do {
            try await create(&sites)
            result = .success(try await measure(sites, in: scratch))
        } catch {
            result = .failure(error)
        }
        await delete(sites)
        // Requests that are cancelled fail with other errors.
        try Task.checkCancellation()
        return try result.get()
    }

    /// Volumes come first: they would deduplicate against what an earlier run wrote to a network file system, and not the reverse.
    /// The farthest region comes first, because the report leads with it and later runs may deduplicate against it.
    private func create(_ sites: inout [Site]) async throws {
        func distance(_ region: RegionID) -> Duration {
            region == options.primary ? .zero : options.map.roundTrip(options.primary, region) ?? .zero
        }
        let regions = cluster.regions.sorted { (distance($1), $0) < (distance($0), $1) }
        progress.show("preparing the command: creating \(2 * regions.count * rounds) file systems")
        for round in 1...rounds {
            try Task.checkCancellation()
            // In tasks of their own: a cancelled request could create a file system without returning its id.
            let creations = [FilesystemKind.volume, .nfs].flatMap { kind in
                regions.enumerated().map { index, region in
                    let name = "compare-\(kind.word)-\(String(options.nonce, radix: 16))-\((round - 1) * regions.count + index + 1)"
                    return Task {
                        let filesystem = try await cluster.createFilesystem(named: name, kind: kind, primary: options.primary)
                        return Site(filesystem: filesystem, region: region, round: round)
                    }
                }
            }
            for creation in creations { if let site = try? await creation.value { sites.append(site) } }
            for creation in creations { _ = try await creation.value }
        }
    }

    /// A round's copies are made together, so they are equal even if the logs are inside the input directory. Returns the traffic of the
    /// first volume of all, which replicates the input for the others.
    private func fill(_ sites: [Site], in scratch: String, _ meter: inout LinkMeter) async throws -> ProgramRuns.InputTraffic? {
        guard let input = options.inputFolder else { return nil }
        var traffic: ProgramRuns.InputTraffic?
        // Not the node that the measured mount uses, if the region has several.
        let place = try cluster.reversed.place(options.primary)
        for (index, site) in sites.enumerated() {
            progress.show("running the command, round \(site.round) of \(rounds): copying \(input) (\(index + 1) of \(sites.count))")
            let before = site.round == 1 && index == 0 && cluster.hasMetrics ? try await meter.settled() : nil
            try await ProgramMount(cluster: cluster, place: place, filesystem: site.filesystem, path: "\(scratch)/input-\(index)")
                .fill(from: input)
            guard let before else { continue }
            let links = LinkMeter.sent(from: before, to: try await meter.settled())
            traffic = .init(wanBytes: links.reduce(0) { $0 + $1.bytes }, costUsd: LinkMeter.dollars(links, on: options.map))
        }
        return traffic
    }

    private func measure(_ sites: [Site], in scratch: String) async throws -> Outcome {
        var meter = LinkMeter(cluster)
        var runs: [ProgramRuns.Run] = []
        var failure: Failure?
        var inputTraffic: ProgramRuns.InputTraffic?
        var migration = MigrationReport([])
        for (index, site) in sites.enumerated() where failure == nil {
            progress.show("running the command, round \(site.round) of \(rounds)")
            if index == 0 || sites[index - 1].round != site.round {
                inputTraffic = try await fill(sites.filter { $0.round == site.round }, in: scratch, &meter) ?? inputTraffic
            }
            let place = "on the \(site.filesystem.kind.noun) from \(site.region)"
            progress.show("running the command, round \(site.round) of \(rounds): \(place)")
            let mount = ProgramMount(
                cluster: cluster, place: try cluster.place(site.region), filesystem: site.filesystem, path: "\(scratch)/run-\(index)")
            // On both kinds, so that both bear the cost. The later run, on the network file system, replaces the volume's findings.
            let recording = site.round == 1 && site.region == sites[0].region ? ProgramRecording(path: mount.path + ".jsonl") : nil
            defer { recording?.remove() }
            let (run, errors) = try await mount.with(recording?.mountOptions ?? []) {
                try await measure(in: mount, round: site.round, &meter)
            }
            if let recording { migration = recording.findings(exitCode: run.exitCode) }
            runs.append(run)
            guard run.exitCode != 0 else { continue }
            let hint = "its output is in \(log(kind: run.kind, region: run.region))"
            failure = Failure(
                error: CommandFailure("compare", command[0], "the command failed \(place) with exit code \(run.exitCode)", hint: hint),
                errors: errors)
        }
        var notes = [
            "Each run of the command has a new file system and a new mount. Mounting and copying the input are not timed. Times are "
                + "those of the median run, and bytes and cost those of the first.",
            "Volumes deduplicate chunks across the cluster. If the command writes the same large files in every run, only the first "
                + "volume run (from \(sites[0].region)) pays for replicating them.",
            "The first run on each kind from \(sites[0].region) is recorded for the migration check, and its time includes that.",
        ]
        if meter.wasBusy { notes.append("The links between regions did not become idle, so the command's bytes and cost are approximate.") }
        var program = ProgramRuns(command: command, input: options.inputFolder, repeatedRuns: runs)
        program.inputReplication = inputTraffic
        return Outcome(program: program, notes: notes, failure: failure, migration: migration)
    }

    /// Also returns the last lines of the command's standard error.
    private func measure(in mount: ProgramMount, round: Int, _ meter: inout LinkMeter) async throws -> (ProgramRuns.Run, [String]) {
        let (kind, region) = (mount.filesystem.kind.word, mount.place.region)
        // The previous run has waited for idle links, unless inputs were copied since.
        let linksBefore = options.inputFolder == nil ? try await cluster.linkBytes() : try await meter.settled()
        try await mount.enter()
        let before = try mount.statistics()
        let (exit, errors) = try await execute(in: mount, round: round)
        let used = try mount.statistics()
        func count(_ names: [RequestName]) -> UInt64 { names.reduce(0) { $0 + used.of($1).requests - before.of($1).requests } }
        let commit = count(Self.changes) > 0 ? try await mount.commit() : .zero
        let totals = try mount.statistics().all - before.all
        var links = LinkMeter.sent(from: linksBefore, to: try await meter.settled())
        if !cluster.hasMetrics { links = [LinkBytes(from: options.primary, to: region, bytes: totals.wideAreaBytes)] }
        var run = ProgramRuns.Run(
            kind: kind, region: region.name, wallMs: (exit.elapsed + commit).inMilliseconds, commitMs: commit.inMilliseconds,
            waitMs: Double(totals.wideAreaMicroseconds) / 1_000, wanBytes: links.reduce(0) { $0 + $1.bytes },
            costUsd: LinkMeter.dollars(links, on: options.map), exitCode: exit.code)
        run.use = ProgramRuns.Use(
            requests: count(RequestName.allCases) - count([.getattr, .getxattr, .statfs, .readahead, .writebehind]),
            mountMs: Double(totals.microseconds) / 1_000, locks: count([.setlk, .flock]), lockFiles: used.lockFiles,
            appends: used.appends)
        return (run, errors)
    }

    /// The log gets the command's standard output, and then its standard error.
    private func execute(in mount: ProgramMount, round: Int) async throws -> (SupervisedProcess.Exit, [String]) {
        let (kind, region) = (mount.filesystem.kind.word, mount.place.region.name)
        let log = log(kind: kind, region: region)
        let errors = log + ".stderr"
        var environment = ProcessInfo.processInfo.environment
        (environment["ATOLL_COMPARE_RUN"], environment["ATOLL_COMPARE_ROUND"]) = ("\(kind)-\(region)", "\(round)")
        defer { unlink(errors) }
        let result: Result<SupervisedProcess.Exit, any Error>
        do {
            result = .success(try await SupervisedProcess.run(command, in: mount.path, environment: environment, log: log, errors: errors))
        } catch { result = .failure(error) }
        let (input, output) = (FileHandle(forReadingAtPath: errors), FileHandle(forWritingAtPath: log))
        try output?.seekToEnd()
        while let data = try input?.read(upToCount: 1 << 20), !data.isEmpty { try output?.write(contentsOf: data) }
        let exit = try result.get()
        // The shell's codes for a command that it cannot find or execute.
        guard exit.code != 126, exit.code != 127 else {
            throw CommandFailure(
                "compare", command[0], "cannot run the command: \(ProgramMount.lastLine(errors))",
                hint: "it runs inside the mount, so use an absolute path or a file from --input")
        }
        return (exit, NodeLauncher.lastLines(errors, 20))
    }

    /// In tasks of their own, so that an interrupted run cleans up too.
    private func delete(_ sites: [Site]) async {
        guard !options.keep else { return }
        let deletions = sites.map { site in
            Task {
                do { try await cluster.deleteFilesystem(site.filesystem) } catch {
                    progress.show("warning: cannot delete \(site.filesystem): \(error)")
                }
            }
        }
        for deletion in deletions { await deletion.value }
    }
}
