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
    /// No certificate that this authority signs is valid for longer.
    package var expires: WallTime? { try? Certificate(pem: Array(signingPEM.utf8), object: Self.certificateFile).expires }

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
        let text = String(decoding: try PrivateFile.read(path, secret: false), as: UTF8.self)
        // The CA's file can hold a second authority and revocations, which stay.
        var bundle = TrustBundle(text)
        let place = leaf == nil ? CertificateFacts(pem: signingPEM).flatMap(bundle.index) : nil
        let pem = place.map { bundle.authorities[$0] } ?? text
        guard let facts = CertificateFacts(pem: pem), facts.uri != nil else {
            throw failure("\(file) is not an Atoll certificate", "restore it, or create a new one with `atoll ca issue`")
        }
        guard leaf == nil ? place != nil : hasIssued(facts) else {
            throw failure("\(file) was not issued by the CA of cluster \(clusterID)", "name the CA directory that issued it")
        }
        let renewed: (pem: String, expires: WallTime)
        do { renewed = try sign(pem, isOwn: leaf == nil, days: days) } catch { throw failure(error.cause, error.advice) }
        if let place { bundle.authorities[place] = renewed.pem }
        try PrivateFile.write(Array((leaf == nil ? bundle.text : renewed.pem).utf8), to: path, mode: 0o644)
        return RenewedCertificate(holder: leaf == nil ? "the CA" : facts.holder, path: path, expires: renewed.expires)
    }

    /// Whether this authority or one of its predecessors has signed the certificate.
    package func hasIssued(_ certificate: CertificateFacts) -> Bool {
        certificate.uri?.hasPrefix("atoll://\(clusterID)/") == true
            && (trust.hasIssuer(of: certificate) || retired.hasIssuer(of: certificate))
    }

    /// The update that gives `node` this authority's `ca.pem`, and with `renewalDays` a new certificate for its present key.
    /// `current` is what the node has reported, so it is checked before anything is signed.
    package func update(of node: NodeID, from current: (certificate: String, authorities: String), renewalDays: Int?)
        throws(TransportError) -> (update: CertificateUpdate, expires: WallTime)
    {
        func failure(_ cause: String, _ advice: String) -> TransportError {
            TransportError(.identity, "update", "\(node)", cause: cause, advice: advice)
        }
        let (own, theirs) = (trust, TrustBundle(current.authorities))
        guard let facts = CertificateFacts(pem: current.certificate), facts.uri == PeerName(cluster: clusterID, node: node).uri,
            own.hasIssuer(of: facts)
        else { throw failure("this CA has not issued its certificate", "use the current CA directory of this cluster") }
        let keys = theirs.authorities.compactMap { CertificateFacts(pem: $0) }
        guard Set(theirs.revocations).isSubset(of: own.revocations),
            keys.allSatisfy({ own.index(ofKey: $0) != nil || retired.index(ofKey: $0) != nil })
        else { throw failure("its ca.pem has an authority or a revocation that the CA directory lacks", "use the current CA directory") }
        var certificate = (pem: current.certificate, expires: try Certificate(der: facts.der).expires)
        if let renewalDays { certificate = try sign(current.certificate, isOwn: false, days: renewalDays) }
        let key = try KeyPair(pem: keyPEM.bytes, object: Self.keyFile)
        let update = try CertificateUpdate(certificate: certificate.pem, authorities: certificatePEM, replacing: current, key: key)
        return (update, certificate.expires)
    }

    private func sign(_ pem: String, isOwn: Bool, days: Int?) throws(TransportError) -> (pem: String, expires: WallTime) {
        func failure(_ cause: String, _ advice: String) -> TransportError {
            TransportError(.identity, "renew", "a certificate", cause: cause, advice: advice)
        }
        let certificate = try Certificate(pem: Array(pem.utf8), object: "certificate")
        let authority = try Certificate(pem: Array(signingPEM.utf8), object: Self.certificateFile)
        let key = try KeyPair(pem: keyPEM.bytes, object: Self.keyFile)
        if !isOwn {
            guard CertificateFacts(pem: pem).map(trust.revokes) == false else {
                throw failure("the certificate is revoked", "issue a new one with `atoll ca issue`")
            }
            try certificate.nameKey(of: authority)
        }
        try certificate.extend(days.map(CertificateValidity.days) ?? (isOwn ? .authority : .node))
        if !isOwn { try certificate.expire(noLaterThan: authority) }
        try certificate.sign(issuer: authority, key: key)
        return (String(decoding: try certificate.pem(), as: UTF8.self), certificate.expires)
    }
}
