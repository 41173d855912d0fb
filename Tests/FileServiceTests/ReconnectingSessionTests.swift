import FileAPI
import FileService
import NIOCore
import Primitives
import Synchronization
import Testing

/// A server that numbers its sessions from 1 and can lose them.
private final class FakeServer: SessionServer {
    struct State {
        var openings: UInt64 = 0
        var open = Set<SessionID>()
        var refusal: FileFailure?
        /// Whether openings wait.
        var isHeld = false
        var losesEverySession = false
        /// The session of each operation received.
        var attempts: [UInt64] = []
    }

    let state = Mutex(State())
    var snapshot: State { state.withLock { $0 } }

    func makeSession() -> ReconnectingSession {
        ReconnectingSession(self) { [self] () async throws(FileFailure) -> SessionID in
            try await openSession(FilesystemID(kind: .nfs, high: 0, low: 1), options: SessionOptions(), within: nil)
        }
    }

    func openSession(_ filesystem: FilesystemID, options: SessionOptions, within: Duration?) async throws(FileFailure) -> SessionID {
        let id = state.withLock { state in
            state.openings += 1
            return SessionID(state.openings)
        }
        while snapshot.isHeld { await Task.yield() }
        if let refusal = snapshot.refusal { throw refusal }
        state.withLock { if !$0.losesEverySession { $0.open.insert(id) } }
        return id
    }

    func closeSession(_ session: SessionID, within: Duration?) async { state.withLock { _ = $0.open.remove(session) } }

    func perform(_ operation: FileOperation, session: SessionID, payload: ByteBuffer?, within: Duration?)
        async throws(FileFailure) -> FileReply
    {
        state.withLock { $0.attempts.append(session.rawValue) }
        guard snapshot.open.contains(session) else { throw FileFailure(.badHandle, operation: "perform", object: "session", cause: "lost") }
        return (FileOutcome(value: .written(length: 0), cost: OperationCost()), payload)
    }
}

@Suite(.timeLimit(.minutes(1))) struct ReconnectingSessionTests {
    private let server = FakeServer()

    private func failure(of operation: FileOperation, in session: ReconnectingSession) async -> FileFailure.Code? {
        do throws(FileFailure) { try await session.perform(operation) } catch { return error.code }
        return nil
    }

    @Test func opensOnFirstUse() async throws {
        let session = server.makeSession()
        #expect(session.id == nil && server.snapshot.openings == 0)
        let payload = ByteBuffer(string: "bytes")
        let reply = try await session.perform(.write(handle: HandleID(1), offset: 0), payload: payload)
        #expect(reply.data == payload && session.id == SessionID(1))
    }

    @Test func concurrentCallersShareEachOpening() async {
        let session = server.makeSession()
        for round in UInt64(1)...2 {
            server.state.withLock { ($0.isHeld, $0.open) = (true, []) }
            await withTaskGroup(of: FileFailure.Code?.self) { group in
                for _ in 0..<20 { group.addTask { await failure(of: .statistics, in: session) } }
                while server.snapshot.openings < round { await Task.yield() }
                server.state.withLock { $0.isHeld = false }
                for await code in group { #expect(code == nil) }
            }
            #expect(server.snapshot.openings == round)
        }
    }

    @Test func retriesOnlyOnce() async {
        server.state.withLock { $0.losesEverySession = true }
        let session = server.makeSession()
        #expect(await failure(of: .statistics, in: session) == .badHandle)
        #expect(server.snapshot.attempts == [1, 2] && session.id == nil)
    }

    @Test func aBadFileHandleKeepsTheSession() async {
        server.state.withLock { $0.losesEverySession = true }
        let session = server.makeSession()
        #expect(await failure(of: .sync(handle: HandleID(1)), in: session) == .badHandle)
        #expect(server.snapshot.attempts == [1] && session.id == SessionID(1))
    }

    @Test func aFailedOpeningIsNotCached() async {
        let session = server.makeSession()
        server.state.withLock { $0.refusal = FileFailure(.unavailable, operation: "open session", object: "node", cause: "no leader") }
        #expect(await failure(of: .statistics, in: session) == .unavailable)
        server.state.withLock { $0.refusal = nil }
        #expect(await failure(of: .statistics, in: session) == nil)
    }

    @Test func aLateReportOfALossKeepsTheNewSession() async throws {
        let session = server.makeSession()
        let first = try await session.connectedID()
        session.invalidate(first)
        let second = try await session.connectedID()
        session.invalidate(first)
        #expect(second != first && session.id == second)
    }

    @Test func closeEndsAPendingOpening() async throws {
        server.state.withLock { $0.isHeld = true }
        let session = server.makeSession()
        let opening = Task { try await session.connectedID() }
        while server.snapshot.openings == 0 { await Task.yield() }
        let closing = Task { await session.close() }
        try await Task.sleep(for: .milliseconds(10))
        server.state.withLock { $0.isHeld = false }
        _ = try await opening.value
        await closing.value
        #expect(session.id == nil && server.snapshot.open.isEmpty)
        #expect(try await session.connectedID() == SessionID(2))
    }
}
