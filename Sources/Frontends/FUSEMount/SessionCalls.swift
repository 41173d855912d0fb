import FileAPI
import FileService
import NIOCore
import Primitives

/// Performs operations on the objects of FUSE node ids. On a volume, each goes to the snapshot that its node belongs to.
final class SessionCalls: Sendable {
    struct Reply {
        let value: FileValue
        let data: ByteBuffer?
        let snapshot: Snapshot?
    }

    /// A request fails if this many moves in a row overtake it.
    static let attempts = 64

    let session: any MountableSession
    /// The same session, if it is a volume's.
    let volume: CachingSession?
    let resolver: NodeResolver?
    let undecided: UndecidedNames?
    /// Receives the paths of each change.
    let didChange = Hook<@Sendable (FilePath) -> Void>()
    /// Receives the work that no program waited for, with its node.
    let didInBackground = Hook<@Sendable (RequestName, UInt64, RequestTrace) -> Void>()
    private let inodes: Inodes

    init(_ session: any MountableSession, inodes: Inodes) {
        (self.session, self.inodes, volume) = (session, inodes, session as? CachingSession)
        resolver = volume.map { NodeResolver($0, inodes: inodes) }
        undecided = volume.map(UndecidedNames.init)
    }

    /// For an operation that is the same in every snapshot, or on a network file system.
    @discardableResult
    func ask(_ operation: FileOperation) async throws(FileFailure) -> FileValue {
        defer { note(operation) }
        return try await send(operation, payload: nil).outcome.value
    }

    /// The node once it belongs to the present snapshot or is retired.
    @discardableResult
    func resolved(_ number: UInt64) async throws(FileFailure) -> Node {
        try await resolver?.resolve([number])
        guard let node = inodes[number] else { throw .refused(.stale, "use", "unknown FUSE node id \(number)") }
        return node
    }

    /// `build` may run more than once.
    @discardableResult
    func perform(
        on numbers: [UInt64], payload: ByteBuffer? = nil, _ build: ([Node]) throws(FileFailure) -> FileOperation
    ) async throws(FileFailure) -> Reply {
        for attempt in 1... {
            var nodes: [Node] = []
            for number in numbers { nodes.append(try await resolved(number)) }
            if let failure = nodes.lazy.compactMap(\.failure).first { throw failure }
            let operation = try build(nodes)
            let isRetired = nodes.contains(where: \.isRetired)
            guard !isRetired || !operation.isChange && volume != nil else { throw .moved(operation) }
            try await undecided?.admit(operation)
            defer { note(operation) }
            do throws(FileFailure) {
                guard let volume else {
                    let reply = try await send(operation, payload: payload)
                    return Reply(value: reply.outcome.value, data: reply.data, snapshot: nil)
                }
                let snapshot = nodes[0].snapshot
                guard nodes.allSatisfy({ $0.snapshot == snapshot }) else { throw .moved(operation) }
                let reply =
                    if isRetired { try await volume.perform(operation, inEarlier: snapshot) } else {
                        try await volume.perform(operation, payload: payload, in: snapshot)
                    }
                return Reply(value: reply.outcome.value, data: reply.data, snapshot: snapshot)
            } catch {
                if error.isUndecided { await undecided?.didTimeOut(operation, in: nodes) }
                if error.isUndecided, operation.changesContent, let file = numbers.last { didLeaveUndecided(file) }
                guard error.has(.sessionMoved), !isRetired, attempt < Self.attempts else { throw error }
                if attempt > 2 { try? await Task.sleep(for: .milliseconds(attempt)) }
            }
        }
        preconditionFailure("the attempts are bounded")
    }

    @discardableResult
    func perform(on number: UInt64, _ build: (FilePath) -> FileOperation) async throws(FileFailure) -> FileValue {
        try await perform(on: [number]) { build($0[0].path) }.value
    }

    /// The attributes of a node, or of a name in it.
    func stat(_ number: UInt64, _ name: [UInt8]? = nil) async throws(FileFailure) -> FileAttributes {
        try await perform(on: number) { .stat(path: name.map($0.appending) ?? $0, followLinks: false) }.attributes()
    }

    /// Runs each step until it succeeds or is refused. Returns after the last, or when one times out; they then go on in the background.
    func persistently(_ steps: [@Sendable () async throws -> Void]) async {
        let flight = Flight()
        Task {
            defer { flight.end() }
            for step in steps {
                while true {
                    do {
                        try await step()
                        break
                    } catch {
                        guard let failure = error as? FileFailure, failure.isUndecided || failure.code == .overloaded else { break }
                        flight.end()
                    }
                    try? await Task.sleep(for: .milliseconds(200))
                }
            }
        }
        await flight.wait()
    }

    /// Runs work that no program waits for, and reports it to the statistics. `body` returns the bytes that it has moved.
    func inBackground(
        _ request: RequestName, of number: UInt64, on executor: (any TaskExecutor)? = nil, _ body: @escaping @Sendable () async -> Int
    ) {
        let trace = RequestTrace()
        Task(executorPreference: executor) {
            trace.moved(await RequestTrace.$current.withValue(trace) { await body() })
            self.didInBackground.function?(request, number, trace)
        }
    }

    /// On a network file system, the table follows each change, to distinguish it from those of other hosts.
    private func send(_ operation: FileOperation, payload: ByteBuffer?) async throws(FileFailure) -> FileReply {
        let paths = volume != nil || operation.changesNothing ? [] : operation.paths
        guard !paths.isEmpty else { return try await session.perform(operation, payload: payload) }
        let changing = inodes.with { $0.beginChange(of: paths) }
        var reported: [DirectoryChange]?
        defer { inodes.with { [reported] in $0.endChange(of: paths, in: changing, reported: reported) } }
        let reply = try await session.perform(operation, payload: payload)
        reported = reply.outcome.directories
        return reply
    }

    /// The change may take effect at any later time, so the kernel's size and pages cannot be trusted until the file is reopened.
    private func didLeaveUndecided(_ number: UInt64) {
        let failure = FileFailure.refused(.ioError, "write", "a change of the file timed out, and may have been applied")
        inodes.with { $0.fail(number, failure, isReported: $0[number]?.pending == nil) }
    }

    /// Whatever the outcome of a change, replies to earlier requests may lack it.
    private func note(_ operation: FileOperation) {
        for path in operation.changesNothing ? [] : operation.paths {
            inodes.with { $0.touch(path) }
            didChange.function?(path)
        }
    }
}

extension FileValue {
    static var unexpected: FileFailure { .refused(.ioError, "use", "unexpected reply from the node") }

    func attributes() throws(FileFailure) -> FileAttributes {
        guard case .attributes(let attributes) = self else { throw Self.unexpected }
        return attributes
    }

    func opened() throws(FileFailure) -> (handle: HandleID, attributes: FileAttributes) {
        guard case .opened(let handle, let attributes) = self else { throw Self.unexpected }
        return (handle, attributes)
    }
}
