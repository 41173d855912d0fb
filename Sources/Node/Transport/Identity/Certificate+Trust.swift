internal import COpenSSL
internal import Glibc
internal import Primitives

extension Certificate {
    var expires: WallTime { Self.expiry(of: handle) }

    /// The latest expiry of the CA certificates in `authorityPEM` that signed this one; nil if none did.
    func issuerExpiry(in authorityPEM: String) -> WallTime? {
        let own = handle
        var latest: WallTime?
        Self.forEach(in: authorityPEM) { authority in
            guard let key = X509_get0_pubkey(authority), X509_verify(own, key) == 1 else { return }
            let expiry = Self.expiry(of: authority)
            latest = max(latest ?? expiry, expiry)
        }
        return latest
    }

    /// Why a peer that trusts `authorityPEM` would reject this certificate now, as a server's or a client's; nil if it would not.
    func rejection(trusting authorityPEM: String) -> String? {
        guard let store = X509_STORE_new() else { return "out of memory" }
        defer {
            X509_STORE_free(store)
            ERR_clear_error()
        }
        Self.forEach(in: authorityPEM) { _ = X509_STORE_add_cert(store, $0) }
        for purpose in [X509_PURPOSE_SSL_SERVER, X509_PURPOSE_SSL_CLIENT] {
            guard let context = X509_STORE_CTX_new() else { return "out of memory" }
            defer { X509_STORE_CTX_free(context) }
            if X509_STORE_CTX_init(context, store, handle, nil) == 1, X509_STORE_CTX_set_purpose(context, purpose) == 1,
                X509_verify_cert(context) == 1
            {
                continue
            }
            let file = X509_STORE_CTX_get_error_depth(context) == 0 ? TLSIdentity.certificateFile : TLSIdentity.authorityFile
            let code = X509_STORE_CTX_get_error(context)
            switch code {
            case X509_V_ERR_CERT_HAS_EXPIRED: return "\(file) has expired"
            case X509_V_ERR_CERT_NOT_YET_VALID: return "\(file) is not valid yet by this host's clock"
            case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY, X509_V_ERR_CERT_SIGNATURE_FAILURE:
                return "\(file) was not signed by the CA in \(TLSIdentity.authorityFile)"
            default: return "\(file) is invalid: \(String(cString: X509_verify_cert_error_string(Int(code))))"
            }
        }
        return nil
    }

    private static func forEach(in pem: String, _ body: (OpaquePointer) -> Void) {
        _ = Libcrypto.parse(Array(pem.utf8)) { input in
            while let certificate = PEM_read_bio_X509(input, nil, nil, nil) {
                body(certificate)
                X509_free(certificate)
            }
            return nil
        }
        ERR_clear_error()
    }

    private static func expiry(of certificate: OpaquePointer) -> WallTime {
        var time = tm()
        guard ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &time) == 1 else { return WallTime(nanoseconds: 0) }
        return WallTime(certificateSeconds: timegm(&time))
    }
}

extension WallTime {
    /// Saturates: X.509 dates reach the year 9999, and `WallTime` ends in 2262.
    init(certificateSeconds seconds: Int) {
        self.init(nanoseconds: Int64(min(max(seconds, 0), Int.max / 1_000_000_000)) * 1_000_000_000)
    }
}
