import APISchema
import ArgumentParser
import Console
import Diagnostics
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

    func run() async throws {
        let (directory, result, done) = try StorageChecks.log(directory, repair: repair)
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
        guard result.isSound else { throw StorageChecks.logFailure(directory, result, afterRepair: repair) }
    }

    private func show(_ result: LogCheckResult, _ done: [String]) {
        for text in done { Terminal.line(Terminal.escaped(text)) }
        Terminal.line(
            "\(result.segments) segments, \(result.batches) batches, \(result.entries) entries of \(result.groups.count) groups.")
        if result.hasTornTail { Terminal.line("The tail is torn, as after a crash; the next start or --repair truncates it.") }
        for finding in result.findings { Terminal.line(Terminal.escaped("\(finding)")) }
        Terminal.line(result.isSound ? done.isEmpty ? "No damage found." : "Repaired." : "Damaged.")
    }
}
