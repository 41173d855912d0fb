import APIClient
import APISchema
import FileAPI
import FileService
import Foundation
import NIOCore
import Primitives
import Synchronization

/// Whole-file operations by path, built from the operations that `SessionEndpoint` can replay after a failover.
final class PathSession: Sendable {
    /// The bytes of one write request.
    static let window = 1 << 20
    /// The time that `close` gives to running calls, and then again to the cleanup.
    private static let closeTimeout = Duration.seconds(5)

    let info: FileSystemInfo
    private let endpoint: SessionEndpoint
    /// Nil if all reads go through the session.
    private let holders: DirectReadClient?
    private let timeout: Duration

    private let gate = CallGate()
    private let heartbeat: Task<Void, Never>
    /// Temporary files of failed writes that could not be removed yet.
    private let leftovers = Mutex<[FilePath]>([])
    private let isClosed = Atomic(false)
    /// Set when `close` stops waiting. Running calls then fail before their next request.
    private let isAborted = Atomic(false)

    static func open(_ report: FilesystemReport, on client: APIClient, readOnly: Bool, _ settings: Client.Options) async throws
        -> PathSession
    {
        let replica: APIClient? = await client.replicaClient(for: report)
        defer { if let replica { Task { await replica.shutdown() } } }
        return try await open(report, on: replica ?? client, origin: client, readOnly: readOnly, settings)
    }

    /// The node of `origin` remains a candidate for a failover.
    private static func open(
        _ report: FilesystemReport, on client: APIClient, origin: APIClient, readOnly: Bool, _ settings: Client.Options
    )
        async throws -> PathSession
    {
        let isVolume = report.id.kind == .volume
        var options = SessionOptions(
            readOnly: readOnly, userID: geteuid(), groupID: getegid(), idleLimit: .seconds(isVolume ? 900 : 60), attributeCache: .zero)
        (options.keepsNumbers, options.keepsSnapshot) = (true, isVolume)
        let node = try await client.status()
        let session = try await client.openSession(report.id, options: options)
        // If this fails, the idle limit ends the session.
        let status = try await ServerSession(client, id: session).sessionStatus()
        let nodes = RegionNodes(origin, region: node.region.name)
        let link = SessionEndpoint.Link(generation: 1, node: nodes.node(client.address), nodeID: node.node, session: session)
        await nodes.learn(from: client.address)
        let endpoint = SessionEndpoint(
            nodes, report.id, options, link: link, status: status, timeoutPolicy: .fail(settings.timeout),
            spool: isVolume && !status.readOnly ? spool(limit: settings.spoolSize) : nil, delegate: ClientDelegate())
        if isVolume { await endpoint.maintainCheckpoint() }
        if status.mayBeStale {
            let cause = "the leader of volume '\(report.label)' is unreachable"
            settings.onStaleData("\(cause), so \(status.version) may not be the newest version; see `atoll status`")
        }
        // Unlike `client`, this one lives as long as the session.
        let holders: DirectReadClient? = isVolume ? nodes.node(client.address).client.directReadClient() : nil
        return PathSession(FileSystemInfo(report), endpoint, holders: holders, timeout: settings.timeout)
    }

    private static func spool(limit: UInt64) -> JournalSpool? {
        guard limit > 0 else { return nil }
        return ProcessInfo.processInfo.environment["TMPDIR"].flatMap { JournalSpool(in: $0, limit: limit) }
            ?? JournalSpool(in: "/var/tmp", limit: limit)
    }

    init(_ info: FileSystemInfo, _ endpoint: SessionEndpoint, holders: DirectReadClient? = nil, timeout: Duration) {
        self.info = info
        self.endpoint = endpoint
        self.holders = holders
        self.timeout = timeout
        heartbeat = Task { await endpoint.keepAlive() }
    }

    deinit {
        heartbeat.cancel()
        guard !isClosed.load(ordering: .relaxed) else { return }
        holders?.shutdown()
        Task { [endpoint] in await endpoint.end() }
    }

    func close() async {
        guard !isClosed.exchange(true, ordering: .relaxed) else { return }
        // A separate task, so that a cancelled caller still closes the session.
        await Task {
            let isIdle = (try? await gate.enter(.exclusive, until: .now + Self.closeTimeout)) != nil
            isAborted.store(true, ordering: .relaxed)
            if isIdle { gate.leave(.exclusive) }
            // A volume's temporary files are only staged, and end with the session.
            if !endpoint.isVolume { await cleanUp() }
            heartbeat.cancel()
            holders?.shutdown()
            await endpoint.end()
        }.value
    }

