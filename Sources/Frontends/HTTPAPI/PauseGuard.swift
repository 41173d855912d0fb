package import FileAPI
package import FileService
internal import NIOCore
internal import Primitives
internal import Synchronization

/// Ends a request whose steps each have a timeout, if this process stood still for longer than that.
///
/// A process that resumes after SIGSTOP or swapping would otherwise give the next step a fresh timeout, and make a change that its
/// client gave up long ago.
package struct PauseGuard: Sendable {
    /// A busy machine causes shorter pauses.
    private static let leastLimit = Duration.seconds(5)

    /// The earliest time at which the request may have reached the socket.
    package let start: ContinuousClock.Instant
    private let limit: Duration

    package init(limit: Duration) {
        start = Pauses.ofProcess.log.withLock { log in
            log.tick(at: ContinuousClock.now)
            return log.earliestArrival
        }
        self.limit = max(limit, Self.leastLimit)
    }

    package func check(_ operation: String, _ object: @autoclosure () -> String) throws(FileFailure) {
        let longest = Pauses.ofProcess.log.withLock { log in
            log.tick(at: ContinuousClock.now)
            return log.longest(since: start)
        }
        guard longest > limit else { return }
        throw FileFailure(
            .timedOut, operation: operation, object: object(), cause: "the node was paused for \(longest.components.seconds) s",
            hint: "check before retrying")
    }

    /// As `check`, before the request has changed anything.
    package func admit(_ operation: String) throws(FileFailure) {
        do throws(FileFailure) { try check(operation, "request") } catch {
            throw FileFailure(
                .unavailable, operation: operation, object: "request", cause: "\(error.cause), and has just resumed",
                hint: "nothing was changed; try again")
        }
    }

    /// The same session, with a check before each operation.
    package func guarding(_ session: ServerSession) -> ServerSession {
        var guarded = ServerSession(GuardedServer(server: session.server, pauses: self), id: session.id, within: session.within)
        guarded.deadline = session.deadline
        return guarded
    }
}

private struct GuardedServer: SessionServer {
    let server: any SessionServer
    let pauses: PauseGuard

    func openSession(_ filesystem: FilesystemID, options: SessionOptions, within: Duration?) async throws(FileFailure) -> SessionID {
        try await server.openSession(filesystem, options: options, within: within)
    }

    func closeSession(_ session: SessionID, within: Duration?) async { await server.closeSession(session, within: within) }

    func perform(_ operation: FileOperation, session: SessionID, payload: ByteBuffer?, within: Duration?)
        async throws(FileFailure) -> FileReply
    {
        switch operation {
        // This only undoes the request's earlier steps.
        case .close(_, abandon: true): break
        default: try pauses.check(operation.name, operation.object)
        }
        return try await server.perform(operation, session: session, payload: payload, within: within)
    }
}

/// The gaps between the ticks of a process that ticks once a second.
struct PauseLog: Sendable {
    private static let capacity = 64
    /// For so long after a pause, the process may still be reading requests that arrived during it.
    private static let backlogTime = Duration.seconds(2)

    private var last: ContinuousClock.Instant
    /// Oldest and longest first. A pause is dropped when a later one is at least as long.
    private var pauses: [(end: ContinuousClock.Instant, length: Duration)] = []

    init(at now: ContinuousClock.Instant) { last = now }

    mutating func tick(at now: ContinuousClock.Instant) {
        var length = now - last
        last = now
        guard length > .seconds(2) else { return }
        pauses.removeAll { $0.length <= length }
        // Merging errs on the side of a longer pause.
        if pauses.count == Self.capacity { length = pauses.removeLast().length }
        pauses.append((now, length))
    }

    /// Of a request that the process reads at the latest tick.
    var earliestArrival: ContinuousClock.Instant {
        pauses.first { last - $0.end < Self.backlogTime }.map { $0.end - $0.length } ?? last
    }

    func longest(since start: ContinuousClock.Instant) -> Duration {
        pauses.reduce(Duration.zero) { max($0, min($1.length, $1.end - start)) }
    }
}

private final class Pauses: Sendable {
    static let ofProcess = Pauses()

    let log = Mutex(PauseLog(at: ContinuousClock.now))

    private init() {
        Task.detached { [self] in
            while true {
                try await Task.sleep(for: .seconds(1))
                log.withLock { $0.tick(at: ContinuousClock.now) }
            }
        }
    }
}
