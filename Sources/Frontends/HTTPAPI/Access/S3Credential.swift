package import Catalog
package import Primitives

/// The keys of a token for the S3 API.
///
/// A node needs the secret itself to verify a signature. The token's `secretHash` therefore holds a marker and the 192 secret bits in
/// place of a hash. No bearer token hashes to that value, and a bearer token's hash is no S3 secret.
package struct S3Credential: Sendable {
    private static let marker = Array("ATOLLS3\u{1}".utf8)
    private static let keyPrefix = "ATOLL"

    package let accessKeyID: String
    package let secretAccessKey: String

    /// Nil for a bearer token.
    package init?(_ id: AccessTokenID, stored: Digest) {
        guard stored.bytes.starts(with: Self.marker) else { return nil }
        let digits = String(id.rawValue)
        accessKeyID = Self.keyPrefix + String(repeating: "0", count: max(0, 15 - digits.count)) + digits
        secretAccessKey = Hex.encode(stored.bytes.dropFirst(Self.marker.count))
    }

    /// The `secretHash` of a new token.
    static func generate() -> Digest { Digest(marker + (marker.count..<Digest.byteCount).map { _ in UInt8.random(in: .min ... .max) }) }

    package static func token(ofAccessKey key: String) -> AccessTokenID? {
        key.hasPrefix(keyPrefix) ? UInt64(key.dropFirst(keyPrefix.count)).map { AccessTokenID($0) } : nil
    }
}
