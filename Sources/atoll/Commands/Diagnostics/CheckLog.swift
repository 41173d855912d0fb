import APISchema
import ArgumentParser
import Foundation
import Storage

/// `atoll check log`: the write-ahead log of a node that does not run.
struct CheckLog: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "log", abstract: "Verify the write-ahead log as at startup; --repair fixes damage that is safe to fix.",
        discussion: """
            --repair truncates a torn tail, removes incomplete segments, and rewrites a segment header that can be derived from its \
            batches. A corrupt batch before the tail is left unchanged, because it may hold this node's votes or acknowledgements. In \
            that case, replace the node.
            """)
    @Argument(help: "Node directory (atoll-data/nodes/NAME), its data directory, or its log (…/data/log).") var directory: String
    @Flag(help: "Fix damage that is safe to fix.") var repair = false
    @OptionGroup var output: OutputOptions

    private static let operation = "check log"

    func run() async throws {
        let directory = try CheckedDirectory.find(directory, part: "log", Self.operation) { path in
            ((try? LocalFiles.names(path, Self.operation)) ?? []).contains { $0.hasSuffix(".wal") }
        }
        var done: [String] = []
        let result: LogCheckResult
        do {
            if repair {
                (done, result) = try LogCheck.repair(
                    directory, identity: try DataDirectory.readIdentity((directory as NSString).deletingLastPathComponent))
            } else {
                result = try LogCheck.run(directory)
            }
        } catch {
            throw CommandFailure(Self.operation, directory, "\(error)")
        }
        if output.json {
            Show.json { writer in
                writer.object {
                    $0.field("segments", result.segments)
                    $0.field("batches", result.batches)
                    $0.field("entries", result.entries)
                    $0.field("groups", result.groups.count)
                    $0.field("torn_tail", result.hasTornTail)
                    $0.field("findings", strings: result.findings.map { "\($0)" })
                    $0.field("repaired", strings: done)
                }
            }
        } else {
            show(result, done)
        }
        guard result.isSound else { throw refusal(directory, result) }
    }

    private func show(_ result: LogCheckResult, _ done: [String]) {
        for text in done { Terminal.line(Terminal.escaped(text)) }
        Terminal.line(
            "\(result.segments) segments, \(result.batches) batches, \(result.entries) entries of \(result.groups.count) groups.")
        if result.hasTornTail { Terminal.line("The tail is torn, as after a crash; the next start or --repair truncates it.") }
        for finding in result.findings { Terminal.line(Terminal.escaped("\(finding)")) }
        Terminal.line(result.isSound ? done.isEmpty ? "No damage found." : "Repaired." : "Damaged.")
    }

    /// What is destroyed is not dropped: the node may have promised it.
    private func refusal(_ directory: String, _ result: LogCheckResult) -> CommandFailure {
        guard repair else {
            return CommandFailure(
                Self.operation, directory, "\(result.findings.count) findings",
                hint: "run with --repair to fix the damage or get recovery instructions")
        }
        let finding = result.findings.first.map { "\($0)" } ?? ""
        var hint = """
            the log was left unchanged because it may hold this node's votes and acknowledgements; \
            while the other nodes are running, \
            run `atoll node remove NODE --force`, then join a node with a new id, which replicates from the others
            """
        if let cluster = ClusterDirectory(around: directory), let file = try? ClusterFile.read(cluster, Self.operation),
            let node = file.nodes.first(where: { directory.contains("/nodes/\($0.name)/") })
        {
            let number = file.regions.map { region in file.nodes.count { $0.region == region } }.max() ?? 1
            hint = """
                the log was left unchanged because it may hold this node's votes and acknowledgements; \
                while the other nodes are running, \
                run `atoll node remove \(node.name) --force`, then `atoll up --regions \(file.regions.joined(separator: ",")) \
                --nodes-per-region \(number)` to add a replacement node, which replicates from the others
                """
        }
        return CommandFailure(Self.operation, directory, "the log cannot be repaired: \(finding)", hint: hint)
    }
}
