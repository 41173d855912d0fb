import Comparison
import Primitives
import Reports
import SettingsFiles
import Testing
import Workloads

/// The simulator's mount. The counts are those that `atoll mount --access-log` shows for the same system calls.
@Suite struct MountModelTests {
    private func simulate(_ workload: Workload, map: String, _ regions: [String], mounts: Bool = true) async throws -> ComparisonReport {
        let map = try SettingsLibrary.map(map).restricted(to: regions)
        var options = ComparisonOptions(workloads: [workload], map: map, primary: RegionID(regions[0]), nonce: 1)
        options.measuresReplication = true
        var world = SimulatedWorld.Options(map: map, seed: 1, costs: .none, version: "test")
        world.modelsMounts = mounts
        let report = try await SimulatedComparison(options: options, world: world).run { _ in }
        #expect(report.results.allSatisfy { $0.errors == 0 }, "\(report.notes)")
        return report
    }

    @Test func roundTripsOfSmallOperations() async throws {
        let trips: [(WorkloadOperation, Double)] = [(.createWriteClose, 3), (.rename, 2), (.remove, 1), (.readLatest, 2), (.lockCycle, 2)]
        let mix = trips.map { Workload.Mix(operation: $0.0, cold: 7, warm: 0) }
        let workload = Workload(name: "w", title: "", imitates: "", seed: 1, repetitions: 1, inputs: .init(records: 14), mix: mix)
        let report = try await simulate(workload, map: "toy", ["north", "east"])
        for (operation, count) in trips {
            let row = try #require(report.row("w", "nfs", "east", operation.rawValue, "cold"))
            #expect(row.wanRoundTripsMedian == count && row.client == .modelledMount, "\(row)")
        }
    }

    @Test func remoteWritesAreAboutAsFastAsRemoteReads() async throws {
        var workload = try SettingsLibrary.workload("checkpoint")
        (workload.repetitions, workload.inputs.largeFiles) = (1, 1)
        let report = try await simulate(workload, map: "aws", ["us-east-1", "ap-northeast-1"])
        func rate(_ operation: WorkloadOperation) throws -> Double {
            try #require(report.row("checkpoint", "nfs", "ap-northeast-1", operation.rawValue, "cold")?.mibPerS)
        }
        #expect(try rate(.saveCheckpoint) >= 0.7 * rate(.resume))
    }

    @Test func readaheadFillsTheLinkAndBothKindsSendANewFileToItsReaders() async throws {
        var workload = try SettingsLibrary.workload("dataset")
        (workload.repetitions, workload.inputs.largeFiles) = (1, 1)
        let regions = ["us-east-1", "eu-west-1", "ap-northeast-1"]
        func rate(_ report: ComparisonReport) throws -> Double {
            try #require(report.row("dataset", "nfs", regions[2], "read-1MiB-sequential", "cold")?.mibPerS)
        }
        let (mounted, plain) = (
            try await simulate(workload, map: "aws", regions), try await simulate(workload, map: "aws", regions, mounts: false)
        )
        #expect(try rate(mounted) > 5 * rate(plain))
        let rows = try #require(mounted.replication)
        #expect(rows.map(\.storedBytes) == [32 << 20, 96 << 20] && rows.map { ($0.wanBytes ?? 0) >> 20 } == [64, 64])
        for row in rows {
            // Content cannot reach Tokyo in less than the 73 ms of one way.
            let times = try regions.map { region in try #require(row.readable.first { $0.region == region }).ms }
            #expect(times == times.sorted() && times[2] >= times[0] + 73, "\(row)")
        }
    }
}
