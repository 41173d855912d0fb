import Primitives

/// The leader of each term of each group.
struct ElectionHistory {
    private struct Term: Hashable {
        let group: GroupID
        let number: UInt64
    }

    private var winners: [Term: NodeID] = [:]  // looked up only

    init() {}

    /// Returns the other node that has led the same term, if there is one.
    mutating func note(leader: NodeID, of group: GroupID, term: UInt64) -> NodeID? {
        let known = winners.updateValue(leader, forKey: Term(group: group, number: term))
        return known == leader ? nil : known
    }
}
