internal import APISchema
internal import FileAPI
internal import FileService
internal import HTTPTypes
internal import HummingbirdCore
internal import NIOCore
internal import Primitives

/// A `PUT` or `DELETE` whose preconditions hold.
struct FileChange: Sendable {
    let session: ServerSession
    let filesystem: FilesystemID
    /// The session belongs to this request, which commits it.
    let isOwn: Bool
    /// The state in which the preconditions held. Nil for an unconditional request.
    let checked: ResourceState?
    let key: IdempotencyKey?

    /// Fails with `conflict` if the path is no longer in the checked state.
    func confirm(_ path: FilePath) async throws(FileFailure) {
        guard let checked else { return }
        let current = try await session.state(of: path)
        guard current == checked else {
            throw FileFailure(.conflict, operation: "put", object: path.description, cause: "it changed during the upload")
        }
    }

    /// Commits the request's own volume session and reports the change. The commit of a conditional request fails if another commit
    /// changed the file.
    func finish(_ options: CommitOptions, bytes: UInt64, cost: OperationCost) async throws(FileFailure) -> Response {
        guard isOwn, filesystem.kind == .volume else { return .json(StoredReport(bytes: bytes, receipt: nil, cost: cost)) }
        var options = options
        if checked != nil { options.ifUnchanged = true }
        let (outcome, isReplay) =
            if let key { try await key.commit(options, in: session, on: filesystem) } else {
                (try await session.perform(.commit(options)), false)
            }
        var report = StoredReport(bytes: bytes, receipt: nil, cost: cost + outcome.cost)
        if case .receipt(let receipt) = outcome.value { report.receipt = receipt }
        return Response.json(report).replayed(isReplay)
    }
}

extension FileSession {
    /// The state that a `GET` would see. Unlike `stat`, an open never answers from the attribute cache.
    func state(of path: FilePath) async throws(FileFailure) -> ResourceState {
        let file: OpenedFile
        do throws(FileFailure) {
            file = try await self.open(path, .read)
        } catch {
            if error.code == .notFound { return .missing }
            if error.code == .isDirectory { return .directory }
            throw error
        }
        _ = try await perform(.close(handle: file.handle, abandon: false))
        return ResourceState(file: file.attributes)
    }
}

extension APIRoutes {
    /// Runs `body` if the request's preconditions hold, and answers 412 if they do not or if the file changes in between.
    func changeFile(_ request: APIRequest, _ path: FilePath, _ body: (FileChange) async throws -> Response) async throws -> Response {
        let conditions = Preconditions(request)
        let key = try IdempotencyKey(request, scope: Array("\(request.request.method.rawValue) ".utf8) + path.bytes)
        return try await inSession(request, readOnly: false) {
            (session: ServerSession, filesystem: FilesystemID, isOwn: Bool) async throws -> Response in
            if isOwn, filesystem.kind == .volume,
                let receipt = try await key?.earlierCommit(in: session, on: filesystem, wait: CommitOptions(request).wait)
            {
                var bytes: UInt64 = 0
                for try await piece in request.request.body { bytes += UInt64(piece.readableBytes) }
                return Response.json(StoredReport(bytes: bytes, receipt: receipt, cost: OperationCost())).replayed(true)
            }
            if conditions.ifMatch == nil, conditions.ifNoneMatch == nil {
                return try await body(FileChange(session: session, filesystem: filesystem, isOwn: isOwn, checked: nil, key: key))
            }
            let state = try await session.state(of: path)
            if state == .missing, request.request.method == .delete {
                // 404 takes precedence over 412 (RFC 9110 §13.2.1). A dangling symbolic link passes.
                _ = try await session.perform(.stat(path: path, followLinks: false))
            }
            if let refusal = conditions.refusal(of: request, path, state) { return refusal }
            do {
                guard isOwn, filesystem.kind == .nfs, case .file(let version, _) = state else {
                    return try await body(FileChange(session: session, filesystem: filesystem, isOwn: isOwn, checked: state, key: key))
                }
                return try await inSession(request, readOnly: false, expecting: version) {
                    (guarded: ServerSession, _: FilesystemID, _: Bool) async throws -> Response in
                    try await body(FileChange(session: guarded, filesystem: filesystem, isOwn: true, checked: state, key: key))
                }
            } catch let failure as FileFailure {
                let wasCreated = failure.code == .exists && state == .missing
                guard failure.code == .conflict || wasCreated else { throw failure }
                return Preconditions.failed(request, path, cause: "it changed while the request was in progress")
            }
        }
    }
}
