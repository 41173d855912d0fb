import APISchema
import ArgumentParser
import Console
import Diagnostics
import Primitives
import Storage

/// `atoll check …`: verifies what is on disk, of a node that does not run, and how mounts behave.
struct Check: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "check",
        abstract: "Verify a stopped node's data, find unreachable content, or test mount behavior.",
        subcommands: [CheckStore.self, CheckLog.self, CheckNamespace.self, CheckContent.self, CheckMount.self, HistoryProcessVerb.self])
}

struct CheckStore: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "store", abstract: "Verify the hash of every chunk; --repair rebuilds the index and truncates torn tails.",
        discussion: "Exits with 1 if it finds damage. With --repair, exits with 1 if damage remains that must be repaired from other nodes."
    )
    @Argument(help: "Node directory (atoll-data/nodes/NAME), its data directory, or its chunk store (…/data/chunks).") var directory: String
    @Flag(help: "Rebuild the index from the intact chunks.") var repair = false
    @OptionGroup var output: OutputOptions
    func run() async throws {
        let (directory, result) = try StorageChecks.store(directory, repair: repair)
        let isWhole = result.isSound && result.lostChunks.isEmpty
        show(result, isWhole: isWhole)
        guard !isWhole else { return }
        let lost = result.lostChunks.isEmpty ? "" : ", \(result.lostChunks.count) lost chunks"
        throw CommandFailure(
            "check store", directory,
            "\(result.findings.count) \(result.findings.count == 1 ? "finding" : "findings")\(lost)\(repair ? " that cannot be repaired locally" : "")",
            hint: repair
                ? "lost chunks are restored from other nodes when the node runs; a damaged pack is reported until the node has compacted it"
                : "--repair rebuilds the index; lost chunks are restored from other nodes"
        )
    }

    private func show(_ result: StoreCheckResult, isWhole: Bool) {
        if output.json {
            Show.json { writer in
                writer.object {
                    $0.field("packs", result.packs)
                    $0.field("uploaded_packs", result.uploadedPacks)
                    $0.field("frames", result.frames)
                    $0.field("bytes", result.bytes)
                    $0.field("indexed_chunks", result.indexedChunks)
                    $0.field("unindexed_chunks", result.unindexedChunks)
                    $0.field("findings", strings: result.findings.map { "\($0)" })
                    $0.field("lost_chunks", strings: result.lostChunks.map(\.hex))
                    $0.field("repaired", result.wasRepaired)
                    $0.field("cut_bytes", result.cutBytes)
                }
            }
        } else {
            Terminal.line(
                "\(result.packs) packs, \(result.frames) valid frames, \(Show.bytes(result.bytes)), \(result.indexedChunks) chunks indexed."
            )
            if result.uploadedPacks > 0 { Terminal.line("\(result.uploadedPacks) more packs are in a bucket; their content was not read.") }
            for finding in result.findings { Terminal.line(Terminal.escaped("\(finding)")) }
            for chunk in result.lostChunks { Terminal.line("lost: \(chunk.hex)") }
            if result.wasRepaired {
                let cut = result.cutBytes > 0 ? ", \(result.cutBytes) bytes of an incomplete append were truncated" : ""
                Terminal.line("The index was rebuilt from the intact chunks\(cut).")
            }
            Terminal.line(isWhole ? result.wasRepaired ? "Repaired." : "No damage found." : "Damaged.")
        }
    }
}
