import Catalog
import FileAPI
import FileServer
import Primitives
import Testing

@testable import NodeCore

/// Large commits are computed and applied by jobs, while the nodes keep running.
@Suite struct JobTests {
    /// A volume on three nodes, for which a change of 32 records is large.
    private struct Volume {
        let cluster: TestCluster
        let id: FilesystemID
        let leader: Int
        /// The two followers. `session` is on the first.
        let writer: Int
        let other: Int
        let session: SessionID

        init(adjust: @escaping (inout NodeSettings) -> Void = { _ in }) throws {
            let cluster = TestCluster(
                [.init(name: "us", nodes: 1), .init(name: "eu", nodes: 1), .init(name: "ap", nodes: 1)],
                roundTrip: ClusterTests.roundTrip, seed: 1,
                settings: {
                    $0.largeChangeRecords = 32
                    adjust(&$0)
                })
            self.cluster = cluster
            #expect(cluster.settle())
            let id = try cluster.create(.volume, "v", region: "us", on: 0)
            self.id = id
            cluster.run(for: .seconds(10))
            let leader = try #require(cluster.leader(of: id))
            self.leader = leader
            writer = (leader + 1) % 3
            other = (leader + 2) % 3
            session = try cluster.open(id, on: (leader + 1) % 3)
        }

        /// Stages 40 files.
        func fill(size: Int = 10) throws {
            for number in 0..<40 {
                try cluster.put(ClusterDriver.bytes(size, seed: UInt64(number)), as: "d/f\(number)", session, on: writer)
            }
        }

        func beginCommit() -> RequestID {
            let deadline = cluster.now + .seconds(120)
            return cluster.begin(on: writer) { .operation($0, session, .commit(CommitOptions()), payload: nil, deadline: deadline) }
        }

        func receipt(_ request: RequestID) -> CommitReceipt? {
            guard case .outcome(let outcome, _)? = cluster.wait(request, on: writer, limit: .seconds(120)),
                case .receipt(let receipt) = outcome.value
            else { return nil }
            return receipt
        }

        /// Runs until `node` has begun this many more jobs.
        func awaitJobs(_ count: Int, on node: Int) -> Bool {
            let wanted = cluster.hosts[node].jobsBegun + count
            return cluster.run(for: .seconds(60)) { cluster.hosts[node].jobsBegun >= wanted }
        }

        func version(on node: Int) -> UInt64? { cluster.hosts[node].state.version(of: id)?.rawValue }
        var terms: [UInt64?] { cluster.hosts.map { host in host.state.view.groups.first { $0.filesystem == id }?.term } }

        func files(_ session: SessionID, on node: Int) throws -> UInt64? {
            guard case .statistics(let found) = try cluster.perform(.statistics, session, on: node).outcome.value else { return nil }
            return found.files
        }

        /// Whether all running replicas reach `wanted` with the same digest.
        func converges(on wanted: UInt64) -> Bool {
            let running = cluster.hosts.indices.filter { cluster.hosts[$0].isUp }
            guard cluster.run(for: .seconds(60), until: { running.allSatisfy { version(on: $0) == wanted } }) else { return false }
            return Set(running.map { cluster.hosts[$0].state.machine(of: id)?.digest }).count == 1
        }
    }

    @Test func aSmallCommitBeginsNoJob() throws {
        let volume = try Volume()
        try volume.cluster.put([1], as: "f", volume.session, on: volume.writer)
        #expect(try volume.cluster.commit(volume.session, on: volume.writer).version == VersionID(1))
        #expect(volume.converges(on: 1))
        #expect(volume.cluster.hosts.allSatisfy { $0.jobsBegun == 0 })
    }

