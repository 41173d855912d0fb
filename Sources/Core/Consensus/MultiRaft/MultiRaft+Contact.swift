package import Primitives

// A member's contact with its leader. These queries send nothing, and give no guarantee: only a read index is linearizable.
extension MultiRaft {
    /// A quiesced member expects no heartbeats, so the leader that it knows may be unreachable, or deposed.
    package func isQuiesced(_ group: GroupID) -> Bool { slot(of: group).map { states[$0].isQuiesced } ?? false }

    /// Whether this node leads with a quorum, or has heard from its leader after `time` and has applied all that the leader announced.
    package func hasCaughtUp(with group: GroupID, after time: Instant) -> Bool {
        guard let place = slot(of: group), states[place].leader != nil else { return false }
        if states[place].role == .leader { return states[place].isQuiesced || states[place].isInTouch }
        return states[place].lastHeard > time && states[place].appliedIndex >= states[place].follow.leaderCommit
    }
}
