package import FileAPI
package import FileService
package import NIOCore
package import Primitives
package import Workloads

/// Performs a client's operations one at a time, and measures each.
package protocol TimedSession: Sendable {
    typealias Timed = (reply: Result<FileReply, FileFailure>, took: Duration)

    /// Whether a read's reply has the bytes, or only their count.
    var returnsContent: Bool { get }

    func perform(_ operation: FileOperation, payload: ByteBuffer?) async -> Timed
    /// For a session that expires its caches by `ClientCursor.programTime`.
    func perform(_ operation: FileOperation, payload: ByteBuffer?, programTime: Instant?) async -> Timed
    func close() async
}

extension TimedSession {
    package var returnsContent: Bool { true }

    package func perform(_ operation: FileOperation, payload: ByteBuffer?, programTime: Instant?) async -> Timed {
        await perform(operation, payload: payload)
    }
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
