import Catalog
import FileAPI
import FileServer

// Sequenced changes of a network file system, and the queries for their results (see `ChangeReceipts`).
extension RemoteFileClient {
    /// Call before a sequenced operation.
    func requireReceipt(for operation: FileOperation) throws(Interrupt) {
        guard operation.hasReceipt else { throw .refusal(.invalid, operation, "a network file system keeps no receipt for it") }
    }

    mutating func receipt(
        for mark: SequenceMark, from sender: SessionPredecessor, _ session: SessionContext, _ operation: FileOperation,
        _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        guard session.options.maySucceed(sender.session) else {
            throw .refusal(.permissionDenied, operation, "another token has that session")
        }
        switch try compoundOrFail(Step(.call), [.receipt(sender.node, sender.session, mark)], session, operation, &node, &progress).results[
            0]
        {
        case .attributes(let attributes):
            updateCaches(session.id, node) { caches, _ in caches.forget(attributes.inode) }
            return .attributes(attributes)
        case .copied(let length): return .copied(length: length)
        case .done: return .done
        default: throw .unexpected(operation)
        }
    }
}
