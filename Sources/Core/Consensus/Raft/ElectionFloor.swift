package import Primitives

/// The least that a log must hold before this replica campaigns with it or votes for it.
///
/// Raft assumes that a member never loses its log. A replica that moves away is deleted, however, and can return under the same node id.
/// It then replays configurations in which it was a voter, so it could win or decide an election with only a part of the log.
///
/// Neither bound leaves a group without a leader. A log below `announcedCommit` lacks a committed entry. A candidate that needs the vote
/// of a returned replica has the entry that promoted it, which is later than `inherited`.
package struct ElectionFloor: Hashable, Sendable {
    /// The commit index that the most recent leader has announced. It is not a maximum over leaders, because a rebuild shortens the log.
    var announcedCommit: UInt64 = 0
    /// The end of the deleted replica's log, from its tombstone. Elections go as if that log still existed.
    var inherited: ReplicaPosition.Mark?

    func admits(_ last: ReplicaPosition.Mark) -> Bool { last.index >= announcedCommit && inherited.map { last >= $0 } != false }
}

extension ElectionFloor: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(announcedCommit)
        writer.write(inherited)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(announcedCommit: try reader.uint64(), inherited: try reader.optional())
    }
}

extension RaftState {
    func isAboveFloor(_ last: ReplicaPosition.Mark) -> Bool { floor.admits(last) || settings.mutant == .returningReplicaForgets }

    /// Whether this replica knows that its log is incomplete.
    var isBelowFloor: Bool { !isAboveFloor(log.lastMark) }

    /// Thesis §3.6.1, and the floor.
    func maySupport(_ request: RaftMessage.VoteRequest) -> Bool {
        log.isCovered(byIndex: request.lastIndex, term: request.lastTerm)
            && isAboveFloor(ReplicaPosition.Mark(index: request.lastIndex, term: request.lastTerm))
    }

    /// Every version reads a commit index beyond the log's end as "the whole log is committed". If that is true, the hard state therefore
    /// carries the announced index across a restart.
    var hardState: HardState {
        let commit = commitIndex == log.lastIndex ? max(commitIndex, floor.announcedCommit) : commitIndex
        var state = HardState(term: term, votedFor: votedFor, commit: commit)
        if let inherited = floor.inherited, committedMark < inherited { state.floor = inherited }
        state.divergedAt = divergedAt
        return state
    }

    var committedMark: ReplicaPosition.Mark { ReplicaPosition.Mark(index: commitIndex, term: log.term(at: commitIndex) ?? 0) }
}
