import APIClient
import APISchema
import LocalCluster

/// Reports acknowledged NFS writes that a node cannot publish.
struct WorkingCopyExamination {
    let cluster: ClusterNodes

    func findings() async -> [Finding] {
        let answers = await cluster.ask(within: .seconds(10)) { client in WorkingCopyMetric.all(in: try await client.metrics()) }
        return answers.flatMap { answer in
            answer.answer.filter(\.isStalled).map {
                Finding(
                    .wrong, "NFS changes on \(answer.node.name)",
                    "changes to volume \($0.volume) cannot be saved or published; the node's log has the cause")
            }
        }
    }
}
