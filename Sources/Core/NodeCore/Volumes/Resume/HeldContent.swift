import Primitives

/// The uncommitted chunks that the checkpoints of a volume's resumable sessions refer to, by hold. Garbage collection marks them like
/// those of a version, so a mount's journal stays complete after the mount and its node have died.
///
/// A session adds chunks to its current *generation*, and begins another when most of those are no longer staged. It drops a generation
/// only when its client has confirmed a checkpoint of a later one. Generations only grow, so delayed commands do no harm.
struct HeldContent: Sendable {
    struct Page: Hashable, Sendable {
        let generation: UInt64
        var chunks: [ChunkReference]
    }

    /// Chunks in one page, and so in one log entry.
    static let pageSize = 16_384
    /// Chunks of all holds of a volume.
    static let capacity = 16 << 20

    private var pages = OrderedTable<UInt64, [Page]>()
    private var count = 0

    var isEmpty: Bool { pages.isEmpty }

    /// The chunks of all holds. A chunk may occur more than once.
    var lists: [[ChunkReference]] { pages.values.flatMap { $0.map(\.chunks) } }

    func lists(of hold: UInt64, in generation: UInt64) -> [[ChunkReference]] {
        (pages[hold] ?? []).filter { $0.generation == generation }.map(\.chunks)
    }

    func hasChunks(of hold: UInt64, before generation: UInt64) -> Bool { pages[hold]?.contains { $0.generation < generation } ?? false }

    /// Returns false if the table is full.
    mutating func add(_ page: Page, to hold: UInt64) -> Bool {
        guard !page.chunks.isEmpty else { return true }
        guard count + page.chunks.count <= Self.capacity else { return false }
        count += page.chunks.count
        var own = pages.remove(hold) ?? []
        if own.last.map({ $0.generation == page.generation && $0.chunks.count + page.chunks.count <= Self.pageSize }) == true {
            own[own.count - 1].chunks += page.chunks
        } else {
            own.append(page)
        }
        pages[hold] = own
        return true
    }

    mutating func drop(_ hold: UInt64, before generation: UInt64 = .max) {
        guard let own = pages[hold] else { return }
        let kept = generation == .max ? [] : own.filter { $0.generation >= generation }
        count -= own.reduce(0) { $0 + $1.chunks.count } - kept.reduce(0) { $0 + $1.chunks.count }
        pages[hold] = kept.isEmpty ? nil : kept
    }

    // MARK: Snapshots

    var pieceCount: Int { pages.values.reduce(0) { $0 + $1.count } }

    func encodePieces<Failure: Error>(_ write: ([UInt8]) throws(Failure) -> Void) throws(Failure) {
        for (hold, own) in pages {
            for page in own {
                var writer = XDRWriter()
                writer.write(hold)
                writer.write(page)
                try write(writer.bytes)
            }
        }
    }

    mutating func restore(piece: [UInt8]) throws(XDRError) {
        var reader = XDRReader(piece)
        let (hold, page): (UInt64, Page) = (try reader.uint64(), try reader.value())
        try reader.finish()
        guard !page.chunks.isEmpty, add(page, to: hold) else { throw .badValue(what: "number of held chunks", value: UInt64(count)) }
    }
}

extension HeldContent.Page: XDRCodable {
    func encode(to writer: inout XDRWriter) {
        writer.write(generation)
        writer.write(chunks)
    }

    init(from reader: inout XDRReader) throws(XDRError) {
        self.init(generation: try reader.uint64(), chunks: try reader.array(limit: HeldContent.pageSize))
    }
}
