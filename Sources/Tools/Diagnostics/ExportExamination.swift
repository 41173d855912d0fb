import APIClient
import LocalCluster

/// Warns about NFS servers that serve every host without authentication.
struct ExportExamination {
    let cluster: ClusterNodes

    func findings() async -> [Finding] {
        guard cluster.local == nil else { return [] }
        let answers = await cluster.ask(within: .seconds(10)) { client in
            try await client.metrics().split(separator: "\n").contains("atoll_nfs_open_export 1")
        }
        return answers.filter { $0.answer }.map {
            Finding(
                .doubtful, "NFS export of \($0.node.name)",
                "open to every host that reaches the port, without a token; "
                    + "set nfs.default_access to none, and list only trusted networks in nfs.rules")
        }
    }
}
