package import Primitives

/// Every chunk that a file system names: of the live tree, of removed files that are still open, and
/// of every version kept, those that conflicts pin included. For the marks of garbage collection, and to
/// find what is missing.
///
/// It scans a snapshot of the state in batches, so writers must mark the chunks that they add after it begins. It may return a chunk
/// more than once. For each version, it returns only the extents that differ from the next newer version.
package struct ChunkScan: Sendable {
    /// What opening a page takes from a budget; each chunk takes 1.
    private static var pageCost: Int { 4 }

    private var walk: ExtentWalk?
    /// The chunks of the last page that have not been returned.
    private var rest: ArraySlice<ChunkReference> = []
    /// Trees to look at, the last first, each against one that names the rest.
    private var pairs: [(tree: NamespaceTree, newer: NamespaceTree)] = []
    private var listed: [ArraySlice<ChunkReference>] = []

    /// `lists` are further chunks, which no tree of the state needs to name.
    package init(_ state: NamespaceState, and lists: [[ChunkReference]] = []) {
        listed = lists.map { $0[...] }
        walk = ExtentWalk(state.tree, besides: nil)
        let versions = state.history.versions
        for (position, version) in versions.enumerated() {
            pairs.append((version.tree, position + 1 < versions.count ? versions[position + 1].tree : state.tree))
        }
    }

    /// What a tree names and another, if there is one, does not at the same place.
    package init(_ tree: NamespaceTree, besides other: NamespaceTree?) {
        walk = ExtentWalk(tree, besides: other)
    }

    /// What an earlier state of a file system named and the present one may not.
    package init(_ earlier: NamespaceState, besides state: NamespaceState) {
        pairs = [(earlier.tree, state.tree)]
        let versions = earlier.history.versions
        for (position, version) in versions.enumerated() where !state.history.contains(version.id) {
            pairs.append((version.tree, position + 1 < versions.count ? versions[position + 1].tree : earlier.tree))
        }
    }

    /// Does work in proportion to `limit`, and returns at most that many chunks; nil once there are no more.
    package mutating func next(limit: Int) -> [ChunkReference]? {
        precondition(limit > 0, "a scan needs a positive limit")
        var budget = limit
        return next(budget: &budget)
    }

    /// As `next(limit:)`; subtracts its work from `budget`.
    package mutating func next(budget: inout Int) -> [ChunkReference]? {
        var found: [ChunkReference] = []
        while budget > 0 {
            guard rest.isEmpty else {
                let part = rest.prefix(budget)
                found += part
                budget -= part.count
                rest = rest.dropFirst(part.count)
                continue
            }
            if let chunks = walk?.step() {
                rest = chunks[...]
                budget -= min(budget, Self.pageCost)
                continue
            }
            budget -= 1
            if let list = listed.popLast() {
                (walk, rest) = (nil, list)
            } else if let (tree, newer) = pairs.popLast() {
                walk = ExtentWalk(tree, besides: newer)
            } else {
                return found.isEmpty ? nil : found
            }
        }
        return found
    }
}

extension NamespaceState {
    /// As `ChunkScan`, in one go.
    package func forEachReferencedChunk(_ body: (ChunkReference) -> Void) {
        var scan = ChunkScan(self)
        while let chunks = scan.next(limit: 4_096) { for chunk in chunks { body(chunk) } }
    }
}

extension [ChunkReference] {
    /// Keeps the first reference to each chunk. Small files that were stored together share a chunk, and are adjacent in a tree.
    package mutating func removeRepeatedChunks() {
        guard count > 1 else { return }
        var seen: Set<ChunkID> = []
        var last: ChunkID?
        self = filter { chunk in
            defer { last = chunk.id }
            return chunk.id != last && seen.insert(chunk.id).inserted
        }
    }
}
