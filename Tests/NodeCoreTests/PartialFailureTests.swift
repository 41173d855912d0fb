import Catalog
import FileAPI
import Primitives
import Testing

@testable import NodeCore

extension TestCluster {
    /// Cuts the link between two nodes, which both notice.
    fileprivate func cutLink(_ a: Int, _ b: Int) {
        cut = { Set([$0, $1]) == [a, b] }
        post(.peerLost(hosts[b].id), to: a, after: .zero)
        post(.peerLost(hosts[a].id), to: b, after: .zero)
        run(for: .seconds(5))
    }

    fileprivate func read(_ path: String, _ session: SessionID, on node: Int) throws -> [UInt8] {
        let handle = try openFile(path, .read, session, on: node).handle
        return try perform(.read(handle: handle, offset: 0, length: 1 << 20), session, on: node).data ?? []
    }
}

/// Cut links and stalled disks. The scenarios `cut-link` and `stalled-disk` bound the pauses.
@Suite struct PartialFailureTests {
    private let content = ClusterDriver.bytes(9_000, seed: 1)

    private func start(_ nodes: KeyValuePairs<String, Int> = ["a": 1, "b": 1, "c": 1]) throws -> TestCluster {
        let cluster = TestCluster(
            nodes.map { .init(name: $0.key, nodes: $0.value) }, roundTrip: { _, _ in 20 }, seed: 4, grace: .seconds(3_000))
        try #require(cluster.settle())
        return cluster
    }

    private func volume(stored: [String], onDemand: [String] = [], _ cluster: TestCluster) throws -> FilesystemID {
        var policy = ReplicationPolicy.volume
        policy.scope = RegionScope(stored: stored.map { RegionID($0) }, onDemand: onDemand.map { RegionID($0) })
        defer { cluster.run(for: .seconds(10)) }
        return try cluster.create(.volume, "v", region: "a", on: 0, policy: policy)
    }

    @Test func aNetworkFileSystemIsUsedAcrossACutLink() throws {
        let cluster = try start()
        let share = try cluster.create(.nfs, "s", region: "a", on: 0)
        cluster.cutLink(0, 2)
        try cluster.put(content, as: "f", try cluster.open(share, on: 2), on: 2)
        #expect(try cluster.read("f", try cluster.open(share, on: 2), on: 2) == content)
        #expect(cluster.hosts[2].state.partialFaults == [PartialFault(kind: .cutLink, node: "node3", peer: "node1", relay: "node2")])

        cluster.cut = { _, _ in false }
        cluster.connect(2, to: 0, after: .zero)
        cluster.run(for: .seconds(1))
        #expect(cluster.hosts[2].state.partialFaults == [] && cluster.faults == [])
    }

    @Test func aConnectionThatOpensWhileTheNodeJoinsCounts() throws {
        let cluster = try start()
        cluster.beforeNextStart = [.peerLost(NodeID(2))]
        let joiner = cluster.join("a")
        cluster.run(for: .seconds(30))
        try #require(cluster.hosts[joiner].state.knowsCatalog)
        #expect(cluster.hosts[joiner].state.partialFaults == [])
    }

    /// The third region may not relay this volume.
    @Test func aRestrictedVolumeUsesTheDirectLinkBeforeItIsReportedBack() throws {
        let cluster = try start()
        let volume = try volume(stored: ["a", "b"], cluster)
        cluster.cutLink(0, 1)
        cluster.cut = { _, _ in false }
        #expect(!cluster.hosts[0].state.partialFaults.isEmpty)
        cluster.run(for: .seconds(20))
        #expect(cluster.leader(of: volume) != nil)
    }

    /// The relay stores none of the volume, so it must fetch the content for both directions.
    @Test func contentPassesThroughARegionThatDoesNotStoreIt() throws {
        let cluster = try start()
        let volume = try volume(stored: ["a"], onDemand: ["b", "c"], cluster)
        cluster.cutLink(0, 2)
        for (writer, reader) in [(0, 2), (2, 0)] {
            let (session, bytes) = (try cluster.open(volume, on: writer), ClusterDriver.bytes(9_000, seed: UInt64(writer)))
            try cluster.put(bytes, as: "f\(writer)", session, on: writer)
            _ = try cluster.commit(session, on: writer)
            cluster.run(for: .seconds(2))
            #expect(try cluster.read("f\(writer)", try cluster.open(volume, on: reader), on: reader) == bytes)
        }
    }

