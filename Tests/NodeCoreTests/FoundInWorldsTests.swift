import Catalog
import FileAPI
import NodeCore
import Placement
import Primitives
import Testing

/// What random worlds have found in the core (docs/internals/simulation.md#reproducibility), brought about without the chance that it took
/// there: what a seed draws changes with the simulator, and then it comes to something else.
@Suite struct FoundInWorldsTests {
    private func cluster(
        _ regions: [TestCluster.Region] = ClusterTests.world, grace: Duration? = nil,
        settings: @escaping (inout NodeSettings) -> Void = { _ in }
    ) throws -> TestCluster {
        let cluster = TestCluster(regions, roundTrip: ClusterTests.roundTrip, seed: 1, grace: grace, settings: settings)
        try #require(cluster.settle(), "the catalog has no leader after 30 s")
        return cluster
    }

    /// The last entry of a file system's log on a node's disk.
    private func log(of filesystem: FilesystemID, on node: Int, _ cluster: TestCluster) -> UInt64 {
        guard let group = cluster.catalog.filesystems[filesystem]?.group else { return 0 }
        return cluster.hosts[node].disk.groups[group]?.entries.last?.index ?? 0
    }

    /// Swarm 99, 109, 169. The answer to a commit is lost, and comes when others have published more. The session moves on to what it has
    /// published itself and no further: the next commit would overwrite unseen what its client has never seen.
    @Test func aCommitThatIsAnsweredLateHasNotSeenWhatCameAfterIt() throws {
        let cluster = try cluster()
        let volume = try cluster.create(.volume, "v", region: "us", on: 0)
        cluster.run(for: .seconds(5))
        let leader = try #require(cluster.leader(of: volume))
        try #require(leader != 2)
        let session = try cluster.open(volume, on: 2)
        try cluster.put([1], as: "f", session, on: 2)
        let before = log(of: volume, on: leader, cluster)
        let end = cluster.now + .seconds(5)
        let first = cluster.begin(on: 2) { .operation($0, session, .commit(CommitOptions()), payload: nil, deadline: end) }
        // It is in the leader's log, and not committed: no answer is on its way yet, and none gets away.
        try #require(cluster.run(for: .seconds(2)) { log(of: volume, on: leader, cluster) > before })
        cluster.cut = { ($0 == 2) != ($1 == 2) }
        try #require(cluster.run(for: .seconds(2)) { cluster.hosts[leader].state.version(of: volume) == VersionID(1) })
        let other = try cluster.open(volume, on: leader)
        try cluster.put([2, 2], as: "f", other, on: leader)
        #expect(try cluster.commit(other, on: leader).version == VersionID(2))
        guard case .failed(let failure)? = cluster.wait(first, on: 2), failure.code == .timedOut else {
            Issue.record("the commit was answered")
            return
        }
        cluster.cut = { _, _ in false }
        try #require(cluster.run(for: .seconds(30)) { cluster.hosts[2].state.version(of: volume) == VersionID(2) })

        // The next one asks what became of the first.
        #expect(try cluster.commit(session, on: 2).version == VersionID(1))
        guard case .session(let status) = try cluster.perform(.sessionStatus, session, on: 2).outcome.value else {
            Issue.record("no status")
            return
        }
        #expect(status.version == VersionID(1))
        try cluster.put([3], as: "f", session, on: 2)
        #expect(try cluster.commit(session, on: 2).conflicts.map(\.path) == [FilePath("f")!])
    }

    /// Swarm 13. The catalog always has an entry under way, as that of a large cluster has: its leader must know all the same since when a
    /// node is lost.
    @Test func aLostVoterIsReplacedThoughTheCatalogIsBusy() throws {
        let cluster = try cluster(
            [.init(name: "us", nodes: 4), .init(name: "eu", nodes: 1), .init(name: "ap", nodes: 1)], grace: .seconds(5))
        let share = try cluster.create(.nfs, "s", region: "us", on: 0)
        try #require(cluster.run(for: .seconds(120)) { cluster.isSettled })
        func votes(_ node: Int) -> Bool { cluster.catalog.filesystems[share]?.plan.isVoter(NodeID(UInt64(node) + 1)) ?? false }
        let leader = try #require(cluster.leader(of: nil))
        let lost = try #require((0..<4).first { $0 != leader && votes($0) })
        cluster.fail(lost)
        let end = cluster.now + .seconds(60)
        while votes(lost), cluster.now < end {
            // The next one comes before this one can have been in another region and back.
            let command = CatalogCommand(at: WallTime(nanoseconds: 0), by: "test", action: .nothing)
            let deadline = cluster.now + .seconds(10)
            _ = cluster.begin(on: leader) { .changeCatalog($0, command, deadline: deadline) }
            cluster.run(for: .milliseconds(40))
        }
        #expect(!votes(lost))
    }

