/// The least that a log must hold before this replica campaigns with it or votes for it.
///
/// Raft assumes that a member never loses its log. A replica that moves away is deleted, however, and can return under the same node id.
/// It then replays configurations in which it was a voter, so it could win or decide an election with only a part of the log.
///
/// The floor never delays a valid election: a log below it lacks a committed entry.
struct ElectionFloor: Sendable {
    /// The commit index that the most recent leader has announced. It is not a maximum over leaders, because a rebuild shortens the log.
    var announcedCommit: UInt64 = 0

    func admits(_ last: ReplicaPosition.Mark) -> Bool { last.index >= announcedCommit }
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
        HardState(term: term, votedFor: votedFor, commit: commitIndex == log.lastIndex ? max(commitIndex, floor.announcedCommit) : commitIndex)
    }
}
