import APIClient
import APISchema
import Foundation
import LocalCluster
import Primitives

/// Names what is unsafe in a real deployment (docs/guides/security.md). Of a local cluster, it checks only the audit logs, the CA and keys in use.
struct SecurityExamination {
    let cluster: ClusterNodes

    func findings() async -> [Finding] {
        let all = await NodeMetrics.collect(cluster)
        let everywhere = all.flatMap(audit) + trust(all) + keys(all) + all.flatMap(conversion)
        guard cluster.local == nil else { return everywhere }
        let found = everywhere + all.flatMap(listeners) + all.flatMap(bucket) + (await tokens())
        return found.isEmpty && !all.isEmpty ? [Finding(.good, "security", "no unsafe setting on \(all.count) nodes")] : found
    }

    private func listeners(_ metrics: NodeMetrics) -> [Finding] {
        let name = metrics.node.name
        func isPlain(_ listener: String) -> Bool { metrics.value("atoll_plain_listener{listener=\"\(listener)\"}") == 1 }
        var found: [Finding] = []
        if isPlain("http") {
            let remedy = "set listen.https, and set listen.http to off or listen.http_host to 127.0.0.1"
            found.append(Finding(.doubtful, "HTTP port of \(name)", "accepts tokens and content in clear text from other hosts; \(remedy)"))
        }
        if isPlain("s3") {
            found.append(Finding(.doubtful, "S3 port of \(name)", "accepts content in clear text from other hosts; set s3.tls to true"))
        }
        if metrics.value("atoll_nfs_open_export") == 1 {
            found.append(
                Finding(
                    .doubtful, "NFS export of \(name)",
                    "open to every host that reaches the port, without a token; "
                        + "set nfs.default_access to none, and list only trusted networks in nfs.rules"))
        }
        if isPlain("nfs") {
            found.append(Finding(.note, "NFS port of \(name)", "accepts clear text; to refuse that, set nfs.tls to required"))
        }
        return found
    }

    private func bucket(_ metrics: NodeMetrics) -> [Finding] {
        guard metrics.value("atoll_object_store_unencrypted_bytes") != nil else { return [] }
        let subject = "bucket of \(metrics.node.name)"
        var found: [Finding] = []
        if metrics.labelled("atoll_object_store_key_confirmed") == nil {
            found.append(Finding(.doubtful, subject, "not encrypted, so its provider can read file content; set object_store.key_file"))
        }
        if metrics.value("atoll_object_store_plain_http") == 1 {
            found.append(Finding(.doubtful, subject, "reached over plain HTTP; begin object_store.endpoint with https://"))
        }
        return found
    }

    private func conversion(_ metrics: NodeMetrics) -> [Finding] {
        guard metrics.labelled("atoll_object_store_key_confirmed") != nil,
            let bytes = metrics.value("atoll_object_store_unencrypted_bytes"), bytes > 0
        else { return [] }
        let text = "\(UInt64(bytes)) bytes are not encrypted yet; `atoll gc` converts every pack that has no corrupt chunk"
        return [Finding(.doubtful, "bucket of \(metrics.node.name)", text)]
    }

    /// A node can adopt the packs of another in its region only with that node's key.
    private func keys(_ all: [NodeMetrics]) -> [Finding] {
        var found: [Finding] = []
        for region in cluster.regions {
            let nodes = all.filter { $0.node.region == region && $0.value("atoll_object_store_failing") != nil }
            let keys = nodes.map { (node: $0.node.name, key: $0.labelled("atoll_object_store_key_confirmed")) }
            guard keys.contains(where: { $0.key != nil }) else { continue }
            let silent = cluster.nodes.filter { node in node.region == region && !all.contains { $0.node.id == node.id } }
            let (subject, unconfirmed) = ("bucket key of \(region)", keys.filter { $0.key?.value == 0 }.map(\.node) + silent.map(\.name))
            if Set(keys.map { $0.key?.label }).count > 1 {
                let list = keys.map { "\($0.node) has \($0.key?.label ?? "none")" }.joined(separator: ", ")
                found.append(Finding(.doubtful, subject, "\(list); give all nodes of the region the same object_store.key_file"))
            } else if !unconfirmed.isEmpty {
                let list = unconfirmed.joined(separator: ", ")
                found.append(Finding(.doubtful, subject, "not confirmed in the bucket by \(list); keep any previous key until it is"))
            } else if let key = keys.first?.key {
                found.append(
                    Finding(.good, subject, "key \(key.label) opens the packs of \(nodes.count) node\(nodes.count == 1 ? "" : "s")"))
            }
        }
        return found
    }

    private func audit(_ metrics: NodeMetrics) -> [Finding] {
        let subject = "audit log of \(metrics.node.name)"
        if metrics.value("atoll_audit_failing") == 1 {
            return [Finding(.wrong, subject, "cannot be written; the node's log has the cause, and the events")]
        }
        guard let lost = metrics.value("atoll_audit_lost_lines_total"), lost > 0 else { return [] }
        return [Finding(.doubtful, subject, "lacks \(UInt64(lost)) events since the node started; the node's log has them")]
    }

    private func trust(_ all: [NodeMetrics]) -> [Finding] {
        let unusable = all.filter { $0.value("atoll_certificate_reload_failing") == 1 }.map {
            Finding(
                .doubtful, "tls_dir of \($0.node.name)", "the node cannot use these files; see its log, and correct them before a restart")
        }
        guard Set(all.compactMap { $0.labelled("atoll_certificate_trust_info")?.label }).count > 1 else { return unusable }
        return unusable + [
            Finding(.doubtful, "ca.pem", "the nodes differ in their CA keys or revocations; run `atoll ca renew AUTHORITY --all`")
        ]
    }

    private func tokens() async -> [Finding] {
        let asked = cluster.nodes.filter { $0.name == cluster.seen?.by }
        guard let tokens = await cluster.ask(asked, within: .seconds(10), { try await $0.tokens() }).first?.answer else {
            return [Finding(.note, "tokens", "not checked: that needs an admin token")]
        }
        let names = tokens.filter { $0.expires == nil && $0.revoked == nil }.map { $0.about.isEmpty ? "id \($0.id)" : $0.about }
        guard !names.isEmpty else { return [] }
        let list = names.prefix(10).joined(separator: ", ") + (names.count > 10 ? " and \(names.count - 10) more" : "")
        return [Finding(.doubtful, "tokens", "these never expire: \(list); replace each with `atoll token create --expires`")]
    }
}
