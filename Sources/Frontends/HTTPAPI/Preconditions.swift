internal import FileAPI
internal import HTTPTypes
internal import HummingbirdCore
internal import Primitives

/// The target of a conditional request.
enum ResourceState: Equatable, Sendable {
    case missing
    /// A directory listing has no entity tag.
    case directory
    case file(FileVersion, entityTag: String)

    init(file attributes: FileAttributes) {
        // Changes that a volume session stages reuse inode numbers and change ids of other sessions and of discarded changes.
        // The change time tells them apart.
        let tag = "\"\(attributes.inode.rawValue)-\(attributes.changeID)-\(attributes.changed.nanoseconds)\""
        self = .file(FileVersion(attributes), entityTag: tag)
    }

    var entityTag: String? {
        guard case .file(_, let tag) = self else { return nil }
        return tag
    }
}

/// The conditional headers of a request (RFC 9110 §13). Responses have no `Last-Modified`, so date conditions do not apply.
struct Preconditions: Sendable {
    let ifMatch: String?
    let ifNoneMatch: String?
    private let ifRange: String?

    init(_ request: APIRequest) {
        ifMatch = request.request.headers[.ifMatch]
        ifNoneMatch = request.request.headers[.ifNoneMatch]
        ifRange = request.request.headers[.ifRange]
    }

    var namesVersion: Bool { ifMatch ?? "*" != "*" || ifRange != nil }

    /// The response if a condition is false, in the order of §13.2.2. Nil if the request may proceed.
    func refusal(of request: APIRequest, _ path: FilePath, _ state: ResourceState) -> Response? {
        if let ifMatch, !Self.matches(ifMatch, state, weak: false) {
            return Self.failed(request, path, cause: state == .missing ? "it does not exist" : "its ETag is not in If-Match")
        }
        guard let ifNoneMatch, Self.matches(ifNoneMatch, state, weak: true) else { return nil }
        guard request.request.method == .get || request.request.method == .head else {
            return Self.failed(request, path, cause: "it exists and matches If-None-Match")
        }
        var headers = HTTPFields()
        headers[.eTag] = state.entityTag
        return Response(status: .notModified, headers: headers)
    }

    /// Whether a `Range` header applies. If not, the whole file is sent (§13.1.5).
    func allowsRange(of state: ResourceState) -> Bool {
        guard let ifRange else { return true }
        return Self.elements(of: ifRange) == [state.entityTag ?? ""]
    }

    /// 412 Precondition Failed.
    static func failed(_ request: APIRequest, _ path: FilePath, cause: String) -> Response {
        let failure = FileFailure(
            .conflict, operation: request.request.method.rawValue, object: path.description, cause: "precondition failed: \(cause)",
            hint: "read the file again to get its current ETag")
        return Response.failure(failure, status: 412)
    }

    private static func matches(_ header: String, _ state: ResourceState, weak: Bool) -> Bool {
        let tags = elements(of: header)
        if tags == ["*"] { return state != .missing }
        guard let tag = state.entityTag else { return false }
        return tags.contains(tag) || (weak && tags.contains("W/" + tag))
    }

    /// A foreign tag that contains a comma is cut into pieces. No piece is a quoted string, so none matches.
    private static func elements(of header: String) -> [String] {
        let pieces: [Substring] = header.split(whereSeparator: { $0 == "," || $0.isWhitespace })
        return pieces.map { String($0) }
    }
}
