package import APISchema
package import FileAPI
internal import NIOHTTP1
package import Primitives

extension APIClient {
    package func snapshots(of id: FilesystemID) async throws(FileFailure) -> SnapshotList {
        try SnapshotList(json: try await json(Call(.GET, "/v1/filesystems/\(id)/snapshots", object: id.description)))
    }

    package func takeSnapshot(of id: FilesystemID, named name: String?) async throws(FileFailure) -> FileSnapshot {
        let call = Call(.POST, "/v1/filesystems/\(id)/snapshots", object: id.description).with { $0.object { $0.field("name", name) } }
        return try FileSnapshot(json: try await json(call))
    }

    /// Takes a snapshot that expires after a day.
    package func takeTemporarySnapshot(of id: FilesystemID) async throws(FileFailure) -> FileSnapshot {
        let call = Call(.POST, "/v1/filesystems/\(id)/snapshots", object: id.description).with { $0.object { $0.field("temporary", true) } }
        return try FileSnapshot(json: try await json(call))
    }

    package func deleteSnapshot(_ name: String, of id: FilesystemID) async throws(FileFailure) {
        // A valid name needs no escaping.
        guard VersionTag.isValid(name: name) else { throw .invalidSnapshot(name) }
        _ = try await json(Call(.DELETE, "/v1/filesystems/\(id)/snapshots/\(name)", object: "snapshot '\(name)'"))
    }

    /// Nil ends the schedule.
    package func scheduleSnapshots(of id: FilesystemID, _ plan: SnapshotPlan?) async throws(FileFailure) {
        let call = Call(plan == nil ? .DELETE : .PUT, "/v1/filesystems/\(id)/snapshot-schedule", object: id.description, isRepeatable: true)
        _ = try await json(plan.map { plan in call.with { plan.write(to: &$0) } } ?? call)
    }
}
