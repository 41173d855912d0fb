import Comparison
import Console
import FUSEMount
import Foundation
import Primitives
import Reports
import Workloads

/// Runs the user's command in a real mount of each kind from each region. Every run has a new file system and a new mount.
struct ProgramComparison: Sendable {
    let command: [String]
    let cluster: LiveCluster
    let options: ComparisonOptions
    /// The report folder, which receives the command's output.
    let folder: String
    let progress: CompareProgress

    struct Outcome: Sendable {
        let program: ProgramRuns
        let notes: [String]
    }

    private struct Site: Sendable {
        let filesystem: FilesystemID
        let region: RegionID
    }

    static func log(in folder: String, kind: String, region: String) -> String {
        "\(folder)/command-\(kind)-\(region.replacing("/", with: "_")).log"
    }

    func run() async throws -> Outcome {
        let scratch = FileManager.default.temporaryDirectory.path + "/atoll-compare-\(UInt64.random(in: 0 ... .max))"
        guard mkdir(scratch, 0o700) == 0 else { throw LocalFiles.failure("compare", scratch) }
        defer { rmdir(scratch) }
        var sites: [Site] = []
        let result: Result<Outcome, any Error>
        do {
            try await create(&sites)
            try await fill(sites, in: scratch)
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
        progress.show("creating \(2 * regions.count) file systems for the command")
        for kind in [FilesystemKind.volume, .nfs] {
            for (index, region) in regions.enumerated() {
                try Task.checkCancellation()
                let name = "compare-\(kind.word)-\(String(options.nonce, radix: 16))-\(index + 1)"
                // In its own task: a cancelled request could create a file system without returning its id.
                let creation = Task { try await cluster.createFilesystem(named: name, kind: kind, primary: options.primary) }
                sites.append(Site(filesystem: try await creation.value, region: region))
            }
        }
    }

    /// All copies are made before the first run, whose log may be inside the input directory.
    private func fill(_ sites: [Site], in scratch: String) async throws {
        guard let input = options.inputFolder else { return }
        // Not the node that the measured mount uses, if the region has several.
        let place = try cluster.reversed.place(options.primary)
        for (index, site) in sites.enumerated() {
            progress.show("copying \(input) (\(index + 1) of \(sites.count))")
            try await ProgramMount(cluster: cluster, place: place, filesystem: site.filesystem, path: "\(scratch)/input-\(index)")
                .fill(from: input)
        }
    }

    private func measure(_ sites: [Site], in scratch: String) async throws -> Outcome {
        var meter = LinkMeter(cluster)
        var runs: [ProgramRuns.Run] = []
        for (index, site) in sites.enumerated() {
            progress.show("running the command on the \(site.filesystem.kind.noun) from \(site.region) (\(index + 1) of \(sites.count))")
            let mount = ProgramMount(
                cluster: cluster, place: try cluster.place(site.region), filesystem: site.filesystem, path: "\(scratch)/run-\(index)")
            runs.append(try await mount.with { try await measure(in: mount, &meter) })
        }
        var notes = [
            "Each run of the command has a new file system and a new mount. Mounting and copying the input are not timed. Each figure "
                + "is from one run.",
            "Volumes deduplicate chunks across the cluster. If the command writes the same large files in every run, only the first "
                + "volume run (from \(sites[0].region)) pays for replicating them.",
        ]
        if meter.wasBusy { notes.append("The links between regions did not become idle, so the command's bytes and cost are approximate.") }
        return Outcome(program: ProgramRuns(command: command, input: options.inputFolder, runs: runs), notes: notes)
    }

    private func measure(in mount: ProgramMount, _ meter: inout LinkMeter) async throws -> ProgramRuns.Run {
        let (kind, region) = (mount.filesystem.kind.word, mount.place.region)
        let log = Self.log(in: folder, kind: kind, region: region.name)
        var environment = ProcessInfo.processInfo.environment
        environment["ATOLL_COMPARE_RUN"] = "\(kind)-\(region)"
        let linksBefore = try await meter.settled()
        let before = try mount.totals()
        let exit = try await SupervisedProcess.run(command, in: mount.path, environment: environment, log: log)
        // The shell's codes for a command that it cannot find or execute.
        guard exit.code != 126, exit.code != 127 else {
            throw CommandFailure(
                "compare", command[0], "cannot run the command: \(ProgramMount.lastLine(log))",
                hint: "it runs inside the mount, so use an absolute path or a file from --input")
        }
        let commit = try await mount.commit()
        let totals = try mount.totals() - before
        var links = LinkMeter.sent(from: linksBefore, to: try await meter.settled())
        if !cluster.hasMetrics { links = [LinkBytes(from: options.primary, to: region, bytes: totals.wideAreaBytes)] }
        return ProgramRuns.Run(
            kind: kind, region: region.name, wallMs: (exit.elapsed + commit).inMilliseconds, commitMs: commit.inMilliseconds,
            waitMs: Double(totals.wideAreaMicroseconds ?? 0) / 1_000, wanBytes: links.reduce(0) { $0 + $1.bytes },
            costUsd: LinkMeter.dollars(links, on: options.map), exitCode: exit.code)
    }

    /// In its own task, so that an interrupted run cleans up too.
    private func delete(_ sites: [Site]) async {
        guard !options.keep else { return }
        await Task {
            for site in sites {
                do { try await cluster.deleteFilesystem(site.filesystem) } catch {
                    progress.show("warning: cannot delete \(site.filesystem): \(error)")
                }
            }
        }.value
    }
}
