package import Primitives

// What a deleted replica leaves behind: its term, its vote and the end of its log. A later replica of the group on the same node starts
// from these, so the node neither votes twice in a term nor supports a log that lacks what it has acknowledged.
extension HardState {
    /// Nil for a replica that has never taken part in anything.
    fileprivate func tombstone(last: ReplicaPosition.Mark) -> HardState? {
        guard max(term, last.term) > 0 else { return nil }
        // A received snapshot may have become durable before the term that came with it.
        var tombstone = last.term > term ? HardState(term: last.term) : HardState(term: term, votedFor: votedFor)
        tombstone.floor = max(last, floor ?? last)
        tombstone.isTombstone = true
        return tombstone
    }
}

extension RaftRestored {
    /// Whether the disk holds only the tombstone of a deleted replica.
    package var isTombstone: Bool { hardState.isTombstone && snapshot == nil && entries.isEmpty }

    package var tombstone: HardState? {
        let ends = [entries.last.map { ($0.index, $0.term) }, snapshot.map { ($0.index, $0.term) }]
        let marks = ends.compactMap { $0.map { ReplicaPosition.Mark(index: $0.0, term: $0.1) } }
        return hardState.tombstone(last: marks.max() ?? ReplicaPosition.Mark(index: 0, term: 0))
    }
}

extension MultiRaft {
    /// The tombstone that the group's replica would leave now.
    package func tombstone(of group: GroupID) -> HardState? {
        slot(of: group).flatMap { states[$0].hardState.tombstone(last: states[$0].log.lastMark) }
    }
}
