import Catalog
import FileAPI
import Namespace
import NodeCore
import Placement
import Primitives
import Testing

/// Leases of apps and holds of removed files do not depend on any node's wall clock.
@Suite struct ClockStepTests {
    private static let app = AppID(high: 1, low: 2)

    /// Three regions, and an app with a lease of 30 s that owns an ephemeral volume.
    private func start() throws -> (TestCluster, FilesystemID) {
        let regions: [TestCluster.Region] = [.init(name: "us", nodes: 1), .init(name: "eu", nodes: 1), .init(name: "ap", nodes: 1)]
        let cluster = TestCluster(regions, roundTrip: ClusterTests.roundTrip, seed: 8)
        try #require(cluster.settle())
        let create = CatalogAction.createApp(high: 1, low: 2, name: "job", about: "", environment: .main, leaseSeconds: 30, tasks: 1)
        _ = try cluster.change(create, on: 0).get()
        let policy = ReplicationPolicy.standard(.volume)
        let planner = ReplicaPlanner(group: GroupID(1_000), purpose: .volume, policy: policy, table: cluster.catalog.regionTable)
        let request = FilesystemRequest(
            kind: .volume, name: nil, mode: .ephemeral(owner: Self.app), high: 3, low: 4, region: RegionID("us"), policy: policy,
            plan: try planner.plan(home: RegionID("us")))
        let id = try cluster.change(.createFilesystem(request), on: 0).filesystem().id
        return (cluster, id)
    }

    private func sendHeartbeats(_ count: Int, on node: Int, _ cluster: TestCluster) throws {
        for _ in 0..<count {
            cluster.run(for: .seconds(5))
            _ = try cluster.change(.heartbeatApp(Self.app, tasks: 1), on: node).get()
        }
    }

    private func exists(_ id: FilesystemID, _ cluster: TestCluster) -> Bool { cluster.catalog.filesystems[id]?.isActive == true }

    @Test(arguments: [Int64(40), Int64(86_400), Int64(-86_400)], [true, false])
    func onlyMissingHeartbeatsEndAnApp(step: Int64, isAtLeader: Bool) throws {
        let (cluster, id) = try start()
        let leader = try #require(cluster.leader(of: nil))
        let client = (leader + 1) % 3
        try sendHeartbeats(1, on: client, cluster)
        cluster.setClock(of: isAtLeader ? leader : client, offBy: step)
        try sendHeartbeats(12, on: client, cluster)
        cluster.run(for: .seconds(28))
        #expect(exists(id, cluster))
        cluster.run(for: .seconds(8))
        #expect(!exists(id, cluster))
    }

    @Test func aNewLeaderGrantsAFullLease() throws {
        let (cluster, id) = try start()
        let leader = try #require(cluster.leader(of: nil))
        let down = [leader, (leader + 1) % 3]
        for node in down { cluster.fail(node) }
        cluster.run(for: .seconds(90))
        for node in down {
            cluster.restart(node)
            cluster.setClock(of: node, offBy: 0)
        }
        cluster.run(for: .seconds(20))
        try sendHeartbeats(1, on: 0, cluster)
        #expect(exists(id, cluster))
    }

    @Test func aPausedLeaderDoesNotCountThePause() throws {
        let (cluster, id) = try start()
        cluster.run(for: .seconds(2))
        for node in 0..<3 { cluster.pause(node) }
        cluster.run(for: .seconds(90))
        for node in 0..<3 { cluster.resume(node) }
        try sendHeartbeats(2, on: 0, cluster)
        #expect(exists(id, cluster))
    }

