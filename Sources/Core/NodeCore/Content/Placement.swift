import Catalog
import Placement
import Primitives

/// Copies of some chunks on their way to where placement wants them. A commit waits until every
/// one of its placements satisfies the volume's rule; the rest goes on behind it.
struct Placement {
    /// The revisions of the plan and of the node table, which determine the targets and the rule.
    struct Layout: Equatable {
        let plan: UInt64
        let nodes: UInt64
    }

    let chunks: [ChunkReference]
    let group: GroupID
    /// The targets as they were chosen at the start.
    let targets: ChunkPlacement
    let layout: Layout
    var rule: PlacementRule { targets.rule }
    /// The volume's regions as they are now.
    var scope: RegionScope
    /// Set once the chunks have been offered to spare nodes, so that no node is counted twice.
    var hasUsedSpares = false
    /// For each chunk, the region of every durable copy.
    private(set) var copies: [[RegionID]]
    /// For each region, the number of chunks of which it has enough copies.
    private var held = OrderedTable<RegionID, Int>()
    var unsatisfied: Int
    var pushesLeft: Int
    /// Steps that wait for the rule, and for all copies.
    var waiting: [WaitToken] = []
    let started: Instant

    init(chunks: [ChunkReference], group: GroupID, targets: ChunkPlacement, layout: Layout, ownCopyIn home: RegionID?, now: Instant) {
        self.chunks = chunks
        self.group = group
        self.targets = targets
        self.layout = layout
        scope = targets.scope
        let own = home.map { [$0] } ?? []
        copies = chunks.map { _ in own }
        unsatisfied = chunks.count
        pushesLeft = 0
        started = now
        if rule.isSatisfied(copiesIn: own) { unsatisfied = 0 }
        for region in rule.holding(copiesIn: own) { held[region] = chunks.count }
    }

    var isSatisfied: Bool { unsatisfied == 0 }

    /// Whether the volume has left `region` since the placement began. The move has then verified the copies elsewhere.
    func hasLeft(_ region: RegionID) -> Bool { targets.scope.mayHold(region) && !scope.mayHold(region) }

    mutating func hold(_ indices: [Int], in region: RegionID) {
        // The number of copies at which the region holds a chunk; nil if none of these chunks can reach it yet.
        let most = (indices.map { copies[$0].count }.max() ?? 0) + 1
        let needed = (1...most).first { !rule.holding(copiesIn: Array(repeating: region, count: $0)).isEmpty }
        var gained = 0
        defer { held[region] = (held[region] ?? 0) + gained }
        for index in indices {
            if copies[index].count(where: { $0 == region }) + 1 == needed { gained += 1 }
            let before = rule.isSatisfied(copiesIn: copies[index])
            copies[index].append(region)
            if !before, rule.isSatisfied(copiesIn: copies[index]) { unsatisfied -= 1 }
        }
    }

    /// The chunks that `count` more copies in `region` would make durable, by the spare node that can take them.
    func spareCopies(in region: RegionID, count: Int, excluding local: NodeID) -> OrderedTable<NodeID, [Int]> {
        var byNode = OrderedTable<NodeID, [Int]>()
        for (index, chunk) in chunks.enumerated() {
            guard !rule.isSatisfied(copiesIn: copies[index]),
                rule.isSatisfied(copiesIn: copies[index] + repeatElement(region, count: count)),
                let spare = targets.spare(for: chunk.id, in: region), spare != local
            else { continue }
            if byNode.update(spare, { $0.append(index) }) == nil { byNode[spare] = [index] }
        }
        return byNode
    }

    /// Splits the chunks at `indices` into pushes of bounded size.
    func pushes(_ id: UInt64, of indices: [Int], to node: NodeID, in region: RegionID) -> [ChunkPush] {
        var parts: [[Int]] = [[]]
        var bytes: UInt64 = 0
        for index in indices {
            let length = UInt64(chunks[index].length)
            let count = parts[parts.count - 1].count
            if count > 0, count == ChunkPush.chunkLimit || bytes + length > ChunkPush.byteLimit {
                parts.append([])
                bytes = 0
            }
            parts[parts.count - 1].append(index)
            bytes += length
        }
        // Last part first: an impatient reader fetches from the start, and chunks that both send cross the link twice.
        return parts.reversed().map { ChunkPush(placement: id, group: group, node: node, region: region, indices: $0) }
    }

    /// Whether only the first copy crosses to each other region. The exception is a small write that needs a second remote copy to be
    /// durable: relaying would add a round trip to its commit.
    func relays(from home: RegionID) -> Bool {
        guard targets.isSpread else { return false }
        let direct = targets.regions.flatMap { Array(repeating: $0, count: $0 == home ? targets.copies(in: $0) : 1) }
        return rule.isSatisfied(copiesIn: direct) || chunks.reduce(0) { $0 + UInt64($1.length) } > 1 << 20
    }

    /// The pushes of the same chunks to the other targets in the region of `first`.
    func followers(of first: ChunkPush, isRelay: Bool) -> [ChunkPush] {
        var byNode = OrderedTable<NodeID, [Int]>()
        for index in first.indices {
            for node in targets.targets(of: chunks[index].id, in: first.region) where node != first.node {
                if byNode.update(node, { $0.append(index) }) == nil { byNode[node] = [index] }
            }
        }
        return byNode.map {
            ChunkPush(placement: first.placement, group: group, node: $0.key, region: first.region, indices: $0.value, isRelay: isRelay)
        }
    }

    /// Regions that hold every chunk.
    func completeRegions(of regions: [RegionID]) -> [RegionID] {
        regions.filter { (held[$0] ?? 0) == chunks.count }
    }
}

/// Chunks on their way to one node.
struct ChunkPush {
    /// Chunks in one push.
    static let chunkLimit = 1_024
    /// Bytes in a push of several chunks. Small pushes skip what a reader has fetched in the meantime, and do not fill the link for long.
    static let byteLimit: UInt64 = 4 << 20

    let placement: UInt64
    let group: GroupID
    let node: NodeID
    let region: RegionID
    let indices: [Int]
    var attempts = 1
    /// The other targets of the region get these chunks after this one.
    var hasFollowers = false
    /// The target fetches the chunks itself, from its own region if it can.
    var isRelay = false
}

/// A flight of relayed pushes. It is a call, so the node begins it for the pusher.
struct ChunkRelay {
    let token: WaitToken
    let node: NodeID
    let group: GroupID
    let chunks: [ChunkReference]
}

/// What is on its way to one node, and what waits for that.
struct PushOutbox {
    /// Pushes under way to one node.
    static let limit = 8
    static let passedOverLimit = 256

    /// What does not fit is tried again after a second.
    var waiting = BoundedQueue<ChunkPush>(capacity: 65_536)
    /// Taken from `waiting`, and left for the next flight.
    var passedOver: [ChunkPush] = []
    var underWay = 0
    var bytesUnderWay: UInt64 = 0

    var hasWaiting: Bool { !passedOver.isEmpty || !waiting.isEmpty }
}

/// Pushes that travel together.
struct PushFlight {
    let node: NodeID
    let parts: [ChunkPush]
    let bytes: UInt64
    /// When it is sent again though nothing was heard.
    let timeoutAt: Instant
}
