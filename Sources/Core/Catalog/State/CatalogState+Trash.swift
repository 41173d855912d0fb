package import Primitives

// The trash: deleted file systems whose names are free and whose data is still stored.

extension CatalogState {
    /// The file systems in the trash, most recently deleted first.
    package var trash: [FilesystemRecord] {
        filesystems.keys { $0.deletion != nil }.compactMap { filesystems[$0] }
            .sorted { $0.deletion?.index ?? 0 > $1.deletion?.index ?? 0 }
    }

    mutating func trashFilesystem(_ id: FilesystemID, seconds: UInt32, _ command: CatalogCommand) throws(CatalogError) -> CatalogOutcome {
        var record = try find(.id(id), command.action.operation)
        guard let name = record.name else { return .filesystem(markDeleting(record, command), created: false) }
        names[NameKey(environment: record.environment, name: name)] = nil
        let expires = command.at + .seconds(seconds)
        record.state = .trashed(Deletion(at: command.at, by: command.by, expires: expires, index: appliedIndex))
        put(record)
        note(.deleted, id, command, "\(record.kind.noun) '\(name)'")
        return .filesystem(record, created: false)
    }

    mutating func undeleteFilesystem(_ id: FilesystemID, as newName: String?, _ command: CatalogCommand) throws(CatalogError)
        -> CatalogOutcome
    {
        let operation = command.action.operation
        guard var record = filesystems[id], record.deletion != nil, let name = newName ?? record.name else {
            throw CatalogError(.notFound, operation, id.description, "it is not in the trash")
        }
        try CatalogName.check(record.kind, name, operation)
        guard environments.contains(record.environment) else {
            throw CatalogError(
                .refused, operation, "'\(record.label)'", "its environment \(record.environment) has been deleted",
                hint: "create the environment again first")
        }
        let key = NameKey(environment: record.environment, name: name)
        if let taken = names[key].flatMap({ filesystems[$0] }) {
            throw CatalogError(
                .alreadyExists, operation, "'\(record.label)'", "'\(name)' is now the name of \(taken.kind.aNoun) (\(taken.id))",
                hint: "undelete it under another name, or rename that one first")
        }
        names[key] = id
        (record.name, record.state) = (name, .active)
        put(record)
        note(.undeleted, id, command, "\(record.kind.noun) '\(name)'")
        return .filesystem(record, created: false)
    }

    mutating func emptyTrash(_ disposal: TrashDisposal, _ command: CatalogCommand) -> CatalogOutcome {
        var destroyed: [FilesystemID] = []
        for id in disposal.filesystems {
            guard var record = filesystems[id], let deletion = record.deletion, deletion.index <= disposal.asOf else { continue }
            record.state = .deleting(at: command.at, by: command.by)
            put(record)
            note(.destroyed, id, command, Self.destruction(record.kind, record.label, record.environment) + disposal.reason.text)
            destroyed.append(id)
        }
        return .ended(apps: [], filesystems: destroyed)
    }

    /// When and why a file system of this name last left the trash for good, if the history still has it.
    package func lastDestruction(of kind: FilesystemKind, named name: String, in environment: EnvironmentName) -> String? {
        let prefix = Self.destruction(kind, name, environment)
        return history.last { $0.verb == .destroyed && $0.detail.hasPrefix(prefix) }.map {
            "it was destroyed at \($0.at.utcText) by \($0.by) because \($0.detail.dropFirst(prefix.count))"
        }
    }

    private static func destruction(_ kind: FilesystemKind, _ name: String, _ environment: EnvironmentName) -> String {
        "\(kind.noun) '\(name)' in \(environment): "
    }
}
