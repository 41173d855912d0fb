import Workloads

// The findings for a terminal, in Markdown and in HTML. Paths and the names of recordings are users' text.
extension MigrationReport {
    fileprivate static let title = "What would differ on a volume"
    private static let inconclusive = "Inconclusive: the recordings may hide findings."

    /// The warnings, after the statement that an absence of findings means nothing.
    fileprivate var cautions: [String] { (result == .inconclusive ? [Self.inconclusive] : []) + warnings.map { "Warning: \($0)" } }

    /// For a terminal, without a final line break.
    package var text: String {
        func wrapped(_ text: String, indent: Int = 0) -> [String] {
            PlainText.wrapped(text, to: TerminalReport.width - indent).map { String(repeating: " ", count: indent) + $0 }
        }
        var blocks = cautions.isEmpty ? [] : [cautions.flatMap { wrapped($0) }]
        for filesystem in filesystems {
            blocks.append(wrapped(filesystem.headline) + (filesystem.oneHostNote.map { wrapped($0) } ?? []))
            for group in filesystem.groups {
                var lines = [group.heading]
                lines += group.entries.map { "    " + PlainText.line($0.pattern) + $0.suffix }
                lines += wrapped("On a volume: " + group.kind.effect, indent: 2)
                blocks.append(lines + wrapped("Remedy: " + group.kind.remedy, indent: 2))
            }
        }
        return blocks.map { $0.joined(separator: "\n") }.joined(separator: "\n\n")
    }
}

extension ComparisonReport {
    /// The findings by path in one sentence. A report without the migration check has only its command's counts.
    var migrationAlert: String? {
        guard let migration else { return program?.dependence }
        return migration.alert ?? (migration.result == .inconclusive ? program?.dependence : nil)
    }
}

extension TerminalReport {
    func migration() -> String { report.migration.map { "\(MigrationReport.title)\n\($0.text)\n\n" } ?? "" }
}

extension MarkdownReport {
    func migration() -> String {
        guard let migration = report.migration else { return "" }
        var out = heading(MigrationReport.title) + migration.cautions.map(paragraph).joined()
        for filesystem in migration.filesystems {
            out += paragraph(filesystem.headline) + (filesystem.oneHostNote.map(paragraph) ?? "")
            for group in filesystem.groups {
                out += heading(group.heading, level: 3) + list(group.entries.map { $0.pattern + $0.suffix })
                out += paragraph(group.kind.effect) + "\n**Remedy:** \(PlainText.markdownBlock(group.kind.remedy, keepingCode: true))\n"
            }
        }
        return out
    }
}

extension HTMLReport {
    func migration() -> String {
        guard let migration = report.migration else { return "" }
        var out = "<section id=\"migration\"><h2>\(MigrationReport.title)</h2>\n"
        for caution in migration.cautions { out += "<p>\(escape(caution))</p>\n" }
        for filesystem in migration.filesystems {
            out += "<p>\(escape(filesystem.headline)) \(escape(filesystem.oneHostNote ?? ""))</p>\n"
            for group in filesystem.groups {
                let items = group.entries.map { "<li><code>\(escape(PlainText.line($0.pattern)))</code>\($0.suffix)</li>\n" }
                out += "<h3>\(escape(group.heading))</h3>\n<ul>\n\(items.joined())</ul>\n"
                out += "<p>\(escape(group.kind.effect)) <b>Remedy:</b> \(code(escape(group.kind.remedy)))</p>\n"
            }
        }
        return out + "</section>\n"
    }
}
