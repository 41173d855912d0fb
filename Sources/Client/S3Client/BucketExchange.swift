internal import AsyncHTTPClient
internal import NIOCore
internal import NIOHTTP1

/// Watches one request's upload, and collects its response in one allocation. Only the connection's event loop calls it.
///
/// The HTTP client suspends its write timeout while the socket is full, so it does not notice a server that stops reading.
final class BucketExchange: HTTPClientResponseDelegate, @unchecked Sendable {
    struct Response: Sendable {
        var status = HTTPResponseStatus.badGateway
        var body = ByteBuffer()
        var headers = HTTPHeaders()
    }

    /// An upload fails if the socket accepts no further piece for this long.
    private static let stallSeconds: Int64 = 20
    private static let pieceBytes = 256 << 10

    private let limit: Int
    private let hasBody: Bool
    private var response = Response()
    private var stall: Scheduled<Void>?
    private var isSent = false

    init(limit: Int, hasBody: Bool) { (self.limit, self.hasBody) = (limit, hasBody) }

    /// A request body in pieces, each of which reports progress.
    static func body(_ bytes: [UInt8]) -> HTTPClient.Body? {
        bytes.isEmpty ? nil : .stream(contentLength: Int64(bytes.count)) { write(bytes[...], to: $0) }
    }

    private static func write(_ bytes: ArraySlice<UInt8>, to writer: HTTPClient.Body.StreamWriter) -> EventLoopFuture<Void> {
        let written = writer.write(.byteBuffer(ByteBuffer(bytes: bytes.prefix(pieceBytes))))
        guard bytes.count > pieceBytes else { return written }
        // Returning to the event loop keeps the stack flat while writes complete at once.
        return written.flatMapWithEventLoop { _, loop in loop.flatSubmit { write(bytes.dropFirst(pieceBytes), to: writer) } }
    }

    func didSendRequestHead(task: HTTPClient.Task<Response>, _ head: HTTPRequestHead) { expectProgress(task) }

    func didSendRequestPart(task: HTTPClient.Task<Response>, _ part: IOData) { expectProgress(task) }

    func didSendRequest(task: HTTPClient.Task<Response>) { endUpload() }

    func didReceiveError(task: HTTPClient.Task<Response>, _ error: any Error) { endUpload() }

    private func expectProgress(_ task: HTTPClient.Task<Response>) {
        stall?.cancel()
        guard !isSent else { return }
        stall = task.eventLoop.scheduleTask(in: .seconds(Self.stallSeconds)) {
            task.fail(reason: StalledUpload(seconds: Self.stallSeconds))
        }
    }

    private func endUpload() {
        stall?.cancel()
        (stall, isSent) = (nil, true)
    }

    func didReceiveHead(task: HTTPClient.Task<Response>, _ head: HTTPResponseHead) -> EventLoopFuture<Void> {
        (response.status, response.headers) = (head.status, head.headers)
        if hasBody, let length = head.headers.first(name: "content-length").flatMap({ Int($0) }), length <= limit {
            response.body.reserveCapacity(length)
        }
        return task.eventLoop.makeSucceededVoidFuture()
    }

    func didReceiveBodyPart(task: HTTPClient.Task<Response>, _ buffer: ByteBuffer) -> EventLoopFuture<Void> {
        guard response.body.readableBytes + buffer.readableBytes <= limit else {
            return task.eventLoop.makeFailedFuture(BucketFailure("the response exceeds \(limit) bytes"))
        }
        response.body.writeImmutableBuffer(buffer)
        return task.eventLoop.makeSucceededVoidFuture()
    }

    func didFinishRequest(task: HTTPClient.Task<Response>) -> Response {
        endUpload()
        return response
    }
}

private struct StalledUpload: Error, CustomStringConvertible {
    let seconds: Int64
    var description: String { "it has accepted no data of an upload for \(seconds) s" }
}
