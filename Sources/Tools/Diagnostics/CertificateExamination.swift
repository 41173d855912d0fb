import APISchema
import Foundation
import LocalCluster
import Primitives
import Transport

/// Checks the expiry of the certificates that the nodes use, and of the files of a local cluster's stopped nodes.
struct CertificateExamination {
    let cluster: ClusterNodes

    func findings(_ asked: ClusterNodes.Asked<NodeReport>) -> [Finding] {
        var found = asked.untrusted.map { Finding(.wrong, "certificate of \($0.node.name)", $0.reason) }
        var known: [String: CertificateExpiry] = [:]
        if let local = cluster.local {
            for node in local.file.nodes {
                do {
                    let files = CertificateFiles(directory: local.directory.tls(node.name), dataDirectory: local.directory.data(node.name))
                    let identity = try TLSIdentity.load(from: files)
                    known[node.name] = CertificateExpiry(node: identity.expires, authority: identity.authorityExpires)
                } catch {
                    found.append(Finding(.wrong, "certificate of \(node.name)", "cannot load the certificate: \(error)"))
                }
            }
        }
        for (node, report) in asked.answers { known[node.name] = report.certificateExpiry ?? known[node.name] }
        let now = WallTime(nanoseconds: Int64(Date().timeIntervalSince1970) * 1_000_000_000)
        for (node, expiry) in known.sorted(by: { $0.key < $1.key }) {
            found += expiry.warnings(at: now).map {
                Finding($0.isExpired ? .wrong : .doubtful, "\($0.subject) of \(node)", "\($0.event); renew it \($0.remedy)")
            }
        }
        guard found.isEmpty, let first = known.values.map(\.earliest).min() else { return found }
        return [Finding(.good, "certificates", "the first expires at \(first.rfc3339)")]
    }
}
