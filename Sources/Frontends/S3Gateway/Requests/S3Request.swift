import APISchema
import HTTPTypes
import HummingbirdCore
import S3Protocol

/// A request, with its bucket, key and parameters decoded.
struct S3Request: Sendable {
    /// The largest object in one PUT, and the largest part.
    static let sizeLimit: UInt64 = 5 << 30

    var http: Request
    let style: HostNames.Style
    let rawPath: String
    let bucket: String
    /// Empty for a request to the bucket itself.
    let key: String
    let parameters: [(name: String, value: String)]
    /// Of the connection's other end.
    var address: String?
    /// Set by authentication, to verify the chunks of the body.
    var signature: (signer: SignatureV4, value: String)?

    init(_ http: Request, hosts: HostNames) throws {
        self.http = http
        let target = Self.cut(http.head.path ?? "", at: "?")
        guard target.head.utf8.first == .slash else { throw S3Error(.invalidURI, "The path must start with a slash.") }
        rawPath = target.head
        style = hosts.style(of: http.head.authority ?? "")
        if case .virtualHosted(let name) = style {
            (bucket, key) = (name, Self.cut(try Self.decode(rawPath), at: "/").tail)
        } else {
            (bucket, key) = try Self.object(at: rawPath)
        }
        parameters = try Self.parameters(in: target.tail)
    }

    static func parameters(in query: String) throws -> [(name: String, value: String)] {
        try query.replacing("+", with: " ").split(separator: "&").map {
            let (name, value) = Self.cut(String($0), at: "=")
            return (try Self.decode(name), try Self.decode(value))
        }
    }

    /// The bucket, if the Host header names it.
    var virtualHost: String? { if case .virtualHosted = style { bucket } else { nil } }
    var isForwarded: Bool { header(APIHeader.hops) != nil }

    static func object(at path: String) throws -> (bucket: String, key: String) {
        let bytes = try decode(path).utf8
        let (bucket, key) = cut(String(decoding: bytes.dropFirst(bytes.first == .slash ? 1 : 0), as: UTF8.self), at: "/")
        return (bucket, key)
    }

    /// Splits at the first separator. It works on bytes, because a combining mark would join the separator's `Character`.
    static func cut(_ text: String, at separator: Unicode.Scalar) -> (head: String, tail: String) {
        let head = text.utf8.prefix { $0 != UInt8(ascii: separator) }
        return (String(decoding: head, as: UTF8.self), String(decoding: text.utf8.dropFirst(head.count + 1), as: UTF8.self))
    }

    private static func decode(_ text: String) throws -> String {
        guard let bytes = PercentCoding.decode(text), let decoded = String(validating: bytes, as: UTF8.self) else {
            throw S3Error(.invalidURI, "The URL is not percent-encoded UTF-8.")
        }
        return decoded
    }

    func query(_ name: String) -> String? { parameters.first { $0.name == name }?.value }

    /// `name` is in lower case.
    func header(_ name: String) -> String? {
        if name == "host", let authority = http.head.authority { return authority }
        guard let fields = HTTPField.Name(name).map({ http.headers[fields: $0] }), !fields.isEmpty else { return nil }
        return fields.map(\.text).joined(separator: ",")
    }

    /// The `x-amz-` headers, including those that a presigned URL carries in its query.
    var amzHeaders: [String: String] {
        var found: [String: String] = [:]
        for (name, value) in parameters where name.lowercased().hasPrefix("x-amz-") { found[name.lowercased()] = value }
        for name in Set(http.headers.map(\.name.canonicalName)) where name.hasPrefix("x-amz-") { found[name] = header(name) }
        found[S3Forwarder.virtualHostHeader] = nil
        return found
    }

    func number(_ name: String, default fallback: Int) throws -> Int {
        guard let text = query(name) else { return fallback }
        guard let number = Int(text), number >= 0 else { throw S3Error(.invalidArgument, "\(name) must be a non-negative integer.") }
        return number
    }

    func partNumber() throws -> Int {
        let number = try number("partNumber", default: 0)
        guard Upload.partNumbers.contains(number) else { throw S3Error(.invalidArgument, "partNumber must be 1 to 10,000.") }
        return number
    }

    func pageSize(_ name: String) throws -> Int { min(1_000, try number(name, default: 1_000)) }

    var isChunked: Bool { header("x-amz-content-sha256")?.hasPrefix("STREAMING-") == true }

    /// The size of the decoded body. Nil if a chunked body does not declare it.
    func objectSize() throws -> UInt64? {
        guard let size = header(isChunked ? "x-amz-decoded-content-length" : "content-length").flatMap({ UInt64($0) }) else {
            if isChunked || header("transfer-encoding") != nil { return nil }
            throw S3Error(.missingContentLength, "The request needs a Content-Length header.")
        }
        guard size <= Self.sizeLimit else { throw S3Error.tooLarge }
        return size
    }
}

extension HTTPField {
    /// `value` would read the bytes as Latin-1 if they are not UTF-8.
    var text: String { withUnsafeBytesOfValue { String(decoding: $0, as: UTF8.self) } }
}

extension UInt8 {
    static let slash = UInt8(ascii: "/")
}
