package import FileAPI
package import FileService
package import NIOCore
package import Primitives
package import Workloads

/// Performs a client's operations one at a time, and measures each.
package protocol TimedSession: Sendable {
    func perform(_ operation: FileOperation, payload: ByteBuffer?) async -> (reply: Result<FileReply, FileFailure>, took: Duration)
    func close() async
}

/// Makes real mounts, on which operations are system calls.
package protocol MountSource: Sendable {
    /// A new mount, with empty caches, in the region of `task`.
    func mount(_ filesystem: FilesystemID, for task: WorkloadTask) async throws -> any TimedSession
}

/// A session on a node. On a network file system, the node then models Linux's NFS client.
struct NodeSession: TimedSession {
    let session: ServerSession
    let clock: any RunClock

    func perform(_ operation: FileOperation, payload: ByteBuffer?) async -> (reply: Result<FileReply, FileFailure>, took: Duration) {
        let started = clock.now()
        do throws(FileFailure) {
            let reply = try await session.perform(operation, payload: payload)
            return (.success(reply), clock.now() - started)
        } catch {
            return (.failure(error), clock.now() - started)
        }
    }

    func close() async { await session.close() }
}
