import Catalog
import FileAPI
import Namespace
import NodeCore
import Primitives
import TestSupport
import Testing

@Suite struct TrashTests {
    private let cluster = TestCluster(
        [.init(name: "us", nodes: 3), .init(name: "eu", nodes: 1), .init(name: "ap", nodes: 1)], roundTrip: ClusterTests.roundTrip, seed: 3
    ) {
        UpkeepTests.settings(&$0)
        $0.upkeep.trashSeconds = 600
    }
    private let content = ClusterDriver.bytes(9_000, seed: 1)
    private var isStored: Bool { cluster.hosts.contains { $0.chunks[SHA256.hash(content)] != nil } }

    private func start(_ kind: FilesystemKind) throws -> (FilesystemID, SessionID) {
        try #require(cluster.settle())
        let id = try cluster.create(kind, "data", region: "us", on: 0)
        cluster.run(for: .seconds(10))
        let session = try cluster.open(id, on: 0, options: SessionOptions(idleLimit: .seconds(86_400)))
        try cluster.put(content, as: "file", session, on: 0)
        if kind == .volume { _ = try cluster.commit(session, on: 0) }
        return (id, session)
    }

    private func read(_ session: SessionID, on node: Int) throws -> [UInt8]? {
        let (handle, _) = try cluster.openFile("file", .read, session, on: node)
        return try cluster.perform(.read(handle: handle, offset: 0, length: 9_000), session, on: node).data
    }

    @Test(.enabled(if: Tier.isLong, "runs in make test-long"), arguments: FilesystemKind.allCases)
    func contentOutlastsCollectionAndRestartsUntilTheTrashExpires(kind: FilesystemKind) throws {
        let (id, session) = try start(kind)
        _ = try cluster.change(.trashFilesystem(id), on: 0).get()
        #expect(#expect(throws: FileFailure.self) { try read(session, on: 0) }?.code == .stale)
        #expect(#expect(throws: FileFailure.self) { try cluster.open(id, on: 0) }?.code == .notFound)
        for node in 1...2 {
            cluster.fail(node)
            cluster.restart(node)
        }
        cluster.run(for: .seconds(500))
        #expect(try CatalogState(xdr: cluster.catalog.xdrBytes).trash.map(\.id) == [id])

        // The other node has yet to apply the undelete.
        _ = try cluster.change(.undeleteFilesystem(id, as: nil), on: 0).get()
        #expect(try read(try cluster.open(id, on: 4), on: 4) == content)
        #expect(try read(session, on: 0) == content)

        _ = try cluster.change(.trashFilesystem(id), on: 0).get()
        #expect(!cluster.run(for: .seconds(590)) { !isStored })
        #expect(cluster.run(for: .seconds(600)) { !isStored })
        #expect(throws: CatalogError.self) { try cluster.change(.undeleteFilesystem(id, as: nil), on: 0).get() }
        #expect(cluster.catalog.lastDestruction(of: kind, named: "data", in: .main)?.hasSuffix("its time in the trash ended") == true)
    }

    @Test func aLateDisposalSparesWhatWasDeletedAgain() throws {
        let (id, _) = try start(.volume)
        _ = try cluster.change(.trashFilesystem(id), on: 0).get()
        let late = TrashDisposal([id], asOf: cluster.hosts[0].state.catalog.appliedIndex, reason: .expired)
        _ = try cluster.change(.undeleteFilesystem(id, as: nil), on: 0).get()
        #expect(try cluster.change(.emptyTrash(late), on: 0).get() == .ended(apps: [], filesystems: []))
        _ = try cluster.change(.trashFilesystem(id), on: 0).get()
        #expect(try cluster.change(.emptyTrash(late), on: 0).get() == .ended(apps: [], filesystems: []))
    }

    @Test func onlyALowDiskThatStoresItEmptiesTheTrash() throws {
        let (id, _) = try start(.nfs)
        _ = try cluster.change(.trashFilesystem(id), on: 0).get()
        cluster.post(.disk(capacity: 1 << 40, free: 50 << 30), to: 0, after: .zero)
        cluster.post(.disk(capacity: 1 << 30, free: 0), to: 4, after: .zero)
        #expect(!cluster.run(for: .seconds(120)) { cluster.catalog.trash.isEmpty })
        cluster.post(.disk(capacity: 1 << 30, free: 50 << 20), to: 0, after: .zero)
        #expect(cluster.run(for: .seconds(120)) { !isStored })
        #expect(cluster.catalog.lastDestruction(of: .nfs, named: "data", in: .main)?.hasSuffix("a disk ran low") == true)
    }

    @Test(.enabled(if: Tier.isLong, "runs in make test-long"), arguments: [false, true]) func aNodeThatJoinsWithALowDiskLeavesTheTrash(
        joinsFirst: Bool
    ) throws {
        let (id, _) = try start(.volume)
        if !joinsFirst { _ = try cluster.change(.trashFilesystem(id), on: 0).get() }
        cluster.run(for: .seconds(5))
        let node = cluster.join("eu")
        for tick in 1...100 { cluster.post(.disk(capacity: 1 << 30, free: 50 << 20), to: node, after: .milliseconds(tick * 50)) }
        cluster.run(for: .seconds(30))
        if joinsFirst { _ = try cluster.change(.trashFilesystem(id), on: 0).get() }
        cluster.run(for: .seconds(120))
        #expect(cluster.catalog.trash.map(\.id) == [id])
        #expect(cluster.hosts[node].state.partialFaults.map(\.kind) == [.lowDisk])
    }

    @Test func aMeasurementFromBeforeADeletionDoesNotEmptyTheTrash() throws {
        let (id, _) = try start(.volume)
        cluster.post(.disk(capacity: 1 << 30, free: 900 << 20), to: 0, after: .zero)
        cluster.post(.disk(capacity: 1 << 30, free: 50 << 20), to: 0, after: .seconds(10))
        cluster.run(for: .seconds(30))
        _ = try cluster.change(.trashFilesystem(id), on: 0).get()
        cluster.run(for: .seconds(30))
        #expect(cluster.catalog.trash.map(\.id) == [id])
        cluster.post(.disk(capacity: 1 << 30, free: 50 << 20), to: 0, after: .zero)
        #expect(cluster.run(for: .seconds(30)) { cluster.catalog.trash.isEmpty })
    }

    @Test func aLockCanBeReleasedInTheTrash() throws {
        let (id, session) = try start(.nfs)
        let (handle, _) = try cluster.openFile("file", .write, session, on: 0)
        let whole = LockRange(start: 0, length: .max)
        _ = try cluster.perform(.lock(handle: handle, range: whole, exclusive: true, wait: false), session, on: 0)
        _ = try cluster.change(.trashFilesystem(id), on: 0).get()
        _ = try cluster.perform(.unlock(handle: handle, range: whole), session, on: 0)
        _ = try cluster.change(.undeleteFilesystem(id, as: "other"), on: 1).get()
        let other = try cluster.open(id, on: 1)
        let (second, _) = try cluster.openFile("file", .write, other, on: 1)
        #expect(try cluster.perform(.testLock(handle: second, range: whole, exclusive: true), other, on: 1).outcome.value == .lock(nil))
    }
}
