internal import APISchema
internal import AsyncHTTPClient
package import FileAPI
package import FileService
package import NIOCore
internal import NIOHTTP1
package import Primitives

extension APIClient: SessionServer {
    /// `within` bounds what the node may take, as in the other calls of sessions.
    package func openSession(_ filesystem: FilesystemID, options: SessionOptions = SessionOptions(), within: Duration? = nil)
        async throws(FileFailure) -> SessionID
    {
        var call = Call(.POST, "/v1/filesystems/\(filesystem)/sessions", object: filesystem.description, isRepeatable: true)
        call.timeout = within
        call = call.with { options.write(to: &$0) }
        let opened = try await json(call)
        let session = SessionID(try opened.identifier("session"))
        if let node = try? opened.unsigned("node") { NodeRoutes.remember(session, on: NodeID(node), at: address) }
        return session
    }

    package func closeSession(_ session: SessionID, within: Duration?) async {
        try? await closeSession(session, isPatient: true, within: within)
    }

    /// With `isPatient` it is repeated while the node is not to be reached; the node ends idle sessions by itself.
    package func closeSession(_ session: SessionID, isPatient: Bool = true, within: Duration? = nil) async throws(FileFailure) {
        var call = Call(.DELETE, "/v1/sessions/\(session.rawValue)", object: "session", isRepeatable: isPatient)
        call.timeout = within
        if isPatient { _ = try await exchange(call) } else { _ = try await send(call) }
        NodeRoutes.forget(session, at: address)
    }

    /// Carries out one operation: the seam of workloads. `payload` is the bytes of a `write`; the
    /// buffer returned, those of a `read`. `within` bounds what the node may take.
    package func perform(
        _ operation: FileOperation, session: SessionID, payload: ByteBuffer? = nil, within: Duration? = nil
    ) async throws(FileFailure) -> FileReply {
        if let answer = try await stream(operation, session: session, payload: payload, within: within) { return answer }
        if case .locate = operation.unwrapped {
            throw FileFailure(.notSupported, operation: operation.name, object: address, cause: "it needs an operations connection")
        }
        switch operation {
        case .batch, .readFiles, .sequenced, .mount:
            return try await performFramed(operation, session: session, payload: payload, within: within)
        default: break
        }
        let path = "/v1/sessions/\(session.rawValue)/operations"
        var call: Call
        if case .write(let handle, let offset) = operation {
            let place = offset == .max ? "" : "&offset=\(offset)"
            call = Call(
                .POST, "\(path)?op=write&handle=\(handle.rawValue)\(place)", object: operation.object,
                isRepeatable: operation.mayBeSentAgain)
            call.body = .bytes(payload ?? ByteBuffer())
            call.contentType = "application/octet-stream"
        } else {
            call = Call(.POST, path, object: operation.object, isRepeatable: operation.mayBeSentAgain).with { operation.write(to: &$0) }
        }
        call.timeout = within
        let (response, body) = try await exchange(call)
        guard case .read = operation, let header = response.headers.first(name: APIHeader.cost), let cost = OperationCost(header: header)
        else {
            return (try FileOutcome(json: try parse(body, call)), nil)
        }
        let endOfFile = response.headers.first(name: APIHeader.endOfFile) == "true"
        let waits = response.headers.first(name: APIHeader.waits).map { FileOutcome.waits(header: $0) } ?? []
        return (FileOutcome(value: .data(length: UInt32(body.readableBytes), endOfFile: endOfFile), cost: cost, waits: waits), body)
    }

    /// As `perform`, over a connection for operations alone; nil where that is not wanted, or the node has none. The answer is waited for
    /// `slack` longer than the node may take. `breakOff` ends it.
    package func stream(
        _ operation: FileOperation, session: SessionID, payload: ByteBuffer? = nil, within: Duration? = nil, slack: Duration = .seconds(5)
    ) async throws(FileFailure) -> FileReply? {
        guard let operations else { return nil }
        // For words alone, which are seldom wanted.
        func call() -> Call {
            var call = Call(.POST, OperationStream.path, object: operation.object, isRepeatable: operation.mayBeSentAgain)
            call.timeout = within
            return call
        }
        let observed = observer == nil && watch == nil ? ObservedCall() : observe(call())
        defer { observed.end() }
        return try await repeating(operation.mayBeSentAgain, observed) { () async throws(FileFailure) in
            try watch?.admit(operation.object)
            let bound = bound(within)
            let longest = options.end.map { $0 - .now } ?? bound + slack
            do {
                return try await operations.perform(
                    operation, session: session, payload: payload, within: bound, deadline: .now() + .nanoseconds(longest.inNanoseconds))
            } catch {
                throw FileFailure(error, call: call(), address: address)
            }
        }
    }

    /// Whoever waits for an answer to `stream` is told that there will be none: the node is taken for gone.
    package func breakOff() { operations?.breakOff() }
}

extension FileOperation {
    /// Of what, for errors.
    package var object: String {
        switch self {
        case .stat(let path, _), .list(let path, _, _), .open(let path, _), .makeDirectory(let path, _, _), .remove(let path, _),
            .rename(let path, _, _), .link(_, let path), .symlink(_, let path), .readLink(let path), .setAttributes(let path, _),
            .copy(let path, _, _), .getXattr(let path, _), .setXattr(let path, _, _, _), .removeXattr(let path, _), .listXattrs(let path),
            .exchange(let path, _), .makeNode(let path, _, _, _), .zeroRange(let path, _, _, _), .make(let path, _), .seek(let path, _, _),
            .extents(let path, _, _), .copyRange(_, let path, _), .lookup(let path, _), .allocate(let path, _, _, _):
            path.description
        case .read(let handle, _, _), .write(let handle, _), .sync(let handle), .flush(let handle), .close(let handle, _),
            .lock(let handle, _, _, _), .unlock(let handle, _), .testLock(let handle, _, _):
            "handle \(handle.rawValue)"
        case .client, .checked, .asClient, .statistics, .commit, .reload, .sessionStatus, .history, .diff, .rollback, .conflicts,
            .resolveConflict, .clone, .configureRetention, .prune, .configureQuota, .batch, .readFiles, .resume, .versions,
            .locate:
            word
        case .sequenced(let operation, _): operation.object
        case .mount: word
        }
    }
}
