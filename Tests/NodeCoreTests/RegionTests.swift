import Catalog
import FileAPI
import Namespace
import NodeCore
import Placement
import Primitives
import TestSupport
import Testing

/// Nodes 0 to 4 are in `us`, 5 to 7 in `eu`, and 8 to 10 in `ap`.
@Suite struct RegionTests {
    private let cluster = TestCluster(
        [.init(name: "us", nodes: 5), .init(name: "eu", nodes: 3), .init(name: "ap", nodes: 3)], roundTrip: ClusterTests.roundTrip, seed: 4,
        grace: .seconds(300), settings: UpkeepTests.settings)
    private let files = (1...40).map { ClusterDriver.bytes(9_000, seed: $0) }

    private func scope(_ stored: [String], _ onDemand: [String] = []) -> RegionScope {
        RegionScope(stored: stored.map { RegionID($0) }, onDemand: onDemand.map { RegionID($0) })
    }

    /// Creates a volume, and commits `files` on node 5.
    private func start(_ scope: RegionScope, home: String = "us") throws -> FilesystemID {
        try #require(cluster.settle())
        var policy = ReplicationPolicy.volume
        policy.scope = scope
        let id = try cluster.create(.volume, "v", region: home, on: 0, policy: policy)
        cluster.run(for: .seconds(10))
        let session = try cluster.open(id, on: 5)
        for (index, bytes) in files.enumerated() { try cluster.put(bytes, as: "f\(index)", session, on: 5) }
        _ = try cluster.commit(session, on: 5)
        return id
    }

    private func move(_ id: FilesystemID, to region: String, adding others: [String] = []) throws {
        let record = try #require(cluster.catalog.filesystems[id])
        var policy = record.policy
        policy.scope = scope([region] + others)
        let planner = ReplicaPlanner(
            group: record.group, purpose: .volume, policy: policy, table: cluster.catalog.regionTable, keeping: record.plan)
        let action = CatalogAction.setRegions(
            record.group, policy.scope, try planner.plan(home: RegionID(region)), expectedRevision: record.planRevision)
        _ = try cluster.change(action, on: 0).filesystem()
    }

    private func copies(on nodes: some Collection<Int>) -> Set<Int> {
        Set(files.map { SHA256.hash($0) }.map { id in nodes.count { cluster.hosts[$0].chunks[id] != nil } })
    }

    private func stored(on nodes: some Collection<Int>) -> Int { nodes.reduce(0) { $0 + cluster.hosts[$1].chunks.count } }

