import Catalog
import NodeCore
import Primitives
import Testing

/// Five nodes, of which the first two have drained.
@Suite struct DrainTests {
    private let cluster = TestCluster([.init(name: "a", nodes: 5)], roundTrip: { _, _ in 20 }, seed: 4, grace: .seconds(3_000))
    private let share: FilesystemID

    init() throws {
        let cluster = self.cluster
        try #require(cluster.settle())
        share = try cluster.create(.nfs, "s", region: "a", on: 0)
        try #require(cluster.run(for: .seconds(60)) { cluster.isSettled })
        for node in [NodeID(1), NodeID(2)] { _ = try cluster.change(.drainNode(node), on: 0).get() }
        try #require(cluster.run(for: .seconds(120)) { cluster.catalog.isDrained(NodeID(1)) && cluster.catalog.isDrained(NodeID(2)) })
    }

    @Test func aDrainedNodeStaysDrainedWhileOtherGroupsMove() throws {
        let record = try #require(cluster.catalog.filesystems[share])
        _ = try cluster.change(.changePlacement(record.group, record.plan, expectedRevision: record.planRevision), on: 0).get()
        try #require(!cluster.isSettled)
        #expect(try CatalogState(xdr: cluster.catalog.xdrBytes).isDrained(NodeID(1)))
        // The first removal changes the set of nodes, which unsettles every group again.
        for node in [NodeID(2), NodeID(1)] { _ = try cluster.change(.removeNode(node, force: false), on: 2).get() }
    }

    @Test func aForcedRemovalReopensTheDrain() throws {
        _ = try cluster.change(.removeNode(NodeID(5), force: true), on: 0).get()
        #expect(!cluster.catalog.isDrained(NodeID(1)))
    }

    @Test func aSecondDrainStartsOver() throws {
        _ = try cluster.change(.resumeNode(NodeID(1)), on: 0).get()
        _ = try cluster.change(.drainNode(NodeID(1)), on: 0).get()
        #expect(!cluster.catalog.isDrained(NodeID(1)))
    }
}