    @Test func nothingOfAVolumePassesThroughARegionThatItExcludes() throws {
        let cluster = try start()
        let volume = try volume(stored: ["a"], onDemand: ["c"], cluster)
        let group = try #require(cluster.catalog.filesystems[volume]).group
        let session = try cluster.open(volume, on: 2)
        var (relayed, leaked) = (0, 0)
        cluster.observeEffects = { effects in
            for case .send(_, _, .relayed(let envelope), _) in effects {
                relayed += 1
                switch envelope.content {
                case .message(.raft(let batch)): leaked += batch.items.count { $0.group == group }
                case .message(.expiringCall(_, .propose(group, _), _, _)), .message(.call(_, .bring)), .message(.call(_, .content)):
                    leaked += 1
                default: break
                }
            }
        }
        cluster.cutLink(0, 2)
        try cluster.put(content, as: "f", session, on: 2)
        #expect(throws: FileFailure.self) { try cluster.commit(session, on: 2) }
        #expect(relayed > 0 && leaked == 0 && cluster.hosts[1].chunks.isEmpty && cluster.hosts[1].cached.isEmpty)
    }

    /// The transport refuses a node that has lost its disk, because it has forgotten its votes. A relay must not let it back in.
    @Test(arguments: [true, false]) func aRelayedMessageMustComeFromTheKnownDirectory(isKnown: Bool) throws {
        let cluster = try start()
        var answers = 0
        cluster.observeEffects = { effects in for case .send(_, _, .answer(CallID(7), _), _) in effects { answers += 1 } }
        let call = Message.call(CallID(7), .leader(.catalog))
        let relayed = RelayedMessage(
            origin: NodeID(3), directory: isKnown ? 3 : 1_003, target: NodeID(1), lane: .control, content: .message(call))
        cluster.handle(.message(from: NodeID(2), .relayed(relayed), attachment: nil), on: 0)
        #expect(answers == (isKnown ? 1 : 0))
    }

    @Test func relayedMessagesDoNotNest() {
        let inner = RelayedMessage(origin: NodeID(1), directory: 1, target: NodeID(2), lane: .control, content: .probe)
        var outer = inner
        outer.content = .message(.relayed(inner))
        #expect(throws: XDRError.self) { try Message(xdr: Message.relayed(outer).xdrBytes) }
    }

    @Test func aStalledLeaderHandsOverAndLeadsAgainOnceItRecovers() throws {
        let cluster = try start()
        let volume = try volume(stored: [], cluster)
        try #require(cluster.leader(of: volume) == 0)
        cluster.post(.diskStalled(true), to: 0, after: .zero)
        #expect(cluster.run(for: .seconds(2)) { cluster.leader(of: volume).map { $0 != 0 } == true })
        #expect(!cluster.run(for: .seconds(60)) { cluster.leader(of: volume) == 0 })
        #expect(cluster.hosts[2].state.partialFaults == [PartialFault(kind: .stalledDisk, node: "node1")])

        cluster.post(.diskStalled(false), to: 0, after: .zero)
        #expect(cluster.run(for: .seconds(30)) { cluster.leader(of: volume) == 0 })
        #expect(cluster.hosts[2].state.partialFaults == [])
    }

    @Test func aLeaderThatTheMajorityNeedsStays() throws {
        let cluster = try start(["a": 2])
        let share = try cluster.create(.nfs, "s", region: "a", on: 0)
        cluster.run(for: .seconds(5))
        let leader = try #require(cluster.leader(of: share))
        cluster.post(.diskStalled(true), to: leader, after: .zero)
        #expect(!cluster.run(for: .seconds(20)) { cluster.leader(of: share) != leader })
        #expect(cluster.hosts[1 - leader].state.outages.contains { $0.filesystem == share && $0.nodes == ["node\(leader + 1)"] })
    }

    @Test func aBusyDiskIsNotStalled() {
        var detector = StallDetector()
        func changes(_ count: Int, pending: Bool, advanced: Bool = false) -> [Bool] {
            (0..<count).map { _ in detector.tick(isProbePending: pending, hasLogAdvanced: advanced) }
        }
        #expect(!changes(60, pending: true, advanced: true).contains(true))
        #expect(changes(3, pending: true) == [false, false, true])
        #expect(!(changes(4, pending: false) + changes(1, pending: true) + changes(4, pending: false)).contains(true))
        #expect(changes(1, pending: false) == [true] && !detector.isStalled)
    }

