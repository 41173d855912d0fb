package import FileAPI
package import NIOCore
internal import Synchronization

/// A session that opens on first use, and opens again after its server has lost it, for example to the idle timeout.
///
/// Concurrent callers share one opening. Open files do not survive a loss: operations on their handles fail with `badHandle`.
package final class ReconnectingSession: FileSession {
    private struct State {
        /// The pending opening, or the one that returned `id`.
        var opening: Task<Result<SessionID, FileFailure>, Never>?
        var id: SessionID?
    }

    private let server: any SessionServer
    private let within: @Sendable (FileOperation) -> Duration?
    private let connect: @Sendable () async throws(FileFailure) -> SessionID
    private let state = Mutex(State())

    /// `within` gives the bound of each operation of `perform`. `connect` opens a session on `server`.
    package init(
        _ server: any SessionServer, within: @escaping @Sendable (FileOperation) -> Duration? = { _ in nil },
        connect: @escaping @Sendable () async throws(FileFailure) -> SessionID
    ) {
        self.server = server
        self.within = within
        self.connect = connect
    }

    /// The open session, or nil. A caller that submits operations to the server itself reports a loss with `invalidate`.
    package var id: SessionID? { state.withLock { $0.id } }

    /// Returns the open session, and opens one if there is none. After a failure, the next call tries again.
    package func connectedID() async throws(FileFailure) -> SessionID {
        if let id { return id }
        let opening = state.withLock { state in
            let opening = state.opening ?? startOpening()
            state.opening = opening
            return opening
        }
        let result = await opening.value
        state.withLock { state in
            guard state.opening == opening else { return }
            if case .success(let id) = result { state.id = id } else { state = State() }
        }
        return try result.get()
    }

    /// The task is unstructured, so that one caller's cancellation does not fail the others.
    private func startOpening() -> Task<Result<SessionID, FileFailure>, Never> {
        Task { [connect] in
            do throws(FileFailure) { return .success(try await connect()) } catch { return .failure(error) }
        }
    }

    /// Forgets a session that the server has lost. Does nothing if another session has replaced it.
    package func invalidate(_ lost: SessionID) {
        state.withLock { if $0.id == lost { $0 = State() } }
    }

    package func perform(_ operation: FileOperation, payload: ByteBuffer?) async throws(FileFailure) -> FileReply {
        try await retrying(operation) { id throws(FileFailure) in
            try await server.perform(operation, session: id, payload: payload, within: within(operation))
        }
    }

    /// Runs `attempt`, which performs `operation` in the given session. If that session is lost, runs it once more in a new one.
    package func retrying<Value: Sendable>(
        _ operation: FileOperation, _ attempt: @Sendable (SessionID) async throws(FileFailure) -> Value
    ) async throws(FileFailure) -> Value {
        var isRetry = false
        while true {
            let id = try await connectedID()
            do throws(FileFailure) {
                return try await attempt(id)
            } catch {
                guard error.isSessionLoss(during: operation) else { throw error }
                invalidate(id)
                guard !isRetry else { throw error }
                isRetry = true
            }
        }
    }

    /// Closes the session, after waiting for a pending opening. A later operation opens a new one.
    package func close() async {
        let opening = state.withLock { state in
            defer { state = State() }
            return state.opening
        }
        if case .success(let id)? = await opening?.value { await server.closeSession(id, within: nil) }
    }
}

extension FileFailure {
    /// Whether this failure of `operation` means that the server no longer has the session.
    package func isSessionLoss(during operation: FileOperation) -> Bool { code == .badHandle && !operation.usesHandle }
}
