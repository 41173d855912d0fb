import Catalog
import FileAPI
import Namespace
import NodeCore
import Primitives
import Testing

@Suite struct SetAsideTests {
    private let cluster = TestCluster(
        [.init(name: "us", nodes: 1), .init(name: "eu", nodes: 1), .init(name: "ap", nodes: 1)], roundTrip: ClusterTests.roundTrip, seed: 3,
        settings: UpkeepTests.settings)
    private let old = ClusterDriver.bytes(9_000, seed: 1)

    /// Version 1 is the successor's, and version 2 is set aside. The last node gets no chunks if it `isStarved`.
    private func start(isStarved: Bool = false) throws -> (FilesystemID, SessionID) {
        try #require(cluster.settle())
        let volume = try cluster.create(.volume, "v", region: "us", on: 0, keptVersions: 3)
        cluster.run(for: .seconds(10))
        cluster.isStarved = { isStarved && $0 == 2 }
        let options = SessionOptions(idleLimit: .seconds(86_400))
        let (dead, successor) = (try cluster.open(volume, on: 0, options: options), try cluster.open(volume, on: 0, options: options))
        try cluster.put(old, as: "model", dead, on: 0)
        try cluster.put([1], as: "model", successor, on: 0)
        _ = try cluster.commit(successor, on: 0)
        cluster.run(for: .seconds(10))
        var recovery = CommitOptions()
        recovery.isRecovered = true
        _ = try cluster.perform(.commit(recovery), dead, on: 0)
        cluster.run(for: .seconds(10))
        return (volume, successor)
    }

    /// Such a region is complete up to the version before the newest, which is the one that is set aside.
    @Test func aRegionThatLacksTheirContentDoesNotShowThem() throws {
        let (volume, _) = try start(isStarved: true)
        #expect(cluster.hosts[2].chunks.isEmpty)
        #expect(cluster.hosts[2].state.namespace(of: volume)?.history.isSetAside(VersionID(2)) == true)
        #expect(cluster.hosts[2].state.versionWithoutLeader(of: volume) == VersionID(3))
        let watcher = try cluster.open(volume, on: 2)
        let watch = FileOperation.versions(.awaitVersions(first: VersionID(1), limit: 10, wait: .zero))
        guard case .history(let found) = try cluster.perform(watch, watcher, on: 2).outcome.value else {
            throw FileFailure.unknownTag("none")
        }
        #expect(found.map(\.version.rawValue) == [1, 3])
    }

    @Test func theirContentOutlastsCollectionUntilTheyAreDiscarded() throws {
        let (volume, session) = try start()
        func isStored(_ bytes: [UInt8]) -> Bool { cluster.hosts.contains { $0.chunks[SHA256.hash(bytes)] != nil } }
        for seed: UInt64 in 2...6 {
            try cluster.put(ClusterDriver.bytes(9_000, seed: seed), as: "model", session, on: 0)
            _ = try cluster.commit(session, on: 0)
        }
        #expect(cluster.run(for: .seconds(3_600)) { !isStored(ClusterDriver.bytes(9_000, seed: 2)) })
        #expect(cluster.hosts.allSatisfy { $0.chunks[SHA256.hash(old)] != nil })
        _ = try cluster.perform(.resolveConflict(index: 1), session, on: 0)
        #expect(cluster.hosts[0].state.namespace(of: volume)?.history.contains(VersionID(2)) == false)
    }
}
