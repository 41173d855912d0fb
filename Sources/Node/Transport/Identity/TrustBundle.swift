internal import NIOSSL
internal import Primitives

/// The content of `ca.pem`: the certificates of the trusted authorities, and a line for each revocation. Other programs ignore those
/// lines, as they do all text between PEM blocks.
package struct TrustBundle: Sendable, Hashable {
    private static let (begin, end) = ("-----BEGIN CERTIFICATE-----", "-----END CERTIFICATE-----")
    private static let revoked = "Revoked: "

    /// Each is one PEM block.
    package var authorities: [String] = []
    /// `key DIGEST` or `client NAME`. A renewal keeps the key, so revoking a key covers all of its certificates.
    package private(set) var revocations: [String] = []

    package init(_ text: String) {
        var block: [String]?
        for line in text.split(whereSeparator: \.isNewline).map({ $0.split(whereSeparator: \.isWhitespace).joined(separator: " ") }) {
            if line == Self.begin { block = [] }
            if block == nil, line.hasPrefix(Self.revoked) { revoke(String(line.dropFirst(Self.revoked.count))) }
            block?.append(line + "\n")
            if line == Self.end, let lines = block.take() { authorities.append(lines.joined()) }
        }
    }

    package var text: String { authorities.joined() + revocations.map { Self.revoked + $0 + "\n" }.joined() }

    /// Equal on two nodes if they trust the same keys and have the same revocations.
    package var fingerprint: String {
        let keys = authorities.compactMap { CertificateFacts(pem: $0)?.keyDigest }
        return String(SHA256.hash(Array((keys + revocations).sorted().joined(separator: "\n").utf8)).hex.prefix(16))
    }

    package mutating func revoke(_ entry: String) { if !revocations.contains(entry) { revocations.append(entry) } }

    package func revokes(_ certificate: CertificateFacts) -> Bool {
        revocations.contains(certificate.keyRevocation) || revocations.contains(certificate.holder)
    }

    package func hasIssuer(of certificate: CertificateFacts) -> Bool {
        (try? Certificate(der: certificate.der).issuerExpiry(in: authorities.joined())) != nil
    }

    /// The position of the authority that has the same key as `certificate`.
    package func index(ofKey certificate: CertificateFacts) -> Int? {
        authorities.firstIndex { CertificateFacts(pem: $0)?.keyDigest == certificate.keyDigest }
    }
}

/// What trust and revocation depend on in a certificate.
package struct CertificateFacts: Sendable {
    /// SHA-256 of the SubjectPublicKeyInfo, in hexadecimal.
    package let keyDigest: String
    /// Such as `atoll://CLUSTER/node/3`.
    package let uri: String?
    let der: [UInt8]

    package init?(pem: String) {
        guard !pem.isEmpty, let certificate = try? NIOSSLCertificate(bytes: Array(pem.utf8), format: .pem) else { return nil }
        self.init(certificate)
    }

    init?(_ certificate: NIOSSLCertificate) {
        guard let key = try? certificate.extractPublicKey().toSPKIBytes(), let der = try? certificate.toDERBytes() else { return nil }
        (keyDigest, uri, self.der) = (SHA256.hash(key).hex, TLSIdentity.alternativeURIs(certificate).first, der)
    }

    /// Such as `node 3`, `client backup` or `authority`.
    package var holder: String { (uri ?? "").split(separator: "/").dropFirst(2).joined(separator: " ") }
    package var keyRevocation: String { "key \(keyDigest)" }
}
