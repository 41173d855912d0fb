import Catalog
import FileAPI
import Primitives
import Testing

@testable import NodeCore

@Suite struct SlowDiskTests {
    private let slow = SyncTime(milliseconds: 2_000, isConfirmed: true)

    private func start(nodes: Int = 3, policy: ReplicationPolicy = .volume) throws -> (cluster: TestCluster, volume: FilesystemID) {
        let cluster = TestCluster([.init(name: "a", nodes: nodes)], roundTrip: { _, _ in 20 }, seed: 4, grace: .seconds(3_000))
        try #require(cluster.settle())
        let volume = try cluster.create(.volume, "v", region: "a", on: 0, policy: policy)
        cluster.run(for: .seconds(10))
        return (cluster, volume)
    }

    private func hasFaults(_ cluster: TestCluster) -> Bool { cluster.hosts.contains { !$0.state.partialFaults.isEmpty } }

    @Test func aSlowDiskIsNamedAndAvoidedUntilItRecovers() throws {
        let (cluster, volume) = try start()
        let victim = try #require(cluster.leader(of: volume))
        let (other, id, name) = ((victim + 1) % 3, cluster.hosts[victim].id, "node\(victim + 1)")
        cluster.post(.diskMeasured(slow), to: victim, after: .zero)
        cluster.run(for: .seconds(15))
        for host in cluster.hosts { #expect(host.state.partialFaults == [PartialFault(kind: .slowDisk, node: name)]) }
        #expect(!cluster.run(for: .seconds(60)) { cluster.leader(of: volume) == victim || cluster.leader(of: nil) == victim })
        #expect(cluster.hosts[victim].state.substitutes(for: volume).sorted() == cluster.hosts.map(\.id).filter { $0 != id })
        #expect(cluster.hosts[other].state.substitutes(for: volume).isEmpty && cluster.hosts[other].state.outages.isEmpty)

        var targets: [NodeID] = []
        cluster.observeEffects = { effects in for case .pushChunks(_, let target, _, _) in effects { targets.append(target) } }
        let session = try cluster.open(volume, on: other)
        for seed in 1...8 as ClosedRange<UInt64> {
            try cluster.put(ClusterDriver.bytes(9_000, seed: seed), as: "f\(seed)", session, on: other)
        }
        _ = try cluster.commit(session, on: other)
        #expect(!targets.isEmpty && !targets.contains(id))

        cluster.post(.diskMeasured(SyncTime()), to: victim, after: .zero)
        cluster.run(for: .seconds(10))
        #expect(!hasFaults(cluster))
        let messages = cluster.hosts[other].state.timeline.filter { !$0.kind.isOfGroups }.map(\.message)
        #expect(messages == ["The disk of \(name) became slow.", "The disk of \(name) no longer counts as slow."])
    }

    @Test(arguments: [[2_000], [2_000, 2_000, 2_000], [2_000, 300, 600], [2_000, 2_000, 0], [350, 0, 0]])
    func noDiskIsSlowUnlessMostAreMuchFaster(milliseconds: [Int]) throws {
        let (cluster, volume) = try start(nodes: milliseconds.count)
        let leader = cluster.leader(of: volume)
        for (node, time) in milliseconds.enumerated() {
            cluster.post(.diskMeasured(SyncTime(milliseconds: time, isConfirmed: time > 0)), to: node, after: .seconds(node))
        }
        #expect(!cluster.run(for: .seconds(60)) { hasFaults(cluster) || cluster.leader(of: volume) != leader })
    }

    @Test func onlyAConfirmedTimeMakesADiskSlowButAHalvedOneKeepsItSo() throws {
        let (cluster, _) = try start()
        cluster.post(.diskMeasured(SyncTime(milliseconds: 2_000, isConfirmed: false)), to: 0, after: .zero)
        #expect(!cluster.run(for: .seconds(30)) { hasFaults(cluster) })
        cluster.post(.diskMeasured(slow), to: 0, after: .zero)
        cluster.run(for: .seconds(10))
        cluster.post(.diskMeasured(SyncTime(milliseconds: 250, isConfirmed: false)), to: 0, after: .zero)
        #expect(!cluster.run(for: .seconds(30)) { !hasFaults(cluster) })
    }

    @Test func aSlowDiskDoesNotWeakenDurability() throws {
        var policy = ReplicationPolicy.volume
        (policy.durability, policy.copiesPerRegion) = (.region, 3)
        let (cluster, volume) = try start(policy: policy)
        cluster.post(.diskMeasured(slow), to: 2, after: .zero)
        cluster.run(for: .seconds(15))
        let node = cluster.hosts[0].state.node
        let group = try #require(cluster.catalog.filesystems[volume]).group
        try #require(node.isSlow(NodeID(3)))
        let usual = try #require(node.placement(of: group))
        #expect(node.placementForWrites(of: group)?.rule == usual.rule)
    }

    @Test func theMeterIgnoresOutliersAndRecoversSlowly() {
        var meter = SyncMeter()
        for probe in [1, 6_000, 900, 2, 2_000, 2_100] { meter.addProbe(milliseconds: probe) }
        #expect(meter.time == SyncTime() && meter.needsProbes)
        meter.addProbe(milliseconds: 2_050)
        #expect(meter.time == slow)
        for _ in 0..<14 { meter.addProbe(milliseconds: 1) }
        #expect(meter.time == SyncTime(milliseconds: 2_000, isConfirmed: false) && meter.needsProbes)
        meter.addProbe(milliseconds: 1)
        #expect(meter.time == SyncTime() && !meter.needsProbes)
    }

    @Test(arguments: [1, 100] as [UInt64]) func largeWritesExplainASlowSync(mebibytesPerSecond: UInt64) {
        var meter = SyncMeter()
        for _ in 0..<10 {
            meter.tick(bytesWritten: mebibytesPerSecond << 20)
            meter.addProbe(milliseconds: 2_000)
        }
        #expect(meter.time == SyncTime(milliseconds: 2_000, isConfirmed: mebibytesPerSecond == 1))
    }
}
