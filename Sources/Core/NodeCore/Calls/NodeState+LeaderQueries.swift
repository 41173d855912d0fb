import Membership
import Primitives

// A call lies at a node that does not answer: it may be busy, or cut off, or gone, and another may lead by now. Sending the call
// again would send its bytes again, so that a voter is asked first who leads; a few dozen bytes.

extension NodeState {
    /// How long a node that leads may be silent before it is asked about, beside three round trips to it.
    private static var silenceMin: Duration { .milliseconds(250) }

    /// Looks for calls without an answer and asks a voter of each group, in turn, who leads it.
    mutating func queryLeaders(into effects: inout [Effect]) {
        var silent = OrderedTable<GroupID, NodeID>()
        for (_, call) in calls.pending where isOverdue(call) {
            if let destination = call.destination { silent[call.group] = destination }
        }
        calls.endQueries(except: silent)
        for (group, node) in silent { query(group, node, into: &effects) }
    }

    /// Replicas hear of a new leader by themselves (`CallTable.leaderElected`). A member that others do not reach either is asked
    /// about at once.
    private func isOverdue(_ call: OutgoingCall) -> Bool {
        guard call.fixed == nil, let destination = call.destination, destination != settings.id, !groups.contains(call.group) else {
            return false
        }
        guard swim.member(destination)?.status == .alive else { return true }
        // A server that waits to be told of recalls has its answer when there are some.
        if call.isPatient { return call.sentAt + .seconds(5) <= now }
        return call.sentAt + Self.silenceMin + (swim.roundTrip(to: destination)?.median ?? .milliseconds(300)) * 3 <= now
    }

    private mutating func query(_ group: GroupID, _ silent: NodeID, into effects: inout [Effect]) {
        guard let attempts = calls.attemptsOfDueQuery(group, now: now) else { return }
        let voters = knownVoters(of: group).filter { $0 != silent && $0 != settings.id }
        let living = voters.filter { swim.member($0)?.status == .alive }
        let asked = living.isEmpty ? voters : living
        guard !asked.isEmpty else { return }
        let voter = asked[attempts % asked.count]
        let roundTrip = swim.roundTrip(to: voter)?.median ?? .milliseconds(300)
        let id = calls.beginQuery(group, silent: silent, roundTrip: roundTrip, now: now)
        counters.leaderQueries += 1
        effects.append(.send(to: voter, .control, .call(id, .leader(group)), attachment: nil))
    }
}
