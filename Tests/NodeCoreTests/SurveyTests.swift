import Catalog
import FileAPI
import Namespace
import NodeCore
import Primitives
import Testing

/// A volume on five nodes of one region. Two of them have content, but no replica.
@Suite struct SurveyTests {
    private let cluster = TestCluster(
        [.init(name: "us", nodes: 5)], roundTrip: ClusterTests.roundTrip, seed: 4, grace: .seconds(3_000),
        settings: { $0.upkeep.interval = .seconds(360_000) })
    private let files = (0..<40).map { ClusterDriver.bytes(9_000, seed: UInt64($0 + 1)) }
    private let volume: FilesystemID
    private let replicas: [Int]
    private let others: [Int]

    init() throws {
        let cluster = cluster
        try #require(cluster.settle())
        let volume = try cluster.create(.volume, "v", region: "us", on: 0)
        try #require(cluster.run(for: .seconds(60)) { cluster.isSettled })
        self.volume = volume
        replicas = (0..<5).filter { cluster.hosts[$0].state.namespace(of: volume) != nil }
        others = (0..<5).filter { cluster.hosts[$0].state.namespace(of: volume) == nil }
        let session = try cluster.open(volume, on: replicas[0])
        for (index, bytes) in files.enumerated() { try cluster.put(bytes, as: "f\(index)", session, on: replicas[0]) }
        _ = try cluster.commit(session, on: replicas[0])
        cluster.run(for: .seconds(10))
        // The writer's surplus copies.
        let writer = cluster.hosts[replicas[0]]
        writer.chunks = writer.chunks.filter { writer.state.holders(of: $0.key, in: volume).contains(writer.id) }
    }

    /// What the leader reports by itself, after long enough.
    private func report() -> ContentHealth? {
        cluster.run(for: .seconds(30))
        return cluster.hosts.filter(\.isUp).flatMap(\.state.contentAtRisk).first
    }

    private func requestSurvey() throws {
        let group = try #require(cluster.catalog.filesystems[volume]).group
        cluster.handle(.chunks(.survey(group)), on: try #require(cluster.leader(of: volume)))
    }

    @Test func contentOnNodesThatAreDownIsUnreachableUntilTheyReturn() throws {
        #expect(report() == nil)
        let stranded = files.map { SHA256.hash($0) }.count { id in replicas.allSatisfy { cluster.hosts[$0].chunks[id] == nil } }
        try #require(stranded > 0)
        cluster.fail(others[0])
        #expect(report()?.state == .singleCopy)
        cluster.fail(others[1])
        let found = try #require(report())
        #expect(found.state == .unreachable && found.unreachableFiles == stranded && found.silentNodes.count == 2)
        #expect(found.gaps == [ContentHealth.Gap(region: RegionID("us"), bytes: 9_000 * UInt64(stranded))])
        #expect(cluster.hosts.allSatisfy { $0.contentLost.isEmpty })
        for node in others { cluster.restart(node) }
        #expect(report() == nil)
    }

    @Test func aCopyAwayFromItsTargetsCounts() throws {
        let id = SHA256.hash(files[0])
        let stranger = try #require(cluster.hosts.first { $0.chunks[id] == nil })
        for host in cluster.hosts { host.chunks[id] = host === stranger ? files[0] : nil }
        try requestSurvey()
        let found = try #require(report())
        #expect(found.state == .singleCopy && found.soleHolders == [cluster.catalog.nodes[stranger.id]?.name])
    }

    /// Nothing else would begin a survey of an idle volume within the hour.
    @Test func corruptionOnANodeWithoutAReplicaBeginsASurvey() throws {
        #expect(report() == nil)
        let id = try #require(files.map { SHA256.hash($0) }.first { cluster.hosts[others[0]].chunks[$0] != nil })
        for host in cluster.hosts { host.chunks[id] = nil }
        #expect(report() == nil)
        cluster.handle(.chunks(.decayed), on: others[0])
        #expect(report()?.state == .lost)
    }

    @Test func aLossInAnOlderVersionIsReportedUntilThatIsPruned() throws {
        let (id, session) = (SHA256.hash(files[0]), try cluster.open(volume, on: replicas[0]))
        _ = try cluster.perform(.remove(path: FilePath("f0")!, recursive: false), session, on: replicas[0])
        _ = try cluster.commit(session, on: replicas[0])
        for host in cluster.hosts { host.chunks[id] = nil }
        #expect(report()?.condition == "lost content in older versions")
        #expect(cluster.hosts[replicas[0]].state.namespace(of: volume)?.versions(referringTo: [id]) == [VersionID(1)])
        _ = try cluster.perform(.prune(.keep(1)), session, on: replicas[0])
        #expect(report() == nil)
    }

    @Test func aChunkThatIsPrunedDuringASurveyIsNotLost() throws {
        let (id, session) = (SHA256.hash(files[0]), try cluster.open(volume, on: replicas[0]))
        _ = try cluster.perform(.remove(path: FilePath("f0")!, recursive: false), session, on: replicas[0])
        _ = try cluster.commit(session, on: replicas[0])
        for node in others { cluster.pause(node) }
        try requestSurvey()
        _ = try cluster.perform(.prune(.keep(1)), session, on: replicas[0])
        for host in cluster.hosts { host.chunks[id] = nil }
        for node in others { cluster.resume(node) }
        #expect(report() == nil && cluster.hosts.allSatisfy { $0.contentLost.isEmpty })
    }
}