    /// Swarm 5680. A node stands still while a commit waits for the copies of its content, for longer than others keep what nobody names. It
    /// has them made again before it publishes.
    @Test func copiesThatWereSweptWhileANodeStoodStillAreMadeAgain() throws {
        let cluster = try cluster {
            $0.garbage.grace = .seconds(8)
            $0.upkeep.interval = .seconds(2)
        }
        let volume = try cluster.create(.volume, "v", region: "us", on: 0)
        cluster.run(for: .seconds(10))
        let session = try cluster.open(volume, on: 2)
        let content = ClusterDriver.bytes(9_000, seed: 1)
        let chunk = SHA256.hash(content)
        func holders() -> [Int] { cluster.hosts.indices.filter { cluster.hosts[$0].chunks[chunk] != nil } }
        try cluster.put(content, as: "f", session, on: 2)
        let end = cluster.now + .seconds(60)
        let commit = cluster.begin(on: 2) { .operation($0, session, .commit(CommitOptions()), payload: nil, deadline: end) }
        cluster.run(for: .milliseconds(10))
        cluster.pause(2)
        // The acknowledgements come, and nobody takes them. Not for so long that the node takes them for lost (30 s).
        try #require(holders() == [0, 1, 2])
        try #require(cluster.run(for: .seconds(25)) { holders() == [2] }, "nothing was swept")
        cluster.resume(2)
        guard case .outcome(let outcome, _)? = cluster.wait(commit, on: 2), case .receipt(let receipt) = outcome.value else {
            Issue.record("the commit failed")
            return
        }
        #expect(receipt.version == VersionID(1))
        #expect(holders().count >= 2, "acknowledged with content in one region")
    }

    /// Swarm 71189. A commit's proposal is resent during a partition until the holders have swept its chunk. The mutant relies on the old
    /// copies, which shows that this history reaches the fault.
    @Test(arguments: [false, true]) func copiesThatWereSweptWhileAProposalWasResentAreMadeAgain(isMutant: Bool) throws {
        let cluster = try cluster {
            $0.garbage.grace = .seconds(8)
            $0.upkeep.interval = .seconds(2)
            if isMutant { $0.mutant = .copiesTakenForFresh }
        }
        let volume = try cluster.create(.volume, "v", region: "us", on: 0)
        cluster.run(for: .seconds(10))
        let session = try cluster.open(volume, on: 2)
        let content = ClusterDriver.bytes(9_000, seed: 1)
        let chunk = SHA256.hash(content)
        func holders() -> [Int] { cluster.hosts.indices.filter { cluster.hosts[$0].chunks[chunk] != nil } }
        try cluster.put(content, as: "f", session, on: 2)
        cluster.stalls = { node, message in
            if case .expiringCall(_, .propose, _, _) = message { node == 2 } else { false }
        }
        let end = cluster.now + .seconds(120)
        let commit = cluster.begin(on: 2) { .operation($0, session, .commit(CommitOptions()), payload: nil, deadline: end) }
        try #require(cluster.run(for: .seconds(5)) { !cluster.stalled.isEmpty })
        cluster.stalls = { _, _ in false }
        cluster.cut = { $0 == 2 || $1 == 2 }
        try #require(cluster.run(for: .seconds(40)) { holders() == [2] }, "nothing was swept")
        cluster.cut = { _, _ in false }
        guard case .outcome(let outcome, _)? = cluster.wait(commit, on: 2, limit: .seconds(100)), case .receipt(let receipt) = outcome.value
        else {
            Issue.record("the commit failed")
            return
        }
        #expect(receipt.version == VersionID(1))
        #expect((holders().count >= 2) != isMutant)
    }

    /// `collection` 1, swarm 5299. A leader is lost with a client of its own, whose lock is in the log: the next leader has not applied that
    /// when it is elected, and gives the lock a lease all the same, which ends.
    @Test func aLockThatTheNextLeaderHadNotAppliedEndsWithItsHolder() throws {
        let cluster = try cluster([.init(name: "us", nodes: 3)])
        let share = try cluster.create(.nfs, "s", region: "us", on: 0)
        try #require(cluster.run(for: .seconds(30)) { cluster.leader(of: share) != nil })
        let leader = try #require(cluster.leader(of: share))
        let other = (leader + 1) % 3
        let create = OpenMode.create(mode: 0o644, exclusive: false, truncate: false)
        let holder = try cluster.open(share, on: leader)
        let waiter = try cluster.open(share, on: other)
        let held = try cluster.openFile("f", create, holder, on: leader).handle
        let wanted = try cluster.openFile("f", create, waiter, on: other).handle
        cluster.run(for: .seconds(1))

        func lock(_ handle: HandleID, wait: Bool) -> FileOperation {
            .lock(handle: handle, range: LockRange(start: 0, length: .max), exclusive: true, wait: wait)
        }
        let before = log(of: share, on: other, cluster)
        let end = cluster.now + .seconds(10)
        _ = cluster.begin(on: leader) { .operation($0, holder, lock(held, wait: false), payload: nil, deadline: end) }
        try #require(cluster.run(for: .seconds(1)) { log(of: share, on: other, cluster) > before })
        cluster.fail(leader)
        #expect(cluster.hosts[other].state.applied(of: share) <= before, "nobody was told that it is committed")

        #expect {
            try cluster.perform(lock(wanted, wait: false), waiter, on: other)
        } throws: { ($0 as? FileFailure)?.code == .wouldBlock }
        _ = try cluster.perform(lock(wanted, wait: true), waiter, on: other, limit: .seconds(120))
    }

    /// History 150 through a cluster: O_CREAT of a symlink opened the symlink itself.
    @Test func creatingThroughASymlinkOpensWhatItNames() throws {
        let cluster = try cluster()
        let share = try cluster.create(.nfs, "s", region: "us", on: 0)
        let session = try cluster.open(share, on: 1)
        try cluster.put([1, 2, 3], as: "f", session, on: 1)
        _ = try cluster.perform(.symlink(target: Array("f".utf8), path: FilePath("alias")!), session, on: 1)
        let opened = try cluster.openFile("alias", .create(mode: 0o644, exclusive: false, truncate: false), session, on: 1).attributes
        #expect(opened.type == .file && opened.size == 3)
    }
}
