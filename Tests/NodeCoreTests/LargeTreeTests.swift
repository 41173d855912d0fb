import Catalog
import FileAPI
import Namespace
import Primitives
import Testing

@testable import NodeCore

/// File systems that count as large: their snapshots, clones, loading and memory.
@Suite struct LargeTreeTests {
    private func start(nodes: Int = 3, _ adjust: @escaping (inout NodeSettings) -> Void = { _ in }) throws -> TestCluster {
        let cluster = TestCluster([.init(name: "us", nodes: nodes)], roundTrip: ClusterTests.roundTrip, seed: 3) {
            $0.largeChangeRecords = 16
            adjust(&$0)
        }
        try #require(cluster.settle())
        return cluster
    }

    /// 60 files; the first has chunks.
    private func fill(_ kind: FilesystemKind, _ cluster: TestCluster) throws -> (FilesystemID, SessionID) {
        let id = try cluster.create(kind, "source", region: "us", on: 0)
        cluster.run(for: .seconds(10))
        let session = try cluster.open(id, on: 0)
        for number in 0..<60 { try cluster.put(ClusterDriver.bytes(number == 0 ? 90_000 : 9, seed: 1), as: "d/\(number)", session, on: 0) }
        if kind == .volume { _ = try cluster.commit(session, on: 0) }
        cluster.run(for: .seconds(1))
        return (id, session)
    }

    private func target(of source: FilesystemID, _ kind: FilesystemKind = .volume, _ cluster: TestCluster) throws -> FilesystemID {
        var options = FilesystemOptions()
        options.origin = source
        let id = try cluster.create(kind, "clone", region: "us", on: 0, options: options)
        cluster.run(for: .seconds(10))
        return id
    }

    private func files(_ id: FilesystemID, _ cluster: TestCluster) -> [UInt64?] {
        cluster.hosts.map { $0.state.namespace(of: id)?.statistics.files }
    }

    private func disk(_ id: FilesystemID, on node: Int, _ cluster: TestCluster) throws -> TestDisk.Group {
        let group = try #require(cluster.catalog.filesystems[id]).group
        return try #require(cluster.hosts[node].disk.groups[group])
    }

    @Test func aLargeTreeIsStoredAsPages() throws {
        let cluster = try start { $0.snapshotEntries = 40 }
        let (id, _) = try fill(.nfs, cluster)
        #expect(try disk(id, on: 0, cluster).snapshot?.machine.isPaged == true)
    }

