package import FileAPI
package import NIOCore
package import Primitives

/// A server of file sessions: a node in this process, a node reached over HTTP, or a simulated one.
///
/// `within` bounds each call. With nil, the server's default applies.
package protocol SessionServer: Sendable {
    /// Fails for an unknown file system or version, and for options that do not suit its kind.
    func openSession(_ filesystem: FilesystemID, options: SessionOptions, within: Duration?) async throws(FileFailure) -> SessionID
    /// Closes the session's handles and drops its staged changes. An unknown session is ignored.
    func closeSession(_ session: SessionID, within: Duration?) async
    func perform(_ operation: FileOperation, session: SessionID, payload: ByteBuffer?, within: Duration?)
        async throws(FileFailure) -> FileReply
}

extension SessionServer {
    /// Opens a session. `within` bounds the opening and each operation.
    package func session(on filesystem: FilesystemID, options: SessionOptions = SessionOptions(), within: Duration? = nil)
        async throws(FileFailure) -> ServerSession
    {
        ServerSession(self, id: try await openSession(filesystem, options: options, within: within), within: within)
    }
}

/// One session on one server. It ends when the server loses it.
package struct ServerSession: FileSession {
    package let server: any SessionServer
    package let id: SessionID
    /// The bound of each operation.
    package var within: Duration?
    /// If set, it bounds all operations together, in place of `within`.
    package var deadline: ContinuousClock.Instant?

    package init(_ server: any SessionServer, id: SessionID, within: Duration? = nil) {
        self.server = server
        self.id = id
        self.within = within
    }

    package func perform(_ operation: FileOperation, payload: ByteBuffer?) async throws(FileFailure) -> FileReply {
        let bound = try deadline?.timeLeft(for: operation.name, operation.object) ?? within
        return try await server.perform(operation, session: id, payload: payload, within: bound)
    }

    package func ending(at deadline: ContinuousClock.Instant) -> ServerSession {
        var session = self
        session.deadline = deadline
        return session
    }

    package func close() async { await server.closeSession(id, within: within) }

    /// Runs `body`, then closes the session, also if `body` throws.
    package func closing<Value, Failure: Error>(after body: (ServerSession) async throws(Failure) -> Value) async throws(Failure) -> Value {
        do throws(Failure) {
            let value = try await body(self)
            await close()
            return value
        } catch {
            await close()
            throw error
        }
    }
}

extension ContinuousClock.Instant {
    /// The time until this deadline. Fails once it has passed, so that no change begins after its client has given up.
    package func timeLeft(for operation: String, _ object: @autoclosure () -> String) throws(FileFailure) -> Duration {
        let left = self - ContinuousClock.now
        guard left > .zero else {
            throw FileFailure(
                .timedOut, operation: operation, object: object(), cause: "earlier steps of the request used up its time",
                hint: "see `atoll status`, and check before retrying")
        }
        return left
    }
}
