internal import COpenSSL
internal import Primitives

/// A node's next `node.pem` and `ca.pem`, signed by its CA. Every node has the admin token, so that alone must not change whom a node
/// trusts. The signature also covers the files that the update replaces, so an old update cannot be replayed.
package struct CertificateUpdate: Sendable {
    package let certificate: String
    package let authorities: String
    /// ECDSA with SHA-256, in DER.
    package let signature: [UInt8]

    package init(certificate: String, authorities: String, signature: [UInt8]) {
        (self.certificate, self.authorities, self.signature) = (certificate, authorities, signature)
    }

    init(certificate: String, authorities: String, replacing old: (certificate: String, authorities: String), key: borrowing KeyPair)
        throws(TransportError)
    {
        let message = Self.message([old.certificate, old.authorities, certificate, authorities])
        var (signature, count) = ([UInt8](repeating: 0, count: 1_024), 1_024)
        let context = EVP_MD_CTX_new()
        defer { EVP_MD_CTX_free(context) }
        guard context != nil, EVP_DigestSignInit(context, nil, EVP_sha256(), nil, key.handle) == 1,
            EVP_DigestSign(context, &signature, &count, message, message.count) == 1
        else { throw Libcrypto.failure("sign", "a certificate update") }
        self.init(certificate: certificate, authorities: authorities, signature: Array(signature[..<count]))
    }

    func isSigned(replacing oldCertificate: String, _ oldAuthorities: String) -> Bool {
        let message = Self.message([oldCertificate, oldAuthorities, certificate, authorities])
        defer { ERR_clear_error() }
        return TrustBundle(oldAuthorities).authorities.contains { pem in
            guard let authority = Libcrypto.parse(Array(pem.utf8), { PEM_read_bio_X509($0, nil, nil, nil) }) else { return false }
            let context = EVP_MD_CTX_new()
            defer {
                EVP_MD_CTX_free(context)
                X509_free(authority)
            }
            return context != nil && EVP_DigestVerifyInit(context, nil, EVP_sha256(), nil, X509_get0_pubkey(authority)) == 1
                && EVP_DigestVerify(context, signature, signature.count, message, message.count) == 1
        }
    }

    private static func message(_ files: [String]) -> [UInt8] {
        Array("atoll certificate update\0".utf8) + files.flatMap { SHA256.hash(Array($0.utf8)).bytes }
    }
}
