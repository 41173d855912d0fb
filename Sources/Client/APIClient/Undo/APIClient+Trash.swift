package import APISchema
package import FileAPI
internal import NIOHTTP1
package import Primitives

extension APIClient {
    /// Most recently deleted first. With a name it fails unless there is one.
    package func trash(kind: FilesystemKind?, environment: String?, name: String? = nil) async throws(FileFailure) -> [FilesystemReport] {
        let query = Self.query([("kind", kind?.word), ("environment", environment), ("name", name)])
        return try Self.reports(try await json(Call(.GET, "/v1/trash\(query)", object: name ?? "trash")))
    }

    package func undelete(_ id: FilesystemID, as name: String?) async throws(FileFailure) -> FilesystemReport {
        let call = Call(.POST, "/v1/trash/\(id)/undelete", object: id.description).with { $0.object { $0.field("name", name) } }
        return try FilesystemReport(json: try await json(call))
    }

    /// Destroys a file system that is in the trash. Needs an admin token.
    package func destroy(_ id: FilesystemID) async throws(FileFailure) {
        _ = try await exchange(Call(.DELETE, "/v1/trash/\(id)", object: id.description))
    }

    /// Returns what it destroyed. Needs an admin token.
    package func emptyTrash() async throws(FileFailure) -> [FilesystemReport] {
        try Self.reports(try await json(Call(.DELETE, "/v1/trash", object: "trash", isRepeatable: false)))
    }

    /// Deletes a temporary file system. It skips the trash if the token allows that.
    package func discard(_ id: FilesystemID) async throws(FileFailure) {
        do throws(FileFailure) { try await delete(id, permanently: true) } catch {
            guard error.code == .permissionDenied else { throw error }
            try await delete(id)
        }
    }

    private static func reports(_ json: JSON) throws(FileFailure) -> [FilesystemReport] {
        try json.rows("filesystems") { row throws(FileFailure) in try FilesystemReport(json: row) }
    }
}
