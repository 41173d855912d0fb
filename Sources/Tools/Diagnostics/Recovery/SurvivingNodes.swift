import APIClient
import APISchema
import Console
import FileAPI
import LocalCluster
import NodeCore
import Primitives

/// The nodes that remain without the lost ones. Every request goes to all of them, and fails unless all answer.
struct SurvivingNodes: Sendable {
    static let operation = "node recover"

    let cluster: ClusterNodes
    let nodes: [ClusterFile.Node]
    /// The named nodes, and those that were removed earlier.
    let lost: [NodeID]
    private let catalog: [NodeID: CatalogNodeReport]

    /// Fails if a named node is running, or another one does not answer.
    init(_ cluster: ClusterNodes, without names: [String]) async throws {
        let views = try await cluster.ask(for: Self.operation) { client in
            (nodes: try await client.nodes(), members: try await client.members())
        }
        guard !views.isEmpty else {
            throw CommandFailure(Self.operation, "", "no node answers", hint: "start the nodes that have their data")
        }
        // The survivors' catalogs may differ in age.
        let catalog = Dictionary(views.flatMap(\.answer.nodes).map { ($0.id, $0) }) { first, other in
            other.state == "removed" ? other : first
        }
        let members = views.flatMap(\.answer.members)
        let known = Set(catalog.keys).union(members.map(\.id))
        let named = try names.map { (name: String) throws -> NodeID in
            let called = catalog.values.filter { $0.name == name }
            let numbered = known.first { name == "\($0.rawValue)" || name == "\($0)" }
            guard let id = called.first(where: { $0.state != "removed" })?.id ?? called.first?.id ?? numbered else {
                throw CommandFailure(Self.operation, name, "there is no such node", hint: "see `atoll node list`")
            }
            return id
        }
        let lost = Set(named).union(catalog.values.filter { $0.state == "removed" }.map(\.id))
        (self.cluster, self.catalog, self.lost) = (cluster, catalog, lost.sorted())
        nodes = views.map(\.node).filter { !lost.contains(NodeID($0.id)) }
        for id in named where views.contains(where: { $0.node.id == id.rawValue }) {
            throw CommandFailure(Self.operation, name(id), "it is running", hint: "name only nodes whose data is gone for good")
        }
        for id in named where members.contains(where: { $0.id == id && ["alive", "suspect"].contains($0.status) }) {
            throw CommandFailure(
                Self.operation, name(id), "the other nodes do not consider it dead", hint: "make sure that it is stopped, and wait a minute"
            )
        }
        let silent = known.subtracting(lost).subtracting(nodes.map { NodeID($0.id) }).sorted()
        guard silent.isEmpty else { throw unanswered(silent.map(name), hint: "start it, or name it too if its data is gone for good") }
    }

    func name(_ node: NodeID) -> String { catalog[node]?.name ?? node.description }

    /// The lost nodes that the catalog has yet to remove.
    var unremoved: [NodeID] { lost.filter { catalog[$0].map { $0.state != "removed" } ?? false } }

    func ask<Answer: Sendable>(
        _ some: [ClusterFile.Node]? = nil, _ question: @Sendable @escaping (APIClient) async throws -> Answer
    ) async throws -> [Answer] {
        let asked = await cluster.ask(some ?? nodes, within: .seconds(30)) { client async throws -> Result<Answer, FileFailure> in
            do { return .success(try await question(client)) } catch let failure as FileFailure { return .failure(failure) }
        }
        let silent = (some ?? nodes).filter { node in !asked.contains { $0.node.id == node.id } }
        guard silent.isEmpty else { throw unanswered(silent.map(\.name), hint: "start it, then run the same command again") }
        return try asked.map { node, answer in
            do throws(FileFailure) { return try answer.get() } catch {
                throw CommandFailure(Self.operation, node.name, error.cause, hint: error.hint)
            }
        }
    }

    @discardableResult
    func perform(_ step: RecoveryStep, on node: NodeID? = nil) async throws -> [RecoveryReport] {
        try await ask(nodes.filter { node == nil || $0.id == node?.rawValue }) {
            try RecoveryReport(xdr: try await $0.recover(step.xdrBytes))
        }
    }

    private func unanswered(_ names: [String], hint: String) -> CommandFailure {
        CommandFailure(Self.operation, names.joined(separator: ", "), "it does not answer, and may hold the newest data", hint: hint)
    }
}
