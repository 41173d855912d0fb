internal import APISchema
package import FileAPI
internal import NIOHTTP1
package import Primitives

extension APIClient {
    /// The space that a file system uses, and its quota. Fails without retrying if the file system is unavailable.
    package func space(of filesystem: FilesystemID, within: Duration? = nil) async throws(FileFailure) -> FilesystemSpace {
        var call = Call(.GET, "/v1/filesystems/\(filesystem)/space", object: filesystem.description, isRepeatable: false)
        call.timeout = within
        return try FilesystemSpace(json: try await json(call))
    }

    /// Returns the quota that is now in effect.
    package func configure(_ filesystem: FilesystemID, quota change: QuotaChange) async throws(FileFailure) -> Quota {
        let call = Call(.PATCH, "/v1/filesystems/\(filesystem)/quota", object: filesystem.description, isRepeatable: true).with { writer in
            writer.object { change.writeFields(to: &$0) }
        }
        return try Quota(json: try await json(call))
    }
}
