package import FileAPI
package import Primitives

/// The result of a survey.
package struct ContentFindings: Sendable {
    package let health: ContentHealth
    /// The unreachable chunks, unless there are too many: then some of them.
    package let lacking: Set<ChunkID>
    package let began: Instant
    package let corruptionMark: UInt64
    let outlook: ContentSurvey.Outlook
    let applied: UInt64
    /// When a survey is repeated if the file system has changed, or if it lacks copies.
    let repeatAt: Instant
}

/// Finds out how many copies of a file system's chunks exist, and which chunks are lost.
///
/// A survey walks over the references of all versions, one portion at a time, and queries the nodes that should store each chunk. Leaders
/// survey periodically, and other replicas on request. A result counts only while the plan and the live nodes are the same.
struct Surveyor {
    /// Surveys at one time, and twice as many if some were requested.
    private static let limit = 4

    var running = OrderedTable<GroupID, ContentSurvey>()
    var findings = OrderedTable<GroupID, ContentFindings>()
    /// The groups that an operator or a fill waits for.
    var requested = OrderedTable<GroupID, Bool>()
    /// The groups led here whose results are out of date.
    var due: [GroupID] = []
    /// When this node last found a corrupt chunk.
    var corruptionFoundAt: Instant?

    private var lastNumber: UInt64 = 0

    mutating func makeNumber() -> UInt64 {
        lastNumber += 1
        return lastNumber
    }

    /// The next group to survey, if there is room. A request waits for a running survey, which began too early for it.
    mutating func takeNext() -> GroupID? {
        if running.count < Self.limit * 2, let group = requested.first(where: { !running.contains($0.key) })?.key {
            requested[group] = nil
            return group
        }
        while running.count < Self.limit, let group = due.popLast() { if !running.contains(group) { return group } }
        return nil
    }

    mutating func forget(_ group: GroupID) { (running[group], findings[group], requested[group]) = (nil, nil, nil) }

    func checkInvariants(_ node: NodeServices) {
        precondition(running.count <= Self.limit * 2, "too many surveys")
        for group in running.keys + findings.keys { precondition(node.groups.contains(group), "a survey of \(group), which is gone") }
    }
}
