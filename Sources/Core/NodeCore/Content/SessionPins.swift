import Namespace
import Primitives

/// The periodic walk that finds the chunks which only sessions reference, so that their holders keep them. It goes in turns: a session
/// may have staged, or be behind by, millions of files.
struct SessionPins {
    /// Records visited in one turn, unless the walk is overdue.
    static let turnSize = 8_192
    /// Trees of one group with which a new one is compared. Sessions on the same version have the same tree.
    private static let comparedTrees = 16

    private var nextWalk = Instant.zero
    /// The last is next.
    private var scans: [(group: GroupID, scan: ChunkScan)] = []

    var isWalking: Bool { !scans.isEmpty }

    /// A walk begins once in each `interval`, and never before the last has ended.
    func isDue(now: Instant) -> Bool { now >= nextWalk && !isWalking }

    /// Begins a walk over what each `tree` references and the group's `present` tree does not.
    mutating func begin(_ trees: [(group: GroupID, tree: NamespaceTree, present: NamespaceTree?)], interval: Duration, now: Instant) {
        nextWalk = now + interval
        var queued = OrderedTable<GroupID, [NamespaceTree]>()
        for (group, tree, present) in trees {
            let known = queued[group] ?? []
            guard !known.contains(where: { $0.records.isIdentical(to: tree.records) }) else { continue }
            if known.count < Self.comparedTrees { queued[group] = known + [tree] }
            scans.append((group, ChunkScan(tree, besides: tree.salt == present?.salt ? present : nil)))
        }
        scans.reverse()
    }

    /// The distinct chunks of one turn, by group. A late pin may lose data, so turns grow with each second that the walk is overdue.
    mutating func nextTurn(now: Instant) -> OrderedTable<GroupID, [ChunkReference]> {
        let overdue = now > nextWalk ? Int((now - nextWalk).components.seconds) : 0
        var budget = Self.turnSize * (1 + overdue)
        var found = OrderedTable<GroupID, [ChunkReference]>()
        while budget > 0, var current = scans.popLast() {
            guard let chunks = current.scan.next(budget: &budget) else { continue }
            scans.append(current)
            guard !chunks.isEmpty else { continue }
            if found.update(current.group, { $0.append(contentsOf: chunks) }) == nil { found[current.group] = chunks }
        }
        for group in found.keys { _ = found.update(group) { $0.removeRepeatedChunks() } }
        return found
    }
}
