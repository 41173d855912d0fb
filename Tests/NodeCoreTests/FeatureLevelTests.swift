import Catalog
import FileAPI
import Namespace
import NodeCore
import Primitives
import Testing

/// The cluster's feature level follows the levels that nodes declare in the catalog.
@Suite struct FeatureLevelTests {
    private static let next = FeatureLevel(FeatureLevel.newest.rawValue + 1)

    private func start() throws -> TestCluster {
        let regions: [TestCluster.Region] = [.init(name: "us", nodes: 1), .init(name: "eu", nodes: 1), .init(name: "ap", nodes: 1)]
        let cluster = TestCluster(regions, roundTrip: ClusterTests.roundTrip, seed: 6, grace: .seconds(300))
        try #require(cluster.settle())
        return cluster
    }

    /// Restarts a node with a version that supports `level`.
    private func install(_ level: FeatureLevel, on node: Int, _ cluster: TestCluster) {
        let host = cluster.hosts[node]
        host.introduction = host.introduction?.declaring(level)
        cluster.fail(node)
        cluster.run(for: .seconds(1))
        cluster.restart(node)
        cluster.run(for: .seconds(30))
    }

    private func isRefused(_ node: Int, _ cluster: TestCluster) -> Bool {
        cluster.hosts[node].faults.contains { $0.contains("feature level") }
    }

    @Test func theLevelRisesWithTheLastNodeAndKeepsOlderNodesOut() throws {
        let cluster = try start()
        #expect(cluster.catalog.featureLevel == FeatureLevel.newest)
        install(Self.next, on: 0, cluster)
        install(Self.next, on: 1, cluster)
        // A node that is down still counts, and until the level has risen a node may be downgraded.
        cluster.fail(2)
        cluster.run(for: .seconds(60))
        #expect(cluster.catalog.featureLevel == FeatureLevel.newest)
        cluster.restart(2)
        install(FeatureLevel.newest, on: 1, cluster)
        #expect(!isRefused(1, cluster))
        install(Self.next, on: 2, cluster)
        #expect(cluster.catalog.featureLevel == FeatureLevel.newest)
        install(Self.next, on: 1, cluster)
        #expect(cluster.catalog.featureLevel == Self.next)
        let restored = try CatalogState(xdr: cluster.catalog.xdrBytes)
        #expect(restored.featureLevel == Self.next)

        let joiner = cluster.join("us")
        install(FeatureLevel.newest, on: 2, cluster)
        #expect(isRefused(joiner, cluster))
        #expect(isRefused(2, cluster))
        #expect(cluster.catalog.nodes.count == 3)
        #expect(cluster.catalog.featureLevel == Self.next)
    }

    /// Gossip has never heard of the older node, which does not make it a new one.
    @Test func removingTheLastOlderNodeEndsTheWait() throws {
        let regions: [TestCluster.Region] = [.init(name: "us", nodes: 1), .init(name: "eu", nodes: 1), .init(name: "ap", nodes: 1)]
        let cluster = TestCluster(regions, roundTrip: ClusterTests.roundTrip, seed: 6, absent: [2], older: [2])
        try #require(cluster.run(for: .seconds(30)) { cluster.catalog.nodes.count == 3 })
        #expect(refusal(cluster)?.cause == "it is waiting for node3 to start with atoll \(Release.number)")
        #expect(cluster.hosts[0].state.outages.isEmpty)
        _ = try cluster.change(.removeNode(NodeID(3), force: true), on: 0).get()
        #expect(cluster.catalog.featureLevel == FeatureLevel.newest)
        _ = try cluster.open(try cluster.create(.volume, "v", region: "us", on: 0), on: 0)
    }

    @Test func belowTheFloorRequestsNameTheNodesToUpgrade() throws {
        let cluster = TestCluster([.init(name: "us", nodes: 3)], roundTrip: { _, _ in 1 }, seed: 5, grace: .seconds(300), older: [1, 2])
        try #require(cluster.settle())
        let opening = #expect(throws: FileFailure.self) { try cluster.open(FilesystemID(kind: .volume, high: 1, low: 2), on: 0) }
        for failure in [opening, refusal(cluster)] {
            #expect(failure?.code == .unavailable && failure?.cause.contains("for node2, node3 to start") == true)
        }
        install(.newest, on: 1, cluster)
        #expect(refusal(cluster)?.cause.contains("for node3 to start") == true)
        install(.floor, on: 2, cluster)
        let session = try cluster.open(try cluster.create(.volume, "v", region: "us", on: 0), on: 0)
        try cluster.put([1], as: "file", session, on: 0)
        #expect(try cluster.commit(session, on: 0).version == VersionID(1))
    }

    private func refusal(_ cluster: TestCluster) -> FileFailure? {
        #expect(throws: FileFailure.self) { try cluster.create(.volume, "v", region: "us", on: 0) }
    }

    /// The first release declares no level. Its records have all its features, and are stored as it stored them.
    @Test func anUndeclaredLevelIsThatOfTheFirstRelease() {
        let endpoints = [NodeEndpoint(key: "peer", host: "h", port: 1)]
        let released = NodeIntroduction(region: RegionID("us"), name: "n", endpoints: endpoints, weight: 1)
        #expect(released.featureLevel == FeatureLevel(4))
        #expect(released.declaring(.baseline).xdrBytes == released.xdrBytes)
    }
}
