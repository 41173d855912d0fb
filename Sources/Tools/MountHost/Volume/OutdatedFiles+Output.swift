import APISchema
import Console
import FUSEMount

// The same JSON fields are in a mount's reply, and in the output of `volume reload` and `volume status`.
extension OutdatedFiles {
    /// Nil if the reply has no such fields.
    init?(fieldsOf json: JSON) {
        guard let count = json["outdated_file_count"]?.uint64, let paths = try? json.strings("outdated_files") else { return nil }
        self.init(paths: paths, count: Int(clamping: count))
    }

    func writeFields(to writer: inout JSONWriter) {
        writer.field("outdated_files", strings: paths)
        writer.field("outdated_file_count", count)
    }

    func show() {
        guard count > 0 else { return }
        let subject = count == 1 ? "1 open file stays" : "\(count) open files stay"
        Terminal.line("\(subject) on an earlier version until reopened:")
        for path in paths { Terminal.line("  \(Terminal.escaped(path))") }
        if count > paths.count { Terminal.line("  and \(count - paths.count) more") }
    }
}
