import Catalog
import FileAPI
import NodeCore
import Primitives

// File systems that are deleted and undeleted while clients work. Every other check goes on as if nothing had happened.
extension World {
    mutating func delete(_ place: Int, for span: Int64) {
        guard let id = filesystems[place].id, let host = bestInformedHost else { return }
        filesystems[place].undeleteAt = now + span
        let stay = Int64(host.state.settings.upkeep.trashSeconds) * 1_000_000_000
        if filesystems[place].expiresAt == nil { filesystems[place].expiresAt = now + stay }
        submit(.trashFilesystem(id), at: host.index)
    }

    /// Returns what it waits for, or nil if the trash is empty.
    mutating func undeleteFilesystems() -> String? {
        guard let latest = filesystems.compactMap(\.undeleteAt).max(), let host = bestInformedHost else { return nil }
        checkTrash(on: host)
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

    /// No file system leaves the trash for good before its time, whatever the machines' clocks say.
    private mutating func checkTrash(on host: Host) {
        for place in filesystems.indices where !filesystems[place].isGone {
            guard let expiry = filesystems[place].expiresAt, now < expiry, let id = filesystems[place].id,
                host.ask({ $0.catalogRecord(id)?.isStored }) == false
            else { continue }
            violate(
                .durability,
                "\(filesystems[place].name) was destroyed \((expiry - now) / 1_000_000_000) s before its time in the trash ended")
            filesystems[place].isGone = true
        }
    }

    /// Clients take a deleted file system for an unavailable one, and try again.
    func outage(for failure: FileFailure, of place: Int) -> FileFailure {
        let isDeleted =
            failure.cause == "the \(filesystems[place].kind.noun) has been deleted" || failure.hint.hasPrefix("it may have been")
            || failure.hint.contains("undelete")
        guard filesystems[place].undeleteAt != nil, isDeleted else { return failure }
        return FileFailure(.unavailable, operation: failure.operation, object: failure.object, cause: failure.cause)
    }

    /// A change that began after this time must not fail as read-only.
    func refusalsEnd(of place: Int) -> Int64 {
        guard let cutover, cutover.filesystem == place else { return .min }
        // A rebuild can bring back an earlier mode. The verify phase still writes.
        return filesystems[place].survivingVersion == nil ? cutover.refusesUntil : .max
    }
}
