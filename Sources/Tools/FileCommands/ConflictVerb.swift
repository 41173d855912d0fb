import APISchema
import Console
import FileAPI
import FileService
import Primitives

/// `volume conflicts`.
extension FilesystemVerb {
    package func listConflicts(_ name: String, limit: UInt32, json: Bool) async throws {
        try await session(on: name, readOnly: true) { files in
            guard case .conflicts(let conflicts) = try await files.perform(.conflicts(limit: limit)).value else { return }
            guard !json else { return Show.json("conflicts", conflicts) }
            var table = Table(">Number", "Path", "Reason", ">Losing version", ">Size")
            for conflict in conflicts {
                let keepsVersion = conflict.losingVersion.rawValue > 0
                let version: String = keepsVersion ? "\(conflict.losingVersion)" : "none"
                let size: String = keepsVersion && !conflict.isSetAside ? Show.bytes(conflict.size) : "-"
                table.add("\(conflict.index)", conflict.path.description, conflict.reason, version, size)
            }
            table.show()
            if let conflict = conflicts.last(where: \.isSetAside) { Self.explain(conflict, of: name) }
        }
    }

    package func resolveConflict(_ name: String, _ index: UInt64, applying: Bool, json: Bool) async throws {
        try await session(on: name, readOnly: false) { files in
            let start = ContinuousClock.now
            guard case .receipt(let receipt) = try await files.perform(.resolveConflict(index: index, applies: applying)).value else {
                return Terminal.line("Conflict \(index) is resolved.")
            }
            Receipts.show(receipt, since: start, json: json)
        }
    }

    private static func explain(_ conflict: ConflictSummary, of name: String) {
        let (name, version) = (Terminal.escaped(name), conflict.losingVersion.rawValue)
        Terminal.line("")
        Terminal.line("Changes that are set aside are not in the volume's current files. For conflict \(conflict.index):")
        Terminal.line("  list them:    atoll volume diff \(name) \(conflict.baseVersion?.rawValue ?? 0) \(version)")
        Terminal.line("  read them:    atoll mount volume/\(name)@\(version) DIRECTORY")
        Terminal.line("  apply them:   atoll volume conflicts \(name) --apply \(conflict.index)")
        Terminal.line("  discard them: atoll volume conflicts \(name) --resolve \(conflict.index)")
        Terminal.line("Applying them overwrites newer files. It can corrupt a database that has run since.")
    }
}
