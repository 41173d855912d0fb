import Catalog
import FileAPI
import Namespace
import NodeCore
import Primitives
import Testing

/// The cluster's side of a cutover. `DelegationTests` covers the recall of delegations.
@Suite struct CutoverTests {
    /// A network file system with the file `file`, and a session on node 3, which is in another region and has no replica.
    private struct Share {
        static let content: [UInt8] = ClusterDriver.bytes(9_000, seed: 1)

        let cluster: TestCluster
        let id: FilesystemID
        let session: SessionID

        init(grace: Duration? = nil) throws {
            let cluster = TestCluster(
                [.init(name: "us", nodes: 3), .init(name: "eu", nodes: 1)], roundTrip: ClusterTests.roundTrip, seed: 3, grace: grace,
                settings: { $0.snapshotEntries = 8 })
            try #require(cluster.settle())
            self.cluster = cluster
            id = try cluster.create(.nfs, "share", region: "us", on: 0)
            cluster.run(for: .seconds(10))
            session = try cluster.open(id, on: 3, options: SessionOptions(idleLimit: .seconds(86_400)))
            try cluster.put(Self.content, as: "file", session, on: 3)
        }

        @discardableResult func perform(_ operation: FileOperation, bytes: [UInt8]? = nil) throws -> FileValue {
            try cluster.perform(operation, session, on: 3, bytes: bytes).outcome.value
        }

        func writeState() throws -> WriteState? {
            guard case .writeState(let state) = try perform(.versions(.writeState(nil))) else { return nil }
            return state
        }

        @discardableResult func set(_ mode: WriteMode) throws -> WriteState {
            let wanted: WriteState = try #require(try writeState()).next(mode)
            #expect(try perform(.versions(.writeState(wanted))) == FileValue.writeState(wanted))
            return wanted
        }

        func open(_ mode: OpenMode, path: String = "file") throws -> HandleID { try cluster.openFile(path, mode, session, on: 3).handle }

        /// Reads through a new session, which has nothing cached.
        func read(_ path: String = "file", in filesystem: FilesystemID? = nil) throws -> [UInt8]? {
            let reader: SessionID = try cluster.open(filesystem ?? id, on: 3)
            let handle: HandleID = try cluster.openFile(path, .read, reader, on: 3).handle
            return try cluster.perform(.read(handle: handle, offset: 0, length: 20_000), reader, on: 3).data
        }

        func expectStopped(at state: WriteState) throws {
            #expect(try writeState() == state)
            #expect(CutoverTests.failure { try cluster.put([1], as: "file", session, on: 3) } == .readOnly)
            #expect(try read() == Self.content)
        }

        func makeTarget(_ kind: FilesystemKind, region: String) throws -> FilesystemID {
            var options = FilesystemOptions()
            options.origin = id
            let target: FilesystemID = try cluster.create(kind, "target", region: region, on: 3, options: options)
            cluster.run(for: .seconds(5))
            return target
        }
    }

    private static func failure<Value>(of body: () throws -> Value) -> FileFailure.Code? {
        do {
            _ = try body()
            return nil
        } catch { return (error as? FileFailure)?.code }
    }

    // MARK: Modes

    @Test func anOpenFileCanFinishWhileDraining() throws {
        let share = try Share()
        let handle: HandleID = try share.open(.write)
        try share.perform(.write(handle: handle, offset: 9_000), bytes: [1])
        try share.set(.draining)

        let create: OpenMode = .create(mode: 0o644, exclusive: false, truncate: true)
        let inode: InodeID = try share.cluster.openFile("file", .read, share.session, on: 3).attributes.inode
        #expect(Self.failure { try share.open(.write) } == .readOnly)
        #expect(Self.failure { try share.perform(.open(path: FilePath(base: inode, components: []), mode: .write)) } == .readOnly)
        #expect(Self.failure { try share.open(create, path: "new") } == .readOnly)
        #expect(Self.failure { try share.cluster.put([1], as: "new", share.session, on: 3) } == .readOnly)
        #expect(Self.failure { try share.open(create) } == .readOnly)

        try share.perform(.write(handle: handle, offset: 9_001), bytes: [2])
        try share.perform(.close(handle: handle, abandon: false))
        try share.perform(.rename(from: FilePath("file")!, to: FilePath("done")!, noReplace: false))
        let expected: [UInt8] = Share.content + [1, 2]
        #expect(try share.read("done") == expected)
    }

    @Test func anOpenFileCannotCommitWhileReadOnly() throws {
        let share = try Share()
        let handle: HandleID = try share.open(.write)
        try share.perform(.write(handle: handle, offset: 0), bytes: [1])
        let stopped: WriteState = try share.set(.readOnly)
        #expect(Self.failure { try share.perform(.close(handle: handle, abandon: false)) } == .readOnly)
        #expect(Self.failure { try share.perform(.remove(path: FilePath("file")!, recursive: false)) } == .readOnly)
        try share.expectStopped(at: stopped)

        try share.set(.writable)
        #expect(Self.failure { try share.perform(.versions(.writeState(stopped))) } == .conflict)
        #expect(try share.read() == Share.content)
        try share.cluster.put([2], as: "file", share.session, on: 3)
        #expect(try share.read() == [2])
    }

