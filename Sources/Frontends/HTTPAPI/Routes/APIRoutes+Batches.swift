internal import APISchema
internal import FileAPI
internal import FileService
internal import HTTPTypes
internal import HummingbirdCore
internal import NIOCore
internal import NIOPosix
internal import NodeAPI
internal import Primitives

/// `batch` and `read_files` over HTTP. A binary body is a JSON document followed by file content.
extension APIRoutes {
    /// Serves a binary request whose `op` is `word`.
    func performFramed(_ word: String, _ request: APIRequest, session: SessionID) async throws -> Response {
        guard let length = try request.number("document_bytes"), length <= APILimits.batchDocumentBytes else {
            throw JSON.invalid("document_bytes", "must be the length of the body's JSON, at most \(APILimits.batchDocumentBytes)")
        }
        var body = try await request.body(limit: Int(length) + ChangeBatch.contentLimit)
        guard let document = body.readBytes(length: Int(length)) else { throw JSON.invalid("document_bytes", "exceeds the body's length") }
        let json = try JSON.document(document, of: "body", values: 100_000)
        let operation = try FileOperation(json: json)
        guard operation.word == word else { throw JSON.invalid("op", "must be the same in the query and in the document") }
        if operation.returnsPayload { return try await readFiles(operation, json, session: session, within: request.within) }
        let payload = operation.takesPayload ? body.slice() : nil
        await RequestAudit.current?.note(operation, in: session)
        return .json(try await perform(operation, in: session, payload: payload, for: request).0)
    }

    func readFiles(_ operation: FileOperation, _ json: JSON, session: SessionID, within: Duration) async throws -> Response {
        let wantsDigests = try json.bool("digests")
        let (outcome, data) = try await service.perform(operation, session: session, payload: nil, within: within)
        let content = data ?? ByteBuffer()
        if wantsDigests, case .slices(let slices) = outcome.value {
            let digests = try await NIOThreadPool.singleton.runIfActive { slices.map { $0.flatMap(content.digest) } }
            return .json { writer in
                writer.object {
                    $0.field("type", "digests")
                    $0.key("digests")
                    $0.array { list in for digest in digests { if let digest { list.value(digest.hex) } else { list.null() } } }
                    $0.field("cost", outcome.cost)
                }
            }
        }
        var writer = JSONWriter()
        outcome.write(to: &writer)
        let document = ByteBuffer(bytes: writer.bytes)
        return Response(
            status: .ok, headers: [.contentType: "application/octet-stream", .atollDocumentBytes: String(document.readableBytes)],
            body: ResponseBody(contentsOf: [document, content]))
    }
}

extension HTTPField.Name {
    fileprivate static let atollDocumentBytes = Self(APIHeader.documentBytes)!
}

extension ByteBuffer {
    fileprivate func digest(of slice: FileSlice) -> Digest? {
        getSlice(at: readerIndex + Int(slice.offset), length: Int(slice.length))?.withUnsafeReadableBytes { SHA256.hash($0) }
    }
}
