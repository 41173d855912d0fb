import Consensus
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

    /// The records from which a change of a tree with `size` records leaves the loop. While leaves are cold, each may cost a read.
    func jobRecords(inTreeOf size: Int) -> Int {
        isCold(treeOf: size) ? min(settings.largeChangeRecords, max(2, settings.largeChangeRecords / 64)) : settings.largeChangeRecords
    }

    private func isCold(treeOf size: Int) -> Bool { memory.hasColdLeaves && size >= settings.largeChangeRecords }

    func isLargeChange(from old: NamespaceTree, to new: NamespaceTree) -> Bool {
        new.differs(from: old, inAtLeast: jobRecords(inTreeOf: old.records.count))
    }

    func isLarge(_ payload: [UInt8], for id: GroupID) -> Bool {
        groups.with(id) { group in
            if group.version == VersionID(0), CloneImageName(in: payload) != nil { return true }
            let limit = jobRecords(inTreeOf: group.records)
            if group.hasUploads || group.filesystem?.kind == .volume {
                return group.machine.files?.isLarge(payload, records: limit) == true
            }
            return group.inodes >= limit && group.machine.files?.isLargeTreeChange(payload, objects: limit) == true
        } ?? false
    }

    /// Whether applying these entries on the loop might wait for many reads of leaves.
    func needsRehearsal(_ entries: [RaftEntry], for id: GroupID) -> Bool {
        guard memory.hasColdLeaves, let size = groups.with(id, { $0.records }), isCold(treeOf: size) else { return false }
        return entries.reduce(0) { $0 + $1.payload.count / FilesMachine.bytesPerRecord + 1 } >= jobRecords(inTreeOf: size)
    }

    /// Has a job run `read` first, if the request's `files` might otherwise keep the loop waiting for the disk. The request then finds
    /// its leaves in memory. It must use none of its earlier reads of the tree afterwards, because the tree can change meanwhile.
    mutating func prefetch(
        files: Int, of tree: NamespaceTree, request number: Int = 0, _ progress: inout RequestProgress,
        _ read: @escaping @Sendable (NamespaceTree) -> Void
    ) throws(Interrupt) {
        let (place, size) = (Step(.compute, number, in: .leaves), tree.records.count)
        guard progress.hasBegun(place) || isCold(treeOf: size) && 4 * files >= jobRecords(inTreeOf: size) else { return }
        try compute(place, isLarge: true, &progress) { read(tree) }
    }

    /// A commit's result takes 16 bytes for each object that it renumbers.
    func isLarge(result: [UInt8]) -> Bool { result.count / 16 >= settings.largeChangeRecords }
}
