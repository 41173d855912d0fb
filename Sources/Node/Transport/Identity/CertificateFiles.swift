internal import Primitives

/// Finds a node's current `node.pem` and `ca.pem`.
///
/// A node cannot write to `tls_dir` under systemd or Kubernetes, so it keeps the files that it gets over the API in `updates`. Each is
/// named after the digest of the file that it supersedes. A file that an operator installs later therefore takes precedence.
/// The exception is a `ca.pem` that lacks a revocation which the node has seen: it is an old copy, and the newer one stays in use.
package struct CertificateFiles: Sendable {
    package let directory: String
    private let updates: String?

    package init(directory: String, dataDirectory: String? = nil) {
        self.directory = directory
        updates = dataDirectory.map { $0 + "/tls" }
    }

    private var certificatePath: String { path(TLSIdentity.certificateFile) }
    package var authorityPath: String {
        let path = path(TLSIdentity.authorityFile)
        guard let kept = keptAuthorityPath, let known = Self.revocations(in: kept) else { return path }
        return Self.revocations(in: path)?.isSuperset(of: known) == false ? kept : path
    }
    private var keyPath: String { "\(directory)/\(TLSIdentity.keyFile)" }

    /// The last `ca.pem` with revocations that the node has used.
    private var keptAuthorityPath: String? { updates.map { "\($0)/\(TLSIdentity.authorityFile)" } }

    private static func revocations(in path: String) -> Set<String>? {
        (try? PrivateFile.read(path, secret: false)).map { Set(TrustBundle(String(decoding: $0, as: UTF8.self)).revocations) }
    }

    /// Makes the revocations of the identity in use permanent.
    package func keepRevocations(of identity: TLSIdentity) throws(TransportError) {
        let pem = Array(identity.authorityPEM.utf8)
        guard let updates, let kept = keptAuthorityPath, !identity.trust.revocations.isEmpty,
            (try? PrivateFile.read(kept, secret: false)) != pem
        else { return }
        try PrivateFile.makeDirectory(updates)
        try PrivateFile.write(pem, to: kept, mode: 0o644)
    }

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
        guard Set(next.trust.revocations).isSuperset(of: current.trust.revocations) else { throw refusal("it lacks a revocation") }
        guard CertificateFacts(pem: current.certificatePEM).map(next.trust.hasIssuer) == true else {
            throw refusal("the update removes the CA of the node's current certificate")
        }
        guard let updates, let authorityFile = try updatePath(TLSIdentity.authorityFile),
            let certificateFile = try updatePath(TLSIdentity.certificateFile)
        else { throw refusal("the node has no data directory") }
        try PrivateFile.makeDirectory(updates)
        try PrivateFile.write(Array(update.authorities.utf8), to: authorityFile, mode: 0o644)
        try PrivateFile.write(Array(update.certificate.utf8), to: certificateFile, mode: 0o644)
        try keepRevocations(of: next)
    }
}
