internal import APISchema
internal import FileAPI
internal import HTTPTypes
internal import HummingbirdCore
internal import NIOCore

extension HTTPField.Name {
    static let atollFeatureLevel = Self(APIHeader.featureLevel)!
    static let atollTimeout = Self(APIHeader.timeout)!
    static let atollUploadTimeout = Self(APIHeader.uploadTimeout)!
    static let atollExpiry = Self(APIHeader.expiry)!
    static let atollArriveBy = Self(APIHeader.arriveBy)!
    static let atollClock = Self(APIHeader.clock)!
    static let atollNode = Self(APIHeader.node)!
    static let atollFingerprint = Self(APIHeader.fingerprint)!
    static let atollVia = Self(APIHeader.via)!
    static let atollHops = Self(APIHeader.hops)!
    /// The code of an error, so that a node which relays the response need not read its body.
    static let atollError = Self("atoll-error")!
    static let atollReplayed = Self(APIHeader.replayed)!
    static let idempotencyKey = Self(APIHeader.idempotencyKey)!
    static let atollMayBeStale = Self(APIHeader.mayBeStale)!
    static let atollCost = Self(APIHeader.cost)!
    static let atollWaits = Self(APIHeader.waits)!
    static let atollEndOfFile = Self(APIHeader.endOfFile)!
    static let atollSnapshot = Self(APIHeader.snapshot)!
    static let atollDigest = Self(APIHeader.digest)!
    static let atollModified = Self(APIHeader.modified)!
    static let atollPermissions = Self(APIHeader.permissions)!
}

extension Response {
    static func json(status: HTTPResponse.Status = .ok, _ body: (inout JSONWriter) -> Void) -> Response {
        var writer = JSONWriter()
        body(&writer)
        return Response(
            status: status, headers: [.contentType: "application/json"], body: ResponseBody(byteBuffer: ByteBuffer(bytes: writer.bytes)))
    }

    static func json(status: HTTPResponse.Status = .ok, _ value: some JSONEncodable) -> Response {
        json(status: status) { value.write(to: &$0) }
    }

    static func failure(_ failure: FileFailure, status: Int? = nil) -> Response {
        var response = Response.json(status: .init(code: status ?? failure.httpStatus), failure)
        response.headers[.atollError] = failure.code.word
        if failure.code.isRetryable { response.headers[.retryAfter] = "1" }
        return response
    }

    static func text(_ text: String, type: String = "text/plain; charset=utf-8") -> Response {
        Response(status: .ok, headers: [.contentType: type], body: ResponseBody(byteBuffer: ByteBuffer(string: text)))
    }
}
