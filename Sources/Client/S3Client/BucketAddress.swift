internal import APISchema
internal import Foundation

/// A request to a bucket failed, or its settings are invalid.
package struct BucketFailure: Error, Sendable, CustomStringConvertible {
    package var description: String
    /// Nil if no response arrived.
    package var status: UInt?
    /// S3's error code, or empty.
    package var code = ""
    /// The same request may succeed later.
    package var isTransient = false

    init(_ description: String) { self.description = description }
}

/// A prefix in a bucket, and the server that has it.
package struct BucketAddress: Sendable, CustomStringConvertible {
    package static let scheme = "s3://"

    package let bucket: String
    /// Empty, or ends in a slash.
    package let prefix: String
    package let region: String
    /// Nil for AWS.
    package let endpoint: String?
    /// Replaces the system's trusted certificates.
    package let caFile: String?
    /// The scheme and the authority of requests.
    let origin: String
    let host: String
    private let isPathStyle: Bool

    package var description: String { "\(Self.scheme)\(bucket)/\(prefix)" }

    package init(url: String, endpoint: String?, region: String, caFile: String?) throws(BucketFailure) {
        func isName(_ text: String) -> Bool {
            !text.isEmpty && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-_.".contains($0)) }
        }
        let parts = url.dropFirst(Self.scheme.count).split(separator: "/").map(String.init)
        guard url.hasPrefix(Self.scheme), let bucket = parts.first, isName(bucket), !parts.contains("."), !parts.contains("..") else {
            throw BucketFailure("invalid bucket URL; use s3://BUCKET or s3://BUCKET/PREFIX")
        }
        guard isName(region) else { throw BucketFailure("invalid bucket region '\(region)'") }
        // AWS's certificate does not cover a bucket name with dots.
        isPathStyle = endpoint != nil || bucket.contains(".")
        let server = endpoint ?? "https://\(isPathStyle ? "" : bucket + ".")s3.\(region).amazonaws.com"
        let fields = server.split(separator: "/").map(String.init)
        guard fields.count == 2, ["http:", "https:"].contains(fields[0]), !fields[1].contains(where: "@?#".contains),
            let parsed = URLComponents(string: server), parsed.host?.isEmpty == false, (1...65_535).contains(parsed.port ?? 1)
        else { throw BucketFailure("invalid endpoint; use https://HOST[:PORT] or http://HOST[:PORT]") }
        (origin, host) = ("\(fields[0])//\(fields[1])", fields[1])
        prefix = parts.dropFirst().map { $0 + "/" }.joined()
        (self.bucket, self.region, self.endpoint, self.caFile) = (bucket, region, endpoint, fields[0] == "https:" ? caFile : nil)
    }

    /// Takes the server from the standard AWS environment variables, or else from the user's AWS configuration file.
    package init(url: String) throws(BucketFailure) {
        let profile = try AWSProfile.configured()
        try self.init(
            url: url, endpoint: variable("AWS_ENDPOINT_URL_S3") ?? variable("AWS_ENDPOINT_URL") ?? profile.s3Endpoint,
            region: variable("AWS_REGION") ?? variable("AWS_DEFAULT_REGION") ?? profile["region"] ?? "us-east-1",
            caFile: variable("AWS_CA_BUNDLE") ?? profile["ca_bundle"])
    }

    /// The same prefix in the region that a server has named. Nil if that is no other valid region.
    func moved(to other: String) -> BucketAddress? {
        other == region ? nil : try? BucketAddress(url: description, endpoint: endpoint, region: other, caFile: caFile)
    }

    /// The percent-encoded path of an object, or with nil of the bucket.
    func path(_ key: String?) -> String {
        let parts = [isPathStyle ? bucket : nil, key.map { prefix + $0 }].compactMap { $0 }
        return "/" + PercentCoding.encode(parts.joined(separator: "/").utf8, keepSlash: true)
    }
}

/// An environment variable that is set and not empty.
func variable(_ name: String) -> String? { getenv(name).map { String(cString: $0) }.flatMap { $0.isEmpty ? nil : $0 } }
