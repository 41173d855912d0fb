import Comparison
import Primitives
import Reports
import SettingsFiles
import Synchronization
import Testing
import Workloads

/// The keys `writers` and `readers` of a workload, and the number of its files.
@Suite struct WorkloadRoleTests {
    private static let both = "{update-record: {cold: 2}, read-latest: {cold: 2}}"

    private func workload(_ keys: String, mix: String = WorkloadRoleTests.both, inputs: String = "records: 12") throws -> Workload {
        try Workload(settings: SettingsFile.parse("{schema: 1, name: w, inputs: {\(inputs)}, mix: \(mix), \(keys)}", name: "w.yaml"))
    }

    private func run(_ keys: String, overlaps: Bool = false) async throws -> ComparisonReport {
        var (options, cluster) = try RunnerTests.options([], folder: "/")
        options.workloads = [try workload(keys)]
        options.concurrentRegions = overlaps
        return try await ComparisonRunner(client: cluster, clock: cluster, options: options) { _ in }.run()
    }

    private func regions(_ report: ComparisonReport, _ kind: String, _ operation: String) -> [String] {
        report.results.filter { $0.kind == kind && $0.operation == operation }.map(\.region).sorted()
    }

    @Test(arguments: [false, true]) func eachRegionRunsItsOwnOperations(overlaps: Bool) async throws {
        let report = try await run("writers: home, readers: [near, ap-northeast-1]", overlaps: overlaps)
        for kind in ["nfs", "volume"] {
            #expect(regions(report, kind, "update-record") == ["us-east-1"])
            #expect(regions(report, kind, "read-latest") == ["ap-northeast-1", "eu-west-1"])
        }
        #expect(report.verdict.passes.count == 3)
        #expect(report.notes.contains { $0.hasPrefix("w: writes ran only in us-east-1; reads ran only in ap-northeast-1 and eu-west-1.") })
    }

    @Test func regionsWithoutARoleHaveNoVerdict() async throws {
        let report = try await run("writers: far, readers: far")
        #expect(report.verdict.passes.map(\.region) == ["ap-northeast-1"])
        #expect(report.crossovers.isEmpty)
        for text in [TerminalReport(report).text(), MarkdownReport(report).text(), HTMLReport(report).text()] {
            #expect(text.contains("update-record"))
        }
    }

    @Test func anUnknownRegionIsRefusedBeforeAnythingRuns() async throws {
        var (options, cluster) = try RunnerTests.options([], folder: "/")
        options.workloads = [try workload("readers: [home, mars]")]
        do {
            _ = try await ComparisonRunner(client: cluster, clock: cluster, options: options) { _ in }.run()
            Issue.record("the run was not refused")
        } catch let error as ComparisonError {
            #expect(error.description.hasPrefix("workload w: readers: unknown region 'mars'; use one of home, near, far, us-east-1"))
        }
        #expect(cluster.state.withLock { $0.next } == 1)
    }

    @Test(arguments: [
        ("writers: []", WorkloadRoleTests.both, "expected at least one region"),
        ("readers: {a: 1}", WorkloadRoleTests.both, "expected text, found a table"),
        ("writers: home", "{read-latest: {cold: 1}}", "the mix has no writes"),
        ("readers: home", "{lock-cycle: {cold: 1}}", "the mix has no reads"),
    ])
    func aKeyWithoutEffectIsRefused(keys: String, mix: String, reason: String) {
        let error = #expect(throws: SettingsError.self) { _ = try workload(keys, mix: mix) }
        #expect(error?.reason == reason)
    }

    @Test func aTreeHasUpToAMillionFiles() throws {
        #expect(try workload("seed: 1", mix: "{stat: {cold: 1}}", inputs: "tree_files: 1000000").inputs.treeFiles == 1_000_000)
        #expect(throws: SettingsError.self) { _ = try workload("seed: 1", mix: "{stat: {cold: 1}}", inputs: "tree_files: 1000001") }
    }
}
