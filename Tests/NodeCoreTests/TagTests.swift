import Catalog
import FileAPI
import Namespace
import NodeCore
import Primitives
import Testing

@Suite struct TagTests {
    private let cluster = TestCluster(
        [.init(name: "us", nodes: 1), .init(name: "eu", nodes: 1), .init(name: "ap", nodes: 2)], roundTrip: ClusterTests.roundTrip, seed: 3,
        settings: UpkeepTests.settings)

    private func start(keeping versions: UInt32 = 1_000) throws -> (FilesystemID, SessionID) {
        try #require(cluster.settle())
        let volume = try cluster.create(.volume, "v", region: "us", on: 0, keptVersions: versions)
        cluster.run(for: .seconds(10))
        return (volume, try cluster.open(volume, on: 0, options: SessionOptions(idleLimit: .seconds(86_400))))
    }

    private func save(_ index: UInt64, _ session: SessionID) throws {
        try cluster.put(ClusterDriver.bytes(9_000, seed: index), as: "model", session, on: 0)
        _ = try cluster.commit(session, on: 0)
    }

    private func isStored(_ index: UInt64) -> Bool {
        cluster.hosts.contains { $0.chunks[SHA256.hash(ClusterDriver.bytes(9_000, seed: index))] != nil }
    }

    private func change(_ change: TagChange, _ session: SessionID) throws {
        _ = try cluster.perform(.versions(.changeTag(change)), session, on: 0)
    }

    @Test func aTaggedVersionOutlastsRetentionCollectionAndASnapshot() throws {
        let (volume, session) = try start(keeping: 1)
        try save(1, session)
        try change(TagChange("release", to: VersionID(1)), session)
        for index: UInt64 in 2...4 { try save(index, session) }
        _ = try cluster.perform(.prune(.keep(1)), session, on: 0)
        #expect(cluster.run(for: .seconds(3_600)) { !isStored(2) })
        #expect(isStored(1))

        var (encoder, decoder) = (SnapshotEncoder(try #require(cluster.hosts[2].state.namespace(of: volume))), SnapshotDecoder())
        while let piece = encoder.next() { try decoder.consume(piece) }
        let restored = try decoder.finish()
        #expect(restored.history.versions.map(\.id.rawValue) == [1, 4])
        #expect(restored.tags["release"]?.version == VersionID(1))

        #expect(throws: FileFailure.self) { try change(TagChange("release", to: VersionID(2)), session) }
        #expect(throws: FileFailure.self) { try change(TagChange("release", to: VersionID(4), expected: VersionID(3)), session) }
        try change(TagChange("release", to: nil), session)
        try save(5, session)
        #expect(cluster.run(for: .seconds(3_600)) { !isStored(1) })
    }

    private func namespace(_ volume: FilesystemID) throws -> NamespaceState { try #require(cluster.hosts[0].state.namespace(of: volume)) }

    @Test func retentionKeepsTheVersionBeforeTheLastMove() throws {
        let (volume, session) = try start(keeping: 1)
        let author = TagAuthor(token: "token-1", client: String(repeating: "é", count: 200))
        for index: UInt64 in 1...3 {
            try save(index, session)
            _ = try cluster.perform(.versions(.changeTag(TagChange("prod", to: VersionID(index)), by: author)), session, on: 0)
        }
        try change(TagChange("prod", to: VersionID(3)), session)
        try save(4, session)

        var (encoder, decoder) = (SnapshotEncoder(try namespace(volume), target: 100), SnapshotDecoder())
        while let piece = encoder.next() { try decoder.consume(piece) }
        let restored = try decoder.finish()
        #expect(restored.history.versions.map(\.id.rawValue) == [2, 3, 4])
        #expect(restored.tagLog.moves.map { $0.from?.rawValue } == [nil, 1, 2])
        #expect(restored.tagLog.moves.allSatisfy { $0.author == author } && author.client.count == 80)

        try change(TagChange("prod", to: nil), session)
        try save(5, session)
        #expect(try namespace(volume).history.versions.map(\.id.rawValue) == [5])
    }

    @Test func theHistoryIsBoundedAndKeepsEachTagsLastMove() throws {
        let (volume, session) = try start()
        try save(1, session)
        var state = try namespace(volume)
        func move(_ name: String, to version: Int, by author: TagAuthor? = TagAuthor()) {
            _ = state.apply(
                .changeTag(TagChange(name, to: VersionID(UInt64(version))), by: author),
                context: CommandContext(time: state.history.latest.time))
        }
        move("quiet", to: 0)
        move("quiet", to: 1)
        for count in 0..<2 * TagLog.movesPerTag { move("busy", to: count % 2) }
        #expect(state.tagLog.moves.count == 2 + TagLog.movesPerTag)
        for tag in 0..<60 { for count in 0..<40 { move("tag\(tag)", to: count % 2) } }
        #expect(state.tagLog.moves.count == TagLog.capacity)
        #expect(state.tagLog.moves.filter { $0.name == "quiet" }.map(\.from) == [VersionID(0)])

        // A node that has not yet learned of level 15 proposes moves without an author.
        move("quiet", to: 0, by: nil)
        #expect(!state.tagLog.moves.contains { $0.name == "quiet" })
    }

    /// The watcher's own node has the content, but the region's other replica does not.
    @Test func aWatchEndsAsSoonAsTheRegionIsComplete() throws {
        let (volume, session) = try start()
        let watcher = try cluster.open(volume, on: 2)
        cluster.isStarved = { $0 == 3 }
        let operation = FileOperation.versions(.awaitVersions(first: VersionID(1), limit: 10, wait: .seconds(100)))
        let request = cluster.begin(on: 2) { .operation($0, watcher, operation, payload: nil, deadline: cluster.now + .seconds(200)) }
        try save(1, session)
        #expect(cluster.wait(request, on: 2, limit: .seconds(3)) == nil)
        cluster.isStarved = { _ in false }
        guard case .outcome(let outcome, _)? = cluster.wait(request, on: 2), case .history(let found) = outcome.value else {
            throw FileFailure(.timedOut, operation: "watch", object: "v", cause: "no reply")
        }
        #expect(found.map(\.version) == [VersionID(1)] && !cluster.hosts[3].chunks.isEmpty)

        for index: UInt64 in 2...6 {
            try save(index, session)
            cluster.run(for: .seconds(5)) {
                cluster.hosts[2...].allSatisfy { $0.state.namespace(of: volume)?.version.rawValue == index && $0.chunks.count == index }
            }
            let began = cluster.now
            _ = try cluster.perform(.versions(.awaitVersions(first: VersionID(index), limit: 1, wait: .seconds(5))), watcher, on: 2)
            #expect(cluster.now - began < .milliseconds(70), "virtual time")
        }
    }

    @Test func namesCannotBeMistakenForVersions() {
        for name in ["v", "v1.2", "2026-12", "Prod_a"] { #expect(VersionReference(name) == .tag(name)) }
        for name in ["3", "v3"] { #expect(VersionReference(name) == .number(VersionID(3))) }
        for name in ["", "-a", ".", "a/b", "a@", "é", String(repeating: "9", count: 30), String(repeating: "a", count: 65)] {
            #expect(VersionReference(name) == nil)
        }
    }
}
