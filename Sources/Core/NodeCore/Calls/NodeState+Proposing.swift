import Catalog
import Consensus
import Primitives

// Admits commands to the log of a group that this node leads.

extension NodeState {
    /// Gives a command to Raft, if this node leads; whoever asked is answered when it is applied.
    mutating func propose(
        _ group: GroupID, _ envelope: [UInt8], answering who: ProposalTable.Proposer, before deadline: Instant? = nil,
        into effects: inout [Effect]
    ) {
        guard groups.with(group, { $0.isLeader }) == true else {
            answerProposer(who, .notLeader(groups.with(group) { $0.leader } ?? nil), into: &effects)
            return
        }
        if let deadline, deadline <= now { return answerProposer(who, .expired(civil), into: &effects) }
        if isLarge(envelope, for: group) { return beginInspection(of: envelope, for: group, by: who, before: deadline, into: &effects) }
        if let refusal = screen(envelope, for: group) { return answerProposer(who, refusal, into: &effects) }
        appendProposal(envelope, to: group, answering: who, into: &effects)
    }

    mutating func appendProposal(
        _ envelope: [UInt8], to group: GroupID, answering who: ProposalTable.Proposer, into effects: inout [Effect]
    ) {
        // Not a failure, which the writer would take as proof that no earlier attempt was applied.
        if case .call(let node, _, _) = who, hasLeft(node, group), !FilesCommand.maintainsHold(envelope) {
            return answerProposer(who, .notLeader(nil), into: &effects)
        }
        counters.proposals += 1
        if case .call(let node, _, _) = who, !FilesCommand.maintainsHold(envelope) { noteWriter(node, of: group) }
        let id = identifiers.makeProposal()
        _ = groups.update(group) { $0.proposals.add(id, by: who) }
        driveRaft(.group(group, .propose(id, payload: envelope)), into: &effects)
    }
}
