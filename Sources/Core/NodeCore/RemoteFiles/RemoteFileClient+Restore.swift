import Catalog
import FileAPI
import FileServer
import Primitives

// Restores a path of a network file system from a snapshot.
extension RemoteFileClient {
    mutating func restore(
        _ restore: PathRestore, _ session: SessionContext, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        let operation: FileOperation = .versions(.restore(restore))
        try awaitAllWrites(session, &node, &progress)
        let answer = try compoundOrFail(Step(.call), [.restorePath(restore)], session, operation, change: true, &node, &progress)
        // The reply does not name what has changed. Cached content stays valid, because no file is changed in place.
        updateCaches(session.id, node) { caches, _ in caches = NFSCaches(lifetime: session.options.attributeCache) }
        guard case .bytes(let bytes) = answer.results[0], let outcome = try? RestoreOutcome(xdr: bytes) else {
            throw .unexpected(operation)
        }
        return .restored(outcome)
    }
}
