import Comparison
import Console
import Foundation
import LocalCluster
import Primitives
import Reports
import SettingsFiles
import Workloads

/// `atoll compare --writes`: checks the load, chooses the cluster's regions, and writes the monthly bill.
package struct BillJob: Sendable {
    private let job: ComparisonJob
    private let writes: String
    private let reads: String?
    /// Comma-separated regions of the map.
    package var regions: String?
    /// Nil takes one node for each zone.
    package var nodesPerRegion: Int?
    package var zones: Int?
    package var fileSize: String?
    /// How long each write is kept. Nil if the next one replaces it.
    package var keptSeconds: UInt64?
    /// US dollars per GiB-month.
    package var storagePrice: Double?
    package var keptVersions: Int?

    package init(_ job: ComparisonJob, writes: String, reads: String?) {
        self.job = job
        self.writes = writes
        self.reads = reads
    }

    package func run() async throws {
        let progress = job.output.progress
        defer { progress.clear() }
        let (run, options) = try plan()
        try makeReportDirectory(job.output.folder, for: "compare")
        let (result, signal) = await ComparisonJob.interruptible("no bill is written") {
            try await run.report(describedBy: options) { progress.show($0) }
        }
        try job.output.write(try ComparisonJob.unwrap(result, signal))
    }

    private func plan() throws -> (BillRun, ComparisonOptions) {
        let keptHours: Double? = keptSeconds.map { Double($0) / 3_600 }
        let load = try usage("") { try MonthlyLoad(writes: writes, reads: reads, fileSize: fileSize, keptHours: keptHours) }
        let whole = try usage("") { try SettingsLibrary.map(job.map ?? "aws", warn: RegionMapFile.warn) }
        let named =
            load.writes.map { ("--writes", $0.region) } + load.reads.map { ("--reads", $0.region) }
            + (job.primary.map { [("--primary", $0)] } ?? [])
        let given = try regions.map { try regionNames(in: $0, of: whole) }
        var names = given ?? []
        for (option, name) in named where !names.contains(name) {
            _ = try usage(option) { try whole.region(named: name) }
            guard given == nil else {
                throw CommandFailure.usage("compare", option, "\(name) is not among the simulated regions", hint: "name it in --regions")
            }
            names.append(name)
        }
        let home = RegionID(job.primary ?? load.mainWriter)
        let added = given == nil ? Self.completion(of: names, nearestTo: home, in: whole) : []
        let map = try usage("") { try whole.restricted(to: names + added) }
        var world = SimulatedWorld.Options(map: map, seed: 1, costs: .standard, version: Release.number)
        for region in map.regions { world.nodesPerRegion[region.id] = nodesPerRegion ?? zones ?? 1 }
        world.modelsMounts = true
        var run = BillRun(load, world: world)
        (run.primary, run.addedRegions, run.storagePrice) = (job.primary, added, storagePrice)
        run.zoneCount = zones
        run.keptVersions = keptVersions ?? run.keptVersions
        var options = ComparisonOptions(workloads: [], map: map, primary: home, nonce: world.seed)
        ComparisonJob.describe(&options)
        return (run, options)
    }

    private func regionNames(in list: String, of map: RegionMap) throws -> [String] {
        let names = list.split(separator: ",", omittingEmptySubsequences: false).map { $0.trimmingCharacters(in: .whitespaces) }
        guard names.count <= 32 else { throw CommandFailure.usage("compare", "--regions", "at most 32 regions") }
        guard Set(names).count == names.count else { throw CommandFailure.usage("compare", "--regions", "duplicate region") }
        for name in names { _ = try usage("--regions") { try map.region(named: name) } }
        return names
    }

    /// The regions nearest to `home` that bring `names` to three, and have links to all of them. None if the map has too few.
    private static func completion(of names: [String], nearestTo home: RegionID, in map: RegionMap) -> [String] {
        let links = map.links.filter { $0.from == home && !names.contains($0.to.name) }
        var added: [String] = []
        for link in links.sorted(by: { ($0.roundTrip, $0.to) < ($1.roundTrip, $1.to) }) where names.count + added.count < 3 {
            if (try? map.restricted(to: names + added + [link.to.name])) != nil { added.append(link.to.name) }
        }
        return names.count + added.count == 3 ? added : []
    }

    /// Reports any error of `body` as a mistake in the command line.
    private func usage<Value>(_ option: String, _ body: () throws -> Value) throws -> Value {
        do {
            return try body()
        } catch {
            throw CommandFailure.usage("compare", option, "\(error)")
        }
    }
}
