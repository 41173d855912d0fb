package import APIClient
package import APISchema
import Console
package import FileAPI
import Primitives

/// Fresh surveys of the content of many file systems.
package enum ContentChecks {
    package typealias Outcome = (filesystem: FilesystemReport, health: Result<ContentHealth, FileFailure>)

    /// In the order given. Those that are not reached within `limit` fail.
    package static func run(_ filesystems: [FilesystemReport], _ client: APIClient, within limit: Duration) async throws -> [Outcome] {
        let start = ContinuousClock.now
        return try await filesystems.concurrentMap(width: 16) { filesystem -> Outcome in
            guard .now < start + limit else {
                return (filesystem, .failure(FileFailure(.timedOut, operation: "survey", object: filesystem.label, cause: "time ran out")))
            }
            do throws(FileFailure) {
                return (filesystem, .success(try await client.content(of: filesystem.id, since: start, until: start + limit)))
            } catch { return (filesystem, .failure(error)) }
        }
    }
}
