import Catalog
import FileAPI
import Namespace
import Primitives
import Testing

@testable import Consensus
@testable import NodeCore

/// A replica that differs from its group halts, and an operator rebuilds it.
@Suite struct DivergenceTests {
    private let cluster = TestCluster(
        [.init(name: "us", nodes: 1), .init(name: "eu", nodes: 1), .init(name: "ap", nodes: 1)], roundTrip: ClusterTests.roundTrip, seed: 4)

    private func start() throws -> FilesystemRecord {
        try #require(cluster.settle())
        let id = try cluster.create(.volume, "data", region: "us", on: 0)
        cluster.run(for: .seconds(10))
        for number in 1...3 { try commit(number, id, on: 0) }
        cluster.run(for: .seconds(5))
        return try #require(cluster.catalog.filesystems[id])
    }

    private func commit(_ number: Int, _ id: FilesystemID, on node: Int) throws {
        let session = try cluster.open(id, on: node)
        try cluster.put([UInt8(number)], as: "f\(number)", session, on: node)
        _ = try cluster.commit(session, on: node)
    }

    /// Restarts a node on whose disk the group's last command has no effect, as if another leader had written that entry.
    private func diverge(_ group: GroupID, on node: Int) throws {
        cluster.fail(node)
        var entries = try #require(cluster.hosts[node].disk.groups[group]).entries
        let position = try #require(entries.lastIndex { $0.kind == .command })
        entries[position] = RaftEntry(index: entries[position].index, term: entries[position].term, kind: .noop, payload: [])
        cluster.hosts[node].disk.write([(group, RaftPersist(token: 0, truncateFrom: 1, entries: entries))])
        cluster.restart(node)
    }

    private func restart(_ node: Int) {
        cluster.fail(node)
        cluster.restart(node)
        cluster.run(for: .seconds(20))
    }

    private func halted(_ group: GroupID) -> [Int] { cluster.hosts.indices.filter { cluster.hosts[$0].state.node.halt(of: group) != nil } }

    private func digests(_ group: GroupID) -> Set<Digest?> { Set(cluster.hosts.map { $0.state.node.groups[group]?.machine.digest }) }

    /// Node 0 leads the volume.
    @Test(arguments: [0, 2]) func aDivergedReplicaHaltsUntilItIsRebuilt(victim: Int) throws {
        let record = try start()
        try diverge(record.group, on: victim)
        try #require(cluster.run(for: .seconds(330)) { !halted(record.group).isEmpty })
        cluster.run(for: .seconds(5))
        restart(victim)
        #expect(halted(record.group) == [victim])
        #expect(#expect(throws: FileFailure.self) { try cluster.open(record.id, on: victim) }?.hint.contains("atoll node rebuild") == true)
        #expect(ReplicaFreshness.substitutes(for: record.id, cluster.hosts[victim].state.node).count == 2)
        try commit(4, record.id, on: 1)

        #expect(cluster.hosts[1].state.refusalToRebuild(record.group)?.code == .conflict)
        cluster.post(.rebuildReplica(record.group), to: victim, after: .zero)
        cluster.run(for: .seconds(30))
        try commit(5, record.id, on: victim)
        restart(victim)
        cluster.run(for: .seconds(330))
        #expect(halted(record.group).isEmpty && digests(record.group).count == 1)
        #expect(cluster.hosts[victim].state.namespace(of: record.id)?.version == VersionID(5))
    }

    @Test func aCheckOnRequestComparesReplicasThatAreBeingWritten() throws {
        let record = try start()
        try diverge(record.group, on: 2)
        cluster.run(for: .seconds(3))
        try #require(halted(record.group).isEmpty)
        let session = try cluster.open(record.id, on: 0)
        try cluster.put([9], as: "late", session, on: 0)
        cluster.post(.checkReplicas, to: 0, after: .milliseconds(5))
        _ = try cluster.commit(session, on: 0)
        cluster.run(for: .seconds(2))
        #expect(halted(record.group) == [2] && cluster.hosts[0].state.uncheckedGroups.pending.isEmpty)
        cluster.post(.checkReplicas, to: 0, after: .zero)
        cluster.run(for: .seconds(2))
        #expect(cluster.hosts[0].state.uncheckedGroups.incomplete == [record.group])
    }

    @Test func twoReplicasThatDifferAreUndecidedUntilTheThirdAnswers() throws {
        let record = try start()
        try diverge(record.group, on: 2)
        cluster.run(for: .seconds(3))
        cluster.fail(1)
        cluster.run(for: .seconds(330))
        #expect(cluster.hosts[0].state.undecidedGroups == [record.group] && halted(record.group).isEmpty)
        cluster.restart(1)
        #expect(cluster.run(for: .seconds(60)) { halted(record.group) == [2] && cluster.hosts[0].state.undecidedGroups.isEmpty })
    }

    @Test func aDivergedCatalogIsRebuiltByARestart() throws {
        let record = try start()
        _ = try cluster.change(.renameFilesystem(.id(record.id), to: "renamed"), on: 0).get()
        cluster.run(for: .seconds(5))
        try diverge(.catalog, on: 2)
        try #require(cluster.run(for: .seconds(330)) { halted(.catalog) == [2] })
        restart(2)
        #expect(halted(.catalog) == [2])
        cluster.post(.rebuildReplica(.catalog), to: 2, after: .zero)
        cluster.run(for: .seconds(1))
        restart(2)
        #expect(halted(.catalog).isEmpty && digests(.catalog).count == 1)
        try commit(4, record.id, on: 2)
        #expect(cluster.hosts[2].state.namespace(of: record.id)?.version == VersionID(4))
    }

    @Test func aConflictBelowTheCommitIndexHaltsOnlyThatReplica() throws {
        let record = try start()
        let status = try #require(cluster.hosts[2].state.node.groups.raft.status(record.group))
        let term = status.term + 1
        let append = RaftMessage.Append(
            term: term, previousIndex: status.commitIndex, previousTerm: term, commit: 0, stamp: 1, lease: 0, entries: [])
        let batch = RaftBatch(items: [RaftBatch.Item(group: record.group, message: .append(append))])
        cluster.post(.message(from: NodeID(2), .raft(batch), attachment: nil), to: 2, after: .zero)
        cluster.run(for: .seconds(1))
        #expect(halted(record.group) == [2] && cluster.hosts[2].faults.isEmpty)
        try commit(4, record.id, on: 0)
        try commit(1, try cluster.create(.volume, "other", region: "ap", on: 2), on: 2)
    }

    /// Each case lists the digests of nodes 1, 2, … with 0 for no answer. Node 2 leads, and the nodes after the voters are learners.
    @Test(arguments: [
        ([1, 2, 1], 3, 1), ([1, 2, 0], 3, 0), ([1, 2, 3], 3, 2), ([1, 2], 2, 2), ([0, 2, 0, 2], 3, 0), ([1, 2, 3, 1, 4], 5, 1),
    ])
    func theVotersDecide(answers: [Int], voters: Int, expected: Int) {
        func digest(_ number: Int) -> Digest? { number == 0 ? nil : SHA256.hash([UInt8(number)]) }
        let digests = answers.enumerated().compactMap { place, answer in digest(answer).map { (NodeID(UInt64(place) + 1), $0) } }
        let found = ReplicaCheck.groupDigest(digests, voters: (1...voters).map { NodeID(UInt64($0)) }, leader: NodeID(2))
        #expect(found == digest(expected))
    }
}
