import APISchema
import Catalog
import HTTPAPI
import HTTPTypes
import HummingbirdCore
import NodeAPI
import Primitives
import S3Protocol

/// Verifies Signature Version 4 in a header or a URL, and Version 2 in a URL, which boto3 uses for presigned URLs by default.
struct Authenticator {
    private static let skewSeconds: Int64 = 15 * 60
    private static let longestExpiry: Int64 = 7 * 86_400
    private static let expired = S3Error(.accessDenied, "Request has expired")

    private struct Claim {
        let accessKey: String
        let region: String
        let time: WallTime
        let headers: [String]
        let signature: String

        init?(credential: String?, headers: String?, signature: String?, time: WallTime?) {
            guard let parts = credential?.split(separator: "/", omittingEmptySubsequences: false), let headers, let signature, let time,
                parts.count == 5, parts[1] == time.amzDate.prefix(8), parts[3] == "s3", parts[4] == "aws4_request"
            else { return nil }
            (accessKey, region, self.time, self.signature) = (String(parts[0]), String(parts[2]), time, signature)
            self.headers = Set(headers.split(separator: ";")).map(String.init).sorted()
        }
    }

    let service: any NodeService
    private let now = WallTime.now()

    init(service: any NodeService) { self.service = service }

    func authenticate(_ request: inout S3Request) async throws -> AccessToken {
        if let header = request.header("authorization") {
            let claim = try claim(header, request)
            guard let payload = request.header("x-amz-content-sha256") else {
                throw S3Error(.invalidRequest, "Missing required header for this request: x-amz-content-sha256")
            }
            return try await verify(claim, payload: payload, &request)
        }
        if request.query("X-Amz-Algorithm") != nil {
            let payload = request.header("x-amz-content-sha256") ?? SignatureV4.unsignedPayload
            return try await verify(presignedClaim(request), payload: payload, &request)
        }
        if let key = request.query("AWSAccessKeyId") { return try await verifyVersion2(key, request) }
        if request.http.method == .post, request.header("content-type")?.hasPrefix("multipart/form-data") == true {
            throw S3Error(.notImplemented, "Atoll does not support form uploads. Use a presigned PUT.")
        }
        throw S3Error(.accessDenied, "The request is not signed. Create keys with `atoll token create NAME --s3`.")
    }

    private func claim(_ header: String, _ request: S3Request) throws -> Claim {
        let words = header.split { $0 == " " || $0 == "," }.map { S3Request.cut(String($0), at: "=") }
        guard words.first?.head == SignatureV4.algorithm else {
            throw S3Error(.invalidRequest, "The authorization mechanism you have provided is not supported. Please use AWS4-HMAC-SHA256.")
        }
        func field(_ name: String) -> String? { words.first { $0.head == name }?.tail }
        let date = request.header("x-amz-date") ?? request.header("date") ?? ""
        guard let time = WallTime(amzDate: date) ?? WallTime(httpDate: date) else {
            throw S3Error(.accessDenied, "The request needs a valid Date or x-amz-date header.")
        }
        guard let claim = Claim(credential: field("Credential"), headers: field("SignedHeaders"), signature: field("Signature"), time: time)
        else { throw S3Error(.authorizationHeaderMalformed, "The Authorization header is malformed.") }
        guard abs(now.seconds - time.seconds) <= Self.skewSeconds else {
            throw S3Error(.requestTimeTooSkewed, "The request's time differs from the node's (\(now.rfc3339)) by over 15 minutes.")
        }
        return claim
    }

    private func presignedClaim(_ request: S3Request) throws -> Claim {
        let claim = Claim(
            credential: request.query("X-Amz-Credential"), headers: request.query("X-Amz-SignedHeaders"),
            signature: request.query("X-Amz-Signature"), time: request.query("X-Amz-Date").flatMap { WallTime(amzDate: $0) })
        guard let claim, request.query("X-Amz-Algorithm") == SignatureV4.algorithm else {
            throw S3Error(.authorizationQueryParametersError, "The X-Amz- parameters of the URL are incomplete or malformed.")
        }
        guard let seconds = Int64(request.query("X-Amz-Expires") ?? ""), (0...Self.longestExpiry).contains(seconds) else {
            throw S3Error(.authorizationQueryParametersError, "X-Amz-Expires must be 0 to \(Self.longestExpiry) seconds.")
        }
        guard claim.time.seconds <= now.seconds + Self.skewSeconds else { throw S3Error(.accessDenied, "Request is not yet valid") }
        guard now.seconds <= claim.time.seconds + seconds else { throw Self.expired }
        return claim
    }