    /// Waits for aborted calls and removes the remaining temporary files, within `closeTimeout`.
    private func cleanUp() async {
        let cleanup = Task {
            try await gate.enter(.exclusive, until: .now + Self.closeTimeout)
            defer { gate.leave(.exclusive) }
            try await removeLeftovers()
        }
        let timer = Task {
            try await Task.sleep(for: Self.closeTimeout)
            cleanup.cancel()
        }
        _ = await cleanup.result
        timer.cancel()
    }

    // MARK: Calls

    private static let closed = FileFailure(.badHandle, "the session is closed")

    /// Lets a running call notice that its caller was cancelled, or that `close` has aborted it.
    final class Call: Sendable {
        fileprivate let isCancelled = Atomic(false)
        private let session: PathSession

        fileprivate init(_ session: PathSession) { self.session = session }

        func checkCancellation() throws {
            if isCancelled.load(ordering: .relaxed) { throw CancellationError() }
            if session.isAborted.load(ordering: .relaxed) { throw PathSession.closed }
        }
    }

    /// Runs one public call in a task of its own. A cancelled caller returns at once, while that task finishes its request and cleans
    /// up: an interrupted request might take effect on the node and be missing from the journal.
    func run<Value: Sendable>(_ action: String, _ access: CallGate.Access, _ body: @escaping @Sendable (Call) async throws -> Value)
        async throws(AtollError) -> Value
    {
        try await AtollError.during(action) {
            guard !isClosed.load(ordering: .relaxed) else { throw Self.closed }
            try await gate.enter(access, until: .now + timeout)
            guard !isAborted.load(ordering: .relaxed) else {
                gate.leave(access)
                throw Self.closed
            }
            let call = Call(self)
            let (results, continuation) = AsyncStream.makeStream(of: Result<Value, any Error>.self)
            Task {
                let result: Result<Value, any Error>
                do { result = .success(try await body(call)) } catch { result = .failure(error) }
                gate.leave(access)
                continuation.yield(result)
            }
            for await result in results { return try result.get() }
            call.isCancelled.store(true, ordering: .relaxed)
            throw CancellationError()
        }
    }

    // MARK: Names

    func stat(_ path: FilePath) async throws -> FileAttributes { try await endpoint.stat(path, followLinks: true) }

    func list(_ path: FilePath, _ call: Call) async throws -> [FileEntry] {
        try await endpoint.list(path, beforePage: call.checkCancellation).sorted { $0.name.lexicographicallyPrecedes($1.name) }
    }

    func makeDirectory(_ path: FilePath) async throws { try await endpoint.perform(.makeDirectory(path: path, mode: 0o755, parents: true)) }

    func remove(_ path: FilePath, recursive: Bool) async throws {
        _ = try await repeatingRemoval { () async throws(FileFailure) -> FileReply in
            try await endpoint.perform(.remove(path: path, recursive: recursive), payload: nil)
        }
    }

    func rename(_ source: FilePath, to destination: FilePath, overwrite: Bool) async throws {
        _ = try await endpoint.perform(.rename(from: source, to: destination, noReplace: !overwrite), payload: nil)
    }

    // MARK: Content

    /// Passes the bytes of `range` to `sink`, in order. The range may extend past the end of the file.
    func read(_ path: FilePath, _ range: Range<UInt64>, _ call: Call, into sink: (ByteBuffer) async throws -> Void) async throws {
        let (handle, attributes, _) = try await endpoint.open(path, .read)
        var failure: (any Error)?
        do {
            let end: UInt64 = min(range.upperBound, attributes.size)
            if range.lowerBound < end {
                try call.checkCancellation()
                try await endpoint.read(handle, range: range.lowerBound..<end, holders: holders) { (bytes: ByteBuffer) async throws in
                    try call.checkCancellation()
                    try await sink(bytes)
                }
            }
        } catch { failure = error }
        _ = try? await endpoint.perform(.close(handle: handle, abandon: true))

        if let failure { throw failure }
    }

