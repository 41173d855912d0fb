package import APISchema
package import FileAPI
internal import NIOHTTP1
package import Primitives

extension APIClient {
    package func regions(of volume: FilesystemID) async throws(FileFailure) -> VolumeRegionsReport {
        try VolumeRegionsReport(json: try await json(Call(.GET, "/v1/filesystems/\(volume)/regions", object: volume.description)))
    }

    /// Nil keeps a value. It returns before the content has moved.
    package func setRegions(of volume: FilesystemID, replicateTo: [String]?, onDemand: [String]?, home: String?, force: Bool = false)
        async throws(FileFailure) -> VolumeRegionsReport
    {
        let call = Call(.PATCH, "/v1/filesystems/\(volume)/regions", object: volume.description).with { writer in
            writer.object {
                if let replicateTo { $0.field("replicate_to", strings: replicateTo) }
                if let onDemand { $0.field("on_demand", strings: onDemand) }
                if let home { $0.field("home", home) }
                if force { $0.field("force", true) }
            }
        }
        return try VolumeRegionsReport(json: try await json(call))
    }

    /// In this node's read cache.
    package func cachedBytes(of volume: FilesystemID) async throws(FileFailure) -> UInt64 {
        try await json(Call(.GET, "/v1/filesystems/\(volume)/cache", object: volume.description)).unsigned("bytes")
    }

    package func warm(_ volume: FilesystemID, _ path: FilePath, version: VersionID?, cursor: String?) async throws(FileFailure)
        -> WarmReport
    {
        var query = "path_b64=" + PercentCoding.encode(Base64.encode(path.bytes))
        if let version { query += "&version=\(version.rawValue)" }
        if let cursor { query += "&cursor=" + PercentCoding.encode(cursor) }
        var call = Call(.POST, "/v1/filesystems/\(volume)/warm/?\(query)", object: path.description, isRepeatable: true)
        call.timeout = .seconds(300)
        return try WarmReport(json: try await json(call))
    }
}
