package import APISchema
package import FileAPI
internal import NIOHTTP1
package import Primitives

extension APIClient {
    /// The result of a survey that began at or after `start`. Waits for it until `deadline`.
    package func content(of filesystem: FilesystemID, since start: ContinuousClock.Instant, until deadline: ContinuousClock.Instant)
        async throws(FileFailure) -> ContentHealth
    {
        while true {
            let age = (ContinuousClock.now - start).inNanoseconds / 1_000_000
            var call = Call(.GET, "/v1/filesystems/\(filesystem)/content?max_age_ms=\(age)", object: "\(filesystem)", isRepeatable: false)
            call.timeout = min(max(deadline - .now, .milliseconds(100)), .seconds(30))
            do throws(FileFailure) { return try ContentHealth(json: try await json(call)) } catch {
                guard error.code == .timedOut, error.failed(in: .survey), .now < deadline, !Task.isCancelled else { throw error }
            }
        }
    }

    package func unreachable(in filesystem: FilesystemID, at version: VersionID?) async throws(FileFailure) -> UnreachableReport {
        let query = version.map { "?version=\($0.rawValue)" } ?? ""
        var call = Call(.GET, "/v1/filesystems/\(filesystem)/unreachable\(query)", object: "\(filesystem)", isRepeatable: false)
        call.timeout = .seconds(120)
        return try UnreachableReport(json: try await json(call))
    }

    /// Whether a stored file may be unreadable although its digests are known.
    package func mayLackContent(_ filesystem: FilesystemID) async throws(FileFailure) -> Bool {
        try await json(Call(.GET, "/v1/filesystems/\(filesystem)?content=true", object: "\(filesystem)"))["may_lack_content"]?.flag ?? false
    }

    /// The voters of each file system as its replicas report them, which differ from the planned ones during a move.
    package func presentVoters() async throws(FileFailure) -> [FilesystemID: [NodeID]] {
        var found: [FilesystemID: [NodeID]] = [:]
        for row in try await json(Call(.GET, "/v1/usage", object: "file systems")).array("filesystems") where row["voters"] != nil {
            if let id = FilesystemID(try row.string("id")) { found[id] = try row.array("voters").map { NodeID($0.uint64 ?? 0) } }
        }
        return found
    }
}
