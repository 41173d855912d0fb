internal import Glibc
package import Primitives

/// The result of `ClusterAuthority.renew`.
package struct RenewedCertificate: Sendable {
    /// Such as `node 3`, `client backup` or `the CA`.
    package let holder: String
    package let path: String
    package let expires: WallTime
}

extension ClusterAuthority {
    /// Signs the certificate in `directory` again with a new validity. Its key and names stay, so one file is replaced, atomically.
    /// `directory` holds the certificate of a node or a client, or is the CA's own. `days` defaults to the lifetime of a new certificate.
    package func renew(in directory: String, days: Int?) throws(TransportError) -> RenewedCertificate {
        func failure(_ cause: String, _ advice: String) -> TransportError {
            TransportError(.identity, "renew", directory, cause: cause, advice: advice)
        }
        let lock = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard lock >= 0 else { throw failure(String(cString: strerror(errno)), "name a directory that `atoll ca issue` created") }
        defer { close(lock) }
        guard flock(lock, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK else {
            throw failure("another renewal is in progress", "wait for it to finish")
        }
        let leaf = [TLSIdentity.certificateFile, ClientIdentity.certificateFile].first { PrivateFile.exists("\(directory)/\($0)") }
        guard leaf != nil || Self.exists(in: directory) else {
            throw failure("it contains no node.pem or client.pem", "name a directory that `atoll ca issue` created")
        }
        let file = leaf ?? Self.certificateFile
        let path = "\(directory)/\(file)"
        let pem = try PrivateFile.read(path, secret: false)
        let uris = TLSIdentity.alternativeURIs(pem: String(decoding: pem, as: UTF8.self))
        guard !uris.isEmpty else {
            throw failure("\(file) is not an Atoll certificate", "restore it, or create a new one with `atoll ca issue`")
        }
        let certificate = try Certificate(pem: pem, object: path)
        let authority = try Certificate(pem: Array(certificatePEM.utf8), object: Self.certificateFile)
        let key = try KeyPair(pem: keyPEM.bytes, object: Self.keyFile)
        let prefix = "atoll://\(clusterID)/"
        guard certificate.isSigned(by: key), let uri = uris.first(where: { $0.hasPrefix(prefix) }) else {
            throw failure("\(file) was not issued by the CA of cluster \(clusterID)", "name the CA directory that issued it")
        }
        if leaf != nil, authority.expires.seconds < Int64(time(nil)) {
            throw failure("the CA's certificate has expired", "renew it first with `atoll ca renew AUTHORITY AUTHORITY`")
        }
        let standard: CertificateValidity = leaf == nil ? .authority : .node
        try certificate.extend(days.map(CertificateValidity.days) ?? standard)
        try certificate.sign(issuer: authority, key: key)
        try PrivateFile.write(try certificate.pem(), to: path, mode: 0o644)
        let holder: String = leaf == nil ? "the CA" : uri.dropFirst(prefix.count).split(separator: "/").joined(separator: " ")
        return RenewedCertificate(holder: holder, path: path, expires: certificate.expires)
    }
}
