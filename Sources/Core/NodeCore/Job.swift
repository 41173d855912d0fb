import FileAPI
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

extension NodeState {
    /// Returns the value of `body`: at once if the work is small, else as a step that a job ends. Only the first run of a request
    /// decides that, and only its `body` is called.
    mutating func compute<Value: Sendable>(
        _ place: Step, isLarge: Bool, _ progress: inout RequestProgress, _ body: @escaping @Sendable () -> Value
    ) throws(Interrupt) -> Value {
        guard isLarge || progress.hasBegun(place) else { return body() }
        progress.commit.hasJobs = true
        let ended = try step(place, &progress) { node, token in node.deferred.append(.job(token) { .step(body()) }) }
        guard case .computed(let result) = ended, let value = result as? Value else { preconditionFailure("a job ended as \(ended)") }
        return value
    }

    mutating func jobEnded(_ result: JobResult, into effects: inout [Effect]) {
        switch result.value {
        case .step(let value): if !resolve(result.token, .computed(value)) { discard(value) }
        case .applied(let group, let applied): finishApplying(applied, to: group, token: result.token, into: &effects)
        case .inspected(let error): finishInspection(result.token, error, into: &effects)
        }
    }

    /// Frees a large value off the loop. No event follows.
    mutating func discard(_ value: some Sendable) {
        deferred.append(.compute(Job(run: { withExtendedLifetime(value) { nil } })))
    }

    func isLarge(_ tree: NamespaceTree) -> Bool { tree.records.count >= settings.largeChangeRecords }

    func isLargeChange(from old: NamespaceTree, to new: NamespaceTree) -> Bool {
        new.differs(from: old, inAtLeast: settings.largeChangeRecords)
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
