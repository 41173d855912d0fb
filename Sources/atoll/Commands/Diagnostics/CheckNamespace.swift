import APISchema
import ArgumentParser
import Console
import Diagnostics
import Namespace
import NodeCore
import NodeRuntime
import Primitives

/// `atoll check namespace`: the file systems of nodes that do not run, rebuilt from their disks as a start
/// does, held against their own rules and against the chunks that lie there.
struct CheckNamespace: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "namespace", abstract: "Reconstruct the file systems of stopped nodes and verify their trees, versions and content.",
        discussion: """
            Reads every chunk. A chunk stored on another node is "absent", which is not an error. A missing chunk that this node should \
            store is "lost"; the node fetches it from other nodes once it runs. Changes nothing without --repair, which restores Raft \
            groups with a corrupt snapshot from a running node.
            """)
    @Argument(help: "Node directory (atoll-data/nodes/NAME), its data directory, or a cluster directory to check all its nodes.")
    var directory: String
    @Flag(help: "Restore Raft groups with a corrupt snapshot from the other nodes, which must be running.") var repair = false
    @OptionGroup var confirm: ConfirmOptions
    @OptionGroup var cluster: EndpointOptions
    @OptionGroup var output: OutputOptions

    func run() async throws {
        let targets = try NamespaceFindings.targets(in: directory)
        var repaired: [String] = []
        if repair {
            for (name, path) in targets { repaired += try await SnapshotRepair.run(name, path, from: cluster, isConfirmed: confirm.yes) }
        }
        let findings = try NamespaceFindings(checking: targets)
        if output.json {
            Show.json { writer in
                writer.object {
                    $0.field("nodes", findings.nodes)
                    $0.field("filesystems", findings.rows)
                    $0.field("findings", strings: findings.wrong)
                    $0.field("repaired", strings: repaired)
                }
            }
        } else {
            for text in repaired { Terminal.line(Terminal.escaped(text)) }
            show(findings)
        }
        guard findings.wrong.isEmpty else {
            throw CommandFailure(
                NamespaceFindings.operation, directory, "\(findings.wrong.count) findings",
                hint: "lost chunks are restored from other nodes when the node runs; if a tree is corrupt, keep all data directories")
        }
    }

    private func show(_ findings: NamespaceFindings) {
        var table = Table(
            "Node", "Kind", "Name", "Id", ">Applied", ">Files", ">Directories", ">Versions", ">Chunks", ">Absent", ">Lost", ">Faults")
        for row in findings.rows {
            table.add(
                row.node, row.group.machine.filesystem?.kind.word ?? "-", row.name, row.id, "\(row.group.applied)",
                "\(row.check.statistics.files)", "\(row.check.statistics.directories)", "\(row.check.versions)", "\(row.check.chunks)",
                "\(row.check.absentHere)", "\(row.check.lost)", "\(row.check.faults.count)")
        }
        table.show()
        for text in findings.wrong.prefix(1_000) { Terminal.line(Terminal.escaped(text)) }
        Terminal.line(findings.wrong.isEmpty ? "No damage found." : "Damaged.")
    }
}
