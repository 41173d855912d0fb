import Catalog
import Consensus
import FileAPI
import Namespace
import Placement
import Primitives
import Testing

@testable import NodeCore

/// A volume moves from node 0 in `us` to node 1 in `eu`, and back.
@Suite struct ReturningReplicaTests {
    private func start(mutant: RaftMutant? = nil) throws -> (TestCluster, FilesystemRecord) {
        let cluster = TestCluster(
            [.init(name: "us", nodes: 1), .init(name: "eu", nodes: 1), .init(name: "ap", nodes: 1)], roundTrip: ClusterTests.roundTrip,
            seed: 4
        ) { ($0.raft.maximumAppendEntries, $0.raft.maximumInflightMessages, $0.raft.mutant) = (1, 1, mutant) }
        try #require(cluster.settle())
        var policy = ReplicationPolicy.volume
        policy.scope = RegionScope(stored: [RegionID("us")], onDemand: [])
        let id = try cluster.create(.volume, "data", region: "us", on: 0, policy: policy)
        cluster.run(for: .seconds(10))
        try commit(1...6, id, cluster, on: 0)
        return (cluster, try #require(cluster.catalog.filesystems[id]))
    }

    private func commit(_ numbers: ClosedRange<Int>, _ id: FilesystemID, _ cluster: TestCluster, on node: Int) throws {
        let session = try cluster.open(id, on: node)
        for number in numbers {
            try cluster.put([UInt8(number)], as: "f\(number)", session, on: node)
            _ = try cluster.commit(session, on: node)
        }
    }

    private func move(_ id: FilesystemID, to region: String, readIn others: [String] = [], _ cluster: TestCluster, on node: Int = 2) throws
    {
        let record = try #require(cluster.catalog.filesystems[id])
        var policy = record.policy
        policy.scope = RegionScope(stored: [RegionID(region)], onDemand: others.map { RegionID($0) })
        let planner = ReplicaPlanner(
            group: record.group, purpose: .volume, policy: policy, table: cluster.catalog.regionTable, keeping: record.plan)
        let plan = try planner.plan(home: RegionID(region))
        _ = try cluster.change(.setRegions(record.group, policy.scope, plan, expectedRevision: record.planRevision), on: node).filesystem()
    }

    private func awaitDeletion(_ id: FilesystemID, _ cluster: TestCluster, on node: Int) throws {
        try #require(cluster.run(for: .seconds(300)) { cluster.isSettled && cluster.hosts[node].state.namespace(of: id) == nil })
    }

    @Test(arguments: [nil, RaftMutant.returningReplicaForgets])
    func aMoveBackOverAStallingLinkKeepsEveryVersion(mutant: RaftMutant?) throws {
        let (cluster, record) = try start(mutant: mutant)
        try move(record.id, to: "eu", cluster)
        try awaitDeletion(record.id, cluster, on: 0)
        try commit(7...8, record.id, cluster, on: 1)
        cluster.run(for: .seconds(30))
        // The returning replica gets only the first entries, by which it is the only voter.
        cluster.stalls = { sender, message in
            guard sender == 1, case .raft(let batch) = message,
                cluster.hosts[0].state.node.groups.raft.configuration(of: record.group)?.voters == [NodeID(1)]
            else {
                return false
            }
            return batch.items.contains { $0.group == record.group }
        }
        try move(record.id, to: "us", cluster)
        let isElected = cluster.run(for: .seconds(30)) { cluster.hosts[0].state.node.groups.raft.leader(of: record.group) == NodeID(1) }
        #expect(isElected == (mutant != nil))
        guard mutant == nil else { return }
        let report = cluster.hosts[0].state.recoveryReport
        #expect(report.replicas.contains { $0.position?.floor != nil })
        #expect(try RecoveryReport(xdr: report.xdrBytes).replicas.map(\.position) == report.replicas.map(\.position))
        cluster.releaseStalled()
        try awaitDeletion(record.id, cluster, on: 1)
        #expect(cluster.hosts[0].state.namespace(of: record.id)?.version == VersionID(8))
    }

    /// The three nodes of `us` get replicas, which stall early in the log. A second move keeps only two of them.
    @Test(arguments: [(false, false), (false, true), (true, false), (true, true)])
    func aReplicaThatIsDroppedBeforeItHasCaughtUpServesNoOldVersion(hasReturned: Bool, restarts: Bool) throws {
        let cluster = TestCluster(
            [.init(name: "us", nodes: 3), .init(name: "eu", nodes: 1), .init(name: "ap", nodes: 1)], roundTrip: ClusterTests.roundTrip,
            seed: 4
        ) { ($0.raft.maximumAppendEntries, $0.raft.maximumInflightMessages) = (1, 1) }
        try #require(cluster.settle())
        let (home, first) = hasReturned ? ("us", 0) : ("eu", 3)
        var policy = ReplicationPolicy.volume
        policy.scope = RegionScope(stored: [RegionID(home)], onDemand: [])
        policy.replicasPerRegion = 2
        let id = try cluster.create(.volume, "data", region: home, on: first, policy: policy)
        cluster.run(for: .seconds(10))
        try commit(1...6, id, cluster, on: first)
        let group = try #require(cluster.catalog.filesystems[id]).group
        if hasReturned {
            try move(id, to: "eu", cluster)
            for node in 0...2 { try awaitDeletion(id, cluster, on: node) }
        }
        func version(_ node: Int) -> VersionID { cluster.hosts[node].state.namespace(of: id)?.version ?? VersionID(0) }
        func hasBegun() -> Bool { (0...2).allSatisfy { version($0) >= VersionID(1) } }
        cluster.stalls = { sender, message in
            guard sender == 3, case .raft(let batch) = message, hasBegun() else { return false }
            return batch.items.contains { $0.group == group }
        }
        try move(id, to: "us", cluster)
        try #require(cluster.run(for: .seconds(30)) { hasBegun() })
        cluster.run(for: .seconds(5))
        try move(id, to: "eu", readIn: ["us"], cluster)
        cluster.run(for: .seconds(10))
        let dropped = try #require((0...2).first { cluster.hosts[$0].state.node.isLeaving(group) })
        if restarts {
            cluster.fail(dropped)
            cluster.restart(dropped)
            cluster.run(for: .seconds(10))
        }
        try #require(version(dropped) >= VersionID(1) && version(dropped) < VersionID(6))
        #expect(cluster.hosts[dropped].state.versionWithoutLeader(of: id) == nil)
        #expect(throws: FileFailure.self) { try cluster.open(id, on: dropped) }
        cluster.releaseStalled()
        try awaitDeletion(id, cluster, on: dropped)
    }

    @Test func aTombstoneOutlivesARestartButNotItsFilesystem() throws {
        let (cluster, record) = try start()
        let last = try #require(cluster.hosts[0].disk.groups[record.group]?.entries.last)
        try move(record.id, to: "eu", cluster)
        try awaitDeletion(record.id, cluster, on: 0)
        cluster.fail(0)
        cluster.restart(0)
        cluster.run(for: .seconds(30))
        let stored = try #require(cluster.hosts[0].disk.groups[record.group])
        #expect(stored.hardState.isTombstone && stored.entries.isEmpty && stored.hardState.floor?.index ?? 0 >= last.index)
        #expect(cluster.hosts[0].state.namespace(of: record.id) == nil)
        #expect(StoredMachines(cluster.hosts[0].disk.restored).groups.isEmpty)
        _ = try cluster.change(.deleteFilesystem(.id(record.id), allowMissing: false), on: 2).get()
        #expect(cluster.run(for: .seconds(30)) { cluster.hosts[0].disk.groups[record.group] == nil })
    }

    @Test func aReplicaStaysUntilItsSuccessorConfirmsTheLog() throws {
        let (cluster, record) = try start()
        cluster.stalls = { sender, message in if case .call(_, .awaitApplied) = message { sender == 0 } else { false } }
        try move(record.id, to: "eu", cluster)
        try #require(cluster.run(for: .seconds(300)) { cluster.isSettled })
        cluster.run(for: .seconds(60))
        #expect(cluster.hosts[0].state.namespace(of: record.id)?.version == VersionID(6))
        cluster.releaseStalled()
        try awaitDeletion(record.id, cluster, on: 0)
    }

    /// The plan drops a voter that has been down since before the volume's creation. The move then needs its vote.
    @Test func aFirstVoterThatMissedTheCreationStillVotes() throws {
        let cluster = TestCluster(["us", "eu", "ap"].map { .init(name: $0, nodes: 1) }, roundTrip: ClusterTests.roundTrip, seed: 4)
        try #require(cluster.settle())
        cluster.fail(2)
        let id = try cluster.create(.volume, "data", region: "us", on: 0)
        func isSettled() -> Bool { cluster.hosts[0].state.catalog.filesystems[id]?.isSettled == true }
        try #require(cluster.run(for: .seconds(60)) { isSettled() })
        try commit(1...2, id, cluster, on: 0)
        try move(id, to: "us", cluster, on: 0)
        cluster.fail(1)
        cluster.run(for: .seconds(10))
        let record = try #require(cluster.hosts[0].state.catalog.filesystems[id])
        try #require(cluster.hosts[0].state.node.groups.raft.configuration(of: record.group)?.isVoter(NodeID(3)) == true)
        try #require(!record.plan.contains(NodeID(3)))
        cluster.restart(2)
        try #require(cluster.run(for: .seconds(120)) { isSettled() })
        try commit(3...3, id, cluster, on: 0)
        #expect(cluster.run(for: .seconds(300)) { cluster.hosts[2].state.namespace(of: id) == nil })
    }
}
