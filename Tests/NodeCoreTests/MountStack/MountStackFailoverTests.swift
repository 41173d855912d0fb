import APISchema
import FileAPI
import FileService
import Foundation
import NIOCore
import Namespace
import Primitives
import Testing

@testable import AtollClient
@testable import FUSEMount
@testable import NodeCore

/// What a volume's mount and the client library see when their node fails: exactly what they had, or an error.
@Suite struct MountStackFailoverTests {
    private let large = ClusterDriver.bytes(9_000, seed: 1)

    private func run(keptVersions: UInt32 = 1_000, _ body: (InProcessCluster, TestMount) async throws -> Void)
        async throws
    {
        let cluster = try InProcessCluster(seed: 1, keptVersions: keptVersions)
        defer { cluster.stop() }
        let mount = TestMount(try await cluster.endpoint())
        try await body(cluster, mount)
        await mount.endpoint.end()
    }

    private func code(_ body: () async throws -> Void) async -> FileFailure.Code? {
        do { try await body() } catch { return (error as? FileFailure)?.code }
        return nil
    }

    private func versions(_ cluster: InProcessCluster) -> [UInt64] {
        cluster.paused { $0.run(for: .seconds(5)) }
        return cluster.state().history.versions.map(\.id.rawValue)
    }

    /// The node still answers its clients, so only its readiness shows that a neighbour would do better.
    @Test func aWaitingMountLeavesANodeThatHasLostItsPeers() async throws {
        try await run { cluster, mount in
            try await mount.put(large, as: "file")
            cluster.paused {
                $0.run(for: .seconds(2))
                $0.cut = { $0 == 0 || $1 == 0 }
                for peer in 1...3 { $0.post(.peerLost($0.hosts[peer].id), to: 0, after: .zero) }
                $0.run(for: .seconds(10))
            }
            let watch = Task { await mount.endpoint.watchWaitingCalls() }
            defer { watch.cancel() }
            let receipt = try await mount.commit()
            #expect(mount.endpoint.link.nodeID == NodeID(2) && receipt.version == VersionID(1))
            #expect(cluster.content(of: "file", in: cluster.state(atLeast: VersionID(1)).tree) == large)
        }
    }

    @Test(.timeLimit(.minutes(1))) func aFailoverEndsTheProbeOfAFrozenNode() async throws {
        try await run { cluster, mount in
            let link = mount.endpoint.link
            cluster.paused { _ in cluster.freezesNextProbe = true }
            async let liveness = mount.endpoint.isAlive(link)
            while cluster.paused({ _ in cluster.freezesNextProbe }) { try await Task.sleep(for: .milliseconds(1)) }
            mount.endpoint.lose(link, for: mount.endpoint.nodes.candidates.last)
            #expect(await liveness == .isSilent)
        }
    }

    /// After another client's commit, nothing else makes the checkpoint begin anew.
    @Test func aFailoverTakesFewRequestsAfterManyCommits() async throws {
        try await run { cluster, mount in
            let other = TestMount(try await cluster.endpoint())
            try await other.put([1], as: "other")
            try await other.commit()
            await other.endpoint.end()
            for number in 0..<200 {
                try await mount.put([1], as: "file\(number)")
                try await mount.commit()
            }
            let parts = mount.endpoint.state.withLock { $0.volume.checkpoint?.count }
            #expect(try #require(parts) < 150)
            cluster.injectOnce(.deathAfterExecution) { $0.name == "commit" }
            try await mount.put(large, as: "last")
            let version = try await mount.commit().version
            #expect(cluster.deaths == 1 && cluster.state(atLeast: version).statistics.files == 202)
        }
    }

    /// The node executes one step of a write and its commit, and dies before it replies.
    @Test(arguments: ["make", "write", "flush", "close", "rename", "commit", "resume"])
    func aLostReplyTakesEffectOnce(step: String) async throws {
        try await run { cluster, mount in
            cluster.injectOnce(.deathAfterExecution) { $0.name == step }
            try await mount.put(large, as: "temporary")
            try await mount.rename("temporary", to: "file")
            let receipt = try await mount.commit()
            #expect(receipt.version == VersionID(1) && receipt.changes == 1 && receipt.conflicts.isEmpty)
            try await mount.rename("file", to: "moved")
            #expect(try await mount.commit().version == VersionID(2))
            let state = cluster.state(atLeast: VersionID(2))
            #expect(cluster.deaths == 1 && state.statistics.files == 1 && cluster.content(of: "moved", in: state.tree) == large)
        }
    }

