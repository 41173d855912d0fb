import Catalog
import FileAPI
import Namespace
import NodeCore
import Primitives
import TestSupport
import Testing

/// Garbage collection beside a file system without a leader, and on request.
@Suite struct CollectionTests {
    private func cluster() throws -> TestCluster {
        let cluster = TestCluster(ClusterTests.world, roundTrip: ClusterTests.roundTrip, seed: 1, settings: UpkeepTests.settings)
        try #require(cluster.settle())
        return cluster
    }

    /// Creates a volume with one file, on all nodes.
    private func volume(_ cluster: TestCluster, _ name: String, seed: UInt64, policy: ReplicationPolicy? = nil) throws -> (
        id: FilesystemID, chunk: ChunkID
    ) {
        let id = try cluster.create(.volume, name, region: "ap", on: 0, policy: policy)
        cluster.run(for: .seconds(30)) { cluster.hosts.allSatisfy { $0.state.namespace(of: id) != nil } }
        let session = try cluster.open(id, on: 0)
        let bytes = ClusterDriver.bytes(9_000, seed: seed)
        try cluster.put(bytes, as: "f", session, on: 0)
        _ = try cluster.perform(.commit(CommitOptions(wait: .all)), session, on: 0)
        cluster.post(.closeSession(session), to: 0, after: .zero)
        return (id, SHA256.hash(bytes))
    }

    private func collect(_ cluster: TestCluster, id: UInt64, idle: Duration?) throws -> CollectionOutcome {
        cluster.post(.chunks(.collect(CollectionRequest(id: id, idle: idle))), to: 0, after: .zero)
        cluster.run(for: .seconds(120)) { cluster.hosts[0].state.lastCollection?.id == id }
        return try #require(cluster.hosts[0].state.lastCollection)
    }

    @Test func aLeaderlessFileSystemDoesNotStopCollection() throws {
        let cluster = try cluster()
        // Its only voter is node 3.
        let stuck = try volume(cluster, "stuck", seed: 1, policy: ReplicationPolicy(durability: .region))
        let gone = try volume(cluster, "gone", seed: 2)
        cluster.run(for: .seconds(150))
        // Pushed by an older peer, for a commit that this replica may never have heard of.
        let pushed = SHA256.hash([1, 2, 3])
        cluster.hosts[0].chunks[pushed] = [1, 2, 3]
        cluster.hosts[0].touched[pushed] = cluster.now
        cluster.post(.chunks(.touched([ChunkReference(id: pushed, length: 3)], group: nil)), to: 0, after: .zero)
        cluster.crash(2)
        cluster.run(for: .seconds(30))
        _ = try cluster.change(.deleteFilesystem(.id(gone.id), allowMissing: false), on: 0)
        cluster.run(for: .seconds(400))
        #expect(cluster.hosts[0].chunks[gone.chunk] == nil)
        #expect(cluster.hosts[0].chunks[stuck.chunk] != nil)
        #expect(cluster.hosts[0].chunks[pushed] != nil)
        let outcome = try collect(cluster, id: 1, idle: .zero)
        #expect(outcome.hasSwept && outcome.unconfirmed == ["stuck"])
        #expect(cluster.hosts[0].chunks[pushed] != nil)
        cluster.restart(2)
        cluster.run(for: .seconds(300))
        #expect(cluster.hosts[0].chunks[pushed] == nil)
    }

    @Test(.enabled(if: Tier.isLong, "runs in make test-long")) func anOutageKeepsOnlyTheChunksOfItsOwnFileSystem() throws {
        let cluster = try cluster()
        // Its only voter is node 3.
        let stuck = try volume(cluster, "stuck", seed: 1, policy: ReplicationPolicy(durability: .region))
        let gone = try volume(cluster, "gone", seed: 2)
        cluster.run(for: .seconds(150))
        let unseen = ClusterDriver.bytes(9_000, seed: 3)
        let writer = try cluster.open(stuck.id, on: 2)
        try cluster.put(unseen, as: "unseen", writer, on: 2)
        cluster.run(for: .seconds(2))
        // Node 1 has the chunk, but never receives the commit.
        cluster.cut = { a, b in a != b && (a == 2 || b == 2) }
        let receipt = try cluster.commit(writer, on: 2)
        cluster.run(for: .seconds(60))
        let garbage = ClusterDriver.bytes(9_000, seed: 4)
        let other = try cluster.open(gone.id, on: 1)
        try cluster.put(garbage, as: "garbage", other, on: 1)
        try cluster.put(unseen, as: "duplicate", other, on: 1)
        _ = try cluster.commit(other, on: 1)
        cluster.post(.closeSession(other), to: 1, after: .zero)
        try #require(cluster.hosts[0].chunks[SHA256.hash(garbage)] != nil)
        _ = try cluster.change(.deleteFilesystem(.id(gone.id), allowMissing: false), on: 0)
        cluster.run(for: .seconds(400))
        let outcome = try collect(cluster, id: 1, idle: .zero)
        #expect(outcome.hasSwept && outcome.unconfirmed == ["stuck"])
        let replica = try #require(cluster.hosts[0].state.namespace(of: stuck.id))
        #expect(replica.version < receipt.version)
        #expect(cluster.hosts[0].chunks[SHA256.hash(garbage)] == nil)
        #expect(cluster.hosts[0].chunks[SHA256.hash(unseen)] != nil)
    }

    @Test func aCommitStaysInFlightAfterItsSessionHasClosed() throws {
        let cluster = try cluster()
        let remote = try volume(cluster, "remote", seed: 1)
        let session = try cluster.open(remote.id, on: 0)
        try cluster.put(ClusterDriver.bytes(9_000, seed: 2), as: "g", session, on: 0)
        cluster.run(for: .seconds(2))
        let commit = FileOperation.commit(CommitOptions())
        let deadline: Instant = cluster.now + .seconds(60)
        _ = cluster.begin(on: 0) { .operation($0, session, commit, payload: nil, deadline: deadline) }
        cluster.post(.closeSession(session), to: 0, after: .milliseconds(5))
        cluster.run(for: .milliseconds(10))
        let proposals = cluster.hosts[0].state.proposalsInFlight
        #expect(!cluster.hosts[0].state.haveEnded(proposals: proposals))
        cluster.run(for: .seconds(5))
        #expect(cluster.hosts[0].state.haveEnded(proposals: proposals))
    }

    @Test func roundsWithoutASweepAreCounted() throws {
        let cluster = try cluster()
        cluster.run(for: .seconds(30))
        let before = cluster.hosts[0].state.counters
        cluster.crash(1)
        cluster.crash(2)
        cluster.run(for: .seconds(300))
        let after = cluster.hosts[0].state.counters
        #expect(after.sweepsHeldBack > before.sweepsHeldBack)
        #expect(after.chunkRounds == after.sweeps + after.sweepsHeldBack)
    }

    @Test func aRequestedRoundSkipsTheGracePeriodOnlyIfTold() throws {
        let cluster = try cluster()
        let kept = try volume(cluster, "kept", seed: 1)
        let gone = try volume(cluster, "gone", seed: 2)
        _ = try cluster.change(.deleteFilesystem(.id(gone.id), allowMissing: false), on: 0)
        cluster.run(for: .seconds(2))
        #expect(try collect(cluster, id: 1, idle: nil).hasSwept)
        #expect(cluster.hosts[0].chunks[gone.chunk] != nil)
        #expect(try collect(cluster, id: 2, idle: .zero).hasSwept)
        #expect(cluster.hosts[0].chunks[gone.chunk] == nil)
        #expect(cluster.hosts[0].chunks[kept.chunk] != nil)
    }
}
