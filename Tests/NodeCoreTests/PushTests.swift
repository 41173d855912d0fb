import Placement
import Primitives
import Testing

@testable import NodeCore

/// Copies that take a slow link: how they are sent, and how long they are waited for.
@Suite struct PushTests {
    private let cluster = TestCluster(ClusterTests.world, roundTrip: ClusterTests.roundTrip, seed: 11)
    private let group: GroupID

    init() throws {
        try #require(cluster.settle())
        let volume = try cluster.create(.volume, "v", region: "us", on: 0)
        let session = try cluster.open(volume, on: 0)
        group = try #require(cluster.hosts[0].state.node.sessions[session]).group
        cluster.run(for: .seconds(30))
    }

    /// Chunks that the first node alone has. The core goes by the length that they are said to have.
    private func chunks(_ seeds: Range<UInt64>, length: UInt32 = 8) -> [ChunkReference] {
        seeds.map { seed in
            let bytes = ClusterDriver.bytes(8, seed: seed)
            let id = SHA256.hash(bytes)
            cluster.hosts[0].chunks[id] = bytes
            return ChunkReference(id: id, length: length)
        }
    }

    /// Those to the last node.
    private func pushes(_ effects: [Effect]) -> [(chunks: [ChunkReference], token: WaitToken)] {
        effects.compactMap { if case .pushChunks(let chunks, NodeID(3), let token, _) = $0 { (chunks, token) } else { nil } }
    }

    @Test func whatHasGatheredStaysWithinTheSizeOfAPush() throws {
        var effects: [Effect] = []
        cluster.hosts[0].state.place(chunks(0..<48, length: 1_000_000), of: group, into: &effects)
        let first = try #require(pushes(effects).first)
        cluster.hosts[0].state.acknowledge(first.token, into: &effects)
        #expect(pushes(effects).map(\.chunks.count) == Array(repeating: 4, count: PushOutbox.limit + 1))
    }

    @Test func pushesBeginWhereAReaderEnds() {
        var effects: [Effect] = []
        let file = chunks(0..<48, length: 1 << 20)
        cluster.hosts[0].state.place(file, of: group, into: &effects)
        #expect(pushes(effects).reversed().flatMap(\.chunks) == Array(file.suffix(4 * PushOutbox.limit)))
    }

    /// At 256 KiB/s one of them is through every 16 s.
    @Test func aPushIsGivenTimeForThoseBeforeIt() throws {
        var effects: [Effect] = []
        let host = cluster.hosts[0]
        host.state.place(chunks(0..<32, length: 1 << 20), of: group, into: &effects)
        for push in pushes(effects) {
            host.state.node.advance(to: host.state.node.now + .seconds(16))
            host.state.retryPushes(into: &effects)
            host.state.acknowledge(push.token, into: &effects)
        }
        #expect(pushes(effects).count == 8, "none is sent again")
        #expect(host.state.mover.pusher.outboxes[NodeID(3)]?.bytesUnderWay == 0)
    }

    /// As if the last node had applied a commit of them. Nobody pushes: they come by hand, or are fetched.
    private func name(_ chunks: [ChunkReference]) throws {
        let targets = cluster.hosts[2].state.node.targets(of: group)
        cluster.hosts[2].state.adopt(chunks, of: group, by: try #require(targets))
    }

    private func bring(_ chunks: [ChunkReference]) {
        #expect(cluster.copy(chunks, from: 0, to: 2))
        cluster.run(for: .seconds(4))
    }

    @Test func aCommitBehindOneThatMovesIsWaitedFor() throws {
        let (first, second) = (chunks(0..<8), chunks(8..<10))
        try name(first)
        try name(second)
        for chunk in first { bring([chunk]) }
        #expect(cluster.fetchesAsked == 0)
        cluster.run(for: .seconds(15))
        #expect(cluster.hosts[2].chunks.count == 10, "nothing moves any more")
    }

    @Test func whatIsBehindTheFirstLookIsWaitedFor() throws {
        let all = chunks(0..<UInt64(AdoptionQueue.auditSize + 1))
        try name(all)
        bring(all.dropLast())
        cluster.run(for: .seconds(4))
        #expect(cluster.fetchesAsked == 0)
        cluster.run(for: .seconds(15))
        #expect(cluster.hosts[2].chunks.count == all.count)
    }

    @Test func laterCommitsDoNotPutOffWhatWasLost() throws {
        try name(chunks(0..<1))
        for chunk in chunks(1..<5) {
            try name([chunk])
            bring([chunk])
        }
        #expect(cluster.hosts[2].chunks.count == 5)
    }
}

extension NodeState {
    fileprivate mutating func place(_ chunks: [ChunkReference], of group: GroupID, into effects: inout [Effect]) {
        _ = mover.place(chunks, of: group, &node)
        effects += exchange(&node.effects, with: [])
    }

    fileprivate mutating func retryPushes(into effects: inout [Effect]) {
        mover.retryPushes(&node)
        effects += exchange(&node.effects, with: [])
    }

    fileprivate mutating func acknowledge(_ push: WaitToken, into effects: inout [Effect]) {
        mover.pushEnded(push, ok: true, &node)
        effects += exchange(&node.effects, with: [])
    }

    fileprivate mutating func adopt(_ chunks: [ChunkReference], of group: GroupID, by targets: ChunkTargets) {
        maintenance.adopt(chunks, of: group, by: targets, node)
    }
}
