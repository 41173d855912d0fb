import Catalog
import FileAPI
import Namespace
import Primitives
import Testing

@testable import NodeCore

extension NodeState {
    /// Lets a test advance all clocks at once, without waiting for the nodes to compare them again.
    mutating func forgetPeerClocks() {
        let startedAt = node.clock.startedAt
        node.clock = NodeClock(startedAt: startedAt, wallTime: node.clock.localTime(at: startedAt))
        expiry.trashTimers = TrashTimers()
    }
}

/// Nothing expires early because one wall clock is two days wrong.
@Suite struct WrongClockTests {
    private func start(nodes: Int) throws -> (TestCluster, FilesystemID) {
        let cluster = TestCluster([.init(name: "a", nodes: nodes)], roundTrip: { _, _ in 1 }, seed: 3) { $0.upkeep.trashSeconds = 120 }
        try #require(cluster.settle())
        let volume = try cluster.create(.volume, "v", region: "a", on: 0)
        cluster.run(for: .seconds(10))
        return (cluster, volume)
    }

    @Test(arguments: [1, 2, 3]) func aFastLeaderDoesNotEmptyTheTrash(nodes: Int) throws {
        let (cluster, volume) = try start(nodes: nodes)
        _ = try cluster.change(.trashFilesystem(volume), on: 0).get()
        cluster.stepClock(of: try #require(cluster.leader(of: nil)), offBy: 172_800)
        #expect(!cluster.run(for: .seconds(115)) { cluster.catalog.trash.isEmpty })
        #expect(cluster.run(for: .seconds(25)) { cluster.catalog.trash.isEmpty })
    }

    @Test(arguments: [Int64(-172_800), Int64(172_800)]) func aWrongStampAndRestartsDoNotShortenTheTimeInTheTrash(step: Int64) throws {
        let (cluster, volume) = try start(nodes: 3)
        let wrong = (try #require(cluster.leader(of: nil)) + 1) % 3
        cluster.stepClock(of: wrong, offBy: step)
        _ = try cluster.change(.trashFilesystem(volume), on: wrong).get()
        for node in 0..<3 {
            cluster.run(for: .seconds(30))
            cluster.fail(node)
            cluster.restart(node)
            if node == wrong { cluster.stepClock(of: wrong, offBy: step) }
        }
        cluster.run(for: .seconds(25))
        #expect(cluster.catalog.trash.count == 1)
        // A restart begins the stay again.
        #expect(cluster.run(for: .seconds(115)) { cluster.catalog.trash.isEmpty })
    }

    @Test func aSingleNodeThatRestartsWithAWrongClockKeepsTheTrash() throws {
        let (cluster, volume) = try start(nodes: 1)
        _ = try cluster.change(.trashFilesystem(volume), on: 0).get()
        cluster.fail(0)
        cluster.restart(0)
        cluster.stepClock(of: 0, offBy: 172_800)
        #expect(!cluster.run(for: .seconds(110)) { cluster.hosts[0].state.knowsCatalog && cluster.catalog.trash.isEmpty })
    }

    @Test(arguments: [Int64(-172_800), Int64(172_800)], [true, false])
    func versionsKeepTheirAge(step: Int64, isAtLeader: Bool) throws {
        let (cluster, volume) = try start(nodes: 3)
        let leader = try #require(cluster.leader(of: volume))
        let wrong = isAtLeader ? leader : (leader + 1) % 3
        let session = try cluster.open(volume, on: wrong)
        _ = try cluster.perform(.configureRetention(RetentionChange(versions: 100, ageSeconds: 3_600)), session, on: wrong)
        for number in 0..<4 as Range<UInt8> {
            cluster.stepClock(of: wrong, offBy: number < 2 ? step : 0)
            try cluster.put([number], as: "f", session, on: wrong)
            _ = try cluster.commit(session, on: wrong)
            cluster.run(for: .seconds(15))
        }
        let history = try #require(cluster.hosts[leader].state.namespace(of: volume)).history.versions
        #expect(history.map(\.id.rawValue) == [0, 1, 2, 3, 4])
        #expect(history.allSatisfy { abs($0.time.nanoseconds - history[0].time.nanoseconds) < 600_000_000_000 })
    }

    @Test func onlyTheWrongClockIsOverruled() throws {
        let (cluster, _) = try start(nodes: 3)
        func skewed() -> [Bool] { cluster.hosts.map { $0.state.node.clock.skewSeconds != nil } }
        cluster.stepClock(of: 1, offBy: -172_800)
        cluster.run(for: .seconds(40))
        #expect(skewed() == [false, true, false])
        for node in [0, 2] { cluster.stepClock(of: node, offBy: -172_800) }
        cluster.run(for: .seconds(10))
        #expect(skewed() == [false, false, false])
    }
}
