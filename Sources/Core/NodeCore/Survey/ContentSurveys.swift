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

/// The surveys that run on this node, and their results.
struct ContentSurveys {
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
    /// The nodes whose packs in the bucket have been adopted since this node started.
    var adopted: Set<NodeID> = []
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
}
