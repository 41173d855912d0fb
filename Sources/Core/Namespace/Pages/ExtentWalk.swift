import Primitives

/// Finds the chunks of a tree's extents, one page at a time. With another tree, it leaves out the extents that both have.
///
/// It opens no page that the trees share, none that only the other has, and none whose summary lists its chunks.
struct ExtentWalk: Sendable {
    private struct Subtree: Sendable {
        let page: TreePage
        /// Its keys are at least `low` and less than `high`; nil is no bound.
        let low: NamespaceKey?
        let high: NamespaceKey?
        /// A page with all keys of the other tree in that range; nil if there are none.
        let other: TreePage?
    }

    /// The last is next.
    private var pending: [Subtree] = []

    init(_ tree: NamespaceTree, besides other: NamespaceTree?) { push(tree.records.root, nil, nil, other?.records.root) }

    /// Opens one page. Returns the chunks that this has found, in the order of their keys; nil at the end.
    mutating func step() -> [ChunkReference]? {
        guard let next = pending.popLast() else { return nil }
        let page = next.page
        if page.height == 0 { return Self.chunks(in: page, besides: next.other) }
        if page.height == PageSummary.height, let chunks = page.summary.chunks, next.other == nil || chunks.isEmpty { return chunks }
        for (index, child) in page.children.enumerated().reversed() {
            push(child, index == 0 ? next.low : page.keys[index - 1], index == page.keys.count ? next.high : page.keys[index], next.other)
        }
        return []
    }

    private mutating func push(_ page: TreePage, _ low: NamespaceKey?, _ high: NamespaceKey?, _ covering: TreePage?) {
        guard var other = covering else { return pending.append(Subtree(page: page, low: nil, high: nil, other: nil)) }
        // Descends as long as one child covers the range.
        while other.height > 0, !page.isKnownEqual(to: other) {
            let index = low.map(other.upperBound) ?? 0
            guard index == other.keys.count || high.map({ !(other.keys[index] < $0) }) == true else { break }
            other = other.children[index]
        }
        guard !page.isKnownEqual(to: other) else { return }
        let isDisjoint = other.height == 0 && low.map(other.lowerBound) ?? 0 == high.map(other.lowerBound) ?? other.entries.count
        pending.append(Subtree(page: page, low: low, high: high, other: isDisjoint ? nil : other))
    }

    private static func chunks(in leaf: TreePage, besides other: TreePage?) -> [ChunkReference] {
        let compared = other.map { NamespaceTree.Records(root: $0, count: 0, salt: 0) }
        var (found, index) = ([ChunkReference](), 0)
        leaf.forEachFact { fact in
            defer { index += 1 }
            guard case .chunk(let chunk) = fact else { return }
            if let compared, case let (key, record) = leaf.entry(at: index), compared[key] == record { return }
            found.append(chunk)
        }
        return found
    }
}
