import Catalog
import Primitives
import Testing

@testable import NodeCore

/// A volume's votes follow the round-trip times between regions.
@Suite struct VoterDistanceTests {
    private final class Map {
        var fromHome = ["ohio": 12, "eu": 70, "ap": 150]
        func roundTrip(_ a: String, _ b: String) -> Int { a == "us" ? fromHome[b]! : b == "us" ? fromHome[a]! : 200 }
    }

    @Test func votesMoveToClearlyNearerRegionsOnly() throws {
        let map = Map()
        let cluster = TestCluster(["us", "ohio", "eu", "ap"].map { .init(name: $0, nodes: 1) }, roundTrip: map.roundTrip, seed: 1)
        #expect(cluster.settle())
        // Created without measurements, as in a cluster's first second.
        let volume = try cluster.create(.volume, "data", region: "us", on: 0)
        func voters() -> [String] { cluster.catalog.filesystems[volume]?.plan.voterRegions.map(\.name) ?? [] }
        #expect(cluster.run(for: .seconds(60)) { voters() == ["eu", "ohio", "us"] && cluster.isSettled }, "\(voters())")

        map.fromHome["ap"] = 62
        #expect(!cluster.run(for: .seconds(150)) { voters() != ["eu", "ohio", "us"] }, "a tenth nearer moved a vote")

        map.fromHome["eu"] = 200
        #expect(cluster.run(for: .seconds(150)) { voters() == ["ap", "ohio", "us"] && cluster.isSettled }, "\(voters())")
        #expect(cluster.configuration(of: volume)?.voters.sorted() == [1, 2, 4].map { NodeID($0) })
    }
}
