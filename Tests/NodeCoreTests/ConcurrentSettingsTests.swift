import FileAPI
import Namespace
import NodeCore
import Primitives
import Testing

@Suite struct ConcurrentSettingsTests {
    /// Each node reads the settings before any of the changes is applied.
    @Test func concurrentChangesOfQuotaAndRetentionAreAllKept() throws {
        let cluster = TestCluster([.init(name: "us", nodes: 3)], roundTrip: { _, _ in 1 }, seed: 6)
        try #require(cluster.settle())
        let volume = try cluster.create(.volume, "v", region: "us", on: 0)
        cluster.run(for: .seconds(3))
        let sessions = try (0..<3).map { try cluster.open(volume, on: $0) }
        let changes: [FileOperation] = [
            .configureQuota(QuotaChange(bytes: 5_000)), .configureQuota(QuotaChange(files: 9)),
            .configureRetention(RetentionChange(versions: 7, ageSeconds: 600)),
        ]
        cluster.syncTime = { _ in .milliseconds(50) }
        let deadline = cluster.now + .seconds(30)
        for node in 0..<3 {
            _ = cluster.begin(on: node) { .operation($0, sessions[node], changes[node], payload: nil, deadline: deadline) }
        }
        cluster.run(for: .seconds(5))
        for host in cluster.hosts {
            let settings = try #require(host.state.namespace(of: volume)?.settings)
            #expect(settings.maximumBytes == 5_000 && settings.maximumInodes == 10)
            #expect(settings.versionsKept == 7 && settings.versionAgeKept == 600_000_000_000)
        }
    }
}