    @Test func aChunkEntersEachRegionOnceAndSpreadsOverAllItsNodes() throws {
        _ = try start(.everywhere)
        #expect(cluster.run(for: .seconds(600)) { stored(on: 5...7) == 80 })
        #expect(cluster.crossings == ["us": 40, "ap": 40])
        #expect(cluster.hosts.allSatisfy { !$0.chunks.isEmpty })

        // A lost copy is repaired, a new node takes its share, and neither crosses regions.
        cluster.hosts[try #require((0...4).first { cluster.hosts[$0].state.view.groups.count == 1 })].chunks = [:]
        let nodes = [0, 1, 2, 3, 4, cluster.join("us")]
        cluster.run(for: .seconds(60))
        #expect(cluster.run(for: .seconds(600)) { stored(on: nodes) == 80 })
        #expect(copies(on: nodes) == [2] && stored(on: nodes.suffix(1)) > 0)
        #expect(cluster.crossings == ["us": 40, "ap": 40])
    }

    @Test func anOnDemandRegionCachesAndNeverCounts() throws {
        let id = try start(scope(["us"], ["eu", "ap"]))
        #expect(copies(on: 0...4) == [2])
        #expect(cluster.crossings["ap"] == nil)
        let readers = try (8...10).map { node in
            let session = try cluster.open(id, on: node)
            return (node, session, try cluster.openFile("f0", .read, session, on: node).handle)
        }
        let reads = readers.map { node, session, handle in
            let read = FileOperation.read(handle: handle, offset: 0, length: 9_000)
            return (node, cluster.begin(on: node) { .operation($0, session, read, payload: nil, deadline: cluster.now + .seconds(30)) })
        }
        for (node, read) in reads {
            guard case .outcome(_, let buffer?)? = cluster.wait(read, on: node) else { throw CancellationError() }
            #expect(cluster.hosts[node].buffers[buffer] == files[0])
        }
        #expect(cluster.crossings["ap"] == 1 && stored(on: 8...10) == 0)
        #expect(cluster.run(for: .seconds(600)) { stored(on: 5...7) == 0 })
    }

    @Test(.enabled(if: Tier.isLong, "runs in make test-long"), arguments: [false, true])
    func aRemovedRegionKeepsItsCopiesUntilTheNewOneHasThem(transfersFail: Bool) throws {
        let id = try start(scope(["us"], ["eu"]))
        let refusal = #expect(throws: FileFailure.self) { try cluster.open(id, on: 8) }
        #expect(refusal?.cause.contains("us, eu") == true)
        cluster.isStarved = { transfersFail && $0 >= 8 }
        try move(id, to: "ap")
        if transfersFail {
            cluster.run(for: .seconds(200))
            #expect(copies(on: 0...4) == [2])
        }

        cluster.isStarved = { _ in false }
        #expect(cluster.run(for: .seconds(900)) { stored(on: 0...7) == 0 && cluster.isSettled })
        #expect(copies(on: 8...10) == [2])
        // After its gateway has failed, a second holder fetches for itself.
        #expect(cluster.crossings["ap", default: 0] <= (transfersFail ? 80 : 40))
        #expect((0...7).allSatisfy { cluster.hosts[$0].state.namespace(of: id) == nil })
        #expect(try CatalogState(xdr: cluster.catalog.xdrBytes).filesystems[id]?.policy.scope == scope(["ap"]))
    }

    @Test func aLateCommitFromARemovedRegionIsNotApplied() throws {
        let id = try start(scope(["us"], ["eu"]))
        let session = try cluster.open(id, on: 5)
        try cluster.put([1], as: "late", session, on: 5)
        let leader = try #require(cluster.leader(of: id))
        let before = try #require(cluster.hosts[leader].state.namespace(of: id)).version
        cluster.pause(5)
        _ = cluster.begin(on: 5) { .operation($0, session, .commit(CommitOptions()), payload: nil, deadline: cluster.now + .seconds(600)) }
        try move(id, to: "us")
        try #require(cluster.run(for: .seconds(120)) { cluster.catalog.filesystems[id]?.policy.scope == scope(["us"]) })
        cluster.resume(5)
        cluster.run(for: .seconds(10))
        #expect(Set((0...4).compactMap { cluster.hosts[$0].state.namespace(of: id)?.version }) == [before])
    }

    @Test func aSessionKeepsItsContentWhenPlacementChanges() throws {
        let id = try start(scope(["us"], ["eu", "ap"]))
        _ = try cluster.open(id, on: 8)
        let writer = try cluster.open(id, on: 0)
        for index in files.indices { try cluster.put([1], as: "f\(index)", writer, on: 0) }
        _ = try cluster.commit(writer, on: 0)
        _ = try cluster.perform(.prune(.keep(1)), writer, on: 0)
        let nodes = Array(0...4) + [cluster.join("us"), cluster.join("us")]
        cluster.run(for: .seconds(250))
        #expect(copies(on: nodes) == [2])
    }

    @Test func drainingNodesKeepTheSecondCopy() throws {
        _ = try start(scope(["eu"]), home: "eu")
        for node in [7, 8] as [UInt64] { _ = try cluster.change(.drainNode(NodeID(node)), on: 0).get() }
        cluster.run(for: .seconds(250))
        #expect(copies(on: 5...7).allSatisfy { $0 >= 2 })
    }

    @Test func anOnDemandWriterReplacesATargetThatFails() throws {
        let id = try start(scope(["us"], ["eu"]))
        let session = try cluster.open(id, on: 5)
        cluster.fail(try #require((0...4).first { cluster.hosts[$0].state.namespace(of: id) == nil }))
        for index in 100..<120 { try cluster.put(ClusterDriver.bytes(9_000, seed: UInt64(index)), as: "f\(index)", session, on: 5) }
        #expect(try cluster.commit(session, on: 5).changes == 20)
    }

    // MARK: Copies that are given up

    private var ids: [ChunkID] { files.map { SHA256.hash($0) } }

    private func intactCopies(on nodes: some Collection<Int>) -> Set<Int> {
        Set(ids.map { id in nodes.count { cluster.hosts[$0].chunks[id] != nil && !cluster.hosts[$0].corrupt.contains(id) } })
    }

    private func corrupt(_ nodes: some Collection<Int>) {
        for node in nodes { cluster.hosts[node].corrupt = Set(cluster.hosts[node].chunks.keys) }
    }

    @Test func anExcludedRegionFreesNothingForCorruptCopies() throws {
        let id = try start(scope(["us", "eu"]))
        try #require(cluster.run(for: .seconds(600)) { stored(on: 0...7) == 160 })
        corrupt(0...4)
        try move(id, to: "us")
        #expect(cluster.run(for: .seconds(900)) { stored(on: 5...7) == 0 })
        #expect(intactCopies(on: 0...4) == [2])
    }

    /// Node 5 is the writer. No holder reads a chunk while the surplus copy is within its grace period.
    @Test func aSurplusCopyStaysUntilTheHoldersHaveVerifiedTheirs() throws {
        _ = try start(scope(["us"], ["eu"]))
        corrupt(0...4)
        cluster.run(for: .seconds(30))
        #expect(cluster.hosts.allSatisfy { $0.verified == 0 })
        #expect(cluster.run(for: .seconds(900)) { stored(on: 5...7) == 0 })
        #expect(intactCopies(on: 0...4) == [2])
    }

    @Test func aDrainEndsOnlyWithVerifiedCopies() throws {
        _ = try start(scope(["eu"]), home: "eu")
        try #require(cluster.run(for: .seconds(600)) { stored(on: 5...7) == 80 })
        cluster.hosts[5].corrupt = Set(ids.filter { cluster.hosts[5].chunks[$0] != nil })
        _ = try cluster.change(.drainNode(NodeID(8)), on: 0).get()
        cluster.run(for: .seconds(120))
        #expect(intactCopies(on: 5...6) == [2])
    }

    @Test func aJoinRereadsOnlyWhatMoves() throws {
        _ = try start(scope(["us", "eu"]))
        try #require(cluster.run(for: .seconds(600)) { stored(on: 0...7) == 160 })
        for host in cluster.hosts { host.verified = 0 }
        _ = cluster.join("us")
        cluster.run(for: .seconds(200))
        #expect((5...7).allSatisfy { cluster.hosts[$0].verified == 0 })
    }

    private func cacheAll(of id: FilesystemID, on node: Int) throws {
        let group = try #require(cluster.catalog.filesystems[id]).group
        for (chunk, bytes) in zip(ids, files) { cluster.hosts[node].cached[chunk] = (group, bytes) }
    }

    /// The caching node has no replica. Its copies are freed once the replicated region is back, and has verified its own.
    @Test(.enabled(if: Tier.isLong, "runs in make test-long"), arguments: [false, true]) func aCacheIsStoredWhileItMayHaveTheLastCopies(
        cachedForAnother: Bool
    ) throws {
        let id = try start(scope(["eu"], ["us"]), home: "eu")
        let node = try #require((0...4).first { cluster.hosts[$0].state.namespace(of: id) == nil })
        try cacheAll(of: cachedForAnother ? try cluster.create(.volume, "other", region: "us", on: 0) : id, on: node)
        for node in 5...7 { cluster.fail(node) }
        cluster.run(for: .seconds(250))
        #expect(copies(on: [node]) == [1])

        corrupt(5...7)
        for node in 5...7 { cluster.restart(node) }
        #expect(cluster.run(for: .seconds(900)) { stored(on: 0...4) == 0 })
        #expect(intactCopies(on: 5...7).allSatisfy { $0 >= 2 })
    }

    /// The volume's voters are in `eu`. Its last commit comes after the observed node's last listing.
    @Test(.enabled(if: Tier.isLong, "runs in make test-long")) func aNodeWithoutAReplicaCollectsBesideALeaderlessVolume() throws {
        try #require(cluster.settle())
        let stuck = try cluster.create(.volume, "stuck", region: "eu", on: 0, policy: ReplicationPolicy(durability: .region))
        let gone = try cluster.create(.volume, "gone", region: "us", on: 0)
        cluster.run(for: .seconds(10))
        func commit(_ seeds: Range<UInt64>, to id: FilesystemID) throws -> Set<ChunkID> {
            let (session, contents) = (try cluster.open(id, on: 5), seeds.map { ClusterDriver.bytes(9_000, seed: $0) })
            for (seed, bytes) in zip(seeds, contents) { try cluster.put(bytes, as: "f\(seed)", session, on: 5) }
            _ = try cluster.perform(.commit(CommitOptions(wait: .all)), session, on: 5)
            cluster.post(.closeSession(session), to: 5, after: .zero)
            return Set(contents.map { SHA256.hash($0) })
        }
        let (listed, garbage) = (try commit(100..<130, to: stuck), try commit(200..<230, to: gone))
        cluster.run(for: .seconds(200))
        let host = try #require(cluster.hosts[0...4].first { $0.state.namespace(of: stuck) == nil })
        let rounds = host.state.counters.sweeps
        try #require(cluster.run(for: .seconds(60)) { host.state.counters.sweeps > rounds })
        let unlisted = try commit(300..<330, to: stuck)
        cluster.run(for: .seconds(2))
        for node in 5...7 { cluster.fail(node) }
        let needed = listed.union(unlisted).intersection(host.chunks.keys)
        try #require([listed, unlisted, garbage].allSatisfy { !$0.isDisjoint(with: host.chunks.keys) })

        cluster.run(for: .seconds(30))
        _ = try cluster.change(.deleteFilesystem(.id(gone), allowMissing: false), on: 0)
        cluster.run(for: .seconds(400))
        #expect(Set(host.chunks.keys) == needed)
    }

    @Test func aCloneWithDurabilityAllNeedsARegionThatWasDownAtItsCreation() throws {
        var options = FilesystemOptions()
        let source = try start(.everywhere)
        options.origin = source
        for node in 8...10 { cluster.fail(node) }
        cluster.run(for: .seconds(60))
        let target = try cluster.create(
            .volume, "copy", region: "us", on: 0, policy: ReplicationPolicy(durability: .all), options: options,
            avoiding: (8...10).map { cluster.hosts[$0].id })
        cluster.run(for: .seconds(10))
        let session = try cluster.open(source, on: 5)
        #expect {
            try cluster.perform(.clone(into: target, version: nil), session, on: 5)
        } throws: { "\($0)".contains("durability all requires every region") }
    }

    @Test(arguments: [Durability.all, .majority, .bounded(lag: .seconds(5), bytes: nil)])
    func aRegionThatWasDownAtTheCreationStillCounts(durability: Durability) throws {
        try #require(cluster.settle())
        for node in 8...10 { cluster.fail(node) }
        cluster.run(for: .seconds(60))
        let policy = ReplicationPolicy(durability: durability)
        let id = try cluster.create(.volume, "v", region: "us", on: 0, policy: policy, avoiding: (8...10).map { cluster.hosts[$0].id })
        cluster.run(for: .seconds(10))
        try #require(cluster.catalog.filesystems[id]?.plan.regions.contains(RegionID("ap")) == false)
        let (session, wait) = (try cluster.open(id, on: 5), durability == .majority ? CommitWait.all : .policy)
        if durability.isBounded {
            try cluster.put(files[0], as: "first", session, on: 5)
            _ = try cluster.commit(session, on: 5)
        }
        try cluster.put(files[1], as: "f", session, on: 5)
        #expect(throws: FileFailure.self) { try cluster.perform(.commit(CommitOptions(wait: wait)), session, on: 5) }

        for node in 8...10 { cluster.restart(node) }
        cluster.run(for: .seconds(60))
        try cluster.put(files[2], as: "g", session, on: 5)
        _ = try cluster.perform(.commit(CommitOptions(wait: .all)), session, on: 5)
        #expect((8...10).contains { cluster.hosts[$0].chunks[SHA256.hash(files[2])] != nil })
    }

    /// `ap` is new, and `eu` was on demand.
    @Test(.enabled(if: Tier.isLong, "runs in make test-long"), arguments: ["ap", "eu"])
    func aCommitIsNotCompleteInARegionThatLacksEarlierContent(added: String) throws {
        let id = try start(scope(["us"], ["eu"]))
        try #require(cluster.run(for: .seconds(600)) { stored(on: 5...7) == 0 })
        cluster.isStarved = { $0 >= 5 }
        try move(id, to: "us", adding: [added])
        cluster.run(for: .seconds(20))
        let node = try #require(cluster.leader(of: id))
        let session = try cluster.open(id, on: node)
        try cluster.put([1], as: "inline", session, on: node)
        #expect(try cluster.commit(session, on: node).completeRegions == [RegionID("us")])
        try cluster.put([2], as: "waited", session, on: node)
        #expect(throws: FileFailure.self) { try cluster.perform(.commit(CommitOptions(wait: .all)), session, on: node) }

        cluster.isStarved = { _ in false }
        cluster.run(for: .seconds(300))
        _ = try cluster.perform(.commit(CommitOptions(wait: .all)), session, on: node)
        #expect(copies(on: 5...10) == [2])
    }

    /// One of the two copies of some chunks has gone with the node.
    @Test func aCommitDoesNotCountCopiesOnARemovedNode() throws {
        let id = try start(scope(["us"], ["eu"]))
        let (session, staged) = (try cluster.open(id, on: 5), (100..<120).map { ClusterDriver.bytes(9_000, seed: $0) })
        for (index, bytes) in staged.enumerated() { try cluster.put(bytes, as: "g\(index)", session, on: 5) }
        cluster.run(for: .seconds(1))
        let removed = try #require((1...4).first { cluster.hosts[$0].state.namespace(of: id) == nil })
        try #require(staged.contains { cluster.hosts[removed].chunks[SHA256.hash($0)] != nil })
        _ = try cluster.change(.removeNode(cluster.hosts[removed].id, force: true), on: 5).get()
        cluster.fail(removed)
        _ = try cluster.commit(session, on: 5)
        #expect(staged.allSatisfy { bytes in (0...4).count { $0 != removed && cluster.hosts[$0].chunks[SHA256.hash(bytes)] != nil } >= 2 })
    }

    @Test func aMovePausesBeforeItFillsADisk() throws {
        let id = try start(scope(["us"], ["eu"]))
        for node in 8...10 { cluster.post(.disk(capacity: 10_000_000, free: 1_050_000), to: node, after: .zero) }
        try move(id, to: "ap")
        cluster.run(for: .seconds(200))
        #expect((8...10).allSatisfy { stored(on: [$0]) * 9_000 <= 50_000 })
        #expect(copies(on: 0...4) == [2])

        for node in 8...10 { cluster.post(.disk(capacity: 10_000_000, free: 5_000_000), to: node, after: .zero) }
        #expect(cluster.run(for: .seconds(900)) { stored(on: 0...7) == 0 })
        #expect(copies(on: 8...10) == [2])
    }
}