    @Test(arguments: FilesystemKind.allCases, FilesystemKind.allCases) func aCloneStaysOutOfTheLog(from: FilesystemKind, to: FilesystemKind)
        throws
    {
        let cluster = try start()
        let (source, session) = try fill(from, cluster)
        let clone = try target(of: source, to, cluster)
        var logged = 0
        cluster.observeEffects = {
            for case .persist(_, let writes) in $0 { logged += writes.flatMap(\.1.entries).reduce(0) { $0 + $1.payload.count } }
        }
        _ = try cluster.perform(.clone(into: clone, version: nil), session, on: 0)
        cluster.run(for: .seconds(5))
        #expect(files(clone, cluster) == [60, 60, 60] && logged < 1_000)
        #expect(Set(cluster.hosts.map { $0.state.machine(of: clone)?.digest }).count == 1)
        let reader = try cluster.open(clone, on: 1)
        let handle = try cluster.openFile("d/0", .read, reader, on: 1).handle
        #expect(
            try cluster.perform(.read(handle: handle, offset: 0, length: 90_000), reader, on: 1).data
                == ClusterDriver.bytes(90_000, seed: 1))
        #expect { try cluster.perform(.clone(into: clone, version: nil), session, on: 0) } throws: { ($0 as? FileFailure)?.code == .exists }
    }

    @Test(arguments: [false, true]) func aFollowerWithoutADurableImageDoesNotAppendItsEntry(isDiskFull: Bool) throws {
        let cluster = try start()
        let (source, session) = try fill(.volume, cluster)
        let clone = try target(of: source, .volume, cluster)
        let follower = (try #require(cluster.leader(of: clone)) + 1) % 3
        if isDiskFull { cluster.refusesImages = { $0 == follower } } else { cluster.losesImages = { $0 == follower } }
        _ = try cluster.perform(.clone(into: clone, version: nil), session, on: 0)
        cluster.run(for: .seconds(20))
        #expect(try disk(clone, on: follower, cluster).entries.allSatisfy { CloneImageName(in: $0.payload) == nil })
        #expect(files(clone, cluster)[follower] == 0)
        (cluster.refusesImages, cluster.losesImages) = ({ _ in false }, { _ in false })
        cluster.run(for: .seconds(20))
        #expect(files(clone, cluster) == [60, 60, 60] && cluster.hosts.allSatisfy(\.halts.isEmpty))
    }

    @Test func aLeaderThatCannotStoreTheImageSaysSo() throws {
        let cluster = try start()
        let (source, session) = try fill(.volume, cluster)
        let clone = try target(of: source, .volume, cluster)
        cluster.refusesImages = { _ in true }
        let failure = #expect(throws: FileFailure.self) { try cluster.perform(.clone(into: clone, version: nil), session, on: 0) }
        #expect(failure?.code == .noSpace && failure?.cause.hasSuffix("cannot store its metadata (no space)") == true)
    }

    /// The tree is too small for a snapshot to follow at once, so each restart replays the entry.
    @Test func aCloneIsReplayedFromItsImageWithoutItsSource() throws {
        let cluster = try start { $0.largeChangeRecords = 100 }
        let (source, session) = try fill(.volume, cluster)
        let clone = try target(of: source, .volume, cluster)
        _ = try cluster.perform(.clone(into: clone, version: nil), session, on: 0)
        _ = try cluster.change(.deleteFilesystem(.id(source), allowMissing: false), on: 0).get()
        cluster.run(for: .seconds(5))
        #expect(try disk(clone, on: 1, cluster).snapshot == nil)
        #expect(StoredMachines(cluster.hosts[1].disk.restored).groups.map { $0.machine.files?.namespace.statistics.files } == [60])
        for node in 0..<3 { cluster.crash(node) }
        for node in 0..<3 { cluster.restart(node) }
        cluster.run(for: .seconds(10))
        #expect(files(clone, cluster) == [60, 60, 60])
    }

    @Test func aCloneGathersItsChunksInParts() throws {
        let cluster = try start()
        var state = NamespaceState(settings: NamespaceSettings(salt: 1), time: WallTime(nanoseconds: 0))
        let extents = (0..<12_000).map {
            Extent(
                offset: UInt64($0) * 9, length: 9, chunk: ChunkReference(id: SHA256.hash(Array("\($0)".utf8)), length: 9), chunkOffset: 0)
        }
        let put = PutFile(path: [97], content: FileContent(extents: extents, size: 108_000))
        _ = try state.apply(.putFile(put), context: CommandContext(time: WallTime(nanoseconds: 1))).get()
        let (source, session) = try fill(.volume, cluster)
        let group = try #require(cluster.catalog.filesystems[source]).group
        for host in cluster.hosts {
            _ = host.state.node.groups.update(group) { $0.machine.files?.namespace = state }
            for number in 0..<11_999 { host.chunks[extents[number].chunk.id] = [UInt8](repeating: 0, count: 9) }
        }
        let clone = try target(of: source, .volume, cluster)
        #expect(throws: FileFailure.self, "the last chunk is on no node") {
            try cluster.perform(.clone(into: clone, version: nil), session, on: 0)
        }
        #expect(files(clone, cluster) == [0, 0, 0])
        for host in cluster.hosts { host.chunks[extents[11_999].chunk.id] = [UInt8](repeating: 0, count: 9) }
        _ = try cluster.perform(.clone(into: clone, version: nil), session, on: 0)
        cluster.run(for: .seconds(2))
        #expect(files(clone, cluster) == [1, 1, 1])
    }

    @Test func whileAReplicaLoadsOthersServeAndNothingIsSwept() throws {
        let cluster = try start(nodes: 1) {
            $0.garbage.grace = .seconds(5)
            $0.upkeep.interval = .seconds(2)
        }
        let small = try cluster.create(.nfs, "small", region: "us", on: 0)
        let (large, _) = try fill(.volume, cluster)
        let (group, chunks) = (try #require(cluster.catalog.filesystems[large]).group, cluster.hosts[0].chunks.count)
        cluster.crash(0)
        var restored = cluster.hosts[0].disk.restored
        let later = NodeState.Restored(groups: restored.groups.filter { $0.0 == group })
        restored.groups.removeAll { $0.0 == group }
        restored.loading = [group]
        cluster.hosts[0].reset()
        cluster.hosts[0].start?(restored)
        try cluster.put([1], as: "f", try cluster.open(small, on: 0), on: 0)
        let deadline = cluster.now + .seconds(120)
        let opening = cluster.begin(on: 0) { .openSession($0, large, SessionOptions(), deadline: deadline) }
        #expect(cluster.wait(opening, on: 0, limit: .seconds(60)) == nil && chunks > 0 && cluster.hosts[0].chunks.count == chunks)
        cluster.post(.loaded(later), to: 0, after: .zero)
        guard case .session(let session)? = cluster.wait(opening, on: 0) else {
            throw FileFailure(.ioError, operation: "open", object: "", cause: "")
        }
        #expect(try cluster.openFile("d/0", .read, session, on: 0).attributes.size == 90_000)
    }

    @Test(arguments: FilesystemKind.allCases) func aLargeRemovalLeavesTheEventLoop(kind: FilesystemKind) throws {
        let cluster = try start()
        let (id, session) = try fill(kind, cluster)
        let handle = try cluster.openFile("d/0", .read, session, on: 0).handle
        let jobs = cluster.hosts[0].jobsBegun
        _ = try cluster.perform(.remove(path: FilePath("d")!, recursive: true), session, on: 0)
        cluster.run(for: .seconds(1))
        #expect(cluster.hosts[0].jobsBegun > jobs)
        // On a volume, only mounts keep removed files that are open.
        if kind == .nfs {
            #expect(try cluster.perform(.read(handle: handle, offset: 0, length: 90_000), session, on: 0).data?.count == 90_000)
        }
        _ = try cluster.perform(.close(handle: handle, abandon: false), session, on: 0)
        if kind == .volume { _ = try cluster.commit(session, on: 0) }
        cluster.run(for: .seconds(5))
        #expect(files(id, cluster) == [0, 0, 0])
    }

    @Test func aLargeDiffLeavesTheEventLoop() throws {
        let cluster = try start()
        let (_, session) = try fill(.volume, cluster)
        let jobs = cluster.hosts[0].jobsBegun
        let value = try cluster.perform(.diff(from: VersionID(0), to: VersionID(1), limit: 10), session, on: 0).outcome.value
        guard case .changes(let changes, let truncated) = value else {
            throw FileFailure(.ioError, operation: "diff", object: "", cause: "")
        }
        #expect(changes.count == 10 && truncated && cluster.hosts[0].jobsBegun == jobs + 1)
    }

    @Test(arguments: FilesystemKind.allCases, [false, true]) func jobsReadColdLeaves(kind: FilesystemKind, areCold: Bool) throws {
        let cluster = try start { $0.largeChangeRecords = 100 }
        let (id, session) = try fill(kind, cluster)
        for node in 0..<3 { cluster.post(.coldLeaves(areCold), to: node, after: .zero) }
        cluster.run(for: .seconds(1))
        func usesJobs(_ body: () throws -> Void) rethrows -> Bool {
            let before = cluster.hosts.reduce(0) { $0 + $1.jobsBegun }
            try body()
            return cluster.hosts.reduce(0) { $0 + $1.jobsBegun } > before
        }
        let paths = (1..<20).map { FilePath("d/\($0)")! }
        let batch = ChangeBatch(id: 1, changes: paths.map { .init(.operation(.remove(path: $0, recursive: false))) })
        for operation in [.list(path: FilePath("d")!, cookie: 0, limit: 100), .readFiles(paths), .batch(batch)] as [FileOperation] {
            #expect(try usesJobs { _ = try cluster.perform(operation, session, on: 0) } == areCold, "\(operation.name)")
        }
        if kind == .volume { _ = try cluster.commit(session, on: 0) }
        cluster.run(for: .seconds(2))
        #expect(files(id, cluster) == [41, 41, 41] && cluster.hosts.allSatisfy { ($0.jobsBegun > 0) || !areCold })
    }

    @Test func lowMemoryRefusesNewFilesButNeitherClonesNorTheTrash() throws {
        let cluster = try start { $0.fileLimit = 100 }
        let (source, session) = try fill(.volume, cluster)
        let clone = try target(of: source, .volume, cluster)
        for node in 0..<3 { cluster.post(.memory(spareBytes: 3_072 * 20), to: node, after: .zero) }
        cluster.run(for: .seconds(2))
        let failure = #expect(throws: FileFailure.self) {
            try cluster.perform(.copy(from: FilePath("d")!, to: FilePath("e")!, recursive: true), session, on: 0)
        }
        #expect(failure?.code == .noSpace && failure?.cause.hasSuffix("has free memory for only 20 more files and directories") == true)
        _ = try cluster.perform(.clone(into: clone, version: nil), session, on: 0)
        #expect(cluster.hosts[0].state.fileCount == 61)
        _ = try cluster.change(.trashFilesystem(clone), on: 0).get()
        for node in 0..<3 { cluster.post(.memory(spareBytes: 0), to: node, after: .zero) }
        cluster.run(for: .seconds(20))
        #expect(cluster.catalog.trash.count == 1)
    }
}
