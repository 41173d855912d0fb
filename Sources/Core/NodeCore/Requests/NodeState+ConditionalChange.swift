import FileAPI
import FileServer
import Namespace
import Primitives

// Replacing or removing a file of a network file system only if it is unchanged (`SessionOptions.expectedFile`).

extension NodeState {
    /// As `compound`. If the session expects a file version, a replacement, rename or removal fails with `conflict` unless the file has it.
    mutating func conditionalCompound(
        _ place: Step, _ requests: [FileRequest], _ session: SessionContext, payload: Payload?, change: Bool,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> (results: [FileResult], data: Payload?) {
        guard let expected = session.options.expectedFile, requests.last?.mayBeConditional == true else {
            return try compound(place, requests, session, payload: payload, change: change, &progress)
        }
        let answer = try compound(place, [expected.request] + requests, session, payload: payload, change: change, &progress)
        var results = answer.results
        if case .failed(let failure)? = results.first, failure.code == .noData {
            // The leader runs an older version and has changed nothing. Only the caller's own check applies.
            return try compound(place.unconditional, requests, session, payload: payload, change: change, &progress)
        }
        if case .done? = results.first { results.removeFirst() }
        if case .failed(let failure)? = results.last, failure.has(.staleInode(expected.inode)) {
            let gone = FileFailure(.conflict, operation: failure.operation, object: failure.object, cause: "it was replaced or removed")
            results[results.count - 1] = .failed(gone)
        } else if case .done? = results.last, case .replace? = requests.last {
            // The log returns no attributes for a batch. A replacement ends its handle, so placeholders suffice.
            results[results.count - 1] = .attributes(emptyAttributes)
        }
        return (results, answer.data)
    }
}

extension NamespaceOperation {
    /// The operation and a check of the file's version, as one atomic log entry.
    func expecting(_ version: FileVersion?) -> NamespaceOperation {
        guard let version else { return self }
        return .batch([.setAttributes(inode: version.inode, patch: AttributePatch(ifChangeID: version.changeID)), self])
    }
}
