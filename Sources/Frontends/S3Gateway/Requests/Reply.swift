import FileAPI
import HTTPTypes
import HummingbirdCore
import NIOCore
import S3Protocol

/// A response that is not written yet.
struct Reply {
    var status = 200
    var body = ByteBuffer()
    /// Produces the body instead. If it throws, the connection is closed, and the client sees a short body.
    var stream: ((Emit) async throws -> Void)?
    /// The session that `stream` reads from. It is closed after the response, whatever happens.
    var tree: Tree?
    private var headers = HTTPFields()

    init(status: Int = 200) { self.status = status }

    init(_ document: XML) {
        body = ByteBuffer(bytes: document.document)
        self["Content-Type"] = "application/xml"
    }

    init(_ error: S3Error, requestID: String) {
        self.init(XML("Error", error.fields + [XML("RequestId", text: requestID)]))
        status = error.code.status
    }

    /// `HTTPFields` replaces the characters that a header must not contain.
    subscript(name: String) -> String? {
        get { HTTPField.Name(name).flatMap { headers[$0] } }
        set { if let name = HTTPField.Name(name) { headers[name] = newValue } }
    }

    var headerNames: [String] { headers.map(\.name.rawName) }

    func write(to output: consuming ResponseWriter, _ channel: any Channel, isHead: Bool) async throws {
        defer { if let tree { Task { await tree.close() } } }
        var head = HTTPResponse(status: .init(code: status), headerFields: headers)
        if headers[.contentLength] == nil, status != 204, status != 304 { head.headerFields[.contentLength] = "\(body.readableBytes)" }
        guard !isHead, let stream else {
            return try await output.write(response: head, body: isHead || body.readableBytes == 0 ? .init() : .init(byteBuffer: body))
        }
        var writer = try await output.writeHead(head)
        var timeout: Scheduled<Void>?
        defer { timeout?.cancel() }
        try await stream { window in
            timeout?.cancel()
            timeout = channel.eventLoop.scheduleTask(in: S3Server.idleTimeout) { channel.close(promise: nil) }
            try await writer.write(window)
        }
        try await writer.finish(nil)
    }
}

extension S3Error {
    static let noSuchKey = S3Error(.noSuchKey, "The specified key does not exist.")
    static let tooLarge = S3Error(.entityTooLarge, "One request may upload or copy at most 5 GiB. Use a multipart upload.")

    /// XML 1.0 cannot carry control characters, and a message may quote a key.
    var fields: [XML] {
        let printable = String(decoding: message.utf8.map { $0 < 32 ? UInt8(ascii: "?") : $0 }, as: UTF8.self)
        return [XML("Code", text: code.name), XML("Message", text: printable)] + details
    }

    init(_ error: any Error) {
        guard let failure = error as? FileFailure else {
            self = error as? S3Error ?? S3Error(error is CancellationError ? .serviceUnavailable : .internalError, "\(error)")
            return
        }
        let code: Code =
            switch failure.code {
            case .permissionDenied, .notPermitted, .readOnly: .accessDenied
            case .notDirectory, .isDirectory, .notEmpty, .exists, .tooManySymlinks, .tooManyLinks, .invalid: .invalidArgument
            case .nameTooLong: .keyTooLongError
            case .tooLarge: .entityTooLarge
            case .noSpace: .insufficientStorage
            case .quotaExceeded: .quotaExceeded
            case .conflict: .conditionalRequestConflict
            case .overloaded, .busy, .wouldBlock: .slowDown
            // Something that the request had found was removed meanwhile. A retry gets the definite answer.
            case .notFound, .stale, .unavailable, .timedOut: .serviceUnavailable
            default: .internalError
            }
        self.init(code, code == .conditionalRequestConflict ? "The object changed during the request. Retry it." : failure.description)
    }
}
