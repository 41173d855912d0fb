import ArgumentParser
import Console
import Diagnostics

/// `atoll inspect`: what is in a file of a data directory.
struct Inspect: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "inspect",
        abstract: "Show the records in a log segment, pack, Raft snapshot or page segment.",
        discussion: "Read-only; safe to use on the files of a running node.")
    @Argument(help: "A .wal, .pack, .snap, .seed or .pages file.") var file: String
    @OptionGroup var output: OutputOptions

    func run() async throws {
        var rows: [InspectedRow] = []
        let isSound = try InspectedRow.read(file) { row in
            if output.json { rows.append(row) } else { Terminal.line(Self.line(row)) }
        }
        if output.json { Show.json("pieces", rows) }
        guard isSound else { throw CommandFailure("inspect", file, "the file is damaged", hint: "see `atoll check`") }
    }

    private static func line(_ row: InspectedRow) -> String {
        ([String(row.offset), row.what] + row.details).map(Terminal.escaped).joined(separator: "\t")
    }
}
