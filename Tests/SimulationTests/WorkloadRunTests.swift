import Comparison
import Foundation
import Primitives
import Reports
import SettingsFiles
import Simulation
import Testing
import Workloads

/// Workloads in the simulated world: repeatable, and as distant as the map says.
@Suite struct WorkloadRunTests {
    static let regions = ["us-east-1", "eu-west-1", "ap-northeast-1"]

    static func small(_ name: String) throws -> Workload {
        var workload = try SettingsLibrary.workload(name)
        workload.inputs.largeFileSize = 2 << 20
        workload.inputs.largeFiles = min(workload.inputs.largeFiles, 6)
        workload.inputs.checkpointSize = 1 << 20
        workload.inputs.treeFiles = min(workload.inputs.treeFiles, 150)
        return workload
    }

    static func report(_ names: [String], seed: UInt64 = 1, costs: WorkloadCosts = .none) async throws -> ComparisonReport {
        let map = try SettingsLibrary.map("aws").restricted(to: regions)
        let workloads = try names.map(small)
        var options = ComparisonOptions(workloads: workloads, map: map, primary: RegionID(regions[0]), nonce: seed)
        options.inputs = workloads.map { .made(for: $0) }
        // Ignored under virtual time.
        options.budget = .seconds(10)
        options.world = "simulated"
        let world = SimulatedWorld(.init(map: map, seed: seed, costs: costs, version: "test"))
        return try await ComparisonRunner(client: world, clock: world, cells: world, options: options) { _ in }.run()
    }

    @Test func everyWorkloadRunsOnBothKinds() async throws {
        let report = try await Self.report(BuiltinFile.workloads.map(\.name))
        if let out = ProcessInfo.processInfo.environment["ATOLL_REPORT_OUT"] {
            _ = try ReportFolder(path: out).write(report)
            try TerminalReport(report).text().write(toFile: out + "/report.txt", atomically: true, encoding: .utf8)
        }
        // A commit that is refused because another was first is what contention is; whoever is far away may never be first.
        let calm = report.results.filter { !($0.kind == "volume" && ["try-commit", "contended-update"].contains($0.operation)) }
        #expect(calm.allSatisfy { $0.errors == 0 } && report.results.allSatisfy { $0.world == "simulated" })
        for workload in report.workloads {
            for line in workload.mix {
                for (kind, meaning) in [("nfs", line.nfs), ("volume", line.volume)] where meaning != nil {
                    for region in Self.regions {
                        let row = report.row(workload.name, kind, region, line.operation, "cold")
                        #expect((row?.samples ?? 0) >= 3, "\(workload.name) \(kind) \(region) \(line.operation)")
                    }
                }
            }
        }
        for row in report.results {
            guard let operation = WorkloadOperation(rawValue: row.operation), !operation.isPreparation else { continue }
            #expect(row.samples >= operation.samplesRequired, "\(row.workload) \(row.kind) \(row.region) \(row.operation) \(row.cache)")
        }
        #expect(!report.notes.contains { $0.contains("cut short") || $0.contains("ended early") }, "\(report.notes)")
        // OPEN, WRITE with COMMIT, and CLOSE, as on Linux.
        #expect(report.row("small-files", "nfs", "ap-northeast-1", "create-write-close", "cold")?.wanRoundTripsMedian == 3)
        // From afar a network file system's operation takes its count of round trips and what it takes at home.
        let checks = report.roundTripChecks
        #expect(checks.count > 5)
        let off = checks.filter { !$0.agrees }
        #expect(off.isEmpty, "\(off)")
        // What a volume reads is there: no wait for another region.
        for row in report.results where row.kind == "volume" {
            guard ["stat", "list", "open-read-close", "read-1MiB-sequential", "read-4KiB-random"].contains(row.operation) else { continue }
            #expect(row.wanRoundTrips == 0, "\(row.workload) \(row.region) \(row.operation) \(row.cache)")
        }
        // A second version moves what is new of it, not the whole: three edits in some eight chunks.
        let saved = report.dedup.filter { $0.kind == "volume" }.compactMap(\.saved)
        #expect(saved.count == 3 && saved.allSatisfy { $0 > 0.25 }, "\(saved)")
    }

    /// A lock that a volume refuses is a call to a node like others, and takes its time.
    @Test func refusalsTakeTheirTime() async throws {
        let report = try await Self.report(["lock-contention"], costs: .standard)
        let refused = report.results.filter { $0.operation == "lock-refused" }
        let look = Double(WorkloadCosts.standard.cost(.volume, .stat, units: 0).inNanoseconds) / 1e6
        #expect(refused.count == 3 && refused.allSatisfy { ($0.p50Ms ?? 0) >= look }, "\(refused.map(\.p50Ms)) ms, a look \(look) ms")
    }

    @Test func theSameSeedGivesTheSameRows() async throws {
        let first = try await Self.report(["shared-cache", "revision"], seed: 7)
        let second = try await Self.report(["shared-cache", "revision"], seed: 7)
        #expect(first.results == second.results)
        #expect(first.traffic == second.traffic)
        let other = try await Self.report(["shared-cache", "revision"], seed: 8)
        #expect(first.results != other.results)
    }
}
