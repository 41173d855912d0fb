import Catalog
import Namespace
import Placement
import Primitives

/// A part of a clone's chunks, and the copies of them that the clone's nodes have confirmed. A clone gathers one part at a time, so its
/// memory does not grow with its size.
struct CloneChunks: Sendable {
    typealias Batch = (node: NodeID, region: RegionID, indices: [Int])

    private static var chunkLimit: Int { 4_096 }
    /// Chunks per call, about 16 MiB. The node has 50 s to fetch them.
    private static var batchSize: Int { 64 }

    let chunks: [ChunkReference]
    /// The chunks that each node is to fetch.
    let batches: [Batch]
    /// The batches from this index on go to spare nodes, and start only after another batch has failed.
    let firstSpare: Int
    /// The number of this part's first batch, among those of all parts.
    let firstBatch: Int
    /// Finds the chunks of the later parts; nil if this is the last.
    let rest: ChunkScan?
    /// For each chunk, the region of every confirmed copy.
    private var copies: [[RegionID]]
    private var counted: Set<Int> = []

    init(_ scan: ChunkScan, _ wanted: ChunkPlacement, firstBatch: Int = 0) {
        var (scan, seen, chunks) = (Optional(scan), Set<ChunkID>(), [ChunkReference]())
        while chunks.count < Self.chunkLimit, scan != nil {
            if let more = scan?.next(limit: 1_024) { chunks += more.filter { seen.insert($0.id).inserted } } else { scan = nil }
        }
        let targets = Self.batches(of: chunks, to: wanted.destinations)
        // Where a region is enough by itself, both copies are required, so a failed target needs a replacement.
        let sufficient = wanted.regions.filter { wanted.rule.isSatisfied(copiesIn: [$0, $0]) }
        let spares = Self.batches(of: chunks) { chunk in
            sufficient.compactMap { region in wanted.spare(for: chunk, in: region).map { ChunkDestination(node: $0, region: region) } }
        }
        (self.chunks, self.firstBatch, rest) = (chunks, firstBatch, scan)
        (batches, firstSpare, copies) = (targets + spares, targets.count, chunks.map { _ in [] })
    }

    mutating func confirm(_ number: Int) {
        if counted.insert(number).inserted { for index in batches[number].indices { copies[index].append(batches[number].region) } }
    }

    func satisfies(_ rule: PlacementRule) -> Bool { copies.allSatisfy { rule.isSatisfied(copiesIn: $0) } }

    private static func batches(of chunks: [ChunkReference], to destinations: (ChunkID) -> [ChunkDestination]) -> [Batch] {
        var shares = OrderedTable<NodeID, (region: RegionID, indices: [Int])>()
        for (index, chunk) in chunks.enumerated() {
            for destination in destinations(chunk.id) {
                if shares.update(destination.node, { $0.indices.append(index) }) == nil {
                    shares[destination.node] = (destination.region, [index])
                }
            }
        }
        var batches: [Batch] = []
        for (node, share) in shares {
            for start in stride(from: 0, to: share.indices.count, by: batchSize) {
                batches.append((node, share.region, Array(share.indices[start..<min(start + batchSize, share.indices.count)])))
            }
        }
        return batches
    }
}
