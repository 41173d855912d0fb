import Primitives
import S3Protocol

/// The conditional headers of a request (RFC 9110 §13).
struct Conditions: Sendable {
    static let failed = S3Error(.preconditionFailed, "At least one of the preconditions did not hold.")

    private var match: String?
    private var noneMatch: String?
    private var modifiedSince: WallTime?
    private var unmodifiedSince: WallTime?

    init(match: String?) { self.match = match }

    init(_ request: S3Request, prefix: String = "") {
        func header(_ name: String) -> String? { prefix.isEmpty ? request.header(name) : request.amzHeaders[prefix + name] }
        match = header("if-match")
        noneMatch = header("if-none-match")
        modifiedSince = header("if-modified-since").flatMap { WallTime(httpDate: $0) }
        unmodifiedSince = header("if-unmodified-since").flatMap { WallTime(httpDate: $0) }
    }

    var guardsWrite: Bool { match != nil || noneMatch != nil || unmodifiedSince != nil }

    /// Returns false for 304 Not Modified.
    func allowsRead(of object: ObjectRecord) throws -> Bool {
        guard match.map(object.matches) ?? unmodifiedSince.map({ object.modified.seconds <= $0.seconds }) ?? true else { throw Self.failed }
        return noneMatch.map { !object.matches($0) } ?? modifiedSince.map { object.modified.seconds > $0.seconds } ?? true
    }

    func checkWrite(over object: ObjectRecord?) throws {
        if let match {
            guard let object else { throw S3Error.noSuchKey }
            guard object.matches(match) else { throw Self.failed }
        } else if let unmodifiedSince, let object, object.modified.seconds > unmodifiedSince.seconds {
            throw Self.failed
        }
        if let noneMatch, object?.matches(noneMatch) == true { throw Self.failed }
    }
}

extension ObjectRecord {
    /// Whether a list of entity tags has this one. As in S3, the quotes are optional.
    func matches(_ tags: String) -> Bool { tags == "*" || tags.split { ", \"".contains($0) }.contains { $0 == etag } }
}
