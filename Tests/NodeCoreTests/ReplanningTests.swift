import Catalog
import FileAPI
import Namespace
import Placement
import Primitives
import Testing

@testable import NodeCore

/// Plans that change while nodes are behind, or gone.
@Suite struct ReplanningTests {
    private func start(_ nodes: KeyValuePairs<String, Int>, stored: [String] = [], home: String) throws -> (TestCluster, FilesystemID) {
        let cluster = TestCluster(
            nodes.map { .init(name: $0.key, nodes: $0.value) }, roundTrip: { _, _ in 20 }, seed: 4, grace: .seconds(3_000))
        try #require(cluster.settle())
        var policy = ReplicationPolicy.volume
        policy.scope = RegionScope(stored: stored.map { RegionID($0) })
        let volume = try cluster.create(.volume, "v", region: home, on: 0, policy: policy)
        try #require(cluster.run(for: .seconds(60)) { cluster.isSettled })
        return (cluster, volume)
    }

    private func move(_ volume: FilesystemID, to stored: [String], onDemand: [String] = [], _ cluster: TestCluster) throws {
        let record = try #require(cluster.catalog.filesystems[volume])
        var policy = record.policy
        policy.scope = RegionScope(stored: stored.map { RegionID($0) }, onDemand: onDemand.map { RegionID($0) })
        let planner = ReplicaPlanner(
            group: record.group, purpose: .volume, policy: policy, table: cluster.catalog.regionTable, keeping: record.plan)
        let plan = try planner.plan(home: RegionID(stored[0]))
        _ = try cluster.change(.setRegions(record.group, policy.scope, plan, expectedRevision: record.planRevision), on: 0).filesystem()
    }

    private func awaitMove(_ volume: FilesystemID, _ cluster: TestCluster) throws {
        try #require(cluster.run(for: .seconds(120)) { cluster.catalog.filesystems[volume]?.policy.scope.isChanging == false })
    }

    @discardableResult private func commit(_ volume: FilesystemID, _ cluster: TestCluster, on node: Int) throws -> VersionID {
        let session = try cluster.open(volume, on: node)
        try cluster.put(Array("\(cluster.now)".utf8), as: "f", session, on: node)
        return try cluster.commit(session, on: node).version
    }

    /// The last node hears the volume's leader, but not the catalog's, while its region is excluded and admitted again.
    @Test func aNodeWithAnOldCatalogKeepsAReplicaThatTheGroupHasTakenBack() throws {
        let (cluster, volume) = try start(["a": 1, "b": 1, "c": 1, "d": 1, "e": 1], stored: ["a"], home: "a")
        try move(volume, to: ["a"], onDemand: ["e"], cluster)
        try awaitMove(volume, cluster)
        let leader = try #require(cluster.leader(of: nil))
        try #require(leader != 0 && leader != 4)
        cluster.cut = { Set([$0, $1]) == [leader, 4] }
        try move(volume, to: ["a"], cluster)
        try awaitMove(volume, cluster)
        // So many entries arrive in two appends.
        let group = try #require(cluster.catalog.filesystems[volume]).group
        for _ in 0..<4_200 { _ = try cluster.change(.noteWriters(group, RegionID("a")), on: leader) }
        try move(volume, to: ["a"], onDemand: ["e"], cluster)
        try awaitMove(volume, cluster)
        try commit(volume, cluster, on: 0)
        cluster.run(for: .seconds(5))
        cluster.cut = { _, _ in false }
        #expect(!cluster.run(for: .seconds(20)) { cluster.hosts[4].state.namespace(of: volume) == nil })
        let version = try commit(volume, cluster, on: 0)
        #expect(cluster.run(for: .seconds(20)) { cluster.hosts[4].state.version(of: volume) == version })
    }

