package import APISchema
package import FileAPI

/// A node whose certificates can be replaced over the API.
package protocol CertificateService: Sendable {
    var certificatesInUse: CertificateDocument { get }
    /// Returns once the update is durable and in use.
    func install(_ update: CertificateDocument) async throws(FileFailure)
}
