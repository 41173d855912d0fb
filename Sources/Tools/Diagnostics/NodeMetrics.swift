import APIClient
import LocalCluster

/// The lines of a node's `/metrics`.
struct NodeMetrics: Sendable {
    let node: ClusterFile.Node
    let lines: [String]

    /// The metrics of the nodes that answer.
    static func collect(_ cluster: ClusterNodes) async -> [NodeMetrics] {
        let answers = await cluster.ask(within: .seconds(10)) { try await $0.metrics().split(separator: "\n").map(String.init) }
        return answers.map { NodeMetrics(node: $0.node, lines: $0.answer) }
    }

    func value(_ series: String) -> Double? {
        lines.first { $0.hasPrefix(series + " ") }.flatMap { Double($0.dropFirst(series.count + 1)) }
    }

    /// The value of the metric's only label, and its own.
    func labelled(_ name: String) -> (label: String, value: Double?)? {
        guard let fields = lines.first(where: { $0.hasPrefix(name + "{") })?.split(separator: "\""), fields.count == 3 else {
            return nil
        }
        return (String(fields[1]), Double(fields[2].dropFirst(2)))
    }
}
