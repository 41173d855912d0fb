import Catalog
import FileAPI
import FileService
import NFSProtocol
import NIOCore
import NodeAPI
import Primitives
import Synchronization

/// The sessions of the node through which the server's calls go: two for each file system, root's and all others', and one for all who change a volume.
///
/// Open files of a volume's newest version are not pinned to a version: a client that got new attributes with old bytes would cache those
/// bytes indefinitely.
final class SeamSessions: Sendable {
    /// How old what is seen of a volume may be, on top of the way of its versions to this region.
    private static let followEvery = Duration.seconds(1)

    private let service: any NodeService
    private let node: NodeID
    let copies: WorkingCopies
    private let sessions = Mutex<[SeamUser: Entry]>([:])
    /// When the sessions of volumes were last asked to go on to the newest version.
    private let followed = Mutex<[SeamUser: ContinuousClock.Instant]>([:])

    private struct Entry {
        let session: ReconnectingSession
        /// Callers between `retainSession` and `releaseSession`.
        var callers = 0
    }

    init(service: any NodeService, node: NodeID, copies: WorkingCopies) {
        self.service = service
        self.node = node
        self.copies = copies
    }

    /// `then` is called once, on any thread. What has a session already goes to the node as it is; the rest is done by a task.
    func carryOut(_ call: SeamCall, then: @escaping @Sendable (SeamAnswer) -> Void) {
        guard case .file(let user, let operation, let payload) = call, !user.filesystem.isWorkingCopy,
            !user.filesystem.follows || operation.usesHandle, let session = sessions.withLock({ $0[user]?.session.id })
        else {
            Task { then(await carryOut(call)) }
            return
        }
        let answered: @Sendable (FileAnswer) -> Void = { [self] result in
            switch result {
            case .success(let answer): then(SeamAnswer(answer))
            case .failure(let failure) where failure.isSessionLoss(during: operation):
                sessions.withLock { $0[user]?.session }?.invalidate(session)
                Task { then(await carryOut(call)) }
            case .failure(let failure): then(.failed(failure))
            }
        }
        if case .write = operation {
            service.submit(operation, session: session, bytes: payload, within: SeamCall.limit(operation), then: answered)
        } else {
            service.submit(operation, session: session, payload: nil, within: SeamCall.limit(operation), then: answered)
        }
    }

    private func carryOut(_ call: SeamCall) async -> SeamAnswer {
        switch call {
        case .exports: return .exports(await exports())
        case .file(let user, let operation, let payload):
            do throws(FileFailure) {
                if user.filesystem.isWorkingCopy { return try await copies.perform(operation, Array(payload), on: user.filesystem.id) }
                return try await perform(operation, payload, for: user)
            } catch {
                return .failed(error)
            }
        }
    }

    /// The file systems of all environments, by name: of volumes those that this node has a replica of, which reads are served from.
    private func exports() async -> [NFSExport] {
        var found: [NFSExport] = []
        for (id, record) in await service.catalog().filesystems where record.isActive {
            guard let name = record.name, id.kind == .nfs || record.plan.replicas.contains(where: { $0.node == node }) else { continue }
            found.append(NFSExport(name: name, environment: Self.directory(of: record.environment), filesystem: ExportID(id)))
        }
        return found.sorted { $0.name.utf8.lexicographicallyPrecedes($1.name.utf8) }
    }

    /// Names have no colon.
    private static func directory(of environment: EnvironmentName) -> String? {
        if environment == .main { return nil }
        let isInWorkspace = environment.workspace != EnvironmentName.main.workspace
        return isInWorkspace ? "\(environment.workspace):\(environment.name)" : environment.name
    }

    private func perform(_ operation: FileOperation, _ payload: ArraySlice<UInt8>, for user: SeamUser) async throws(FileFailure)
        -> SeamAnswer
    {
        let buffer: ByteBuffer? = if case .write = operation { ByteBuffer(bytes: payload) } else { nil }
        let session = retainSession(of: user)
        defer { releaseSession(of: user) }
        if user.filesystem.follows, !operation.usesHandle { await follow(user, try await session.connectedID()) }
        return SeamAnswer(try await session.perform(operation, payload: buffer))
    }

    /// Returns the user's session, which stays in the table at least until `releaseSession`.
    private func retainSession(of user: SeamUser) -> ReconnectingSession {
        sessions.withLock { sessions in
            var entry = sessions[user] ?? Entry(session: makeSession(for: user))
            entry.callers += 1
            sessions[user] = entry
            return entry.session
        }
    }

    /// Drops an entry that is neither open nor in use, so that handles of unknown file systems cannot grow the table.
    private func releaseSession(of user: SeamUser) {
        sessions.withLock { sessions in
            guard var entry = sessions[user] else { return }
            entry.callers -= 1
            sessions[user] = entry.callers == 0 && entry.session.id == nil ? nil : entry
        }
    }

    private func makeSession(for user: SeamUser) -> ReconnectingSession {
        ReconnectingSession(service, within: { SeamCall.limit($0) }) { [service] () async throws(FileFailure) -> SessionID in
            do throws(FileFailure) {
                return try await service.openSession(user.filesystem.id, options: user.sessionOptions, within: SeamCall.askLimit)
            } catch {
                throw error.code == .notFound ? error.withoutSession : error
            }
        }
    }

    /// A volume's session goes on to the newest version that this region has whole, which asks no other node.
    private func follow(_ user: SeamUser, _ session: SessionID) async {
        let isDue = followed.withLock { followed in
            guard followed[user].map({ $0 + Self.followEvery <= .now }) ?? true else { return false }
            followed[user] = .now
            return true
        }
        guard isDue else { return }
        // Where this fails it stays where it is, and is asked again.
        _ = try? await service.perform(.reload(.local, discard: false), session: session, payload: nil, within: SeamCall.askLimit)
    }

    func end(_ user: SeamUser) async {
        followed.withLock { $0[user] = nil }
        await retainSession(of: user).close()
        releaseSession(of: user)
    }

    func endAll() async {
        let users = sessions.withLock { Array($0.keys) }
        for user in users { await end(user) }
        await copies.endAll()
    }
}

extension SeamAnswer {
    fileprivate init(_ answer: FileReply) {
        self = .value(answer.outcome.value, data: ReadBuffer(bytes: answer.data))
    }
}
