import Catalog
import FileAPI
import NodeCore
import Placement
import Primitives
import Testing

@Suite struct ZoneTests {
    private static func zone(_ node: NodeID) -> String { "z\((node.rawValue - 1) / 2)" }

    @Test func plansAndCopiesUseDistinctZonesAndStayPut() throws {
        let region = RegionID("us")
        let table = RegionTable(nodes: (1...6).map { .init(id: NodeID($0), region: region, zone: Self.zone(NodeID($0))) })
        var policy = ReplicationPolicy.volume
        policy.replicasPerRegion = 5
        for number: UInt64 in 1...200 {
            let plan = try ReplicaPlanner(group: GroupID(number), purpose: .volume, policy: policy, table: table).plan(home: region)
            #expect(Set(plan.voters.map { Self.zone($0.node) }).count == 3)
            #expect(
                try ReplicaPlanner(group: GroupID(number), purpose: .volume, policy: policy, table: table, keeping: plan).plan(home: nil)
                    == plan)
            let targets = ChunkPlacement(plan: plan, policy: policy, table: table).targets(of: SHA256.hash([UInt8(number)]), in: region)
            #expect(Set(targets.map(Self.zone)).count == 2)
        }
    }

    @Test(arguments: [FilesystemKind.volume, .nfs]) func existingDataMovesWhenNodesNameZones(kind: FilesystemKind) throws {
        let cluster = TestCluster([.init(name: "us", nodes: 6)], roundTrip: ClusterTests.roundTrip, seed: 2, grace: .seconds(300))
        try #require(cluster.settle())
        let id = try cluster.create(kind, "f", region: "us", on: 0)
        cluster.run(for: .seconds(10))
        let first = try #require(cluster.configuration(of: id)).voters.map { Int($0.rawValue) - 1 }
        let session = try cluster.open(id, on: first[0])
        let files = (1...20).map { ClusterDriver.bytes(9_000, seed: $0) }
        for (index, bytes) in files.enumerated() { try cluster.put(bytes, as: "f\(index)", session, on: first[0]) }
        if kind == .volume { _ = try cluster.commit(session, on: first[0]) }

        // All present voters turn out to share a zone.
        func zone(_ node: Int) -> String { first.contains(node) ? "a" : "z\(node)" }
        for node in cluster.hosts.indices {
            cluster.hosts[node].introduction = cluster.hosts[node].introduction?.inZone(zone(node))
            cluster.fail(node)
            cluster.run(for: .seconds(1))
            cluster.restart(node)
            cluster.run(for: .seconds(20))
        }
        #expect(cluster.run(for: .seconds(300)) { cluster.isSettled })
        for group in [id, nil] {
            #expect(Set(try #require(cluster.configuration(of: group)).voters.map { zone(Int($0.rawValue) - 1) }).count == 3)
        }
        for bytes in files {
            #expect(Set(cluster.hosts.indices.filter { cluster.hosts[$0].chunks[SHA256.hash(bytes)] != nil }.map(zone)).count >= 2)
        }
    }
}
