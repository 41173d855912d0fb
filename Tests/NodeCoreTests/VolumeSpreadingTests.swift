import Catalog
import FileAPI
import NodeCore
import Primitives
import Testing

/// A fourth node joins three that hold four volumes of ten files each.
@Suite struct VolumeSpreadingTests {
    private func start(limit: UInt64) throws -> (TestCluster, [FilesystemID]) {
        let cluster = TestCluster([.init(name: "a", nodes: 3)], roundTrip: { _, _ in 1 }, seed: 4, grace: .seconds(3_000)) {
            $0.fileLimit = limit
        }
        try #require(cluster.settle())
        let volumes = try (0..<4).map { try cluster.create(.volume, "v\($0)", region: "a", on: 0) }
        for volume in volumes {
            let session = try cluster.open(volume, on: 0)
            for number in 0..<10 { try cluster.put([UInt8(number)], as: "f\(number)", session, on: 0) }
            _ = try cluster.commit(session, on: 0)
        }
        return (cluster, volumes)
    }

    @Test func fullNodesShareTheirVolumesAndThenRest() throws {
        let (cluster, volumes) = try start(limit: 50)
        cluster.join("a")
        cluster.run(for: .seconds(200))
        #expect(cluster.isSettled && cluster.hosts.map(\.state.fileCount) == [30, 30, 30, 30])
        for volume in volumes { #expect(cluster.hosts.count { $0.state.namespace(of: volume)?.statistics.files == 10 } == 3) }
        let revisions = volumes.map { cluster.catalog.filesystems[$0]?.planRevision }
        cluster.run(for: .seconds(100))
        #expect(volumes.map { cluster.catalog.filesystems[$0]?.planRevision } == revisions)
    }

    @Test func nothingMovesWhileMemoryIsPlentiful() throws {
        let (cluster, _) = try start(limit: 200)
        cluster.join("a")
        cluster.run(for: .seconds(100))
        #expect(cluster.hosts.map(\.state.fileCount) == [40, 40, 40, 0])
    }

    @Test func aReplicaWithStagedChangesStays() throws {
        let (cluster, volumes) = try start(limit: 50)
        let sessions = try volumes.map { try cluster.open($0, on: 1) }
        for session in sessions { try cluster.put([1], as: "staged", session, on: 1) }
        cluster.join("a")
        cluster.run(for: .seconds(100))
        #expect(cluster.hosts[3].state.fileCount > 0 && cluster.hosts[1].state.fileCount == 44)
        for session in sessions { #expect(try cluster.commit(session, on: 1).version == VersionID(2)) }
    }
}
