internal import APISchema
internal import AsyncHTTPClient
package import FileAPI
internal import FileService
internal import NIOCore
internal import NIOHTTP1
package import Primitives

extension APIClient {
    /// The SHA-256 of each file's content, or nil where `FileOperation.readFiles` would not return the file. The limits are the same.
    package func digests(of paths: [FilePath], session: SessionID, within: Duration? = nil) async throws(FileFailure) -> [Digest?] {
        var writer = JSONWriter()
        writer.object {
            $0.field("op", "read_files")
            $0.field(files: paths)
            $0.field("digests", true)
        }
        let call = framedCall(.readFiles(paths), document: writer.bytes, payload: nil, session: session, within: within)
        let digests = try await json(call).array("digests").map { $0.text.flatMap { Digest(hex: $0) } }
        guard digests.count == paths.count else { throw JSON.invalid("digests", "must have one entry for each file") }
        return digests
    }

    /// Sends `batch`, `readFiles` or `sequenced` over plain HTTP.
    func performFramed(_ operation: FileOperation, session: SessionID, payload: ByteBuffer?, within: Duration?) async throws(FileFailure)
        -> FileReply
    {
        var writer = JSONWriter()
        operation.write(to: &writer)
        let call = framedCall(operation, document: writer.bytes, payload: payload, session: session, within: within)
        guard operation.returnsPayload else { return (try FileOutcome(json: try await json(call)), nil) }
        let (response, body) = try await exchange(call)
        var content = body
        guard let length = response.headers.first(name: APIHeader.documentBytes).flatMap({ Int($0) }),
            let document = content.readSlice(length: length)
        else { throw JSON.invalid(APIHeader.documentBytes, "must be the length of the reply's JSON") }
        return (try FileOutcome(json: try parse(document, call)), content.slice())
    }

    private func framedCall(_ operation: FileOperation, document: [UInt8], payload: ByteBuffer?, session: SessionID, within: Duration?)
        -> Call
    {
        var call = Call(
            .POST, "/v1/sessions/\(session.rawValue)/operations?op=\(operation.word)&document_bytes=\(document.count)",
            object: operation.object, isRepeatable: operation.mayBeSentAgain)
        var body = ByteBuffer(bytes: document)
        if let payload { body.writeImmutableBuffer(payload) }
        call.body = .bytes(body)
        call.contentType = "application/octet-stream"
        call.timeout = within
        return call
    }
}
