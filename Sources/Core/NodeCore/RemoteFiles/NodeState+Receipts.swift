import Catalog
import FileAPI
import FileServer
import Primitives

// Sequenced changes of a network file system, and the queries for their results (see `ChangeReceipts`).

extension NodeState {
    /// At the client's node, before a sequenced operation.
    func requireReceipt(for operation: FileOperation) throws(Interrupt) {
        guard operation.hasReceipt else { throw refusal(.invalid, operation, "a network file system keeps no receipt for it") }
        try requireReceipts(operation)
    }

    /// The failure is transient, because this node's catalog may lag behind that of the client's previous node.
    private func requireReceipts(_ operation: FileOperation) throws(Interrupt) {
        guard supports(.receipts) else { throw refusal(.unavailable, operation, "receipts need feature level 12") }
    }

    mutating func nfsReceipt(
        for mark: SequenceMark, from sender: SessionPredecessor, _ session: SessionContext, _ operation: FileOperation,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        try requireReceipts(operation)
        guard session.options.maySucceed(sender.session) else {
            throw refusal(.permissionDenied, operation, "another token has that session")
        }
        switch try compoundOrFail(Step(.call), [.receipt(sender.node, sender.session, mark)], session, operation, &progress).results[0] {
        case .attributes(let attributes):
            updateCaches(session.id) { caches, _ in caches.forget(attributes.inode) }
            return .attributes(attributes)
        case .copied(let length): return .copied(length: length)
        case .done: return .done
        default: throw .failure(unexpected(operation))
        }
    }

    /// At the leader: the recorded result of a marked change.
    func receipt(for mark: SequenceMark, from sender: LoggedSession, _ session: ServedSession) throws(Interrupt) -> FileResult {
        let outcome = groups.with(session.group) { $0.machine.files?.receipts.outcome(of: mark, from: sender) } ?? nil
        let object = "request \(mark.number)"
        if outcome == .notApplied || settings.mutant == .receiptsIgnored {
            throw .failure(FileFailure(.noData, operation: "find receipt", object: object, cause: "the change has not been applied"))
        }
        guard case .applied(let bytes)? = outcome, let result = try? FilesResult(xdr: bytes) else {
            throw .failure(
                FileFailure(
                    .ioError, operation: "find receipt", object: object, cause: "its reply was lost, and its result is no longer kept",
                    hint: "check whether it was applied"))
        }
        return try reply(for: result, session)
    }
}
