import Namespace
import Primitives

// Runs large computations off the event loop, and decides what counts as large.
extension NodeServices {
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

    /// Frees a large value off the loop. No event follows.
    mutating func discard(_ value: some Sendable) {
        deferred.append(.compute(Job(run: { withExtendedLifetime(value) { nil } })))
    }

    func isLarge(_ tree: NamespaceTree) -> Bool { tree.records.count >= settings.largeChangeRecords }

    func isLargeChange(from old: NamespaceTree, to new: NamespaceTree) -> Bool {
        new.differs(from: old, inAtLeast: settings.largeChangeRecords)
    }

    func isLarge(_ payload: [UInt8], for id: GroupID) -> Bool {
        let limit = settings.largeChangeRecords
        return groups.with(id) { group in
            if group.version == VersionID(0), SeedName(in: payload) != nil { return true }
            if group.hasUploads || group.filesystem?.kind == .volume {
                return group.machine.files?.isLarge(payload, records: limit) == true
            }
            return group.inodes >= limit && group.machine.files?.isLargeTreeChange(payload, objects: limit) == true
        } ?? false
    }

    /// A commit's result takes 16 bytes for each object that it renumbers.
    func isLarge(result: [UInt8]) -> Bool { result.count / 16 >= settings.largeChangeRecords }
}
