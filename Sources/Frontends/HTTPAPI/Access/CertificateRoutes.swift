internal import APISchema
internal import FileAPI
internal import HTTPTypes
internal import HummingbirdCore
internal import NodeAPI
internal import Transport

/// The routes of `atoll ca renew --all`, `ca rotate` and `ca revoke`.
struct CertificateRoutes: Sendable {
    let service: any NodeService

    var all: [APIRoute] {
        [
            APIRoute(
                method: .get, path: "/v1/certificate", name: "getCertificate", about: "The node.pem and ca.pem that this node uses.",
                access: .admin, givesSchema: "Certificate"
            ) { _ in .json(try node().certificatesInUse) },
            APIRoute(
                method: .post, path: "/v1/certificate", name: "installCertificate",
                about: "Replaces this node's node.pem and ca.pem. The CA must have signed the update.", access: .admin, takes: .json,
                takesSchema: "Certificate", givesSchema: "Certificate"
            ) { request in
                let update = try CertificateDocument(json: try await request.json())
                RequestAudit.current?.note(detail: Self.difference(from: try node().certificatesInUse, to: update))
                try await node().install(update)
                return .json(try node().certificatesInUse)
            },
        ]
    }

    private static func difference(from old: CertificateDocument, to new: CertificateDocument) -> String {
        let (before, after) = (TrustBundle(old.authorities), TrustBundle(new.authorities))
        var parts = old.certificate == new.certificate ? [] : ["new certificate"]
        if before.authorities != after.authorities { parts.append("trusted CA keys: \(after.authorities.count)") }
        let known = Set(before.revocations)
        return (parts + after.revocations.filter { !known.contains($0) }.map { "revoked \($0)" }).joined(separator: "; ")
    }

    private func node() throws(FileFailure) -> any CertificateService {
        guard let node = service as? any CertificateService else {
            throw FileFailure(.notSupported, operation: "read", object: "certificate", cause: "this node has none")
        }
        return node
    }
}
