internal import Glibc

/// Changes the files of a CA directory: revocations, and the steps that replace the CA's key. Every change is idempotent, and leaves a
/// valid directory if it is interrupted.
///
/// | Step | `ca.pem` | `ca-key.pem` | Other files |
/// |---|---|---|---|
/// | add | old, new | old | `ca-next.pem` has the new certificate and key |
/// | use | old, new | new | |
/// | remove | new | new | `ca-retired.pem` has the old certificate |
package final class AuthorityDirectory {
    private static let nextFile = "ca-next.pem"
    static let retiredFile = "ca-retired.pem"

    package private(set) var authority: ClusterAuthority
    private let path: String
    private let lock: Int32

    /// Excludes other commands until it is released.
    package init(_ path: String) throws(TransportError) {
        let lock = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        do throws(TransportError) {
            guard lock < 0 || flock(lock, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK else {
                throw TransportError(.file, "lock", path, cause: "another command is using it", advice: "wait for that one to finish")
            }
            authority = try ClusterAuthority.load(from: path)
        } catch {
            if lock >= 0 { close(lock) }
            throw error
        }
        (self.path, self.lock) = (path, lock)
    }

    deinit { if lock >= 0 { close(lock) } }

    /// Whether a new key has been added and is not used yet.
    package var hasNextKey: Bool { PrivateFile.exists("\(path)/\(Self.nextFile)") }
    /// Whether `ca.pem` has an authority besides the one that signs.
    package var hasOtherAuthority: Bool { authority.trust.authorities.count > 1 }

    package func revoke(_ entry: String) throws(TransportError) {
        var trust = authority.trust
        trust.revoke(entry)
        try save(trust)
    }

    package func addKey() throws(TransportError) {
        if !hasNextKey {
            let next = try ClusterAuthority.create(clusterID: authority.clusterID, isSuccessor: true)
            try PrivateFile.write(Array(next.certificatePEM.utf8) + next.keyPEM.bytes, to: "\(path)/\(Self.nextFile)", mode: 0o600)
        }
        var trust = authority.trust
        let certificate = try next().certificate
        guard CertificateFacts(pem: certificate).flatMap(trust.index) == nil else { return }
        trust.authorities.append(certificate)
        try save(trust)
    }

    /// Overwrites the old key. Every node must trust the new one.
    package func useKey() throws(TransportError) {
        try PrivateFile.write(try next().key, to: "\(path)/\(ClusterAuthority.keyFile)", mode: 0o600)
        authority = try ClusterAuthority.load(from: path)
        try PrivateFile.remove("\(path)/\(Self.nextFile)")
    }

    /// No node may still have a certificate of the old key.
    package func removeOldKey() throws(TransportError) {
        var (trust, retired) = (authority.trust, authority.retired)
        retired.authorities += trust.authorities.filter { $0 != authority.signingPEM && !retired.authorities.contains($0) }
        try PrivateFile.write(Array(retired.text.utf8), to: "\(path)/\(Self.retiredFile)", mode: 0o644)
        // With this line, nodes recognise every earlier ca.pem as outdated.
        for old in retired.authorities.compactMap({ CertificateFacts(pem: $0) }) { trust.revoke(old.keyRevocation) }
        trust.authorities = [authority.signingPEM]
        try save(trust)
    }

    private func next() throws(TransportError) -> (certificate: String, key: [UInt8]) {
        let file = "\(path)/\(Self.nextFile)"
        let pem = try PrivateFile.read(file, secret: true)
        let key = try KeyPair(pem: pem, object: file)
        let certificate = try Certificate(pem: pem, object: file)
        guard certificate.belongs(to: key) else { throw TransportError(.identity, "read", file, cause: "its key and certificate differ") }
        return (String(decoding: try certificate.pem(), as: UTF8.self), try key.pem())
    }

    private func save(_ trust: TrustBundle) throws(TransportError) {
        try PrivateFile.write(Array(trust.text.utf8), to: "\(path)/\(ClusterAuthority.certificateFile)", mode: 0o644)
        authority = try ClusterAuthority.load(from: path)
    }
}
