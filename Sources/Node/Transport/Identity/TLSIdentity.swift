internal import NIOCore
internal import NIOSSL
package import Primitives

/// What a node shows to others and by what it judges them: its certificate, its key, and the
/// authorities that it believes. Everything between nodes is TLS 1.3 with certificates on both
/// sides; after the handshake each side also reads the peer's name out of the certificate
/// (`PeerName`) and compares it with whom it meant to reach.
package struct TLSIdentity: Sendable, CustomStringConvertible {
    package static let certificateFile = "node.pem"
    package static let keyFile = "node-key.pem"
    package static let authorityFile = "ca.pem"

    package let name: PeerName
    package let certificatePEM: String
    /// One authority or, while the authority is being replaced, several.
    package let authorityPEM: String
    package let trust: TrustBundle
    /// The end of the certificate's validity.
    package let expires: WallTime
    package let validFrom: WallTime
    /// The expiry of the CA certificate that signed this one; nil if `authorityPEM` does not contain it.
    package let authorityExpires: WallTime?
    let keyPEM: Secret

    package var clusterID: String { name.cluster }
    package var node: NodeID { name.node }
    package var description: String { "identity of \(name)" }

    package init(certificatePEM: String, keyPEM: Secret, authorityPEM: String, object: String = "identity") throws(TransportError) {
        func bad(_ cause: String) -> TransportError {
            TransportError(.identity, "read", object, cause: cause, advice: "issue a new certificate for this node")
        }
        guard let certificate = try? NIOSSLCertificate(bytes: Array(certificatePEM.utf8), format: .pem) else {
            throw bad("the certificate is not PEM")
        }
        guard let name = PeerName(certificate: certificate) else {
            throw bad("the certificate names no node (a URI atoll://<cluster>/node/<id>)")
        }
        let key = try KeyPair(pem: keyPEM.bytes, object: object)
        let parsed = try Certificate(pem: Array(certificatePEM.utf8), object: object)
        guard parsed.belongs(to: key) else {
            throw bad("the private key does not match the certificate")
        }
        guard let authorities = try? NIOSSLCertificate.fromPEMBytes(Array(authorityPEM.utf8)), !authorities.isEmpty else {
            throw bad("the authority's certificate is not PEM")
        }
        self.name = name
        self.certificatePEM = certificatePEM
        self.keyPEM = keyPEM
        self.authorityPEM = authorityPEM
        trust = TrustBundle(authorityPEM)
        expires = parsed.expires
        validFrom = WallTime(certificateSeconds: certificate.notValidBefore)
        authorityExpires = parsed.issuerExpiry(in: authorityPEM)
    }

    /// Writes `node.pem`, `ca.pem` and, with mode 0600, `node-key.pem`.
    package func save(to directory: String) throws(TransportError) {
        try PrivateFile.makeDirectory(directory)
        try PrivateFile.write(keyPEM.bytes, to: "\(directory)/\(Self.keyFile)", mode: 0o600)
        try PrivateFile.write(Array(certificatePEM.utf8), to: "\(directory)/\(Self.certificateFile)", mode: 0o644)
        try PrivateFile.write(Array(authorityPEM.utf8), to: "\(directory)/\(Self.authorityFile)", mode: 0o644)
    }

    package static func load(from directory: String) throws(TransportError) -> TLSIdentity {
        try load(from: CertificateFiles(directory: directory))
    }

    package static func load(from files: CertificateFiles) throws(TransportError) -> TLSIdentity {
        let (certificate, key, authorities, object) = try files.read()
        return try TLSIdentity(certificatePEM: certificate, keyPEM: key, authorityPEM: authorities, object: object)
    }

    /// Loads the identity in `files` as a replacement for this one; nil if they have not changed.
    /// Throws unless it is of the same node and cluster, signed by its CA, not revoked, and valid now.
    package func replacement(in files: CertificateFiles) throws(TransportError) -> TLSIdentity? {
        let (certificate, key, authorities, object) = try files.read()
        if certificate == certificatePEM, authorities == authorityPEM, key == keyPEM { return nil }
        let next = try TLSIdentity(certificatePEM: certificate, keyPEM: key, authorityPEM: authorities, object: object)
        guard let cause = try next.problem(replacing: self) else { return next }
        throw TransportError(.identity, "read", object, cause: cause, advice: "install a valid certificate of this node")
    }

    func problem(replacing old: TLSIdentity) throws(TransportError) -> String? {
        guard name == old.name else { return "\(Self.certificateFile) is for \(name), not for \(old.name)" }
        guard CertificateFacts(pem: certificatePEM).map(trust.revokes) != true else { return "\(Self.certificateFile) is revoked" }
        return try Certificate(pem: Array(certificatePEM.utf8), object: Self.certificateFile).rejection(trusting: authorityPEM)
    }

    package static func exists(in directory: String) -> Bool { PrivateFile.exists("\(directory)/\(keyFile)") }

    /// TLS 1.3 with this certificate, for clients that have one of the same authorities.
    func serverConfiguration() throws -> TLSConfiguration {
        let chain = try NIOSSLCertificate.fromPEMBytes(Array(certificatePEM.utf8)).map { NIOSSLCertificateSource.certificate($0) }
        let key = NIOSSLPrivateKeySource.privateKey(try NIOSSLPrivateKey(bytes: keyPEM.bytes, format: .pem))
        let roots = NIOSSLTrustRoots.certificates(try NIOSSLCertificate.fromPEMBytes(Array(authorityPEM.utf8)))
        var configuration = TLSConfiguration.makeServerConfigurationWithMTLS(certificateChain: chain, privateKey: key, trustRoots: roots)
        configuration.minimumTLSVersion = .tlsv13
        configuration.shutdownTimeout = .seconds(1)
        return configuration
    }

    static func alternativeURIs(pem: String) -> [String] {
        (try? NIOSSLCertificate(bytes: Array(pem.utf8), format: .pem)).map(alternativeURIs) ?? []
    }

    static func alternativeURIs(_ certificate: NIOSSLCertificate) -> [String] {
        certificate._subjectAlternativeNames().filter { $0.nameType == .uri }.map { String(decoding: $0.contents, as: UTF8.self) }
    }
}

/// The two TLS contexts of an identity. Making one parses keys and certificates, so they are made once.
struct TLSContexts: Sendable {
    let client: NIOSSLContext
    let server: NIOSSLContext

    init(_ identity: TLSIdentity) throws(TransportError) {
        do {
            let server = try identity.serverConfiguration()
            var client = TLSConfiguration.makeClientConfiguration()
            client.certificateChain = server.certificateChain
            client.privateKey = server.privateKey
            client.trustRoots = server.trustRoots
            // The chain is verified by TLS; the name is ours to compare (see PeerName).
            client.certificateVerification = .noHostnameVerification
            client.minimumTLSVersion = .tlsv13
            client.shutdownTimeout = .seconds(1)
            self.server = try NIOSSLContext(configuration: server)
            self.client = try NIOSSLContext(configuration: client)
        } catch {
            throw TransportError(.identity, "use", "\(identity)", cause: "\(error)", advice: "issue a new certificate for this node")
        }
    }
}
