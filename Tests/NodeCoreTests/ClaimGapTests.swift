import Catalog
import Consensus
import FileAPI
import Namespace
import Primitives
import Testing

@testable import NodeCore

/// The numbers of exclusive writers' claims across a recovery.
@Suite struct ClaimGapTests {
    @Test func aRebuildSkipsClaimsUnlessItsCommandPredatesThat() throws {
        let cluster = TestCluster([.init(name: "a", nodes: 3)], roundTrip: { _, _ in 1 }, seed: 2, grace: .seconds(3_000))
        try #require(cluster.settle())
        let volume = try cluster.create(.volume, "v", region: "a", on: 0)
        try #require(cluster.run(for: .seconds(60)) { cluster.isSettled })

        var replayed = try #require(cluster.hosts[0].state.machine(of: volume)?.files)
        var adopted: [ChunkReference] = []
        let old = FilesCommand(stamp: nil, at: WallTime(nanoseconds: 0), body: .rebuilt(isClone: false, skipsClaims: false))
        _ = try replayed.apply(old.xdrBytes, index: 1_000, adopting: &adopted)
        #expect(replayed.namespace.writers.lastClaim == 0)

        for node in 1...2 { cluster.fail(node) }
        cluster.run(for: .seconds(10))
        cluster.handle(.recovery(.fence([NodeID(2), NodeID(3)])), on: 0)
        for item in RecoveryPlan([cluster.hosts[0].state.recoveryReport]).items {
            cluster.handle(.recovery(.rebuild(item.group, item.order)), on: 0)
        }
        #expect(cluster.run(for: .seconds(10)) { cluster.hosts[0].state.namespace(of: volume)?.writers.lastClaim == 1_000_000 })
    }
}