    @Test func oldTokensAreForgottenWithoutEndingApps() throws {
        let (cluster, id) = try start()
        let create = CatalogAction.createToken(secretHash: SHA256.hash([1]), scopes: [.clusterAdmin], about: "", expiry: nil)
        _ = try cluster.change(create, on: 0).get()
        let token = try #require(cluster.catalog.tokens.keys.first)
        _ = try cluster.change(.revokeToken(token), on: 0).get()
        let leader = try #require(cluster.leader(of: nil))
        for node in 0..<3 { cluster.setClock(of: node, offBy: node == leader ? 3_000_000 : 2_900_000) }
        try sendHeartbeats(40, on: (leader + 1) % 3, cluster)
        #expect(cluster.catalog.tokens.isEmpty)
        #expect(exists(id, cluster))
    }

    @Test(arguments: [Int64(86_400), Int64(-86_400)]) func aHoldLastsItsPeriodWhateverTheClock(step: Int64) throws {
        let cluster = TestCluster([.init(name: "us", nodes: 1)], roundTrip: { _, _ in 1 }, seed: 3)
        try #require(cluster.settle())
        let id = try cluster.create(.nfs, "f", region: "us", on: 0)
        let mode = OpenMode.create(mode: 0o644, exclusive: false, truncate: false)
        let session = try cluster.open(id, on: 0)
        let inode = try cluster.openFile("x", mode, session, on: 0).attributes.inode
        _ = try cluster.perform(.getXattr(path: FilePath(base: inode, components: []), name: ReservedXattr.hold), session, on: 0)
        _ = try cluster.perform(.remove(path: FilePath("x")!, recursive: false), session, on: 0)
        func isReadable() -> Bool {
            guard let fresh = try? cluster.open(id, on: 0) else { return false }
            let stat = FileOperation.stat(path: FilePath(base: inode, components: []), followLinks: false)
            return (try? cluster.perform(stat, fresh, on: 0)) != nil
        }
        cluster.setClock(of: 0, offBy: step)
        cluster.run(for: .seconds(590))
        #expect(isReadable())
        cluster.run(for: .seconds(800))
        #expect(!isReadable())
    }

    @Test func aStepDoesNotFailTheChangesOfOtherNodes() throws {
        let (cluster, _) = try start()
        try sendHeartbeats(2, on: 1, cluster)
        cluster.setClock(of: 2, offBy: 86_400)
        try sendHeartbeats(1, on: 2, cluster)
        try sendHeartbeats(1, on: 1, cluster)
    }

    /// A node without a replica cannot prove that its first change is new, so an evicted result would make the retry apply again.
    @Test func aRetriedChangeAppliesOnceAcrossAStep() throws {
        let cluster = TestCluster([.init(name: "us", nodes: 3), .init(name: "ap", nodes: 1)], roundTrip: ClusterTests.roundTrip, seed: 3)
        try #require(cluster.settle())
        let id = try cluster.create(.nfs, "f", region: "us", on: 0)
        cluster.run(for: .seconds(3))
        let (leader, remote) = (try #require(cluster.leader(of: id)), 3)
        let other = (leader + 1) % 3
        let (first, second) = (try cluster.open(id, on: remote), try cluster.open(id, on: other))
        let (path, deadline) = (FilePath("d")!, cluster.now + .seconds(60))
        cluster.cut = { from, to in from == leader && to == remote }
        let make = FileOperation.makeDirectory(path: path, mode: 0o755, parents: false)
        let request = cluster.begin(on: remote) { .operation($0, first, make, payload: nil, deadline: deadline) }
        try #require(cluster.run(for: .seconds(20)) { cluster.hosts[leader].state.namespace(of: id)?.statistics.inodes == 2 })
        cluster.setClock(of: leader, offBy: 86_400)
        _ = try cluster.perform(.remove(path: path, recursive: false), second, on: other)
        cluster.fail(leader)
        let reply = cluster.wait(request, on: remote)
        if case .outcome? = reply {} else { Issue.record("the change ended with \(String(describing: reply))") }
        cluster.run(for: .seconds(1))
        #expect(cluster.hosts[other].state.namespace(of: id)?.statistics.inodes == 1)
    }
}
