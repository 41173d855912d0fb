import Primitives

/// What scans need to know of the thousand or so records below a page of height 1, so that they need not read them again. Versions and
/// clones share it with the page, and it is stored in the page.
final class PageSummary: Sendable {
    static var height: Int { 1 }
    /// A longer list would cost more memory than it saves time: each of its chunks then takes a query of the store anyway.
    private static var chunkLimit: Int { 32 }

    /// The distinct chunks; nil if there are too many.
    let chunks: [ChunkReference]?
    /// Inline content and the targets of symbolic links.
    let inlineBytes: UInt64
    /// False proves that there is no orphan and no `HiddenName`.
    let mayHaveRemovedFiles: Bool

    fileprivate init(leaves: [TreePage]) {
        var (chunks, inlineBytes, mayHaveRemovedFiles) = ([ChunkReference](), 0, false)
        for leaf in leaves {
            leaf.forEachFact { fact in
                switch fact {
                case .chunk(let chunk):
                    if chunks.count <= Self.chunkLimit, chunks.last != chunk, !chunks.contains(chunk) { chunks.append(chunk) }
                case .inline(let bytes): inlineBytes += bytes
                case .removedFile: mayHaveRemovedFiles = true
                case .none: break
                }
            }
        }
        self.chunks = chunks.count <= Self.chunkLimit ? chunks : nil
        self.inlineBytes = UInt64(inlineBytes)
        self.mayHaveRemovedFiles = mayHaveRemovedFiles
    }

    init(from reader: inout XDRReader) throws(XDRError) {
        chunks = try reader.bool() ? try reader.array(limit: Self.chunkLimit) as [ChunkReference] : nil
        inlineBytes = try reader.uint64()
        mayHaveRemovedFiles = try reader.bool()
    }

    func encode(to writer: inout XDRWriter) {
        writer.write(chunks != nil)
        if let chunks { writer.write(chunks) }
        writer.write(inlineBytes)
        writer.write(mayHaveRemovedFiles)
    }

    func isEqual(to other: PageSummary) -> Bool {
        chunks == other.chunks && inlineBytes == other.inlineBytes && mayHaveRemovedFiles == other.mayHaveRemovedFiles
    }
}

extension TreePage {
    /// Of a page of height 1, or of a leaf, whose summary is not cached.
    var summary: PageSummary {
        guard height > 0 else { return PageSummary(leaves: [self]) }
        if let known = caches.summary.object { return unsafeDowncast(known, to: PageSummary.self) }
        let computed = PageSummary(leaves: children)
        caches.summary.fill(computed)
        return computed
    }

    @inline(__always) func forEachFact(_ body: (PackedFact) -> Void) {
        let entries = self.entries
        for index in 0..<entries.count { body(entries.read(at: index) { PackedFact(&$0) }) }
    }

    /// Visits the highest pages that have a summary, in order.
    func forEachSummarised(_ body: (TreePage) -> Void) {
        guard height > PageSummary.height else { return body(self) }
        for child in children { child.forEachSummarised(body) }
    }
}

extension NamespaceTree {
    /// Visits some records, among them every orphan and every `HiddenName`.
    func forEachRecordNearRemovedFiles(_ body: (NamespaceKey, NamespaceRecord) -> Void) {
        records.root.forEachSummarised { page in
            guard page.summary.mayHaveRemovedFiles else { return }
            for leaf in page.height == 0 ? [page] : page.children {
                for index in 0..<leaf.entries.count {
                    let (key, record) = leaf.entry(at: index)
                    body(key, record)
                }
            }
        }
    }

    /// Computes the summaries that are missing. Call it off the event loop, after a large change.
    package func summarise() { records.root.forEachSummarised { _ = $0.summary } }
}
