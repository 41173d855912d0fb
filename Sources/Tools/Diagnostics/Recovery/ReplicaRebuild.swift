import APIClient
import APISchema
import Console
import FileAPI
package import LocalCluster
import Primitives

/// `atoll node rebuild`: replaces a node's diverged replicas with copies of the others.
package struct ReplicaRebuild {
    private static let operation = "node rebuild"
    /// The command gives up when no replica has advanced for this long. The node continues.
    private static let stallLimit = Duration.seconds(120)

    private let cluster: ClusterNodes
    private let node: ClusterFile.Node

    package init(_ cluster: ClusterNodes, node name: String) throws {
        let matches = cluster.nodes.filter { [$0.name, "\($0.id)", NodeID($0.id).description].contains(name) }
        guard let node = matches.last else {
            throw CommandFailure(Self.operation, name, "there is no such node", hint: "see `atoll node list`")
        }
        (self.cluster, self.node) = (cluster, node)
    }

    package func run(isConfirmed: Bool) async throws {
        let reports = try await cluster.ask(for: Self.operation) { try await $0.status() }
        guard let own = reports.first(where: { $0.node.id == node.id })?.answer else {
            throw failure("it does not answer", hint: "start it")
        }
        var diverged = own.groups.filter(\.hasDiverged)
        guard !diverged.isEmpty else { return Terminal.line("No replica on \(node.name) has diverged.") }
        // The other replicas depend on the catalog's.
        if let catalog = diverged.first(where: { $0.id == .catalog }) { diverged = [catalog] }
        let others = reports.filter { $0.node.id != node.id }
        let comparison = await ReplicaComparison(cluster, nodes: others.map(\.node))
        var targets: [GroupID: UInt64] = [:]
        for replica in diverged {
            let name = Terminal.escaped(HaltedReplicas.subject(of: replica))
            let sources = others.flatMap(\.answer.groups).filter { $0.id == replica.id && $0.halted == nil }
            guard let applied = sources.map(\.appliedIndex).max(), applied > 0 else {
                throw failure("no other node has a running replica of \(name)", hint: "start the other nodes, and see `atoll doctor`")
            }
            // The halted replica may be the right one, and a copy of the leader's would then complete a wrong majority.
            guard !comparison.undecided.contains(replica.id) else {
                throw failure("the other replicas of \(name) differ from each other too", hint: ReplicaComparison.undecidedAdvice)
            }
            targets[replica.id] = applied
            Terminal.line("Delete the replica of \(name) on \(node.name), and copy it from the other replicas.")
        }
        Terminal.line("Changes that only this node holds are lost. To keep them, stop the node and copy its data directory first.")
        try await Terminal.confirm("Rebuild?", yes: isConfirmed, operation: Self.operation, object: node.name) { true }
        for replica in diverged { try await ask { try await $0.rebuildReplica(of: replica.id) } }
        guard targets[.catalog] == nil else {
            return Terminal.line("Restart \(node.name) to copy the catalog. Then run this command again for its other replicas.")
        }
        try await awaitCopies(targets)
        Terminal.line("Rebuilt \(targets.count) \(targets.count == 1 ? "replica" : "replicas") on \(node.name).")
    }

    /// A replica that the node no longer needs is simply gone.
    private func awaitCopies(_ targets: [GroupID: UInt64]) async throws {
        var (least, deadline) = (UInt64.max, ContinuousClock.now + Self.stallLimit)
        while true {
            let groups = try await ask { try await $0.status().groups }
            let missing = groups.reduce(UInt64(0)) { $0 + max(targets[$1.id] ?? 0, $1.appliedIndex) - $1.appliedIndex }
            guard missing > 0 else { return }
            if missing < least { (least, deadline) = (missing, .now + Self.stallLimit) }
            guard ContinuousClock.now < deadline else {
                throw failure(
                    "the new replicas still lack \(missing) log entries",
                    hint: "the copy continues; see `atoll doctor`, and `atoll node recover` if a group stays without a leader")
            }
            try await Task.sleep(for: .milliseconds(250))
        }
    }

    private func ask<Answer: Sendable>(_ question: @Sendable @escaping (APIClient) async throws -> Answer) async throws -> Answer {
        let answers = await cluster.ask([node], within: .seconds(30)) { client async throws -> Result<Answer, FileFailure> in
            do { return .success(try await question(client)) } catch let failure as FileFailure { return .failure(failure) }
        }
        guard let answer = answers.first?.answer else { throw failure("it does not answer", hint: "start it, and see `atoll doctor`") }
        do throws(FileFailure) { return try answer.get() } catch { throw failure(error.cause, hint: error.hint) }
    }

    private func failure(_ cause: String, hint: String) -> CommandFailure { CommandFailure(Self.operation, node.name, cause, hint: hint) }
}
