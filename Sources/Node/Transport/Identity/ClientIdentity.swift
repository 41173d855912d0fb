/// What a machine that is no node shows to the cluster's servers, and by what it judges them (`ClusterAuthority.issue(client:)`).
package struct ClientIdentity: Sendable {
    package static let certificateFile = "client.pem"
    package static let keyFile = "client-key.pem"

    package let certificatePEM: String
    package let authorityPEM: String
    let keyPEM: Secret

    /// Writes `client.pem`, `ca.pem` and, with mode 0600, `client-key.pem`.
    package func save(to directory: String) throws(TransportError) {
        try PrivateFile.makeDirectory(directory)
        try PrivateFile.write(keyPEM.bytes, to: "\(directory)/\(Self.keyFile)", mode: 0o600)
        try PrivateFile.write(Array(certificatePEM.utf8), to: "\(directory)/\(Self.certificateFile)", mode: 0o644)
        try PrivateFile.write(Array(authorityPEM.utf8), to: "\(directory)/\(TLSIdentity.authorityFile)", mode: 0o644)
    }

    package static func exists(in directory: String) -> Bool { PrivateFile.exists("\(directory)/\(keyFile)") }
}
