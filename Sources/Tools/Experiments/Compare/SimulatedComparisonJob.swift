import Comparison
import Console
import Foundation
import LocalCluster
import Primitives
import Reports
import SettingsFiles
import Workloads

/// `atoll compare --simulated`: checks the settings, runs one comparison, a sweep or the advisor, and writes the report.
package struct SimulatedComparisonJob: Sendable {
    private let job: ComparisonJob
    private let seed: UInt64
    private let nodesPerRegion: Int
    /// Comma-separated regions of the map.
    package var regions: String?
    /// The path of a report with measured call costs.
    package var costs: String?
    /// The parameter to vary, as `NAME=VALUE,…`.
    package var sweep: String?
    /// Whether to recommend a volume layout.
    package var advise = false
    /// The advisor's clients, as `REGION=COUNT,…`.
    package var clients: String?
    /// The size of each commit of the advisor's clients, such as `4KiB`.
    package var writeSize: String?

    package init(_ job: ComparisonJob, seed: UInt64, nodesPerRegion: Int) {
        self.job = job
        self.seed = seed
        self.nodesPerRegion = nodesPerRegion
    }

    package func run() async throws {
        let progress = job.output.progress
        defer { progress.clear() }
        let (comparison, map) = try await simulation()
        // A sweep checks each of its points instead.
        if sweep == nil, let excess = DataLimits.excess(in: comparison) { throw CommandFailure.usage("compare", "", excess) }
        let work: @Sendable () async throws -> ComparisonReport
        if let text = sweep {
            let run = try job.sweep(text, of: comparison, map: map, hasRegions: regions != nil)
            work = { try await run.run { progress.show($0) } }
        } else if advise {
            let run = AdviceRun(comparison, clients: try mix(in: comparison.world.map, of: map))
            work = { try await run.run { progress.show($0) } }
        } else {
            work = { try await comparison.run { progress.show($0) } }
        }
        try makeReportDirectory(job.output.folder, for: "compare")
        let (result, signal) = await ComparisonJob.interruptible("partial results follow", work)
        let miss = try job.output.write(try ComparisonJob.unwrap(result, signal), isInterrupted: signal != nil)
        if let signal { throw StopRequest.exitCode(signal) }
        if let miss { throw miss }
    }

    /// What is to be simulated, all of it checked.
    private func simulation() async throws -> (SimulatedComparison, RegionMap) {
        let (workloads, whole) = try await job.workloads.settings { try SettingsLibrary.map(job.map ?? "aws", warn: RegionMapFile.warn) }
        let recorded = workloads.compactMap(\.trace).last
        let traceHome = RegionChoice.home(of: recorded, moves: job.workloads.regionMoves)
        var usual = RegionChoice.regions(of: whole, for: recorded, home: traceHome)
        if let primary = job.primary, whole.fileOrder != nil, !usual.contains(primary) { usual.append(primary) }
        let names = try self.names(in: whole, default: usual)
        let home = job.primary ?? RegionChoice.primary(among: names, home: traceHome)
        try Self.require(home, in: whole, "--primary")
        guard names.contains(home) else {
            throw CommandFailure.usage(
                "compare", "--primary \(home)", "is not among the simulated regions \(names.joined(separator: ", "))",
                hint: "name it in --regions")
        }
        if regions == nil, sweep?.hasPrefix("regions=") != true, whole.fileOrder != nil, names.count < whole.regions.count {
            Terminal.error(
                "using \(names.count) of the map's \(whole.regions.count) regions (\(names.joined(separator: ", "))); choose with --regions"
            )
        }
        let costs = try table()
        let restricted = try ComparisonJob.unwrap(Result { try whole.restricted(to: names) })
        let placed = try job.workloads.placed(workloads, in: restricted.regions.map(\.id.name), home: home)
        var options = ComparisonOptions(workloads: placed, map: restricted, primary: RegionID(home), nonce: seed)
        if let input = job.input {
            guard LocalFiles.exists(input) else { throw CommandFailure.usage("compare", "--input \(input)", "no such directory") }
            options.inputs = try ComparisonJob.unwrap(Result { try workloads.map { try InputFinder(folder: input).inputs(for: $0) } })
        }
        let nodes: [RegionID] = restricted.regions.flatMap { [RegionID](repeating: $0.id, count: nodesPerRegion) }
        options.faults = try job.checkedFaults(map: restricted, nodes: nodes)
        options.measuresReplication = !advise
        ComparisonJob.describe(&options)
        var world = SimulatedWorld.Options(map: restricted, seed: seed, costs: costs, version: Release.number)
        for region in restricted.regions { world.nodesPerRegion[region.id] = nodesPerRegion }
        world.modelsMounts = !job.usesModelledClient && !advise
        return (SimulatedComparison(options: options, world: world), whole)
    }

    /// The regions that are simulated, of a map.
    private func names(in map: RegionMap, default usual: [String]) throws -> [String] {
        guard let regions else { return usual }
        let names = regions.split(separator: ",", omittingEmptySubsequences: false).map { $0.trimmingCharacters(in: .whitespaces) }
        guard names.count <= 32 else { throw CommandFailure.usage("compare", "--regions", "at most 32 regions") }
        guard Set(names).count == names.count else { throw CommandFailure.usage("compare", "--regions", "duplicate region") }
        for name in names { try Self.require(name, in: map, "--regions") }
        return names
    }

    @discardableResult
    private static func require(_ name: String, in map: RegionMap, _ option: String) throws -> RegionID {
        do {
            return try map.region(named: name)
        } catch {
            throw CommandFailure.usage("compare", option, error.description)
        }
    }

    /// Who is where; all of them among the simulated regions.
    private func mix(in map: RegionMap, of whole: RegionMap) throws -> ClientMix {
        let bytes = try writeBytes()
        guard let clients else { return ClientMix(map.regions.map { .init(region: $0.id, count: 1) }, writeBytes: bytes) }
        var entries: [ClientMix.Entry] = []
        for word in clients.split(separator: ",", omittingEmptySubsequences: false) {
            let halves = word.split(separator: "=", omittingEmptySubsequences: false).map { $0.trimmingCharacters(in: .whitespaces) }
            guard halves.count == 2, let count = Int(halves[1]), (1...1_000_000).contains(count) else {
                throw CommandFailure.usage(
                    "compare", "--clients \(word)", "expected REGION=COUNT", hint: "for example us-east-1=20,eu-west-1=5")
            }
            let region = try Self.require(halves[0], in: whole, "--clients")
            guard map.contains(region) else {
                throw CommandFailure.usage(
                    "compare", "--clients \(word)",
                    "is not among the simulated regions \(map.regions.map(\.id.name).joined(separator: ", "))",
                    hint: "name it in --regions")
            }
            guard !entries.contains(where: { $0.region == region }) else {
                throw CommandFailure.usage("compare", "--clients \(word)", "duplicate region")
            }
            entries.append(.init(region: region, count: count))
        }
        return ClientMix(entries, writeBytes: bytes)
    }

    private func writeBytes() throws -> UInt64 {
        let text = writeSize ?? "4KiB"
        do {
            return try SettingsNode(.scalar(text), file: "--write-size", line: 1, path: "").bytes(in: ClientMix.writeBytesRange)
        } catch {
            throw CommandFailure.usage("compare", "--write-size \(text)", "give 1 to 16MiB, such as 4KiB or 1MiB")
        }
    }

    private func table() throws -> WorkloadCosts {
        guard let path = costs else { return .standard }
        let data: Data
        do {
            data = try Data(InputText.read(path, sizeMax: 256 << 20).utf8)
        } catch {
            throw CommandFailure.usage("compare", "--costs \(path)", error.reason, hint: error.hint)
        }
        guard let report = try? ComparisonReport(json: data), let costs = report.costs, costs.isSound, !costs.entries.isEmpty else {
            throw CommandFailure.usage(
                "compare", "--costs \(path)", "not a report with measured call costs",
                hint: "give the report.json of `atoll compare --both`")
        }
        return costs
    }
}