    private func verify(_ claim: Claim, payload: String, _ request: inout S3Request) async throws -> AccessToken {
        let (token, secret) = try await lookUp(claim.accessKey)
        // An unsigned x-amz-copy-source would turn a presigned PUT into a copy of any object.
        let required = request.http.headers.map(\.name.canonicalName).filter { $0.hasPrefix("x-amz-") && $0 != "x-amz-content-sha256" }
        if let unsigned = Set(required + ["host"]).subtracting(claim.headers + [S3Forwarder.virtualHostHeader]).min() {
            throw S3Error(.accessDenied, "The header \(unsigned) is not signed.")
        }
        let signer = SignatureV4(secret: secret, time: claim.time, region: claim.region)
        func check(path: String) throws {
            let expected = signer.sign(
                method: request.http.method.rawValue, path: path, query: request.parameters.filter { $0.name != "X-Amz-Signature" },
                headers: claim.headers.map { ($0, request.header($0) ?? "") }, payload: payload)
            try SignatureV4.verify(claim.signature, expected: expected)
        }
        // Some clients sign the path as they send it, and others its canonical encoding.
        do { try check(path: request.rawPath) } catch {
            try check(path: PercentCoding.encode(PercentCoding.decode(request.rawPath) ?? [], keepSlash: true))
        }
        request.signature = (signer, claim.signature)
        return token
    }

    private func verifyVersion2(_ accessKey: String, _ request: S3Request) async throws -> AccessToken {
        guard let expires = Int64(request.query("Expires") ?? ""), let signature = request.query("Signature") else {
            throw S3Error(.accessDenied, "The URL needs the parameters Signature, Expires and AWSAccessKeyId.")
        }
        guard now.seconds <= expires else { throw Self.expired }
        let (token, secret) = try await lookUp(accessKey)
        let subresources = S3Operation.subresources(of: request).map { $0.value.isEmpty ? $0.name : "\($0.name)=\($0.value)" }
        let full = (request.virtualHost.map { "/" + $0 } ?? "") + request.rawPath
        let path = request.key.isEmpty && !request.bucket.isEmpty ? "/\(request.bucket)/" : full
        var lines = [request.http.method.rawValue, request.header("content-md5") ?? "", request.header("content-type") ?? "", "\(expires)"]
        lines += request.amzHeaders.sorted { $0.key < $1.key }.map { "\($0):\($1)" }
        lines.append(subresources.isEmpty ? path : "\(path)?\(subresources.joined(separator: "&"))")
        // A separator within a value would let another request have the same string to sign.
        guard !lines.contains(where: { $0.utf8.contains(10) }), !request.amzHeaders.keys.contains(where: { $0.utf8.contains(58) }),
            !request.parameters.contains(where: { $0.name.contains(where: "=&".contains) })
        else { throw S3Error(.invalidArgument, "A parameter of the URL contains a separator.") }
        let expected = Checksum.Algorithm.sha1.hmac(lines.joined(separator: "\n"), key: Array(secret.utf8))
        try SignatureV4.verify(signature, expected: Base64.encode(expected))
        return token
    }

    private func lookUp(_ accessKey: String) async throws -> (token: AccessToken, secret: String) {
        guard let id = S3Credential.token(ofAccessKey: accessKey),
            let token = await service.catalog(where: { $0.tokens[id] != nil }).tokens[id], token.isValid(at: now),
            let credential = S3Credential(id, stored: token.secretHash), credential.accessKeyID == accessKey
        else { throw S3Error(.invalidAccessKeyId, "The access key is unknown, expired or revoked.") }
        return (token, credential.secretAccessKey)
    }
}
