import Namespace
package import Primitives

/// An operator's request for a round of garbage collection now (`atoll gc`).
package struct CollectionRequest: Hashable, Sendable {
    package let id: UInt64
    /// Replaces the grace period: only chunks touched within this time before the request are kept. The caller must have touched,
    /// within that time, every chunk that any node of the cluster uses without a committed reference. Nil keeps the grace period.
    package let idle: Duration?

    package init(id: UInt64, idle: Duration?) {
        self.id = id
        self.idle = idle
    }
}

/// The result of a requested round.
package struct CollectionOutcome: Hashable, Sendable {
    package let id: UInt64
    /// False if the round skipped its sweep or the store failed during it.
    package var hasSwept = false
    /// Names of the file systems whose replica here may lack commits.
    package var unconfirmed: [String] = []
    /// Rounds needed to cover all chunk ids; more than one where the marks do not fit in memory.
    package var passes = 1
}

/// How far a replica must have applied its group's log.
package struct LogPosition: Hashable, Sendable {
    package let group: GroupID
    package let index: UInt64

    package init(group: GroupID, index: UInt64) {
        self.group = group
        self.index = index
    }
}

/// The chunks that a node's volume sessions see or have staged, and that the current version does not reference, and those of
/// files that were removed while open.
package struct SessionChunks: Sendable {
    var scans: [ChunkScan] = []

    /// The next portion, which may be empty; nil at the end. A chunk may occur more than once.
    package mutating func next(limit: Int) -> [ChunkID]? {
        guard let last = scans.indices.last else { return nil }
        if let chunks = scans[last].next(limit: limit) { return chunks.map(\.id) }
        scans.removeLast()
        return []
    }
}
