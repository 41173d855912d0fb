import FileAPI
import FileServer
import Namespace
import NodeCore
import Primitives
import Testing

/// Changing the retention of a volume, pruning it, and measuring its history.
@Suite struct RetentionTests {
    /// Three nodes, a volume, and a session on the first node.
    private struct Setup {
        let cluster: TestCluster
        let volume: FilesystemID
        let session: SessionID

        init() throws {
            let cluster = TestCluster(
                [.init(name: "us", nodes: 1), .init(name: "eu", nodes: 1), .init(name: "ap", nodes: 1)], roundTrip: ClusterTests.roundTrip,
                seed: 3, settings: UpkeepTests.settings)
            try #require(cluster.settle())
            let volume = try cluster.create(.volume, "v", region: "us", on: 0)
            cluster.run(for: .seconds(10))
            self.cluster = cluster
            self.volume = volume
            session = try cluster.open(volume, on: 0, options: SessionOptions(idleLimit: .seconds(86_400)))
        }

        /// Replaces one file with `content(index)` and commits it, for each index.
        func save(_ indices: ClosedRange<Int>) throws {
            for index in indices {
                try cluster.put(RetentionTests.content(index), as: "checkpoint", session, on: 0)
                _ = try cluster.commit(session, on: 0)
            }
        }

        func perform(_ operation: FileOperation) throws { _ = try cluster.perform(operation, session, on: 0) }

        func state(on node: Int = 0) -> NamespaceState { cluster.hosts[node].state.namespace(of: volume)! }

        var versions: [UInt64] { state().history.versions.map { $0.id.rawValue } }

        func isStored(_ index: Int) -> Bool {
            let id: ChunkID = SHA256.hash(RetentionTests.content(index))
            return cluster.hosts.contains { $0.chunks[id] != nil }
        }
    }

    private static func content(_ index: Int) -> [UInt8] { ClusterDriver.bytes(9_000, seed: UInt64(index)) }

    @Test func pruneKeepsTheNewestVersionsAndTheRetention() throws {
        let setup = try Setup()
        try setup.perform(.configureRetention(RetentionChange(versions: 100_000, ageSeconds: Retention.maximumAgeSeconds)))
        try setup.save(1...5)
        let before = setup.state()
        #expect(before.historyBytes() == 36_000)
        let dropped = before.versionsDropped(by: .count(2), at: before.history.latest.time)
        #expect(dropped.map(\.rawValue) == [0, 1, 2, 3])
        #expect(before.historyBytes(without: dropped) == 9_000)

        try setup.perform(.prune(.keep(2)))
        #expect(setup.versions == [4, 5])
        #expect(setup.state().settings == before.settings)
        #expect(setup.state().tree.digest == before.tree.digest)
        #expect(setup.state().historyBytes() == 9_000)

        try setup.perform(.prune(.keep(2)))
        #expect(setup.versions == [4, 5], "repeating a prune changes nothing")
        setup.cluster.run(for: .seconds(5))
        #expect(setup.state(on: 1).namespaceDigest == setup.state().namespaceDigest)
    }

    @Test func historyBytesLeaveOutChunksThatAreStillLive() throws {
        let setup = try Setup()
        try setup.save(1...2)
        try setup.save(1...2)
        #expect(setup.state().historyBytes() == 9_000, "the first content counts once, the second is live")
        try setup.cluster.put(Self.content(1), as: "other", setup.session, on: 0)
        _ = try setup.cluster.commit(setup.session, on: 0)
        #expect(setup.state().historyBytes() == 0)
    }

    @Test func pruneByAgeKeepsTheNewestVersion() throws {
        let setup = try Setup()
        try setup.save(1...2)
        setup.cluster.run(for: .seconds(60))
        try setup.save(3...4)
        try setup.perform(.prune(.olderThan(seconds: 30)))
        #expect(setup.versions == [3, 4])
        setup.cluster.run(for: .seconds(60))
        try setup.perform(.prune(.olderThan(seconds: 30)))
        #expect(setup.versions == [4])
        #expect(Retention(setup.state().settings) == Retention.standard)
    }

    @Test func commitsApplyTheConfiguredRetention() throws {
        let setup = try Setup()
        try setup.perform(.configureRetention(RetentionChange(versions: 3)))
        try setup.save(1...5)
        #expect(setup.versions == [3, 4, 5])
        try setup.perform(.configureRetention(RetentionChange(ageSeconds: 30)))
        #expect(Retention(setup.state().settings) == Retention(versions: 3, ageSeconds: 30, isHardLimit: true))
        setup.cluster.run(for: .seconds(60))
        try setup.save(6...6)
        #expect(setup.versions == [5, 6], "version 5 was replaced just now")
        try setup.perform(.configureRetention(RetentionChange(ageSeconds: 0)))
        #expect(Retention(setup.state().settings) == Retention(versions: 3, ageSeconds: nil, isHardLimit: true))
        #expect(throws: FileFailure.self) { try setup.perform(.configureRetention(RetentionChange(versions: 100_001))) }
    }

    @Test func aSessionOnAPrunedVersionReadsAndCommits() throws {
        let setup = try Setup()
        let cluster = setup.cluster
        try setup.save(1...1)
        let old = try cluster.open(setup.volume, on: 1, options: SessionOptions(idleLimit: .seconds(86_400)))
        try setup.save(2...3)
        try setup.perform(.prune(.keep(1)))
        cluster.run(for: .seconds(400))
        #expect(!setup.isStored(2), "no version and no session references it")

        let handle = try cluster.openFile("checkpoint", .read, old, on: 1).handle
        let read = try cluster.perform(.read(handle: handle, offset: 0, length: 100_000), old, on: 1)
        #expect(read.data == Self.content(1))
        try cluster.put(Self.content(9), as: "result", old, on: 1)
        let receipt = try cluster.commit(old, on: 1)
        #expect(receipt.version == VersionID(4))
        #expect(receipt.conflicts.isEmpty)
    }