    /// The removal's caller is killed while its request is unanswered. The mount then repeats the request.
    @Test func anAbandonedRemovalPrecedesALaterWrite() async throws {
        try await run { cluster, mount in
            try await mount.put([1], as: "file")
            try await mount.commit()
            cluster.injectOnce(.silence(arrives: false)) { $0.name == "remove" }
            let removal = Task { try await mount.remove("file") }
            while !cluster.hasSilencedCall { try await Task.sleep(for: .milliseconds(1)) }
            removal.cancel()
            #expect(await code { try await removal.value } == .timedOut)
            let write = Task { try await mount.put(large, as: "file") }
            try await Task.sleep(for: .milliseconds(200))
            cluster.breakConnections()
            try await write.value
            let version = try await mount.commit().version
            #expect(cluster.content(of: "file", in: cluster.state(atLeast: version).tree) == large)
        }
    }

    /// The successor replays the commit's changes, because no checkpoint has followed it.
    @Test func aFailoverDuringAReloadDoesNotFindTheLastCommitStaged() async throws {
        try await run { cluster, mount in
            try await mount.put(large, as: "file")
            cluster.inject { operation, _ in operation == .resume(.checkpoint(part: 0)) ? .lostReply : nil }
            try await mount.commit()
            cluster.injectOnce(.deathAfterExecution) { if case .resume(.prepareReload) = $0 { true } else { false } }
            #expect(try await mount.reload() == VersionID(1) && cluster.deaths == 1)
        }
    }

    @Test func aReopenedTemporaryFileIsNotPublishedEmpty() async throws {
        try await run { cluster, mount in
            try await mount.put([1], as: "settings")
            try await mount.put([], as: "temporary")
            let file = try await mount.open("temporary", writes: true)
            try await mount.write([2, 2], at: 0, to: file)
            try await mount.rename("temporary", to: "settings")
            try await mount.commitInBackground()
            #expect(cluster.content(of: "settings", in: cluster.state(atLeast: VersionID(1)).tree) == [2, 2])
            try await mount.close(file)
        }
    }

