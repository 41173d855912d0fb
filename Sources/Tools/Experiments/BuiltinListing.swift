import APISchema
import Comparison
import Console
import SettingsFiles
import Workloads

/// The output of `atoll builtin list` and `atoll builtin show`.
package enum BuiltinListing {
    private enum Kind: String, CaseIterable {
        case map, scenario, workload

        /// Also accepts the plural.
        init(_ word: String, command: String) throws {
            guard let kind = Self.allCases.first(where: { word == $0.rawValue || word == $0.rawValue + "s" }) else {
                let hint = Suggestion.sentence(for: word, among: Self.allCases.map(\.rawValue))
                throw CommandFailure.usage(command, "", "unknown kind '\(Terminal.escaped(Terminal.shortened(word)))'", hint: hint)
            }
            self = kind
        }

        var files: [BuiltinFile] {
            switch self {
            case .map: BuiltinFile.maps
            case .scenario: BuiltinFile.scenarios
            case .workload: BuiltinFile.workloads
            }
        }
    }

    private struct Row: JSONEncodable {
        var kind: String
        var name: String
        var title: String

        func write(to writer: inout JSONWriter) {
            writer.object {
                $0.field("kind", kind)
                $0.field("name", name)
                $0.field("title", title)
            }
        }
    }

    /// Nil lists all kinds.
    package static func list(_ kind: String?, json: Bool) throws {
        var rows: [Row] = []
        for kind in try kind.map({ [try Kind($0, command: "builtin list")] }) ?? Kind.allCases {
            for file in kind.files {
                let title = try SettingsFile.parse(file.text, name: file.name).child("title")?.text()
                rows.append(Row(kind: kind.rawValue, name: file.name, title: title ?? file.name))
            }
        }
        guard !json else { return Show.json("builtins", rows) }
        var table = Table("Kind", "Name", "Title")
        for row in rows { table.add(row.kind, row.name, row.title) }
        table.show()
    }

    package static func show(_ word: String, _ name: String) throws {
        let kind = try Kind(word, command: "builtin show")
        if let file = kind.files.first(where: { $0.name == name }) { return Terminal.write(file.text.utf8) }
        if kind == .scenario, name == "swarm" || name == "storage" {
            throw CommandFailure.usage(
                "builtin show", "", "scenario '\(name)' is generated from the seed and has no file",
                hint: "run it with `atoll simulate \(name)`")
        }
        throw CommandFailure.usage(
            "builtin show", "", "unknown \(kind.rawValue) '\(Terminal.escaped(Terminal.shortened(name)))'",
            hint: Suggestion.sentence(for: name, among: kind.files.map(\.name)))
    }
}