    @Test func theModeSurvivesALeaderChange() throws {
        let share = try Share()
        let stopped: WriteState = try share.set(.readOnly)
        share.cluster.fail(try #require(share.cluster.leader(of: share.id)))
        share.cluster.run(for: .seconds(30))
        try share.expectStopped(at: stopped)
    }

    @Test func theModeSurvivesARestartFromASnapshot() throws {
        let share = try Share()
        let stopped: WriteState = try share.set(.readOnly)
        for number in 0..<20 { try share.perform(.versions(.snapshots(.take(name: "s\(number)", by: TagAuthor())))) }
        share.cluster.run(for: .seconds(5))
        let group: GroupID = try #require(share.cluster.catalog.filesystems[share.id]?.group)
        for node in 0..<3 {
            let saved: WriteState? = share.cluster.hosts[node].disk.groups[group]?.snapshot?.machine.files?.namespace.writeState
            #expect(saved == stopped)
            share.cluster.fail(node)
        }
        share.cluster.run(for: .seconds(1))
        for node in 0..<3 { share.cluster.restart(node) }
        share.cluster.run(for: .seconds(30))
        try share.expectStopped(at: stopped)
    }

    @Test func theModeMovesWithAReplica() throws {
        let share = try Share(grace: .seconds(3_000))
        let cluster: TestCluster = share.cluster
        let stopped: WriteState = try share.set(.readOnly)
        let joined: Int = cluster.join("us")
        try #require(cluster.run(for: .seconds(120)) { cluster.catalog.nodes.count == 5 && cluster.isSettled })
        _ = try cluster.change(.drainNode(NodeID(1)), on: 1).get()
        try #require(cluster.run(for: .seconds(300)) { cluster.catalog.isDrained(NodeID(1)) })
        #expect(cluster.hosts[joined].state.namespace(of: share.id)?.writeState == stopped)
        try share.expectStopped(at: stopped)
    }

    @Test func aVolumeHasNoWriteMode() throws {
        let cluster: TestCluster = try Share().cluster
        let session: SessionID = try cluster.open(try cluster.create(.volume, "v", region: "us", on: 0), on: 0)
        #expect(Self.failure { try cluster.perform(.versions(.writeState(WriteState().next(.readOnly))), session, on: 0) } == .wrongKind)
    }

    // MARK: Writers

    @Test func aNodeListsTheFilesThatItsClientsHaveOpenForWriting() throws {
        let share = try Share()
        func writers(on node: Int = 3) -> [InodeID] { share.cluster.hosts[node].state.writers(of: share.id) }
        _ = try share.open(.read)
        _ = try share.open(.replace(mode: 0o644, refuseExisting: false), path: "new")
        #expect(writers().isEmpty)

        let (handle, attributes) = try share.cluster.openFile("file", .write, share.session, on: 3)
        #expect(writers() == [attributes.inode])
        #expect(writers(on: 0).isEmpty)
        try share.perform(.close(handle: handle, abandon: false))
        #expect(writers().isEmpty)

        _ = try share.open(.write)
        share.cluster.handle(.closeSession(share.session), on: 3)
        #expect(writers().isEmpty)
    }

    @Test func aNodeListsTheWritableSessionsOfAVolume() throws {
        let cluster: TestCluster = try Share().cluster
        let volume: FilesystemID = try cluster.create(.volume, "v", region: "us", on: 3)
        cluster.run(for: .seconds(10))
        _ = try cluster.open(volume, on: 3, options: SessionOptions(readOnly: true))
        _ = try cluster.open(volume, on: 3, options: SessionOptions(version: VersionID(0)))
        #expect(cluster.hosts[3].state.writers(of: volume).isEmpty)
        _ = try cluster.open(volume, on: 3)
        #expect(cluster.hosts[3].state.writers(of: volume) == [InodeID.root])
    }

    // MARK: Resuming a clone

    @Test func aSecondCloneLeavesAFinishedVolumeAlone() throws {
        let share = try Share()
        try share.set(.readOnly)
        let target: FilesystemID = try share.makeTarget(.volume, region: "us")
        try share.perform(.clone(into: target, version: nil))
        share.cluster.run(for: .seconds(5))
        #expect(try share.read(in: target) == Share.content)
        let writer: SessionID = try share.cluster.open(target, on: 3)
        try share.cluster.put([7], as: "file", writer, on: 3)
        #expect(try share.cluster.commit(writer, on: 3).version == VersionID(2))

        #expect(Self.failure { try share.perform(.clone(into: target, version: nil)) } == .exists)
        #expect(share.cluster.hosts[3].state.version(of: target) == VersionID(2))
        #expect(try share.read(in: target) == [7])
    }

    @Test func aSecondCloneCompletesAnUnfinishedOne() throws {
        let share = try Share()
        let cluster: TestCluster = share.cluster
        try share.set(.readOnly)
        let target: FilesystemID = try share.makeTarget(.nfs, region: "eu")
        let clone: FileOperation = .clone(into: target, version: nil)
        let first: SessionID = try cluster.open(share.id, on: 0)
        cluster.cut = { ($0 == 3) != ($1 == 3) }
        #expect(Self.failure { try cluster.perform(clone, first, on: 0, limit: .seconds(5)) } != nil)
        // The source's leader would otherwise continue the first clone.
        for node in 0..<3 { cluster.fail(node) }
        cluster.run(for: .seconds(1))
        cluster.cut = { _, _ in false }
        for node in 0..<3 { cluster.restart(node) }
        cluster.run(for: .seconds(30))
        #expect(Self.failure { try share.read(in: target) } == .busy)

        try share.perform(clone)
        #expect(try share.read(in: target) == Share.content)
        try cluster.put([7], as: "file", try cluster.open(target, on: 3), on: 3)
        #expect(try share.read(in: target) == [7])
    }
}
