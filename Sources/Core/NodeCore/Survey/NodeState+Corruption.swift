import Catalog
import Membership
import Primitives

// A node that finds a corrupt chunk does not know which file systems refer to it. It says so by gossip, and every leader surveys again.

extension NodeState {
    private static var corruptionLabel: String { "corrupt" }

    /// Changes whenever some node has found a corrupt chunk.
    package var corruptionMark: UInt64 {
        swim.members.reduce(0) { sum, member in
            sum &+ (member.facts.labels.first { $0.key == Self.corruptionLabel }.flatMap { UInt64($0.value) } ?? 0)
        }
    }

    mutating func announceCorruption(into effects: inout [Effect]) {
        guard supports(.contentSurveys), let facts = swim.member(settings.id)?.facts else { return }
        rebalancer.surveys.corruptionFoundAt = now
        publish(facts, into: &effects)
    }

    /// Facts replace those that still wait to be sent, so each update carries the labels.
    mutating func publish(_ facts: MemberFacts, into effects: inout [Effect]) {
        var facts = facts
        var labels = rebalancer.surveys.adopted.contains(settings.id) ? [MemberLabel(Self.bucketLabel, "1")] : []
        if let time = rebalancer.surveys.corruptionFoundAt {
            labels.append(MemberLabel(Self.corruptionLabel, String(time.nanoseconds.magnitude)))
        }
        if !labels.isEmpty, var record = swim.member(settings.id) {
            record.facts = facts
            record.facts.labels = labels
            if record.problem == nil { facts = record.facts }
        }
        driveSWIM(.updateFacts(facts), into: &effects)
    }
}
