import Comparison
import Primitives
import Reports
import SettingsFiles
import Synchronization
import Testing
import Workloads

/// A workload's results do not depend on the workload before it.
@Suite struct BackgroundTrafficTests {
    private static let slowMap = """
        links:
          - {between: [a, b], rtt_ms: 70, gbps: 0.002}
          - {between: [a, c], rtt_ms: 140}
          - {between: [b, c], rtt_ms: 200}
        """

    /// The time of one pass of `shared-cache` on NFS behind the slow link, and the bytes that it was charged.
    private func sharedCache(after earlier: [Workload]) async throws -> (ms: Double, bytes: Double) {
        let map = try RegionMap(settings: SettingsFile.parse(Self.slowMap, name: "slow.yaml"))
        var cache = try SettingsLibrary.workload("shared-cache")
        cache.repetitions = 1
        let options = ComparisonOptions(workloads: earlier + [cache], map: map, primary: RegionID("a"), nonce: 1)
        let world = SimulatedWorld.Options(map: map, seed: 1, costs: .none, version: "test")
        let report = try await SimulatedComparison(options: options, world: world).run { _ in }
        #expect(!report.notes.contains { $0.contains("background traffic") }, "\(report.notes)")
        let pass = try #require(report.verdict.passes.first { $0.workload == cache.name && $0.region == "b" && $0.cache == "cold" })
        let bytes: UInt64 = report.traffic.filter { $0.workload == cache.name && $0.kind == "nfs" }.reduce(0) { $0 + $1.bytes }
        return (pass.nfsMs, Double(bytes))
    }

    @Test func replicationOverASlowLinkEndsBeforeTheNextWorkload() async throws {
        var saves = Workload(
            name: "saves", title: "", imitates: "", seed: 1, repetitions: 1, inputs: .init(largeFiles: 1, largeFileSize: 8 << 20),
            mix: [.init(operation: .saveCheckpoint, cold: 1, warm: 0)])
        saves.writers = ["home"]
        let alone = try await sharedCache(after: [])
        let second = try await sharedCache(after: [saves])
        #expect(second.ms < alone.ms * 1.5, "\(alone) \(second)")
        #expect(second.bytes < alone.bytes * 1.5, "\(alone) \(second)")
    }

    /// The notes on background traffic, and the run's virtual duration, if volumes lag for the first `lag` of the run.
    private func run(lag: Duration) async throws -> (notes: [String], seconds: Double) {
        var (options, cluster) = try RunnerTests.options(["shared-cache"], map: "toy", folder: "/")
        options.kinds = [.volume]
        cluster.state.withLock { $0.lagsUntil = Instant.zero + lag }
        let report = try await ComparisonRunner(client: cluster, clock: cluster, options: options) { _ in }.run()
        return (report.notes.filter { $0.contains("background traffic") }, report.durationSeconds)
    }

    @Test func theWaitLastsAsLongAsTheLag() async throws {
        let idle = try await run(lag: .zero)
        let lagging = try await run(lag: .seconds(100))
        #expect(idle.notes.isEmpty && lagging.notes.isEmpty)
        #expect((95.0...101.0).contains(lagging.seconds - idle.seconds))
    }

    @Test func anEndlessLagIsReported() async throws {
        let notes = try await run(lag: .seconds(86_400)).notes
        #expect(
            notes == [
                "inputs of shared-cache, volume: background traffic may distort later results, because it continued for 300 s.",
                "shared-cache, volume: background traffic may distort later results, because it continued for 5 s.",
            ])
    }
}
