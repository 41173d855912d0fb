import FileAPI
import Foundation
import Namespace
import Primitives
import TestSupport
import Testing

@testable import AtollClient
@testable import FUSEMount
@testable import NodeCore

/// A mount stops responding with staged changes. Its node commits them, and the mount, its journal or a successor comes later.
@Suite struct MountStackSilenceTests {
    private let large = ClusterDriver.bytes(9_000, seed: 1)

    private struct Scene {
        let cluster: InProcessCluster
        let journal: TestJournal
        let mount: TestMount
        /// Open for writing, with unsynced bytes after the synced ones.
        let log: TestMount.File

        /// Long enough for the node's commit, and for a second attempt.
        func stayAway() { cluster.paused { $0.run(for: .seconds(ClientSilence.limitSeconds + 15)) } }
        func other() async throws -> TestMount { TestMount(try await cluster.endpoint(on: cluster.farNode)) }

        func state() -> NamespaceState {
            cluster.paused { $0.run(for: .seconds(2)) }
            return cluster.state()
        }

        func files(_ names: String...) -> [[UInt8]?] {
            let tree = state().tree
            return names.map { cluster.content(of: $0, in: tree) }
        }

        var setAside: [ConflictRecord] { state().conflictLog.records.filter { $0.base != nil } }
    }

    private func run(seed: UInt64 = 1, mutant: NodeMutant? = nil, _ body: (Scene) async throws -> Void) async throws {
        let (cluster, journal) = (try InProcessCluster(seed: seed, keptVersions: 1, mutant: mutant), try TestJournal())
        defer { cluster.stop() }
        let mount = TestMount(try await cluster.endpoint(journal: try journal.open(), commitsWhenSilent: true))
        for name in ["data", "old"] { try await mount.put([1], as: name) }
        try await mount.commit()
        try await mount.remove("old")
        try await mount.put([2], as: "temporary")
        let log = try await mount.create("log")
        try await mount.write(large, at: 0, to: log)
        try await mount.sync(log)
        try await mount.write([9], at: large.count, to: log)
        try await mount.files.commits.flushAll()
        try await body(Scene(cluster: cluster, journal: journal, mount: mount, log: log))
    }

    @Test func theNodePublishesWhatWasSyncedOrClosed() async throws {
        try await run { scene in
            scene.stayAway()
            #expect(scene.files("old", "temporary", "log") == [nil, [2], large])
            scene.stayAway()
            #expect(scene.state().version == VersionID(2) && scene.setAside.isEmpty)
        }
    }