    @Test(arguments: [10, 5_000]) func slowJobsCauseNoElection(size: Int) throws {
        let volume = try Volume()
        let cluster = volume.cluster
        try volume.fill(size: size)
        cluster.jobTime = { _ in .seconds(4) }
        let terms = volume.terms
        let receipt = try #require(volume.receipt(volume.beginCommit()))
        #expect(receipt.version == VersionID(1) && receipt.changes == 40)
        #expect(volume.converges(on: 1))
        #expect(volume.terms == terms)
        // One inspection and one application. Of the resent calls, only one that crosses the answer can add to them.
        #expect((2...4).contains(cluster.hosts[volume.leader].jobsBegun))
        #expect((1...2).contains(cluster.hosts[volume.other].jobsBegun))
        if size > 4_096 { #expect(cluster.run(for: .seconds(30)) { cluster.hosts.allSatisfy { $0.chunks.count >= 40 } }) }
        let wait = CommitOptions(wait: .all)
        guard case .receipt(let again) = try cluster.perform(.commit(wait), volume.session, on: volume.writer).outcome.value else {
            Issue.record("no receipt")
            return
        }
        #expect(again.changes == 0 && again.completeRegions.count == 3)
    }

    /// The result lists every new inode, and the request that waits for it runs several times.
    @Test func aLargeResultIsDecodedOnceByAJob() throws {
        let volume = try Volume()
        try volume.fill()
        var decodings = 0
        volume.cluster.observeJob = { if case .step(let value) = $0.value, value is FilesResult { decodings += 1 } }
        try #require(volume.receipt(volume.beginCommit()) != nil)
        #expect(decodings == 1)
    }

    @Test func aBusyReplicaServesItsAppliedStateAndKeepsTheOrder() throws {
        let volume = try Volume()
        let cluster = volume.cluster
        let other = volume.other
        let reader = try cluster.open(volume.id, on: other)
        try volume.fill()
        cluster.jobTime = { $0 == other ? .seconds(20) : .milliseconds(1) }
        _ = try cluster.commit(volume.session, on: volume.writer)
        try cluster.put([1], as: "later", volume.session, on: volume.writer)
        #expect(try cluster.commit(volume.session, on: volume.writer).version == VersionID(2))
        #expect(try volume.files(reader, on: other) == 0)
        #expect(volume.version(on: other) == 0)
        #expect(try volume.files(try cluster.open(volume.id, on: other), on: other) == 41, "a new session waits for the job")
        #expect(volume.converges(on: 2))
    }

    /// The leader's first job inspects the proposal, and its second applies it.
    @Test(arguments: [1, 2]) func aLeaderThatCrashesDuringAJobPublishesOnce(job: Int) throws {
        let volume = try Volume()
        try volume.fill()
        volume.cluster.jobTime = { _ in .seconds(5) }
        let request = volume.beginCommit()
        #expect(volume.awaitJobs(job, on: volume.leader))
        volume.cluster.fail(volume.leader)
        let receipt = try #require(volume.receipt(request))
        #expect(receipt.version == VersionID(1) && receipt.conflicts.isEmpty)
        volume.cluster.restart(volume.leader)
        #expect(volume.converges(on: 1))
    }

    @Test func aSnapshotReplacesAJob() throws {
        let volume = try Volume {
            $0.snapshotEntries = 4
            $0.raft.compactionKeepEntries = 1
        }
        let cluster = volume.cluster
        let other = volume.other
        try volume.fill()
        cluster.jobTime = { $0 == other ? .seconds(100) : .milliseconds(1) }
        let request = volume.beginCommit()
        #expect(volume.awaitJobs(1, on: other))
        cluster.cut = { $0 == other || $1 == other }
        #expect(volume.receipt(request) != nil)
        for number in 0..<12 {
            try cluster.put([1], as: "g\(number)", volume.session, on: volume.writer)
            _ = try cluster.commit(volume.session, on: volume.writer)
        }
        cluster.cut = { _, _ in false }
        #expect(volume.converges(on: 13))
        cluster.run(for: .seconds(100))
        #expect(volume.version(on: other) == 13, "the job's late result is dropped")
    }

    /// The writer's jobs list the chunks, encode the changes, apply the entry, decode its result and move the session.
    @Test(arguments: 1...5) func aCommitAbandonedDuringAJobCanBeRepeated(job: Int) throws {
        let volume = try Volume()
        try volume.fill()
        volume.cluster.jobTime = { _ in .seconds(1) }
        let request = volume.beginCommit()
        #expect(volume.awaitJobs(job, on: volume.writer))
        volume.cluster.post(.abandoned(request), to: volume.writer, after: .zero)
        let receipt = try #require(volume.receipt(volume.beginCommit()))
        #expect(receipt.version == VersionID(1) && receipt.changes == 40 && receipt.conflicts.isEmpty)
        #expect(volume.converges(on: 1))
    }

    @Test func aFileOpenedWhileTheSessionMovesStaysOpen() throws {
        let volume = try Volume()
        let cluster = volume.cluster
        try volume.fill()
        cluster.jobTime = { _ in .seconds(1) }
        let request = volume.beginCommit()
        #expect(volume.awaitJobs(5, on: volume.writer))
        let handle = try cluster.openFile("d/f3", .read, volume.session, on: volume.writer).0
        #expect(volume.receipt(request) != nil)
        let read = try cluster.perform(.read(handle: handle, offset: 0, length: 100), volume.session, on: volume.writer)
        #expect(read.data == ClusterDriver.bytes(10, seed: 3))
    }

    @Test func aResultThatCannotBeSentComesFromTheLocalReplica() throws {
        let volume = try Volume()
        try volume.fill()
        volume.cluster.resultLimit = 512
        #expect(volume.receipt(volume.beginCommit())?.changes == 40)
    }

    @Test func aCloneUsesJobs() throws {
        let volume = try Volume()
        let cluster = volume.cluster
        try volume.fill()
        _ = try cluster.commit(volume.session, on: volume.writer)
        var options = FilesystemOptions()
        options.origin = volume.id
        let target = try cluster.create(.volume, "copy", region: "us", on: 0, options: options)
        cluster.run(for: .seconds(10))
        let before = cluster.hosts[volume.other].jobsBegun
        _ = try cluster.perform(.clone(into: target, version: nil), volume.session, on: volume.writer)
        #expect(try volume.files(try cluster.open(target, on: volume.other), on: volume.other) == 40)
        #expect(cluster.hosts[volume.other].jobsBegun > before)
    }

    @Test func reloadAndRollbackUseJobs() throws {
        let volume = try Volume()
        let cluster = volume.cluster
        try volume.fill()
        #expect { try cluster.perform(.reload(.local, discard: false), volume.session, on: volume.writer) } throws: {
            ($0 as? FileFailure)?.code == .conflict
        }
        #expect(cluster.hosts[volume.writer].jobsBegun == 1)
        _ = try cluster.commit(volume.session, on: volume.writer)
        _ = try cluster.perform(.rollback(to: VersionID(0)), volume.session, on: volume.writer)
        #expect(volume.converges(on: 2))
        #expect(cluster.hosts[volume.other].jobsBegun == 2)
        #expect(try volume.files(volume.session, on: volume.writer) == 0)
    }
}
