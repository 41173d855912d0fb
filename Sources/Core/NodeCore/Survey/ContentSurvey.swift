import FileAPI
import Namespace
import Primitives

/// One pass over the chunks of a file system that asks the nodes which of them they have (docs/internals/storage.md#content-surveys).
///
/// A node that is down, fails or does not answer within 10 s is *silent*. A survey begins again if the plan or the set of live nodes
/// changes. Its result stays in the memory of the node that ran it.
struct ContentSurvey {
    /// What a result depends on, besides the file system's own changes.
    struct Outlook: Equatable {
        let layout: Placement.Layout
        let absent: [NodeID]
    }

    /// What the nodes have answered for some chunks.
    struct Tally {
        var lacking: [ChunkID] = []
        var soleHolders: Set<NodeID> = []
        var silent: Set<NodeID> = []
        var gaps = OrderedTable<RegionID, UInt64>()
    }

    /// Further unreachable chunks are counted, but not remembered.
    static let lackingLimit = 1 << 18
    private static let recordsPerTurn = 2_048

    let number: UInt64
    let outlook: Outlook
    let began: Instant
    /// `Surveyor.corruptionMark` when it began.
    var corruptionMark: UInt64 = 0
    /// The log index of the surveyed state.
    let applied: UInt64
    /// The chunks that the pass before found nowhere; nil in a first pass. A chunk may have moved, or have been pruned, while a pass ran.
    /// So it counts as unreachable only if a second pass, over a later state, misses it too.
    let suspects: Set<ChunkID>?
    private let tree: NamespaceTree
    private var scan: ChunkScan?
    private var files: AffectedFiles?
    /// A portion is with the nodes.
    private(set) var isAsking = false
    private(set) var lacking: Set<ChunkID> = []
    private(set) var unlisted: UInt64 = 0
    private(set) var totals = Tally()

    init(number: UInt64, _ state: NamespaceState, applied: UInt64, _ outlook: Outlook, suspects: Set<ChunkID>?, now: Instant) {
        (self.number, self.applied, self.outlook, self.suspects, began) = (number, applied, outlook, suspects, now)
        (tree, scan) = (state.tree, ChunkScan(state))
    }

    var isScanned: Bool { scan == nil }
    var needsSecondPass: Bool { suspects == nil && !lacking.isEmpty }

    /// The next chunks to ask for; empty if this portion has none.
    mutating func nextPortion() -> [ChunkReference] {
        var (chunks, budget) = ([ChunkReference](), Self.recordsPerTurn)
        while budget > 0, scan != nil {
            if let more = scan?.next(budget: &budget) { chunks += more } else { scan = nil }
        }
        chunks.removeRepeatedChunks()
        isAsking = !chunks.isEmpty
        return chunks
    }

    mutating func add(_ tally: Tally) {
        isAsking = false
        for chunk in tally.lacking {
            if let suspects, suspects.count < Self.lackingLimit, !suspects.contains(chunk) { continue }
            if lacking.count < Self.lackingLimit { lacking.insert(chunk) } else if !lacking.contains(chunk) { unlisted += 1 }
        }
        totals.soleHolders.formUnion(tally.soleHolders)
        totals.silent.formUnion(tally.silent)
        for (region, bytes) in tally.gaps { totals.gaps[region] = (totals.gaps[region] ?? 0) + bytes }
    }

    /// Counts the affected files for one turn. Returns their number once the count is complete.
    mutating func countFiles() -> Int? {
        guard !lacking.isEmpty else { return 0 }
        if files == nil { files = AffectedFiles(tree, chunks: lacking) }
        return files?.advance(limit: Self.recordsPerTurn * 4) == true ? files?.count : nil
    }
}
