import Catalog
import FileAPI
import FileService
import NIOCore
import NodeAPI
import Primitives
import Synchronization

/// A node without file systems, which says so when it is let to.
final class HeldNode: NodeService {
    private struct State {
        var isHeld = false
        var waiting: [CheckedContinuation<Void, Never>] = []
        /// Operations that were answered before the node returned; nil where it has no sessions.
        var answeredAtOnce: Int?
    }
    private let state = Mutex(State())

    /// From here on nobody is answered.
    func hold() { state.withLock { $0.isHeld = true } }

    /// How many wait for an answer.
    var waiting: Int { state.withLock { $0.waiting.count } }

    func letGo() {
        let waiting = state.withLock { state in
            defer { state = State() }
            return state.waiting
        }
        for one in waiting { one.resume() }
    }

    /// From here on there are sessions, in which nothing is found, at once.
    func openSessions() { state.withLock { $0.answeredAtOnce = 0 } }
    var answeredAtOnce: Int { state.withLock { $0.answeredAtOnce ?? 0 } }

    func submit(
        _ operation: FileOperation, session: SessionID, payload: ByteBuffer?, within: Duration,
        then: @escaping @Sendable (FileAnswer) -> Void
    ) -> @Sendable () -> Void {
        state.withLock { $0.answeredAtOnce! += 1 }
        then(.failure(refused(operation.name)))
        return {}
    }

    func catalog() async -> CatalogState {
        await withCheckedContinuation { continuation in
            let isHeld = state.withLock { state in
                if state.isHeld { state.waiting.append(continuation) }
                return state.isHeld
            }
            if !isHeld { continuation.resume() }
        }
        return CatalogState()
    }

    // MARK: What nobody asks for here

    private func refused(_ operation: String) -> FileFailure {
        FileFailure(.notFound, operation: operation, object: "node", cause: "it has no file systems")
    }

    func openSession(_ filesystem: FilesystemID, options: SessionOptions, within: Duration?) async throws(FileFailure) -> SessionID {
        guard state.withLock({ $0.answeredAtOnce != nil }) else { throw refused("open session") }
        return SessionID(1)
    }
    func closeSession(_ session: SessionID, within: Duration?) async {}
    func perform(_ operation: FileOperation, session: SessionID, payload: ByteBuffer?, within: Duration?)
        async throws(FileFailure) -> FileReply
    { throw refused(operation.name) }
    func change(_ command: CatalogCommand, within: Duration) async throws(FileFailure) -> CatalogResult { throw refused("change") }
    func snapshot(of group: GroupID) async -> (metadata: [UInt8], content: [UInt8])? { nil }
    func status() async -> NodeStatus { preconditionFailure("an NFS server asks for no status") }
    func waits() async -> [NodeStatus.Wait] { [] }
    func applyLinkRules(_ encoded: [UInt8]) async throws(FileFailure) { throw refused("apply link rules") }
    func gossipKeys(reloading: Bool) async throws(FileFailure) -> [UInt8] { throw refused("read gossip keys") }
}
