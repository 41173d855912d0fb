import APIClient
import APISchema
import FileAPI
import LocalCluster
import Primitives

/// Has every node compare the replicas of the groups that it leads. One that differs halts, which a later status shows.
struct ReplicaComparison {
    static let undecidedAdvice = "start any missing node, or else stop the node whose data should be discarded"

    /// The groups whose running replicas differ, without a majority for either state.
    private(set) var undecided: Set<GroupID> = []
    private var unchecked: Set<GroupID> = []
    /// The nodes that have compared their groups.
    private var checked: Set<UInt64> = []
    private var refusal: String?

    init(_ cluster: ClusterNodes, nodes: [ClusterFile.Node]) async {
        let answers = await cluster.ask(nodes, within: .seconds(8)) { client async -> Result<ReplicaCheckReport, FileFailure> in
            do throws(FileFailure) { return .success(try await client.checkReplicas()) } catch { return .failure(error) }
        }
        for (node, answer) in answers {
            switch answer {
            case .success(let report):
                checked.insert(node.id)
                unchecked.formUnion(report.unchecked)
                undecided.formUnion(report.undecided)
            case .failure(let failure): refusal = failure.cause
            }
        }
    }

    /// Nil if all replicas of all groups were compared.
    func finding(_ rows: [StatusRows.Row]) -> Finding? {
        if let group = rows.flatMap(\.groups).first(where: { undecided.contains($0.id) }) {
            return Finding(
                .wrong, HaltedReplicas.subject(of: group), "its running replicas differ, with no majority; \(Self.undecidedAdvice)")
        }
        let skipped = rows.filter { !checked.contains($0.node.id) }.flatMap(\.groups).filter { $0.role == "leader" }.map(\.id)
        let count = unchecked.union(skipped).count
        guard count > 0 else { return nil }
        let cause = refusal ?? "some replicas are down, halted or behind"
        return Finding(.note, "replicas", "not all compared in \(count) Raft \(count == 1 ? "group" : "groups"): \(cause)")
    }
}