    @Test func aJournalThatTheNodeHasCommittedIsNotCommittedAgain() async throws {
        try await run { scene in
            try scene.journal.crash()
            await scene.mount.endpoint.end(closes: false)
            scene.stayAway()
            scene.cluster.killRegion()
            let other = try await scene.other()
            try await other.put([7], as: "log")
            try await other.commit()
            let endpoint = other.endpoint
            let outcome = try await scene.journal.open()?.recover(
                on: endpoint.link.node, of: endpoint.filesystem, options: endpoint.options)
            guard case .committed(VersionID(2), nil)? = outcome else { return #expect(Bool(false), "\(String(describing: outcome))") }
            #expect(scene.files("log") == [[7]] && scene.setAside.isEmpty)
        }
    }

    /// Without its session, the mount commits everything again on its old base. `temporary` must not come back.
    @Test(arguments: [false, true], 1...UInt64(Tier.count("ATOLL_STACK_SEEDS", quick: 2, long: 6)))
    func aMountThatReturnsGoesOn(losesSession: Bool, seed: UInt64) async throws {
        try await run(seed: seed) { scene in
            scene.stayAway()
            if losesSession { scene.cluster.killRegion() }
            try await scene.mount.remove("temporary")
            try await scene.mount.close(scene.log)
            let faults: [InProcessCluster.Fault] = [.lostReply, .deathAfterExecution, .lateRequest, .death(after: .milliseconds(5))]
            scene.cluster.injectOnce(faults[Int(seed) % faults.count]) { $0.name == "commit" }
            #expect(try await scene.mount.commit().conflicts.isEmpty)
            #expect(scene.files("old", "temporary", "log") == [nil, nil, large + [9]])
            #expect(scene.state().conflictLog.records.isEmpty)
        }
    }

    @Test func theNodeThatAMountHasLeftCommitsNothing() async throws {
        try await run { scene in
            let endpoint = scene.mount.endpoint
            // The first node is silent for the mount alone.
            scene.cluster.injectOnce(.lostReply) { $0 == .sessionStatus }
            endpoint.lose(endpoint.link)
            try await scene.mount.remove("temporary")
            #expect(endpoint.link.generation == 2)
            for _ in 0..<12 {
                scene.cluster.paused { $0.run(for: .seconds(5)) }
                _ = await endpoint.isAlive(endpoint.link)
            }
            #expect(scene.state().version == VersionID(1))
        }
    }

    @Test func changesThatOthersHaveOvertakenAreSetAsideAndTheMountIsNotified() async throws {
        try await run { scene in
            let other = try await scene.other()
            try await other.put([7], as: "data")
            try await other.commit()
            scene.stayAway()
            #expect(scene.files("data", "old", "log") == [[7], [1], nil] && scene.setAside.count == 1)
            let failure = await #expect(throws: FileFailure.self) { try await scene.mount.files.commits.commit(CommitOptions()) }
            #expect(failure?.code == .conflict && scene.setAside.count == 1)
        }
    }

    @Test(arguments: [nil, NodeMutant.successorIgnored]) func aSuccessorsCommitWithdrawsWhatItHasNotSeen(mutant: NodeMutant?) async throws {
        try await run(mutant: mutant) { scene in
            await scene.mount.endpoint.end(closes: false)
            let successor = try await scene.other()
            scene.stayAway()
            #expect(scene.files("log") == [large])
            try await successor.put([7], as: "data")
            #expect(try await successor.commit().conflicts.isEmpty)
            let isUnmixed = scene.files("data", "old", "temporary", "log") == [[7], [1], nil, nil]
            #expect(isUnmixed == (mutant == nil))
            guard mutant == nil else { return }
            let (state, conflict) = (scene.state(), try #require(scene.setAside.first))
            #expect(scene.cluster.content(of: "log", in: try state.tree(at: conflict.version)) == large)
            #expect(state.tree.statistics.files == 2)
            let node = successor.endpoint.link.node
            let session = try await node.open(scene.cluster.volume, options: SessionOptions(), within: .seconds(60))
            _ = try await node.perform(
                .resolveConflict(index: conflict.id, applies: true), session: session, payload: nil, within: .seconds(60))
            #expect(scene.files("data", "old", "log") == [[7], nil, large])
        }
    }

    @Test(arguments: [false, true]) func aMountThatIsNoSuccessorWithdrawsNothing(reloads: Bool) async throws {
        try await run { scene in
            let other = try await scene.other()
            scene.cluster.paused { $0.run(for: .seconds(3)) }
            if !reloads { try await scene.mount.put([3], as: "later") }
            scene.stayAway()
            if reloads { try await other.reload() }
            try await other.put([7], as: "data")
            try await other.commit()
            #expect(scene.files("data", "old", "log") == [[7], nil, large] && scene.setAside.isEmpty)
        }
    }

    /// The successor has started on what the node committed. Without an open file, the mount is a person's, and the last commit wins.
    @Test(arguments: [true, false]) func aServiceThatReturnsDoesNotOverwriteItsSuccessor(keepsFileOpen: Bool) async throws {
        try await run { scene in
            if !keepsFileOpen { try await scene.mount.close(scene.log) }
            scene.stayAway()
            let successor = try await scene.other()
            try await successor.put([7], as: "data")
            try await successor.commit()
            scene.mount.endpoint.state.withLock { state in
                state.contact -= .seconds(60)
                for handle in state.files.keys { state.files[handle]?.opened -= .seconds(60) }
            }
            // The first commit has no conflict.
            try await scene.mount.put([3], as: "unrelated")
            try await scene.mount.commit()
            try await scene.mount.put([4], as: "data")
            if keepsFileOpen { try await scene.mount.close(scene.log) }
            let receipt = try? await scene.mount.files.commits.commit(CommitOptions())
            #expect((receipt == nil) == keepsFileOpen && scene.setAside.count == (keepsFileOpen ? 1 : 0))
            #expect(scene.files("data") == [keepsFileOpen ? [7] : [4]])
        }
    }

    @Test func aJournalOutlastsAWeekOfOperationAndAnyPause() async throws {
        try await run { scene in
            try scene.journal.crash()
            await scene.mount.endpoint.end(closes: false)
            scene.cluster.paused { $0.run(for: .seconds(3)) }
            scene.cluster.killRegion(restarts: false)
            let other = try await scene.other()
            _ = try await other.endpoint.perform(.makeDirectory(path: FilePath("other")!, mode: 0o755, parents: false), payload: nil)
            try await other.commit()
            await other.endpoint.end()
            scene.cluster.stepClocks(by: 30 * 86_400)
            scene.cluster.pass(hours: 7 * 24 - 1)
            let machine = try #require(scene.cluster.paused { $0.hosts[2].state.machine(of: scene.cluster.volume) })
            var bytes: [UInt8] = []
            machine.encodeSnapshot { bytes += $0 }
            var again: [UInt8] = []
            try GroupMachine(snapshot: bytes, group: GroupID(1)).encodeSnapshot { again += $0 }
            #expect(again == bytes && machine.files?.namespace.history.contains(VersionID(1)) == true)
            scene.cluster.pass(hours: 3)
            #expect(!scene.state().history.contains(VersionID(1)))
        }
    }
}
