import Catalog
import FileAPI
import Namespace
import NodeCore
import Primitives
import Testing

/// Restores of a path through a session.
@Suite struct PathRestoreRequestTests {
    private let name: [UInt8] = Array("file".utf8)
    private let content: [UInt8] = ClusterDriver.bytes(9_000, seed: 1)

    /// Node 3 is in another region.
    private func start() throws -> TestCluster {
        let cluster = TestCluster(
            [.init(name: "us", nodes: 3), .init(name: "eu", nodes: 1)], roundTrip: ClusterTests.roundTrip, seed: 3,
            settings: UpkeepTests.settings)
        try #require(cluster.settle())
        return cluster
    }

    private func read(_ cluster: TestCluster, _ session: SessionID) throws -> [UInt8]? {
        let (handle, _) = try cluster.openFile("file", .read, session, on: 3)
        return try cluster.perform(.read(handle: handle, offset: 0, length: 9_000), session, on: 3).data
    }

    @Test func aRestoredFileOutlastsTheVersionThatItCameFrom() throws {
        let cluster = try start()
        let volume = try cluster.create(.volume, "v", region: "us", on: 0)
        cluster.run(for: .seconds(10))
        let session = try cluster.open(volume, on: 0)
        try cluster.put(content, as: "file", session, on: 0)
        _ = try cluster.commit(session, on: 0)
        try cluster.put(ClusterDriver.bytes(9_000, seed: 2), as: "file", session, on: 0)
        _ = try cluster.commit(session, on: 0)

        let request = FileOperation.versions(.restore(PathRestore(version: VersionID(1), path: name)))
        var expected = RestoreOutcome()
        (expected.replaced, expected.bytes) = (1, 9_000)
        (expected.previous, expected.version) = (VersionID(2), VersionID(3))
        let value = try cluster.perform(request, session, on: 0).outcome.value
        #expect(value == FileValue.restored(expected))
        #expect(cluster.hosts[0].state.namespace(of: volume)?.history[VersionID(3)]?.info.message == "restore /file from v1")

        _ = try cluster.perform(.prune(.keep(1)), session, on: 0)
        _ = try cluster.perform(.reload(.latest, discard: false), session, on: 0)
        let replaced = SHA256.hash(ClusterDriver.bytes(9_000, seed: 2))
        #expect(cluster.run(for: .seconds(3_600)) { cluster.hosts.allSatisfy { $0.chunks[replaced] == nil } })
        let restored = try read(cluster, try cluster.open(volume, on: 3))
        #expect(restored == content)
    }

    @Test func aSessionSeesItsOwnRestoreOfASnapshotAtOnce() throws {
        let cluster = try start()
        let share = try cluster.create(.nfs, "share", region: "us", on: 0)
        cluster.run(for: .seconds(10))
        let session = try cluster.open(share, on: 3, options: SessionOptions(attributeCache: .seconds(60)))
        try cluster.put(content, as: "file", session, on: 3)
        _ = try cluster.perform(.versions(.snapshots(.take(name: "first", by: TagAuthor()))), session, on: 3)
        _ = try cluster.perform(.versions(.catchUp), try cluster.open(share, on: 1), on: 1)
        let snapshot = try #require(cluster.hosts[1].state.namespace(of: share)?.snapshots.first)
        try cluster.put([1], as: "file", session, on: 3)
        func size() throws -> UInt64? {
            let value = try cluster.perform(.stat(path: FilePath(components: [name]), followLinks: false), session, on: 3).outcome.value
            guard case .attributes(let attributes) = value else { return nil }
            return attributes.size
        }
        let before = try size()
        _ = try cluster.perform(.versions(.restore(PathRestore(version: snapshot.version, path: name))), session, on: 3)
        let after = try size()
        #expect(before == 1 && after == 9_000)
    }

    @Test(arguments: [FilesystemKind.volume, FilesystemKind.nfs])
    func whatReplicasCannotDecodeIsNotProposed(kind: FilesystemKind) throws {
        let cluster = try start()
        let session = try cluster.open(try cluster.create(kind, "data", region: "us", on: 0), on: 0)
        func refusal(_ path: [UInt8]) -> FileFailure.Code? {
            let operation = FileOperation.versions(.restore(PathRestore(version: VersionID(0), path: path)))
            return #expect(throws: FileFailure.self) { try cluster.perform(operation, session, on: 0) }?.code
        }
        #expect(refusal([UInt8](repeating: 0x61, count: PathRestore.pathBytes + 1)) == .nameTooLong)
    }
}
