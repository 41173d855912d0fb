internal import APISchema
internal import Catalog
internal import FileAPI
internal import HTTPTypes
internal import HummingbirdCore
internal import NIOCore
internal import Primitives

/// A matched request as handlers see it: decoded parameters, bounds, rights.
struct APIRequest: Sendable {
    let request: Request
    let principal: Principal
    /// Raw, percent-encoded segments of the path by name.
    let parameters: [String: Substring]
    let query: [(name: Substring, value: Substring)]
    var time: RequestTime

    /// How long the node may take.
    var within: Duration { time.within }
    var deadline: ContinuousClock.Instant { time.deadline }

    /// The same request with its full time again, for completing or undoing a step.
    var restarted: APIRequest {
        var request = self
        request.time = time.restarted
        return request
    }

    /// The bearer token, which the responder has verified.
    var token: String { String(request.headers[.authorization]?.split(separator: " ", maxSplits: 1).last ?? "") }

    // MARK: Path

    func text(_ name: String) throws(FileFailure) -> String {
        guard let raw = parameters[name], let bytes = PercentCoding.decode(raw), let text = String(validating: bytes, as: UTF8.self) else {
            throw JSON.invalid(name, "is not percent-encoded UTF-8")
        }
        return text
    }

    func filesystemID() throws(FileFailure) -> FilesystemID {
        let text = try text("id")
        guard let id = FilesystemID(text) else {
            throw FileFailure(
                .invalid, operation: "look up", object: CatalogName.shown(text), cause: "it is no id of a file system",
                hint: "ids begin with sv- or vo-; look up a name with GET /v1/filesystems?kind=…&name=…", reason: .invalidID)
        }
        return id
    }

    func sessionID() throws(FileFailure) -> SessionID {
        guard let number = UInt64(try text("session")) else { throw JSON.invalid("session", "must be a session id") }
        return SessionID(number)
    }

    func filePath() throws(FileFailure) -> FilePath {
        // Many clients can not send a URL whose path is no UTF-8.
        let encoded = try argument("path_b64").map { Base64.decode($0) }
        guard let bytes = encoded ?? PercentCoding.decode(parameters["path"] ?? ""), let path = FilePath(bytes) else {
            throw FileFailure(
                .invalid, operation: request.method.rawValue, object: String((parameters["path"] ?? "").prefix(200)),
                cause: "a path must be percent-encoded, at most 4,096 bytes long, and contain no \"..\" or NUL")
        }
        return path
    }

    // MARK: Query

    func argument(_ name: String) throws(FileFailure) -> String? {
        guard let found = query.first(where: { $0.name == name }) else { return nil }
        guard let bytes = PercentCoding.decode(found.value), let text = String(validating: bytes, as: UTF8.self) else {
            throw JSON.invalid(name, "is not percent-encoded UTF-8")
        }
        return text
    }

    /// The query's `version`.
    func versionReference() throws(FileFailure) -> VersionReference? {
        guard let text = try argument("version") else { return nil }
        guard let reference = VersionReference(text) else { throw JSON.invalid("version", "must be a version number or a tag") }
        return reference
    }

    func flag(_ name: String) throws(FileFailure) -> Bool {
        switch try argument(name) {
        case nil, "false", "0": return false
        case "true", "1", "": return true
        default: throw JSON.invalid(name, "must be true or false")
        }
    }

    func number(_ name: String) throws(FileFailure) -> UInt64? {
        guard let text = try argument(name) else { return nil }
        guard let number = UInt64(text) else { throw JSON.invalid(name, "must be a non-negative integer") }
        return number
    }

    /// A user or group id; 0 if it is absent.
    func owner(_ name: String) throws(FileFailure) -> UInt32 {
        guard let id = UInt32(exactly: try number(name) ?? 0), id < .max else { throw JSON.invalid(name, "must be below 4,294,967,295") }
        return id
    }

    /// The `limit` of a paged list; nil if it is absent.
    func pageLimit() throws(FileFailure) -> Int? {
        guard let limit = try number("limit") else { return nil }
        guard (1...10_000).contains(limit) else { throw JSON.invalid("limit", "must be 1 to 10,000") }
        return Int(limit)
    }

    // MARK: Body

    /// The body as JSON; an empty body is an empty object.
    func json() async throws -> JSON {
        let bytes = try await body(limit: APILimits.requestBytes)
        guard bytes.readableBytes > 0 else { return .object([]) }
        do {
            return try JSONParser.parse(Array(bytes.readableBytesView), valueLimit: 100_000)
        } catch {
            throw FileFailure(
                .invalid, operation: "decode", object: "body", cause: "invalid JSON: \(error)", hint: FileFailure.ReleasedText.seeSchema,
                reason: .malformedRequest)
        }
    }

    /// As `json()`, and refuses a field that is not in `knownFields`. For requests that set an expiry, a quota or a retention, where
    /// a misspelt field would silently select the default. Check nested objects with `JSON.requireKnownFields`.
    func json(knownFields: [String]) async throws -> JSON {
        let value = try await json()
        try value.requireKnownFields(knownFields, in: "body")
        return value
    }

    /// Fails after the deadline, so that no handler begins a change with a body that came late.
    func body(limit: Int) async throws -> ByteBuffer {
        let tooLarge = FileFailure(.tooLarge, operation: "receive", object: "body", cause: "it is over \(limit) bytes")
        if let length = declaredLength, length > limit { throw tooLarge }
        do {
            let body = try await request.body.collect(upTo: limit)
            if let length = declaredLength, length != body.readableBytes { throw truncated(after: UInt64(body.readableBytes)) }
            guard request.method == .get || ContinuousClock.now < deadline else {
                throw FileFailure(
                    .timedOut, operation: "receive", object: "body", cause: "the request timed out before its body was read",
                    hint: "nothing was changed; send it again")
            }
            return body
        } catch is NIOTooManyBytesError {
            throw tooLarge
        }
    }

    var declaredLength: Int? { request.headers[.contentLength].flatMap(Int.init) }

    func truncated(after bytes: UInt64) -> FileFailure {
        FileFailure(
            .invalid, operation: "receive", object: "body", cause: "it was truncated after \(bytes) bytes", hint: "send it again")
    }

    var isBytes: Bool { request.headers[.contentType].map { $0.hasPrefix("application/octet-stream") } ?? false }
}
