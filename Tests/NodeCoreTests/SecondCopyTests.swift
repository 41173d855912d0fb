import FileAPI
import Primitives
import Testing

@testable import NodeCore

/// With fewer than three regions, the home region is a majority by itself. A commit must still survive the loss of a node.
@Suite struct SecondCopyTests {
    private static let oneRegion = [TestCluster.Region(name: "us", nodes: 3)]
    private static let twoRegions = oneRegion + [TestCluster.Region(name: "eu", nodes: 1)]

    private func volume(in regions: [TestCluster.Region]) throws -> (TestCluster, SessionID) {
        let cluster = TestCluster(regions, roundTrip: ClusterTests.roundTrip, seed: 5)
        try #require(cluster.settle())
        let session = try cluster.open(try cluster.create(.volume, "v", region: "us", on: 0), on: 0)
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

    @Test func aSingleNodeCommitsWithOneCopy() throws {
        let (cluster, session) = try volume(in: [TestCluster.Region(name: "us", nodes: 1)])
        try write(cluster, session)
        #expect(try cluster.commit(session, on: 0).changes == 12)
    }
}
