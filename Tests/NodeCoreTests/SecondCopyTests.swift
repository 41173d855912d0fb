import Catalog
import FileAPI
import Primitives
import Testing

@testable import NodeCore

/// With fewer than three regions, one region can be a majority by itself. A commit must still survive the loss of a node.
@Suite struct SecondCopyTests {
    private static let oneRegion = [TestCluster.Region(name: "us", nodes: 3)]
    private static let twoRegions = oneRegion + [TestCluster.Region(name: "eu", nodes: 1)]

    private func volume(in regions: [TestCluster.Region], policy: ReplicationPolicy? = nil) throws -> (TestCluster, SessionID) {
        let cluster = TestCluster(regions, roundTrip: ClusterTests.roundTrip, seed: 5)
        try #require(cluster.settle())
        let session = try cluster.open(try cluster.create(.volume, "v", region: "us", on: 0, policy: policy), on: 0)
        cluster.run(for: .seconds(30))
        return (cluster, session)
    }

    /// Enough files that each node is the only other target of some chunk.
    private func write(_ cluster: TestCluster, _ session: SessionID) throws {
        for number in 0..<12 as Range<UInt64> {
            try cluster.put(ClusterDriver.bytes(8_000, seed: number), as: "f\(number)", session, on: 0)
        }
    }

    @Test(arguments: [1, 2], [1, 2])
    func aCommitWaitsForASecondCopyWhenATargetIsDown(regions: Int, down: Int) throws {
        let (cluster, session) = try volume(in: regions == 1 ? Self.oneRegion : Self.twoRegions)
        cluster.fail(down)
        try write(cluster, session)
        _ = try cluster.commit(session, on: 0)
        let written = cluster.hosts[0].chunks.keys
        #expect(written.count >= 12)
        let survivors = cluster.hosts.dropFirst().filter(\.isUp)
        #expect(written.allSatisfy { chunk in survivors.contains { $0.chunks[chunk] != nil } })
    }

    @Test func oneCopyPerRegionCommitsWhileTheOtherRegionIsDown() throws {
        var policy = ReplicationPolicy.volume
        policy.copiesPerRegion = 1
        let (cluster, session) = try volume(in: Self.twoRegions, policy: policy)
        cluster.fail(3)
        try write(cluster, session)
        #expect(try cluster.commit(session, on: 0).changes == 12)
    }

    @Test func aCloneReplacesATargetThatIsDown() throws {
        let (cluster, session) = try volume(in: Self.oneRegion)
        try write(cluster, session)
        _ = try cluster.commit(session, on: 0)
        var options = FilesystemOptions()
        options.origin = try #require(cluster.hosts[0].state.node.sessions[session]).filesystem
        let clone = try cluster.create(.volume, "clone", region: "us", on: 0, options: options)
        cluster.run(for: .seconds(10))
        let leaders = [cluster.leader(of: options.origin), cluster.leader(of: clone)]
        cluster.fail(leaders.contains(1) ? 2 : 1)
        _ = try cluster.perform(.clone(into: clone, version: nil), session, on: 0, limit: .seconds(600))
        let copy = try cluster.open(clone, on: 0)
        #expect(try cluster.openFile("f11", .read, copy, on: 0).attributes.size == 8_000)
    }

    @Test func aSingleNodeCommitsWithOneCopy() throws {
        let (cluster, session) = try volume(in: [TestCluster.Region(name: "us", nodes: 1)])
        try write(cluster, session)
        #expect(try cluster.commit(session, on: 0).changes == 12)
    }
}