    /// Writes a temporary file beside `path` and renames it into place. `source` returns no bytes at its end.
    func write(_ path: FilePath, permissions: UInt32, overwrite: Bool, _ call: Call, from source: () async throws -> ByteBuffer)
        async throws
    {
        guard !path.isRoot else { throw FileFailure(.isDirectory, "it is a directory") }
        guard permissions <= 0o7777 else { throw FileFailure(.invalid, "the permissions exceed 0o7777") }
        let verifier = UInt64.random(in: 1 ... .max)
        let temporary = path.parent.appending(Array(".atoll-\(String(verifier, radix: 16)).tmp".utf8))
        let file = NewObject(.file, mode: permissions, owner: geteuid(), group: getegid(), verifier: verifier)
        let handle = try await create(temporary, file)
        var isOpen = true
        do {
            var offset: UInt64 = 0
            while case let bytes = try await source(), bytes.readableBytes > 0 {
                try call.checkCancellation()
                _ = try await endpoint.perform(.write(handle: handle, offset: offset), payload: bytes)
                offset += UInt64(bytes.readableBytes)
            }
            // A close alone can hide a failed write: the node drops the handle, and the retried close counts as a success.
            try await endpoint.perform(.flush(handle: handle))
            isOpen = false
            try await endpoint.perform(.close(handle: handle, abandon: false))
            try call.checkCancellation()
            try await rename(temporary, to: path, overwrite: overwrite)
        } catch {
            leftovers.withLock { $0.append(temporary) }
            if isOpen { _ = try? await endpoint.perform(.close(handle: handle, abandon: true)) }
            if (error as? FileFailure)?.code != .timedOut { try? await removeLeftovers() }
            throw error
        }
    }

    private func create(_ path: FilePath, _ file: NewObject, makesParents: Bool = true) async throws -> HandleID {
        let value: FileValue
        do throws(FileFailure) { value = try await endpoint.perform(.make(path: path, file)).value } catch {
            if error.code == .timedOut { leftovers.withLock { $0.append(path) } }
            guard error.code == .notFound, makesParents else { throw error }
            try await makeDirectory(path.parent)
            return try await create(path, file, makesParents: false)
        }
        guard case .opened(let handle, _) = value else { throw FileFailure.unexpectedReply(to: .make(path: path, file)) }
        return handle
    }

    /// Throws if a temporary file may still exist, and keeps it and the rest for the next attempt.
    private func removeLeftovers() async throws {
        while let path = leftovers.withLock({ $0.popLast() }) {
            do throws(FileFailure) { try await endpoint.perform(.remove(path: path, recursive: false)) } catch {
                if [.notFound, .notDirectory, .stale].contains(error.code) { continue }
                // At the front, so that one file that cannot be removed does not block the others.
                leftovers.withLock { $0.insert(path, at: 0) }
                throw error
            }
        }
    }

    // MARK: Versions

    func commit(_ options: CommitOptions) async throws -> CommitReceipt {
        try checkLoss()
        try await removeLeftovers()
        // `perform` would clear the loss when it reports it, even if the caller was cancelled and never sees the error.
        do throws(FileFailure) { return try await endpoint.commitInsistently(options, reportsLoss: false) } catch {
            try checkLoss()
            throw error
        }
    }

    func reload(discard: Bool) async throws -> VersionID {
        if !discard { try checkLoss() }
        let status: SessionStatus
        do throws(FileFailure) {
            status = try await endpoint.reload(.latest, discard: discard, until: .now + timeout, reportsLoss: false)
        } catch {
            if !discard { try checkLoss() }
            throw error
        }
        if discard { leftovers.withLock { $0 = [] } }

        return status.version
    }

    func mayBeStale() async throws -> Bool {
        guard case .session(let status) = try await endpoint.perform(.sessionStatus, within: timeout) else {
            throw FileFailure.unexpectedReply(to: .sessionStatus)
        }
        return status.mayBeStale
    }

    /// Throws if staged changes were lost in a failover. Only a reload that discards clears the loss.
    private func checkLoss() throws {
        guard let loss = endpoint.loss else { return }
        throw FileFailure(
            loss.code, operation: "", object: "", cause: loss.cause, hint: "call reload(discard: true), then write them again")
    }
}

private struct ClientDelegate: SessionDelegate {
    let role = "client"
}