    @Test func aRemovalFollowsTheCloseBeforeIt() async throws {
        try await run { cluster, mount in
            try await mount.put([1], as: "plain")
            try await mount.commit()
            let file = try await mount.create("packed")
            try await mount.write([2], at: 0, to: file)
            try await mount.files.opens.close(file.open, owner: 1)
            mount.files.opens.willRelease(file.open)
            let removal = Task { try await mount.remove("plain") }
            for _ in 0..<20 { #expect(try await mount.names().contains("plain")) }
            await mount.files.opens.release(file.open)
            try await removal.value
        }
    }

    @Test func aWriterOfAReplacedFileFailsAndLosesNoOtherChange() async throws {
        try await run { cluster, mount in
            try await mount.put([1], as: "log")
            try await mount.commit()
            let (reader, writer) = (try await mount.open("log", writes: false), try await mount.open("log", writes: true))
            #expect(try await mount.read(reader) == [1])
            let other = TestMount(try await cluster.endpoint(on: 3))
            let theirs = try await other.open("log", writes: true)
            try await other.write([2, 2], at: 0, to: theirs)
            try await other.close(theirs)
            try await other.commit()
            await other.endpoint.end()
            try await mount.reload()
            try await mount.put([3], as: "mine")
            let refusal = await code {
                try await mount.write([4], at: 1, to: writer)
                try await mount.sync(writer)
            }
            #expect(refusal == .stale)
            cluster.killRegion()
            #expect(try await mount.read(reader) == [1])
            try await mount.commitInBackground()
            let tree = cluster.state(atLeast: VersionID(3)).tree
            #expect(cluster.content(of: "mine", in: tree) == [3] && cluster.content(of: "log", in: tree) == [2, 2])
        }
    }

    @Test func aReleasedHoldStillRefusesADecidedCommit() {
        var holds = HoldTable()
        let time = WallTime(nanoseconds: 1)
        let old = HoldRequest(id: 1, key: .zero, order: 5, versions: [VersionID(1)], acknowledged: 0)
        var successor = old
        successor.order = 9
        _ = holds.renew(successor, versions: successor.versions, commits: true, at: time)
        holds.fence(1, at: 11)
        holds.release(successor, at: time)
        _ = holds.renew(old, versions: old.versions, commits: true, at: time)
        #expect(holds[1]?.fence == 11 && holds.versions.isEmpty)
    }

    @Test func stagedFilesKeepTheirNumbersAndTimes() async throws {
        try await run { cluster, mount in
            try await mount.put(large, as: "committed")
            try await mount.commit()
            try await mount.put(large, as: "staged")
            await mount.files.opens.closes.awaitWriters()
            let list = FileOperation.list(path: .root, cookie: 0, limit: 10)
            let before = try await mount.endpoint.perform(list).value
            cluster.killRegion()
            #expect(try await mount.endpoint.perform(list).value == before)
            #expect(mount.endpoint.link.generation > 1)
        }
    }

    @Test func theVersionOfALiveMountIsKeptUntilItEnds() async throws {
        try await run(keptVersions: 1) { cluster, mount in
            let other = TestMount(try await cluster.endpoint(on: 3))
            try await other.put([1, 1, 1], as: "file")
            try await other.commit()
            try await mount.reload()
            #expect(versions(cluster) == [1])
            for round in 2...4 {
                try await other.put([UInt8(round), 2, 2, 2], as: "file")
                try await other.commit()
            }
            await other.endpoint.end()
            #expect(versions(cluster) == [1, 4])
            let file = try await mount.open("file", writes: true)
            try await mount.write([9], at: 1, to: file)
            try await mount.close(file)
            cluster.killRegion()
            #expect(try await mount.commit().conflicts.map(\.path.description) == ["/file"])
            #expect(cluster.content(of: "file", in: cluster.state(atLeast: VersionID(5)).tree) == [1, 9, 1])
            await mount.endpoint.end()
            // The conflict keeps the losing version.
            #expect(versions(cluster) == [4, 5])
        }
    }

    @Test func aLoadBalancerIsTriedAgainAfterEachNode() async throws {
        let cluster = try InProcessCluster(seed: 1, nearNodes: 3)
        defer { cluster.stop() }
        let endpoint = try await cluster.endpoint()
        cluster.paused { _ in (cluster.balancer, cluster.identified) = (0, []) }
        cluster.killRegion(restarts: false)
        endpoint.lose(endpoint.link)
        for _ in 0..<3_000 where cluster.paused({ _ in cluster.identified.count < 4 }) { try await Task.sleep(for: .milliseconds(10)) }
        #expect(cluster.paused { _ in Array(cluster.identified.prefix(4)) } == [0, 1, 0, 2])
        cluster.restart()
        await endpoint.end()
    }

    @Test func aSnapshotThatCannotBeRebuiltFailsUntilAReload() async throws {
        try await run(keptVersions: 1) { cluster, mount in
            try await mount.put([1], as: "file")
            try await mount.commit()
            let reader = try await mount.open("file", writes: false)
            try await mount.put([2], as: "staged")
            cluster.killRegion(restarts: false)
            let other = TestMount(try await cluster.endpoint(on: 3))
            cluster.pass(hours: Int(WriterTerms.journalLeases) + 2)
            try await other.put([3], as: "file")
            try await other.commit()
            await other.endpoint.end()
            cluster.paused { $0.run(for: .seconds(5)) }
            cluster.restart()
            #expect(await code { _ = try await mount.names() } == .ioError)
            #expect(await code { _ = try await mount.read(reader) } == .ioError)
            #expect(await code { try await mount.commit() } == .ioError)
            #expect(await code { try await mount.commit() } == .ioError)
            #expect(try await mount.reload() == VersionID(2))
            #expect(try await mount.get("file") == [3])
            #expect(await code { _ = try await mount.read(reader) } == .ioError)
            try await mount.put([4], as: "later")
            cluster.killRegion()
            #expect(try await mount.commit().version == VersionID(3))
        }
    }

    @Test func changesThatTheJournalLacksAreReportedAndNeverPublished() async throws {
        try await run { cluster, mount in
            try await mount.put([1], as: "kept")
            let unsynced = try await mount.create("unsynced")
            try await mount.write(large, at: 0, to: unsynced)
            try await mount.files.opens.writer.flush(unsynced.number)
            try await mount.commitInBackground()
            let reader = try await mount.open("kept", writes: false)
            _ = try await mount.files.calls.volume?.realHandle(
                try #require(mount.files.inodes.with { $0.opens.files[reader.open]?.reader }))
            try await mount.put([2], as: "lost")
            mount.endpoint.state.withLock { $0.volume.journal.tear("the spool is full") }
            cluster.killRegion()
            #expect(try await mount.names() == ["kept"])
            #expect(await code { try await mount.put([3], as: "later") } == .ioError)
            #expect(await code { try await mount.sync(unsynced) } == .ioError)
            #expect(await code { try await mount.commitInBackground() } == .ioError)
            #expect(try await mount.read(reader) == [1])
            #expect(await code { try await mount.commit() } == .ioError)
            try await mount.put([3], as: "later")
            cluster.killRegion()
            #expect(try await mount.commit().version == VersionID(2))
            #expect(try await mount.names() == ["kept", "later"] && cluster.state(atLeast: VersionID(2)).statistics.files == 2)
        }
    }

    /// Otherwise a client could name any chunk whose hash it knows.
    @Test func aCheckpointThatWasAlteredIsRefused() async throws {
        try await run { cluster, mount in
            try await mount.put(large, as: "file")
            try await mount.commit()
            var parts = try #require(mount.endpoint.state.withLock { $0.volume.checkpoint })
            var bytes = Array(buffer: try await parts[1].bytes())
            let hash = try #require(bytes.firstRange(of: SHA256.hash(large).bytes))
            bytes[hash.lowerBound] ^= 1
            parts[1] = KeptWrite(offset: 0, bytes: ByteBuffer(bytes: bytes))
            let node = mount.endpoint.link.node
            var replay = SessionReplay(
                node, session: try await node.open(cluster.volume, options: mount.endpoint.options, within: .seconds(9)), after: 0)
            #expect(await code { try await replay.restore(parts) } == .corrupt)
        }
    }

    @Test func onlyItsClientCommitsOrChangesASession() async throws {
        try await run { _, mount in
            let link = mount.endpoint.link
            let path = try #require(FilePath("d"))
            for operation in [
                .commit(CommitOptions()), .reload(.latest, discard: true), FileOperation.makeDirectory(path: path, mode: 0, parents: false),
            ] {
                #expect(
                    await code { _ = try await link.node.perform(operation, session: link.session, payload: nil, within: .seconds(9)) }
                        == .busy)
            }
        }
    }

    @Test func holdsAndTheirOutcomesSurviveASnapshot() async throws {
        try await run(keptVersions: 1) { cluster, mount in
            try await mount.put(large, as: "file")
            cluster.inject { operation, _ in operation == .resume(.checkpoint(part: 0)) ? .lateRequest : nil }
            try await mount.commit()
            let machine = try #require(cluster.paused { $0.hosts[0].state.machine(of: cluster.volume) })
            var bytes: [UInt8] = []
            machine.encodeSnapshot { bytes += $0 }
            let (files, copy) = (try #require(machine.files), try #require(try GroupMachine(snapshot: bytes, group: GroupID(1)).files))
            #expect(files.holds.results.count == 1 && files.namespace.heldVersions == [VersionID(0), VersionID(1)])
            #expect(copy.holds.xdrBytes == files.holds.xdrBytes && copy.holds.results == files.holds.results)
            #expect(copy.namespace.heldVersions == files.namespace.heldVersions)
        }
    }

    // MARK: The client library

    private func library(_ cluster: InProcessCluster, _ endpoint: SessionEndpoint) -> Volume {
        let report = FilesystemReport(
            id: cluster.volume, name: "v", environment: "main", region: RegionID("us"), location: "", durability: "",
            created: WallTime(nanoseconds: 0), createdBy: "", owner: nil, group: GroupID(1), voters: [], learners: [])
        return Volume(PathSession(FileSystemInfo(report), endpoint, timeout: .seconds(600)))
    }

    @Test(arguments: ["make_directory", "write", "read", "rename", "remove", "commit"])
    func theLibraryContinuesOnAnotherNode(step: String) async throws {
        try await run { cluster, mount in
            let volume = library(cluster, mount.endpoint)
            try await volume.write(Data("old".utf8), to: "gone")
            try await volume.commit()
            cluster.injectOnce(.deathAfterExecution) { $0.name == step }
            try await volume.write(Data(large), to: "a/b/large")
            #expect(try await volume.read("a/b/large") == Data(large))
            try await volume.remove("gone")
            #expect(try await volume.commit().version == 2 && cluster.deaths == 1)
            let tree = cluster.state(atLeast: VersionID(2)).tree
            #expect(tree.statistics.files == 1 && cluster.content(of: "a/b/large", in: tree) == large)
        }
    }

    @Test func inTheLibraryALossFailsEveryCommitUntilItIsDiscarded() async throws {
        try await run { cluster, mount in
            let volume = library(cluster, mount.endpoint)
            try await volume.write(Data(), to: "lost")
            mount.endpoint.state.withLock { $0.volume.journal.tear("the spool is full") }
            cluster.killRegion()
            for _ in 0..<2 { #expect(await #expect(throws: AtollError.self) { try await volume.commit() }?.code == .ioError) }
            #expect(await #expect(throws: AtollError.self) { try await volume.reload() }?.code == .ioError)
            #expect(await #expect(throws: AtollError.self) { try await volume.write(Data(), to: "later") }?.code == .ioError)
            try await volume.reload(discard: true)
            try await volume.write(Data(), to: "again")
            #expect(try await volume.commit().version == 1)
            #expect(try await volume.list().map(\.name) == ["again"])
        }
    }
}
