import APIClient
import APISchema
import Consensus
import Console
import FileAPI
package import LocalCluster
import NodeCore
import Primitives

/// `atoll node recover`: removes lost nodes, and rebuilds each group that has no majority without them. Running it again resumes it.
///
/// Each rebuild is planned from fresh reports, and the command keeps no state. Nodes that were removed earlier always count as lost.
package struct MajorityRecovery {
    private let operation = SurvivingNodes.operation
    private let names: [String]
    private let survivors: SurvivingNodes
    private var filesystems: [GroupID: FilesystemReport]

    package init(_ cluster: ClusterNodes, without names: [String]) async throws {
        self.names = names
        survivors = try await SurvivingNodes(cluster, without: names)
        filesystems = try await Self.filesystems(survivors)
    }

    private static func filesystems(_ survivors: SurvivingNodes) async throws -> [GroupID: FilesystemReport] {
        let lists = try await survivors.ask { try await $0.filesystems() }
        return Dictionary(lists.joined().map { ($0.group, $0) }) { first, _ in first }
    }

    /// Prints what would be done, and asks for confirmation unless `isConfirmed`.
    package mutating func run(isConfirmed: Bool, isDryRun: Bool) async throws {
        let preview = try await plan()
        describe(preview)
        await describeContent(of: preview)
        guard !preview.items.isEmpty || !survivors.unremoved.isEmpty else { return try finish(preview, "There is nothing to rebuild.") }
        if isDryRun { return Terminal.line("Nothing was changed.") }
        try await Terminal.confirm("Recover? This cannot be undone.", yes: isConfirmed, operation: operation, object: "cluster") {
            let (current, known) = (try await plan(), try await Self.filesystems(survivors))
            return Set(current.items.map(\.group)) == Set(preview.items.map(\.group)) && Set(known.keys) == Set(filesystems.keys)
        }
        // A node can return during the prompt or the check of the content.
        _ = try await SurvivingNodes(survivors.cluster, without: names)

        try await survivors.perform(.fence(survivors.lost))
        // The catalog comes first: it starts the other replicas, and removes the nodes.
        var rebuilt = try await rebuild { $0 == .catalog }
        try await removeLostNodes()
        filesystems = try await Self.filesystems(survivors)
        for item in try await plan().items where !preview.items.contains(where: { $0.group == item.group }) { describe(item) }
        rebuilt += try await rebuild { $0 != .catalog }
        try await wait("the rebuilt groups to commit") { [rebuilt] in
            // A commit waits for the regions of the plan that its node knows.
            let planned = try await survivors.ask { try await $0.filesystems() }.joined().filter { rebuilt.contains($0.group) }
            guard !planned.contains(where: { ($0.voters + $0.learners).contains(where: survivors.lost.contains) }) else { return false }
            return try await survivors.ask { try await $0.status().outages }.joined().allSatisfy {
                $0.state == .moving || !rebuilt.contains($0.group)
            }
        }
        let next = " Add nodes to restore redundancy, and run `atoll doctor`."
        try finish(try await plan(), "Rebuilt \(rebuilt.count) Raft \(rebuilt.count == 1 ? "group" : "groups").\(next)")
    }

    private func plan() async throws -> RecoveryPlan { RecoveryPlan(try await survivors.perform(.inspect)) }

    private func subject(_ group: GroupID) -> String {
        guard group != .catalog else { return "the catalog" }
        return filesystems[group].map { Terminal.escaped("\($0.id.kind.noun) '\($0.environment)/\($0.label)'") } ?? "group \(group)"
    }

    private func describe(_ plan: RecoveryPlan) {
        let removed = survivors.unremoved.map(survivors.name)
        if !removed.isEmpty { Terminal.line("Remove for good: \(removed.joined(separator: ", ")).") }
        for item in plan.items { describe(item) }
        if plan.items.contains(where: { $0.group == .catalog }) {
            Terminal.line("File systems and tokens that were created later are then gone, and those deleted or revoked later are back.")
            Terminal.line("File systems that the survivors learn of only from the rebuilt catalog are listed when they are rebuilt.")
        }
        if !plan.items.isEmpty {
            Terminal.line("Reading a file whose content was stored only on the lost nodes fails with an I/O error.")
            Terminal.line("Afterwards, `atoll check content --all-environments` lists such files. Upload or restore them again.")
        }
        for group in filesystems.keys.sorted() where !plan.surviving.contains(group) {
            Terminal.line("No replica of \(subject(group)) survives. Delete it, and restore it from a backup.")
        }
    }

    /// A group that needs no rebuild can lose content too.
    private func describeContent(of plan: RecoveryPlan) async {
        let lost = survivors.unremoved.map(survivors.name)
        guard !lost.isEmpty else { return }
        let surveyed = filesystems.keys.sorted().filter(plan.surviving.contains).compactMap { filesystems[$0] }
        let answers = await survivors.cluster.ask(Array(survivors.nodes.prefix(1)), within: .seconds(150)) {
            try await ContentChecks.run(surveyed, $0, within: .seconds(120))
        }
        guard let outcomes = answers.first?.answer else { return Terminal.line("The content of the file systems could not be checked.") }
        for (filesystem, outcome) in outcomes {
            switch outcome {
            case .success(let health) where lost.contains(where: health.dependsOn):
                Terminal.line(
                    "Unless a bucket holds it, content of \(subject(filesystem.group)) is lost: it has \(Terminal.escaped(health.condition))."
                )
            case .failure(let failure):
                Terminal.line("The content of \(subject(filesystem.group)) could not be checked: \(Terminal.escaped(failure.cause)).")
            default: break
            }
        }
    }

    private func describe(_ item: RecoveryPlan.Item) {
        let known = item.lastChange.map { "Its last change there is from \($0.rfc3339); later ones" } ?? "Its latest changes"
        Terminal.line("Rebuild \(subject(item.group)) from \(survivors.name(item.order.source)). \(known) may be missing.")
    }

    private func finish(_ plan: RecoveryPlan, _ summary: String) throws {
        Terminal.line(summary)
        guard let (group, node) = plan.blocked.first else { return }
        throw blocked(group, node)
    }

    private func blocked(_ group: GroupID, _ node: NodeID) -> CommandFailure {
        CommandFailure(
            operation, subject(group), "its replica on \(survivors.name(node)) is not running, and may hold the newest data",
            hint: "see `atoll doctor`, then run the same command again")
    }

    /// Returns the groups that it has rebuilt.
    private func rebuild(where isChosen: (GroupID) -> Bool) async throws -> [GroupID] {
        var rebuilt: Set<GroupID> = []
        try await wait("the surviving replicas to stop changing") {
            let plan = try await plan()
            if let (group, node) = plan.blocked.first(where: { $0.group == .catalog }) { throw blocked(group, node) }
            let items = plan.items.filter { isChosen($0.group) }
            for item in items { try await survivors.perform(.rebuild(item.group, item.order), on: item.order.source) }
            rebuilt.formUnion(items.map(\.group))
            return items.isEmpty
        }
        return rebuilt.sorted()
    }

    private func removeLostNodes() async throws {
        let lost = survivors.lost
        var removed: [CatalogNodeReport] = []
        try await wait("the catalog to remove the nodes") {
            removed = try await survivors.ask { try await $0.nodes() }.joined().filter { lost.contains($0.id) }
            let remaining = Set(removed.filter { $0.state != "removed" }.map(\.id)).sorted()
            _ = await survivors.cluster.ask(Array(survivors.nodes.prefix(1)), within: .seconds(20)) { client in
                for node in remaining { _ = try? await client.removeNode("\(node.rawValue)", force: true) }
            }
            return remaining.isEmpty
        }
        guard let directory = survivors.cluster.local?.directory else { return }
        for node in lost { if let report = removed.first(where: { $0.id == node }) { try await NodeRetirement.forget(report, directory) } }
    }

    private func wait(_ what: String, until isDone: () async throws -> Bool) async throws {
        let deadline = ContinuousClock.now + .seconds(120)
        while try await !isDone() {
            guard ContinuousClock.now < deadline else {
                throw CommandFailure(
                    operation, "", "timed out waiting for \(what)", hint: "see `atoll doctor`, then run the same command again")
            }
            try await Task.sleep(for: .milliseconds(250))
        }
    }
}