    @Test func theVotesOfVolumesSpreadWhileSessionsKeepTheirChanges() throws {
        let cluster = try start()
        let volumes = try (0..<12).map { try cluster.create(.volume, "v\($0)", region: "a", on: 0) }
        try #require(cluster.run(for: .seconds(30)) { cluster.isSettled })
        let sessions = try volumes.map { try cluster.open($0, on: 0) }
        for session in sessions { try cluster.put(content, as: "f", session, on: 0) }
        for _ in 0..<2 { _ = cluster.join("a") }
        cluster.run(for: .seconds(50))
        for session in sessions { _ = try cluster.perform(.commit(CommitOptions()), session, on: 0) }
        func leaders() -> [Int] { volumes.compactMap { cluster.leader(of: $0) } }
        let spread = leaders()
        #expect(Set(spread) == [0, 3, 4])
        cluster.run(for: .seconds(60))
        #expect(leaders() == spread)
        #expect(cluster.hosts.flatMap { $0.state.timeline }.contains { $0.kind == .move && $0.message.hasSuffix("from node1 to node4.") })
        for volume in volumes { #expect(try cluster.read("f", try cluster.open(volume, on: 4), on: 4) == content) }
    }

    @Test func theTimelineKeepsEachFaultOnce() throws {
        let cluster = try start()
        _ = try volume(stored: [], cluster)
        for isStalled in [true, false, true, false] {
            cluster.post(.diskStalled(isStalled), to: 0, after: .zero)
            cluster.run(for: .seconds(8))
        }
        cluster.cutLink(1, 2)
        cluster.cut = { _, _ in false }
        cluster.connect(1, to: 2, after: .zero)
        cluster.connect(2, to: 1, after: .zero)
        cluster.run(for: .seconds(3))
        cluster.fail(2)
        cluster.run(for: .seconds(30))
        let entries = [TimelineEntry](merging: cluster.hosts.prefix(2).map { $0.state.timeline })
        let stall = ["The disk of node1 stalled.", "The disk of node1 recovered."]
        let link = ["node2 lost its connection to node3.", "node2 regained its connection to node3."]
        #expect(
            entries.reversed().filter { !$0.kind.isOfGroups }.map(\.message) == stall + stall + link + ["node3 went down or was cut off."])
        #expect(entries.contains { $0.kind == .election && $0.message.contains("volume 'v'") })
    }

    @Test func electionsDoNotDisplaceFaults() {
        var timeline = Timeline()
        timeline.add(.fault, "", "a", " failed", at: WallTime(nanoseconds: 0))
        for number in 0..<3_000 as Range<Int64> {
            timeline.add(.election, "a leads ", "v\(number)", isCounted: true, at: WallTime(nanoseconds: number * 100_000_000))
        }
        let merged = [TimelineEntry](merging: [timeline.entries])
        #expect(timeline.entries.count == 31 && merged.count == 21)
        #expect(merged.first?.message == "a leads v2940 and 59 more." && merged.last?.message == "a failed.")
    }

    @Test func networkFileSystemsSpreadToNewNodesAndThenStay() throws {
        let cluster = try start(["a": 3])
        let shares = try (0..<12).map { try cluster.create(.nfs, "s\($0)", region: "a", on: 0) }
        for share in shares { try cluster.put(content, as: "f", try cluster.open(share, on: 0), on: 0) }
        try #require(cluster.run(for: .seconds(30)) { cluster.isSettled })
        for _ in 0..<3 { _ = cluster.join("a") }
        func records() -> [FilesystemRecord] { shares.compactMap { cluster.catalog.filesystems[$0] } }
        for _ in 0..<120 {
            cluster.run(for: .milliseconds(500))
            #expect(records().count { !$0.isSettled } <= 4)
        }
        let (plans, leaders) = (records().map(\.plan), shares.compactMap { cluster.leader(of: $0) })
        #expect(Set(plans.flatMap(\.voters).map(\.node)).count == 6 && Set(leaders).count >= 4)
        cluster.run(for: .seconds(60))
        #expect(records().map(\.plan) == plans && shares.compactMap { cluster.leader(of: $0) } == leaders)
        for share in shares { #expect(try cluster.read("f", try cluster.open(share, on: 5), on: 5) == content) }
    }
}