    @Test func versionsExpireOnAnIdleVolume() throws {
        let setup = try Setup()
        try setup.perform(.configureRetention(RetentionChange(ageSeconds: 120)))
        try setup.save(1...3)
        setup.cluster.run(for: .seconds(30))
        #expect(setup.versions == [0, 1, 2, 3])
        setup.cluster.run(for: .seconds(150))
        #expect(setup.versions == [3])
        #expect(setup.state(on: 1).namespaceDigest == setup.state().namespaceDigest)
    }

    @Test func aDeletionCanBeUndoneUntilItExpiresOnAnIdleVolume() throws {
        let setup = try Setup()
        try setup.perform(.configureRetention(RetentionChange(ageSeconds: 120)))
        try setup.save(1...1)
        setup.cluster.run(for: .seconds(100))
        try setup.perform(.remove(path: try #require(FilePath("checkpoint")), recursive: false))
        _ = try setup.cluster.commit(setup.session, on: 0)
        setup.cluster.run(for: .seconds(100))
        #expect(setup.versions.suffix(2) == [1, 2], "version 1 is 200 s old")
        #expect(setup.state().undo.entries.last?.version == VersionID(1))
        setup.cluster.run(for: .seconds(40))
        #expect(setup.versions == [2])
        #expect(setup.state(on: 1).namespaceDigest == setup.state().namespaceDigest)
    }

    @Test func onlyAnExplicitLimitOfAThousandDropsADeletedFile() throws {
        let cluster = TestCluster([.init(name: "us", nodes: 1)], roundTrip: { _, _ in 1 }, seed: 5)
        try #require(cluster.settle())
        let volume = try cluster.create(.volume, "v", region: "us", on: 0)
        cluster.run(for: .seconds(10))
        let session = try cluster.open(volume, on: 0, options: SessionOptions(idleLimit: .seconds(86_400)))
        func state() -> NamespaceState { cluster.hosts[0].state.namespace(of: volume)! }
        func save(_ number: Int, as name: String) throws {
            try cluster.put(Array("\(number)".utf8), as: name, session, on: 0)
            _ = try cluster.commit(session, on: 0)
        }
        try save(0, as: "deleted")
        _ = try cluster.perform(.remove(path: try #require(FilePath("deleted")), recursive: false), session, on: 0)
        for number in 0..<1_001 { try save(number, as: "log") }
        #expect(state().history.contains(VersionID(1)))

        _ = try cluster.perform(.configureRetention(RetentionChange(versions: 1_000)), session, on: 0)
        #expect(Retention(state().settings).isHardLimit)
        try save(1_001, as: "log")
        #expect(state().history.versions.count == 1_000)
        #expect(!state().history.contains(VersionID(1)))

        _ = try cluster.perform(.configureRetention(RetentionChange(versions: 0)), session, on: 0)
        #expect(Retention(state().settings) == Retention.standard)
        #expect(state().settings.allowsUndoVersions == nil)
    }

    @Test func aPruneKeepsTheVersionThatAConflictReferences() throws {
        let setup = try Setup()
        let cluster = setup.cluster
        try setup.save(1...1)
        let other = try cluster.open(setup.volume, on: 1, options: SessionOptions(idleLimit: .seconds(86_400)))
        try cluster.put(Self.content(9), as: "checkpoint", other, on: 1)
        try setup.save(2...2)
        let receipt = try cluster.commit(other, on: 1)
        try #require(!receipt.conflicts.isEmpty)
        try setup.perform(.prune(.keep(1)))
        #expect(setup.versions == [2, 3])
    }

    @Test func checkpointsOfAnImportDisplaceNoVersion() throws {
        let setup = try Setup()
        try setup.perform(.configureRetention(RetentionChange(versions: 3)))
        try setup.save(1...3)
        for number in 0..<4 {
            try setup.cluster.put([UInt8(number)], as: "staged", setup.session, on: 0)
            try setup.perform(.commit(CommitOptions(message: CommitOptions.checkpointMessage)))
        }
        #expect(setup.versions == [1, 2, 3, 7])
        try setup.save(4...4)
        #expect(setup.versions == [2, 3, 8])
    }

    /// The writer's node applies its commit, and the next one, before the commit's request goes on.
    @Test func aSessionSeesNoLaterCommitIfItsOwnVersionIsDroppedAtOnce() throws {
        let setup = try Setup()
        let cluster = setup.cluster
        try setup.perform(.configureRetention(RetentionChange(versions: 1)))
        let session = try cluster.open(setup.volume, on: 2)
        try cluster.put([1], as: "own", session, on: 2)
        let commit = FileOperation.commit(CommitOptions())
        let request = cluster.begin(on: 2) { .operation($0, session, commit, payload: nil, deadline: cluster.now + .seconds(60)) }
        try #require(cluster.run(for: .seconds(5)) { setup.state().version == VersionID(1) })
        cluster.cut = { ($0 == 2) != ($1 == 2) }
        try setup.save(1...1)
        cluster.cut = { _, _ in false }
        guard case .outcome? = cluster.wait(request, on: 2) else { throw CancellationError() }
        try #require(cluster.run(for: .seconds(10)) { setup.state(on: 2).version == VersionID(2) })
        #expect(throws: FileFailure.self) { try cluster.openFile("checkpoint", .read, session, on: 2) }
        _ = try cluster.openFile("own", .read, session, on: 2)
    }
}