    /// Without node 0 the home is gone. Without node 4, five voters must become three.
    @Test(arguments: [0, 4]) func nodesJoinAfterARegionIsRemoved(lost: Int) throws {
        let (cluster, volume) = try start(lost == 0 ? ["a": 1, "b": 1, "c": 1] : ["a": 1, "b": 1, "c": 1, "d": 1, "e": 1], home: "a")
        cluster.fail(lost)
        cluster.run(for: .seconds(20))
        _ = try cluster.change(.removeNode(cluster.hosts[lost].id, force: true), on: 1).get()
        let joiner = cluster.join("b")
        #expect(cluster.run(for: .seconds(60)) { cluster.hosts[joiner].state.namespace(of: volume) != nil && cluster.isSettled })
        #expect(cluster.catalog.filesystems[volume]?.region == RegionID(lost == 0 ? "b" : "a"))
    }

    /// The plan loses its majority, and the present voters do not: that looks like a rebuild to their leader.
    @Test func aChangeOfRegionsDoesNotEndWithReplicasOutside() throws {
        let (cluster, volume) = try start(["a": 3, "b": 2, "c": 1], stored: ["a"], home: "a")
        try commit(volume, cluster, on: 0)
        cluster.fail(4)
        try move(volume, to: ["b"], cluster)
        _ = try cluster.change(.removeNode(NodeID(5), force: true), on: 0).get()
        try awaitMove(volume, cluster)
        #expect(cluster.run(for: .seconds(20)) { (0...2).allSatisfy { cluster.hosts[$0].state.namespace(of: volume) == nil } })
        #expect(cluster.hosts[3].state.version(of: volume) == VersionID(1))
    }

