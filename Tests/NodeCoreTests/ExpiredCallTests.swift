import Catalog
import FileAPI
import Namespace
import NodeCore
import Primitives
import Testing

/// A change that has timed out is not proposed afterwards, when it could undo what others have done meanwhile.
@Suite struct ExpiredCallTests {
    /// The only node of its region. All leaders are in the other one.
    private let remote = 3
    private let file = FilePath("file")!

    private func start(_ kind: FilesystemKind, largeChangeRecords: Int? = nil) throws -> (TestCluster, FilesystemID) {
        let cluster = TestCluster(
            [.init(name: "us", nodes: 3), .init(name: "eu", nodes: 1)], roundTrip: ClusterTests.roundTrip, seed: 1,
            settings: { $0.largeChangeRecords = largeChangeRecords ?? $0.largeChangeRecords })
        try #require(cluster.settle())
        let id = try cluster.create(kind, "data", region: "us", on: 0)
        cluster.run(for: .seconds(10))
        try #require(cluster.leader(of: id) != remote && cluster.leader(of: nil) != remote)
        return (cluster, id)
    }

    /// Lets a request of `node` time out after two seconds.
    private func timeOut(_ cluster: TestCluster, on node: Int, _ make: (RequestID, Instant) -> Event) throws {
        let deadline = cluster.now + .seconds(2)
        let reply = cluster.wait(cluster.begin(on: node) { make($0, deadline) }, on: node)
        let code: FileFailure.Code? = if case .failed(let failure)? = reply { failure.code } else { nil }
        try #require(code == .timedOut, "\(String(describing: reply))")
    }

    /// As `timeOut`, in a partition that begins when the remote node sends the change, after any lookups.
    private func timeOutInTransit(_ cluster: TestCluster, _ make: (RequestID, Instant) -> Event) throws {
        cluster.stalls = { [remote, unowned cluster] sender, message in
            switch message {
            case .expiringCall(_, .propose, _, _), .expiringCall(_, .compound, _, _): sender == remote
            case .call(_, .propose), .call(_, .compound(_, _?)): sender == remote
            default: sender == remote && !cluster.stalled.isEmpty
            }
        }
        try timeOut(cluster, on: remote, make)
        try #require(!cluster.stalled.isEmpty)
    }

    private func heal(_ cluster: TestCluster) {
        cluster.releaseStalled()
        cluster.run(for: .seconds(10))
        #expect(cluster.faults.isEmpty && cluster.buffersHeld() == 0)
    }

    private func size(_ id: FilesystemID, _ cluster: TestCluster) throws -> UInt64? {
        let session = try cluster.open(id, on: 0)
        return try? cluster.openFile("file", .read, session, on: 0).attributes.size
    }

    @Test func aFileSystemIsNotDeletedLate() throws {
        let (cluster, id) = try start(.nfs)
        let command = CatalogCommand(at: WallTime(nanoseconds: 0), by: "test", action: .deleteFilesystem(.id(id), allowMissing: false))
        try timeOutInTransit(cluster) { .changeCatalog($0, command, deadline: $1) }
        heal(cluster)
        #expect(cluster.catalog.filesystems[id]?.isActive == true)
    }

    @Test func aFileIsNotRemovedLate() throws {
        let (cluster, id) = try start(.nfs)
        let (near, far) = (try cluster.open(id, on: 0), try cluster.open(id, on: remote))
        try cluster.put([1], as: "file", near, on: 0)
        try timeOutInTransit(cluster) { .operation($0, far, .remove(path: file, recursive: false), payload: nil, deadline: $1) }
        try cluster.put([1, 2], as: "file", near, on: 0)
        heal(cluster)
        #expect(try size(id, cluster) == 2)
    }

    @Test func aTagIsNotDeletedLate() throws {
        let (cluster, id) = try start(.volume)
        let near = try cluster.open(id, on: 0)
        try cluster.put([1], as: "file", near, on: 0)
        let version = try cluster.commit(near, on: 0).version
        let tag = FileOperation.versions(.changeTag(TagChange("prod", to: version)))
        _ = try cluster.perform(tag, near, on: 0)
        cluster.run(for: .seconds(1))
        let far = try cluster.open(id, on: remote)
        try timeOutInTransit(cluster) {
            .operation($0, far, .versions(.changeTag(TagChange("prod", to: nil))), payload: nil, deadline: $1)
        }
        _ = try cluster.perform(tag, near, on: 0)
        heal(cluster)
        #expect(cluster.hosts[0].state.namespace(of: id)?.tags["prod"]?.version == version)
    }

    /// The call arrives in time, but the leader's disk is slow.
    @Test(arguments: [false, true]) func aSlowWriteDoesNotReplaceALaterOne(isAtLeader: Bool) throws {
        let (cluster, id) = try start(.nfs)
        let node = try isAtLeader ? #require(cluster.leader(of: id)) : remote
        let (slow, other) = (try cluster.open(id, on: node), try cluster.open(id, on: 0))
        let handle = try cluster.openFile("file", .replace(mode: 0o644, refuseExisting: false), slow, on: node).handle
        _ = try cluster.perform(.write(handle: handle, offset: 0), slow, on: node, bytes: [1])
        cluster.storeTime = { _ in .seconds(5) }
        try timeOut(cluster, on: node) { .operation($0, slow, .close(handle: handle, abandon: false), payload: nil, deadline: $1) }
        cluster.storeTime = { _ in .milliseconds(1) }
        try cluster.put([1, 2], as: "file", other, on: 0)
        heal(cluster)
        #expect(try size(id, cluster) == 2)
    }

    /// The leader decodes a large commit before it appends it.
    @Test func aLargeCommitIsNotAppendedLate() throws {
        let (cluster, id) = try start(.volume, largeChangeRecords: 32)
        let leader = try #require(cluster.leader(of: id))
        let session = try cluster.open(id, on: remote)
        for number in 0..<40 { try cluster.put([1], as: "file\(number)", session, on: remote) }
        cluster.jobTime = { $0 == leader ? .seconds(5) : .milliseconds(1) }
        let jobs = cluster.hosts[leader].jobsBegun
        try timeOut(cluster, on: remote) { .operation($0, session, .commit(CommitOptions()), payload: nil, deadline: $1) }
        try #require(cluster.hosts[leader].jobsBegun > jobs)
        cluster.jobTime = { _ in .milliseconds(1) }
        cluster.run(for: .seconds(10))
        #expect(cluster.hosts[leader].state.namespace(of: id)?.version == VersionID(0))
        #expect(try cluster.commit(session, on: remote).version == VersionID(1))
    }

    @Test(arguments: [Int64(86_400), Int64(-86_400)], [FilesystemKind.nfs, .volume])
    func changesSucceedWhateverTheClocks(offset: Int64, kind: FilesystemKind) throws {
        let (cluster, id) = try start(kind)
        cluster.setClock(of: remote, offBy: offset)
        let session = try cluster.open(id, on: remote)
        try cluster.put([1, 2, 3], as: "file", session, on: remote)
        if kind == .volume { _ = try cluster.commit(session, on: remote) }
        heal(cluster)
        #expect(try size(id, cluster) == 3)
    }
}
