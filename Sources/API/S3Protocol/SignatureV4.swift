internal import APISchema
package import Primitives

/// AWS Signature Version 4 for one request to S3, and for the chunks of its body.
package struct SignatureV4: Sendable {
    package static let algorithm = "AWS4-HMAC-SHA256"
    package static let unsignedPayload = "UNSIGNED-PAYLOAD"
    package static let emptyPayload = SHA256.hash([UInt8]()).hex

    /// `DATE/REGION/s3/aws4_request`
    package let scope: String
    private let timestamp: String
    private let key: [UInt8]

    package init(secret: String, time: WallTime, region: String) {
        timestamp = time.amzDate
        let parts = [String(timestamp.prefix(8)), region, "s3", "aws4_request"]
        scope = parts.joined(separator: "/")
        key = parts.reduce(Array("AWS4\(secret)".utf8)) { Checksum.Algorithm.sha256.hmac($1, key: $0) }
    }

    package static func canonicalQuery(_ query: [(name: String, value: String)]) -> String {
        let encoded: [(String, String)] = query.map { (PercentCoding.encode($0.name), PercentCoding.encode($0.value)) }
        return encoded.sorted { $0 < $1 }.map { "\($0)=\($1)" }.joined(separator: "&")
    }

    /// `path` is percent-encoded and `query` is not. `headers` are sorted by their lower-case names.
    package func sign(
        method: String, path: String, query: [(name: String, value: String)], headers: [(name: String, value: String)], payload: String
    ) -> String {
        func normalised(_ value: String) -> String {
            String(decoding: Array(value.utf8.split { $0 == 32 || $0 == 9 }.joined(separator: [32])), as: UTF8.self)
        }
        let canonical = [
            method, path, Self.canonicalQuery(query), headers.map { "\($0.name):\(normalised($0.value))\n" }.joined(),
            headers.map(\.name).joined(separator: ";"), payload,
        ]
        return sign(kind: "", [SHA256.hash(Array(canonical.joined(separator: "\n").utf8)).hex])
    }

    package func sign(chunkHash: [UInt8], after previous: String) -> String {
        sign(kind: "-PAYLOAD", [previous, Self.emptyPayload, Hex.encode(chunkHash)])
    }

    package func sign(trailer: String, after previous: String) -> String {
        sign(kind: "-TRAILER", [previous, SHA256.hash(Array(trailer.utf8)).hex])
    }

    private func sign(kind: String, _ lines: [String]) -> String {
        Hex.encode(Checksum.Algorithm.sha256.hmac(([Self.algorithm + kind, timestamp, scope] + lines).joined(separator: "\n"), key: key))
    }

    /// Compares digests, so that the time taken reveals nothing about the expected signature.
    package static func verify(_ given: String, expected: String) throws(S3Error) {
        guard SHA256.hash(Array(given.utf8)) == SHA256.hash(Array(expected.utf8)) else {
            throw S3Error(.signatureDoesNotMatch, "The signature does not match the request. Check the secret access key.")
        }
    }
}
