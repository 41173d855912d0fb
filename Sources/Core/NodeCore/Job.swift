package import Namespace
package import Primitives

/// Work that would stall the event loop: a pure function of copied values, which the host runs on another thread.
package struct Job: Sendable, CustomStringConvertible {
    /// The host posts a result as `Event.computed`. It also releases the job on that thread, because the job may hold the last
    /// reference to a large value.
    package let run: @Sendable () -> JobResult?
    /// A volume's history just before versions were dropped from it. Set only with `NodeSettings.revealsDroppedVersions`.
    package var discarded: (group: GroupID, history: VersionHistory)?

    package var description: String { "job" }
}

package struct JobResult: Sendable, CustomStringConvertible {
    enum Value: Sendable {
        /// Ends a step of a request.
        case step(any Sendable)
        case applied(GroupID, AppliedEntry)
        /// The leaves that the group's pending entries need have been read.
        case rehearsed(GroupID)
        /// Holds the error if the proposal cannot be decoded.
        case inspected(UndecodableEntry?)
    }

    let token: WaitToken
    let value: Value

    package var description: String { "result of job \(token.rawValue)" }
}

extension Effect {
    static func job(_ token: WaitToken, _ body: @escaping @Sendable () -> JobResult.Value) -> Effect {
        .compute(Job(run: { JobResult(token: token, value: body()) }))
    }
}

extension NamespaceTree {
    /// Whether at least `limit` records differ. Visits at most that many.
    func differs(from old: NamespaceTree, inAtLeast limit: Int) -> Bool {
        guard records.count + old.records.count >= limit else { return false }
        guard abs(records.count - old.records.count) < limit else { return true }
        var differences = records.differences(from: old.records)
        for _ in 0..<limit where differences.next() == nil { return false }
        return true
    }
}
