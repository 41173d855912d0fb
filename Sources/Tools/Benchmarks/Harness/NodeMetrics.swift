import APIClient

/// The metrics of a node that have no labels, by name.
struct NodeMetrics: Sendable {
    let text: String

    static func read(_ client: APIClient) async throws -> NodeMetrics { NodeMetrics(text: try await client.metrics()) }

    /// 0 where the node does not know it.
    subscript(_ name: String) -> Double {
        let line = text.split(separator: "\n").first { $0.hasPrefix(name + " ") }
        return line.flatMap { $0.split(separator: " ").last }.flatMap { Double($0) } ?? 0
    }
}
