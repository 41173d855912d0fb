import Catalog
import FileAPI
import NodeCore
import Primitives

// File systems that are deleted and undeleted while clients work. Every other check goes on as if nothing had happened.
extension World {
    /// Below its feature level there is no trash, and the deletion would be final.
    mutating func delete(_ place: Int, for span: Int64) {
        guard let id = filesystems[place].id, let host = bestInformedHost, host.state.catalog.featureLevel >= .trash else { return }
        filesystems[place].undeleteAt = now + span
        submit(.trashFilesystem(id), at: host.index)
    }

    /// Returns what it waits for, or nil if the trash is empty.
    mutating func undeleteFilesystems() -> String? {
        guard let latest = filesystems.compactMap(\.undeleteAt).max(), let host = bestInformedHost else { return nil }
        let trashed = filesystems.filter { $0.id.flatMap { host.state.catalogRecord($0) }?.deletion != nil }
        let due = trashed.filter { $0.undeleteAt ?? 0 <= now }.compactMap(\.id)
        if !due.isEmpty, now >= operations?.nextUndelete ?? 0 {
            operations?.nextUndelete = now + 1_000_000_000
            statistics.coverage.features.insert(.undelete)
            for id in due { submit(.undeleteFilesystem(id, as: nil), at: host.index) }
        }
        // A deletion may still be in flight.
        return trashed.first.map { "\($0.name) to leave the trash" } ?? (now < latest + Self.catalogPatience ? "a late deletion" : nil)
    }

    /// Clients take a deleted file system for an unavailable one, and try again.
    func outage(for failure: FileFailure, of place: Int) -> FileFailure {
        let isDeleted =
            failure.cause == "the \(filesystems[place].kind.noun) has been deleted" || failure.hint.hasPrefix("it may have been")
        guard filesystems[place].undeleteAt != nil, isDeleted else { return failure }
        return FileFailure(.unavailable, operation: failure.operation, object: failure.object, cause: failure.cause)
    }
}
