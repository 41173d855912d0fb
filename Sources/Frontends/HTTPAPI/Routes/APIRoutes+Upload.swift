internal import APISchema
internal import FileAPI
internal import FileService
internal import HTTPTypes
internal import HummingbirdCore
internal import NIOCore
internal import Primitives

/// `PUT` of a file: the body is cut into windows, a few of them written at once; the file appears at
/// close, whole or not at all. A body that breaks off is abandoned.
extension APIRoutes {
    func putFile(_ request: APIRequest) async throws -> Response {
        let path = try request.filePath()
        guard !path.isRoot else { throw FileFailure(.isDirectory, operation: "put", object: "/", cause: "a file needs a name") }
        let commit = try CommitOptions(request)
        let isForced = try request.flag("force")
        let permissions = try request.number("permissions") ?? 0o644
        guard permissions <= 0o7777 else { throw JSON.invalid("permissions", "must be at most 4095 (octal 7777)") }
        let modified = try request.argument("mtime_ns").map { text throws(FileFailure) in
            guard let number = Int64(text) else { throw JSON.invalid("mtime_ns", "must be a whole number") }
            return WallTime(nanoseconds: number)
        }
        // If-Match names the file to replace, so it needs no `force`.
        let mayReplace = isForced || Preconditions(request).ifMatch != nil
        return try await changeFile(request, path) { change in
            let session = change.session
            let mustBeNew = !mayReplace || change.checked == ResourceState.missing
            let mode = OpenMode.replace(mode: UInt32(permissions), refuseExisting: mustBeNew)
            let (handle, _, opening) = try await session.open(path, mode)
            var cost = opening
            // Also after the deadline: a client's own session would keep the handle.
            func abandon() async {
                _ = try? await session.ending(at: .now + request.within).perform(.close(handle: handle, abandon: true))
            }
            let stored: (bytes: UInt64, cost: OperationCost)
            do {
                stored = try await receive(request, session, handle)
                try await change.confirm(path)
            } catch {
                await abandon()
                throw error
            }
            do throws(FileFailure) {
                cost = try await cost + stored.cost + session.perform(.close(handle: handle, abandon: false)).cost
            } catch {
                if session.deadline != nil, error.code == .timedOut { await abandon() }
                guard error.has(.writesLost) else { throw error }
                throw FileFailure(
                    .unavailable, operation: "put", object: path.description, cause: error.cause, hint: "send it again", reason: .writesLost
                )
            }
            if let modified {
                cost = try await cost + session.perform(.setAttributes(path: path, changes: AttributeChanges(modified: modified))).cost
            }
            return try await change.finish(commit, bytes: stored.bytes, cost: cost)
        }
    }

    private func receive(_ request: APIRequest, _ session: ServerSession, _ handle: HandleID) async throws -> (UInt64, OperationCost) {
        let declared = request.declaredLength
        var windows = UploadWindows(window: configuration.windowBytes, isSparse: try request.flag("sparse"))
        return try await withThrowingTaskGroup(of: OperationCost.self) { group in
            var total = OperationCost()
            var inFlight = 0

            func dispatch(_ start: UInt64, _ data: ByteBuffer) async throws {
                if inFlight == configuration.windowsInFlight, let cost = try await group.next() {
                    total = total + cost
                    inFlight -= 1
                }
                group.addTask { try await session.perform(.write(handle: handle, offset: start), payload: data).outcome.cost }
                inFlight += 1
            }

            do {
                for try await piece in request.request.body { try await windows.feed(piece, dispatch) }
            } catch let failure as FileFailure {
                throw failure
            } catch is CancellationError {
                throw CancellationError()
            } catch {
                throw request.truncated(after: windows.received)
            }
            if let declared, UInt64(declared) != windows.received { throw request.truncated(after: windows.received) }
            try await windows.finish(dispatch)
            while let cost = try await group.next() { total = total + cost }
            return (windows.size, total)
        }
    }
}