    @Test func aVolumeIsReadableAndNamedWhileItsChangeOfRegionsIsStuck() throws {
        let (cluster, volume) = try start(["a": 1, "b": 1, "c": 1], stored: ["a", "b"], home: "a")
        let (content, writer) = (ClusterDriver.bytes(9_000, seed: 1), try cluster.open(volume, on: 0))
        try cluster.put(content, as: "f", writer, on: 0)
        _ = try cluster.commit(writer, on: 0)
        cluster.isStarved = { $0 == 2 }
        try move(volume, to: ["c"], cluster)
        cluster.run(for: .seconds(3))
        #expect(throws: FileFailure.self) { try cluster.open(volume, on: 0) }
        func expectStuck(waitingFor awaited: String) throws {
            cluster.run(for: .seconds(30))
            for node in 0...1 {
                let outages = cluster.hosts[node].state.outages.map { "\($0.subject) is \($0.condition)" }
                #expect(outages == ["volume 'v' is stuck in a change of regions, waiting for \(awaited)"])
                let session = try cluster.open(volume, on: node)
                let file = try cluster.openFile("f", .read, session, on: node).handle
                #expect(try cluster.perform(.read(handle: file, offset: 0, length: 9_000), session, on: node).data == content)
            }
            // No new region can store these chunks.
            #expect(throws: FileFailure.self) {
                let session = try cluster.open(volume, on: 0)
                try cluster.put(ClusterDriver.bytes(9_000, seed: 2), as: "g", session, on: 0)
                _ = try cluster.commit(session, on: 0)
            }
        }
        cluster.fail(2)
        try expectStuck(waitingFor: "node node3")
        _ = try cluster.change(.removeNode(NodeID(3), force: true), on: 0).get()
        try expectStuck(waitingFor: "nodes in its new regions")
        try move(volume, to: ["a", "b"], cluster)
        try awaitMove(volume, cluster)
        #expect(cluster.hosts[0].state.outages.isEmpty)
        #expect(try commit(volume, cluster, on: 0) == VersionID(2))
    }

    /// The leader drains, but cannot hand over before its replacement has a copy of everything.
    @Test func theCopyOfALeaderThatLeavesDoesNotCount() throws {
        let cluster = TestCluster([.init(name: "a", nodes: 4)], roundTrip: { _, _ in 20 }, seed: 4, grace: .seconds(3_000))
        try #require(cluster.settle())
        let share = try cluster.create(.nfs, "s", region: "a", on: 0)
        try #require(cluster.run(for: .seconds(60)) { cluster.isSettled })
        let leader = try #require(cluster.leader(of: share))
        let session = try cluster.open(share, on: leader)
        try cluster.put(ClusterDriver.bytes(9_000, seed: 1), as: "old", session, on: leader)
        let kept = try #require(cluster.configuration(of: share)?.voters.map(cluster.index).first { $0 != leader })
        cluster.isStarved = { $0 != kept }
        _ = try cluster.change(.drainNode(cluster.hosts[leader].id), on: leader).get()
        cluster.run(for: .seconds(5))
        try #require(cluster.leader(of: share) == leader)
        #expect(throws: FileFailure.self) { try cluster.put(ClusterDriver.bytes(9_000, seed: 2), as: "new", session, on: leader) }
    }

    @Test func anExcludedRegionRefusesPushesUntilItIsAdmittedAgain() throws {
        let (cluster, volume) = try start(["a": 1, "b": 1, "c": 1], stored: ["a", "b"], home: "a")
        func refusing() -> [Bool] {
            cluster.run(for: .seconds(2))
            return cluster.hosts.map { !$0.refused.isEmpty }
        }
        #expect(refusing() == [false, false, true])
        try move(volume, to: ["a", "c"], cluster)
        try awaitMove(volume, cluster)
        #expect(refusing() == [false, true, false])
    }

    @Test func anExcludedRegionCancelsItsFetches() throws {
        let (cluster, volume) = try start(["a": 1, "b": 1, "c": 1], stored: ["a"], home: "a")
        let writer = try cluster.open(volume, on: 0)
        try cluster.put(ClusterDriver.bytes(9_000, seed: 1), as: "f", writer, on: 0)
        _ = try cluster.commit(writer, on: 0)
        try move(volume, to: ["a"], onDemand: ["b"], cluster)
        try awaitMove(volume, cluster)
        let session = try cluster.open(volume, on: 1)
        let opened = try cluster.perform(.open(path: try #require(FilePath("f")), mode: .read), session, on: 1)
        guard case .opened(let handle, _) = opened.outcome.value else { throw CancellationError() }
        cluster.slowness = { _ in .seconds(300) }
        let read = FileOperation.read(handle: handle, offset: 0, length: 9_000)
        _ = cluster.begin(on: 1) { .operation($0, session, read, payload: nil, deadline: cluster.now + .seconds(600)) }
        try #require(cluster.run(for: .seconds(1)) { !cluster.hosts[1].slowFetches.isEmpty })
        try move(volume, to: ["a"], cluster)
        var wasFetching = false
        cluster.run(for: .seconds(60)) {
            if cluster.hosts[1].refused.isEmpty { wasFetching = !cluster.hosts[1].slowFetches.isEmpty }
            return !cluster.hosts[1].refused.isEmpty
        }
        try #require(wasFetching)
        #expect(cluster.hosts[1].slowFetches.isEmpty)
    }

    @Test func aCommitDoesNotWaitForARegionThatLeaves() throws {
        let (cluster, volume) = try start(["a": 3, "b": 1, "c": 1], stored: ["a", "b"], home: "a")
        let session = try cluster.open(volume, on: 0)
        try cluster.put([1], as: "f", session, on: 0)
        cluster.cut = { ($0 == 3) != ($1 == 3) }
        let commit = FileOperation.commit(CommitOptions(wait: .all))
        let request = cluster.begin(on: 0) { .operation($0, session, commit, payload: nil, deadline: cluster.now + .seconds(600)) }
        cluster.run(for: .seconds(1))
        try move(volume, to: ["a"], cluster)
        guard case .outcome? = cluster.wait(request, on: 0, limit: .seconds(20)) else { throw CancellationError() }
    }
}
