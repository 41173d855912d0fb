import Catalog
import FileAPI
import Primitives
import Testing

@testable import AtollClient
@testable import FUSEMount
@testable import NodeCore

/// A journal that names chunks, instead of holding their bytes, survives garbage collection without a session.
@Suite struct MountStackHeldContentTests {
    enum Cause: CaseIterable { case recovery, overflow, fileLeftOpenByCommit }

    private let content = ClusterDriver.bytes(200_000, seed: 2)

    private func references(_ numbers: Range<Int>) -> [ChunkReference] {
        numbers.map { ChunkReference(id: SHA256.hash(Array("\($0)".utf8)), length: 1) }
    }

    private func held(_ cluster: InProcessCluster) throws -> [ChunkReference] {
        try cluster.paused { nodes in
            nodes.run(for: .seconds(5))
            var bytes: [UInt8] = []
            try #require(nodes.hosts[cluster.farNode].state.machine(of: cluster.volume)).encodeSnapshot { bytes += $0 }
            return Array(try #require(try GroupMachine(snapshot: bytes, group: GroupID(1)).files).holds.content.lists.joined())
        }
    }

    /// Returns the number of chunks that are deleted.
    private func collect(_ cluster: InProcessCluster) -> Int {
        cluster.paused { nodes in
            let before = nodes.swept.count
            for id in UInt64(1)...2 {
                nodes.run(for: .seconds(20))
                for node in nodes.hosts.indices {
                    nodes.post(.chunks(.collect(CollectionRequest(id: id, idle: .zero))), to: node, after: .zero)
                }
                nodes.run(for: .seconds(120)) { nodes.hosts.allSatisfy { $0.state.lastCollection?.id == id } }
            }
            #expect(nodes.hosts[cluster.nearNodes...].allSatisfy { $0.state.lastCollection?.hasSwept == true })
            return nodes.swept.count - before
        }
    }

    /// Syncs a file, takes a checkpoint of it, and kills the mount and its region.
    private func crash(after cause: Cause, _ cluster: InProcessCluster, _ journal: TestJournal) async throws {
        var mount = TestMount(try await cluster.endpoint(journal: try journal.open()))
        let file = try await mount.create("file")
        try await mount.write(content, at: 0, to: file)
        switch cause {
        case .recovery:
            try await mount.sync(file)
            try journal.crash()
            await mount.endpoint.end(closes: false)
            mount = TestMount(try await cluster.endpoint(journal: try journal.open()))
            try await mount.endpoint.persist()
        case .overflow:
            mount.endpoint.state.withLock { $0.volume.journal.tear("the spool is full") }
            try await mount.sync(file)
        case .fileLeftOpenByCommit:
            try await mount.files.commits.flushAll()
            try await mount.put([1], as: "other")
            try await mount.files.commits.commitSettledFiles(within: .seconds(600))
            try await mount.sync(file)
        }
        try journal.crash()
        await mount.endpoint.end(closes: false)
        cluster.killRegion()
    }

    @Test(arguments: Cause.allCases) func syncedContentOutlivesCollection(cause: Cause) async throws {
        let (cluster, journal) = (try InProcessCluster(seed: 1), try TestJournal())
        defer { cluster.stop() }
        try await crash(after: cause, cluster, journal)
        try #require(collect(cluster) == 0)
        #expect(try !held(cluster).isEmpty)
        let next = TestMount(try await cluster.endpoint(on: cluster.farNode, journal: try journal.open()))
        let version = try await next.commit().version
        #expect(cluster.content(of: "file", in: cluster.state(atLeast: version).tree) == content)
        #expect(try held(cluster).isEmpty)
    }

    @Test(arguments: Cause.allCases) func withoutItsHoldItIsCollected(cause: Cause) async throws {
        let (cluster, journal) = (try InProcessCluster(seed: 1, mutant: .heldContentUnmarked), try TestJournal())
        defer { cluster.stop() }
        try await crash(after: cause, cluster, journal)
        #expect(collect(cluster) > 0)
    }

    /// The checkpoint that follows the commit cannot have the open file's content held.
    @Test func changesGoOnIfTheRegionIsCutOffAfterACommit() async throws {
        let cluster = try InProcessCluster(seed: 1)
        defer { cluster.stop() }
        let mount = TestMount(try await cluster.endpoint())
        let file = try await mount.create("file")
        try await mount.write(content, at: 0, to: file)
        try await mount.files.commits.flushAll()
        try await mount.put([1], as: "other")
        let nodes = cluster.paused { $0 }
        var cut: Instant?
        cluster.inject { operation, _ in
            guard case .resume(.checkpoint) = operation, cut == nil else { return nil }
            (nodes.cut, cut) = ({ ($0 < 2) != ($1 < 2) }, nodes.now)
            return nil
        }
        try await mount.files.commits.commitSettledFiles(within: .seconds(20))
        #expect(cluster.now - (try #require(cut)) < SessionEndpoint.usual)
        try await mount.write([7], at: 0, to: file)
        cluster.paused { $0.cut = { _, _ in false } }
        let version = try await mount.commit().version
        #expect(cluster.content(of: "file", in: cluster.state(atLeast: version).tree) == [7] + content.dropFirst())
    }

    @Test func aGenerationGrowsUntilMostOfItIsUnused() {
        let all = references(0..<HeldContent.pageSize + 300)
        let first = ContentToHold(staged: all, held: [], current: 0, next: 5)
        #expect(first.generation == 5 && first.pages.map(\.count) == [HeldContent.pageSize, 300])
        let more = ContentToHold(staged: all, held: [first.pages[0]], current: 5, next: 6)
        #expect(more.generation == 5 && more.pages == [first.pages[1]])
        let few = ContentToHold(staged: references(0..<9), held: first.pages, current: 5, next: 7)
        #expect(few.generation == 7 && few.pages == [references(0..<9)])
    }

    @Test(arguments: [true, false]) func contentEndsWithItsHold(isReleased: Bool) {
        var holds = HoldTable()
        let time = WallTime(nanoseconds: 1)
        let request = HoldRequest(id: 1, key: .zero, order: 5, versions: [VersionID(1)], acknowledged: 0)
        _ = holds.renew(request, versions: request.versions, commits: true, at: time)
        _ = holds.keep(HeldContent.Page(generation: 2, chunks: references(0..<2)), floor: 0, for: 1)
        _ = holds.keep(HeldContent.Page(generation: 4, chunks: references(1..<3)), floor: 2, for: 1)
        #expect(holds.content.lists == [references(0..<2), references(1..<3)])
        _ = holds.keep(HeldContent.Page(generation: 4, chunks: []), floor: 4, for: 1)
        #expect(holds.content.lists == [references(1..<3)])
        if isReleased { holds.release(request, at: time) } else { _ = holds.lapse(at: time + HoldTable.lease) }
        let isTaken = holds.keep(HeldContent.Page(generation: 4, chunks: references(0..<1)), floor: 4, for: 1)
        #expect(!isTaken && holds.content.isEmpty)
    }
}
