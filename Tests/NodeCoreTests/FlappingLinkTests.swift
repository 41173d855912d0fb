import Catalog
import FileAPI
import Primitives
import Testing

@testable import NodeCore

extension TestCluster {
    /// Cuts the link between the first and the last node for 2 s, and restores it for 4 s. Both notice at once.
    fileprivate func flap(times: Int) {
        let last = hosts.count - 1
        for _ in 0..<times {
            cut = { Set([$0, $1]) == [0, last] }
            post(.peerLost(hosts[last].id), to: 0, after: .zero)
            post(.peerLost(hosts[0].id), to: last, after: .zero)
            run(for: .seconds(2))
            cut = { _, _ in false }
            connect(0, to: last, after: .zero)
            connect(last, to: 0, after: .zero)
            run(for: .seconds(4))
        }
    }

    fileprivate func content(of path: String, _ session: SessionID, on node: Int) throws -> [UInt8] {
        let handle = try openFile(path, .read, session, on: node).handle
        return try perform(.read(handle: handle, offset: 0, length: 1 << 20), session, on: node).data ?? []
    }
}

@Suite struct FlappingLinkTests {
    private let bytes = ClusterDriver.bytes(9_000, seed: 1)

    private func start(_ regions: [String] = ["a", "b", "c"]) throws -> TestCluster {
        let cluster = TestCluster(regions.map { .init(name: $0, nodes: 1) }, roundTrip: { _, _ in 20 }, seed: 4, grace: .seconds(3_000))
        try #require(cluster.settle())
        return cluster
    }

    @Test func theRelayStaysInUseUntilTheLinkIsStable() throws {
        let cluster = try start()
        let share = try cluster.create(.nfs, "s", region: "a", on: 0)
        cluster.flap(times: 2)
        #expect(cluster.hosts[2].state.partialFaults == [])
        cluster.flap(times: 1)
        #expect(cluster.hosts[2].state.partialFaults == [PartialFault(kind: .flappingLink, node: "node3", peer: "node1", relay: "node2")])

        // Neither node notices this cut.
        cluster.cut = { Set([$0, $1]) == [0, 2] }
        try cluster.put(bytes, as: "f", try cluster.open(share, on: 2), on: 2)
        #expect(try cluster.content(of: "f", try cluster.open(share, on: 2), on: 2) == bytes)

        cluster.cut = { _, _ in false }
        cluster.run(for: .seconds(25))
        #expect(cluster.hosts[2].state.partialFaults == [] && cluster.faults == [])
        let messages = cluster.hosts[2].state.timeline.map(\.message).filter { $0.contains("flap") }
        #expect(messages == ["The link from node3 to node1 began to flap.", "The link from node3 to node1 stopped flapping."])
    }

    /// The second region may not relay this volume.
    @Test func aRestrictedVolumeUsesTheLinkWhileItIsUp() throws {
        let cluster = try start()
        var policy = ReplicationPolicy.volume
        policy.scope = RegionScope(stored: [RegionID("a")], onDemand: [RegionID("c")])
        let volume = try cluster.create(.volume, "v", region: "a", on: 0, policy: policy)
        cluster.flap(times: 5)
        for (writer, reader) in [(0, 2), (2, 0)] {
            let (session, written) = (try cluster.open(volume, on: writer), ClusterDriver.bytes(9_000, seed: UInt64(writer)))
            try cluster.put(written, as: "f\(writer)", session, on: writer)
            _ = try cluster.commit(session, on: writer)
            cluster.run(for: .seconds(2))
            #expect(try cluster.content(of: "f\(writer)", try cluster.open(volume, on: reader), on: reader) == written)
        }
        #expect(cluster.hosts[2].state.partialFaults.map(\.kind) == [.flappingLink] && cluster.hosts[1].cached.isEmpty)
    }

    @Test func aFlappingLinkWithoutARelayIsNamedAndUsed() throws {
        let cluster = try start(["a", "b"])
        let share = try cluster.create(.nfs, "s", region: "a", on: 0)
        cluster.flap(times: 4)
        try cluster.put(bytes, as: "f", try cluster.open(share, on: 1), on: 1)
        #expect(cluster.hosts[1].state.partialFaults == [PartialFault(kind: .flappingLink, node: "node2", peer: "node1")])
    }

    @Test func aPeerThatRestartsIsNoFlappingLink() throws {
        let cluster = try start()
        for _ in 0..<5 {
            cluster.fail(2)
            cluster.run(for: .seconds(1))
            cluster.restart(2)
            #expect(!cluster.run(for: .seconds(5)) { !cluster.hosts[0].state.partialFaults.isEmpty })
        }
    }

    @Test func theHoldDownGrowsToALimitAndIsForgotten() {
        var (routes, now) = (PeerRoutes(), Instant.zero)
        func secondsHeld() -> Int {
            let (peer, start) = (NodeID(2), now)
            _ = routes.disconnect(peer, run: 1, now: now)
            routes.connect(peer, now: now)
            while routes.detours.contains(peer), now < start + .seconds(1_000) {
                now = now + .seconds(1)
                _ = routes.endHoldDownIfDue(for: peer, run: 1, now: now)
            }
            return Int((now - start).components.seconds)
        }
        let held = (0..<7).map { _ in secondsHeld() }
        #expect(held == [0, 0, 20, 40, 80, 160, 160])
        now = now + .seconds(60)
        let afterAQuietMinute = secondsHeld()
        #expect(afterAQuietMinute == 0)
    }
}
