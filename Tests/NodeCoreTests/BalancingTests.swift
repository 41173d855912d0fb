import Catalog
import FileAPI
import NodeCore
import Primitives
import Testing

/// A fourth node joins three that hold eight network file systems of 90,000 bytes each, and a volume in the trash.
@Suite struct BalancingTests {
    private static let capacity: UInt64 = 1_000_000

    private func start(bytesPerSecond: UInt64 = 32 << 20) throws -> (cluster: TestCluster, shares: [FilesystemID], joiner: Int) {
        let cluster = TestCluster([.init(name: "a", nodes: 3)], roundTrip: { _, _ in 1 }, seed: 4, grace: .seconds(3_000)) {
            $0.upkeep.repairBytesPerSecond = bytesPerSecond
        }
        try #require(cluster.settle())
        let shares = try (0..<8).map { try cluster.create(.nfs, "s\($0)", region: "a", on: 0) }
        for (number, share) in shares.enumerated() {
            try cluster.put(ClusterDriver.bytes(90_000, seed: UInt64(number)), as: "f", try cluster.open(share, on: 0), on: 0)
        }
        let deleted = try cluster.create(.volume, "v", region: "a", on: 0)
        try #require(cluster.run(for: .seconds(30)) { cluster.isSettled })
        _ = try cluster.change(.trashFilesystem(deleted), on: 0).get()
        return (cluster, shares, cluster.join("a"))
    }

    private func storedBytes(_ node: Int, _ cluster: TestCluster) -> UInt64 {
        cluster.hosts[node].chunks.values.reduce(0) { $0 + UInt64($1.count) }
    }

    /// Reports the joiner's disk once a second, with `free` bytes less what it has stored.
    private func run(_ seconds: Int, free: UInt64, at joiner: Int, _ cluster: TestCluster) {
        for _ in 0..<seconds {
            cluster.post(.disk(capacity: Self.capacity, free: free - min(free, storedBytes(joiner, cluster))), to: joiner, after: .zero)
            cluster.run(for: .seconds(1))
        }
    }

    private func revisions(_ shares: [FilesystemID], _ cluster: TestCluster) -> [UInt64] {
        shares.compactMap { cluster.catalog.filesystems[$0]?.planRevision }
    }

    /// Moves must leave 150,000 bytes free, so the disk takes two file systems, or none.
    @Test(arguments: [0, 2]) func onlyWhatFitsIsMoved(fitting: Int) throws {
        let (cluster, shares, joiner) = try start()
        let free = 180_000 + UInt64(fitting) * 90_000
        run(150, free: free, at: joiner, cluster)
        let moved = shares.count { cluster.catalog.filesystems[$0]?.plan.isVoter(cluster.hosts[joiner].id) == true }
        #expect(moved <= fitting && (moved > 0) == (fitting > 0) && cluster.isSettled)
        #expect(storedBytes(joiner, cluster) + 150_000 <= free && cluster.catalog.trash.count == 1)
    }

    @Test func aMoveThatCannotFinishIsUndoneAndNotRepeated() throws {
        let (cluster, shares, joiner) = try start()
        cluster.isStarved = { $0 == joiner }
        cluster.run(for: .seconds(900))
        let undone = revisions(shares, cluster)
        #expect(cluster.isSettled && undone.contains(3) && undone.allSatisfy { $0 == 1 || $0 == 3 })
        cluster.run(for: .seconds(700))
        #expect(revisions(shares, cluster) == undone)
    }

    @Test func movesKeepToTheRepairRate() throws {
        let (cluster, _, joiner) = try start(bytesPerSecond: 2_000)
        cluster.run(for: .seconds(40))
        // One batch may begin at once, and the next after 45 s.
        #expect((1...90_000).contains(storedBytes(joiner, cluster)))
    }
}
