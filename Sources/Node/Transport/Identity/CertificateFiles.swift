internal import Primitives

/// Finds a node's current `node.pem` and `ca.pem`.
///
/// A node cannot write to `tls_dir` under systemd or Kubernetes, so it keeps the files that it gets over the API in `updates`. Each is
/// named after the digest of the file that it supersedes. A file that an operator installs later therefore takes precedence.
package struct CertificateFiles: Sendable {
    package let directory: String
    private let updates: String?

    package init(directory: String, dataDirectory: String? = nil) {
        self.directory = directory
        updates = dataDirectory.map { $0 + "/tls" }
    }

    package var certificatePath: String { path(TLSIdentity.certificateFile) }
    package var authorityPath: String { path(TLSIdentity.authorityFile) }
    package var keyPath: String { "\(directory)/\(TLSIdentity.keyFile)" }

    private func path(_ name: String) -> String {
        (try? updatePath(name)).flatMap { PrivateFile.exists($0) ? $0 : nil } ?? "\(directory)/\(name)"
    }

    private func updatePath(_ name: String) throws(TransportError) -> String? {
        guard let updates else { return nil }
        return "\(updates)/\(SHA256.hash(try PrivateFile.read("\(directory)/\(name)", secret: false)).hex.prefix(16))-\(name)"
    }

    func read() throws(TransportError) -> (certificate: String, key: Secret, authorities: String, object: String) {
        let (certificate, authorities) = (certificatePath, authorityPath)
        let isUpdated = updates.map { certificate.hasPrefix($0) || authorities.hasPrefix($0) } ?? false
        return (
            String(decoding: try PrivateFile.read(certificate, secret: false), as: UTF8.self),
            Secret(try PrivateFile.read(keyPath, secret: true)),
            String(decoding: try PrivateFile.read(authorities, secret: false), as: UTF8.self),
            isUpdated ? "\(directory) and \(updates ?? "")" : directory
        )
    }

    /// Stores an update for the node that uses `current`. The files are valid after a crash at any point.
    package func install(_ update: CertificateUpdate, replacing current: TLSIdentity) throws(TransportError) {
        func refusal(_ cause: String) -> TransportError { TransportError(.identity, "install", "the certificate", cause: cause) }
        if update.certificate == current.certificatePEM, update.authorities == current.authorityPEM { return }
        guard try current.replacement(in: self) == nil else { throw refusal("the files in tls_dir have just changed; try again") }
        guard update.isSigned(replacing: current.certificatePEM, current.authorityPEM) else {
            throw refusal("no CA that the node trusts has signed this update of its current certificate")
        }
        let next = try TLSIdentity(certificatePEM: update.certificate, keyPEM: current.keyPEM, authorityPEM: update.authorities)
        if let cause = try next.problem(replacing: current) { throw refusal(cause) }
        guard CertificateFacts(pem: current.certificatePEM).map(next.trust.hasIssuer) == true else {
            throw refusal("the update removes the CA of the node's current certificate")
        }
        guard let updates, let authorityFile = try updatePath(TLSIdentity.authorityFile),
            let certificateFile = try updatePath(TLSIdentity.certificateFile)
        else { throw refusal("the node has no data directory") }
        try PrivateFile.makeDirectory(updates)
        try PrivateFile.write(Array(update.authorities.utf8), to: authorityFile, mode: 0o644)
        try PrivateFile.write(Array(update.certificate.utf8), to: certificateFile, mode: 0o644)
    }
}
