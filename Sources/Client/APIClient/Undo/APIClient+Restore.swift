internal import APISchema
internal import AsyncHTTPClient
package import FileAPI
internal import NIOCore
internal import NIOHTTP1
package import Primitives

extension APIClient {
    package func pathLog(_ query: PathQuery, in id: FilesystemID, within: Duration? = nil) async throws(FileFailure) -> PathLog {
        let subject: String =
            switch query.subject {
            case .path(let path): "path=%2F\(PercentCoding.encode(path.bytes))"
            case .deleted(let name): "name=\(PercentCoding.encode(name))"
            }
        let target: String = "/v1/filesystems/\(id)/path-history?\(subject)&deleted=\(query.onlyDeletions)&limit=\(query.limit)"
        var call: Call = Call(.GET, target, object: id.description)
        call.timeout = within
        let (response, body) = try await exchange(call)
        var log: PathLog = try PathLog(json: try parse(body, call))
        log.mayBeStale = response.headers.contains(name: APIHeader.mayBeStale)
        return log
    }

    /// Only a dry run is retried: a second restore could overwrite what was written after the first.
    package func restore(_ request: PathRestoreRequest, in id: FilesystemID, within: Duration? = nil) async throws(FileFailure)
        -> PathRestoreReport
    {
        let bare: Call = Call(.POST, "/v1/filesystems/\(id)/restore", object: request.path.description, isRepeatable: request.isDryRun)
        var call: Call = bare.with { request.write(to: &$0) }
        call.timeout = within
        return try PathRestoreReport(json: try await json(call))
    }
}
