import APISchema
import Console
package import FileAPI
import FileService
import LocalCluster
package import Primitives

/// `ls`, `rm` and `cp` of either kind.
extension FilesystemVerb {
    private struct Entry: JSONEncodable {
        var path: FilePath
        var attributes: FileAttributes

        func write(to writer: inout JSONWriter) {
            writer.object {
                $0.field("filename", path)
                $0.field("type", attributes.type.word)
                $0.field("modified", attributes.modified.rfc3339)
                $0.field("size", attributes.size)
                $0.field("permissions", attributes.mode)
            }
        }
    }

    /// The objects that a node removes in one step.
    private static let removalStep = 100_000

    /// On a terminal a table; in a pipe the paths, one a line.
    package func list(_ name: String, _ text: String, version: VersionReference?, json: Bool) async throws {
        let path = try path(text)
        try await run(whenStalled: StallRule.repeating()) { connection in
            let filesystem = try await find(name, connection)
            let entries = try await session(filesystem, connection, readOnly: true, version: version) { files in
                let attributes = try await files.existing(path)
                guard attributes.type == .directory else { return [Entry(path: path, attributes: attributes)] }
                return try await files.list(path).map { Entry(path: path.appending($0.name), attributes: $0.attributes) }
                    .sorted { $0.path.bytes.lexicographicallyPrecedes($1.path.bytes) }
            }
            guard !json else { return Show.json("entries", entries) }
            guard Terminal.outputIsTerminal else {
                for entry in entries { Terminal.line(Terminal.escaped(entry.path.bytes)) }
                return
            }
            var table =
                kind == .nfs ? Table("Filename", "Type", "Modified", ">Size") : Table("Filename", "Type", "Created/Modified", ">Size")
            for entry in entries {
                table.add(
                    Terminal.escaped(entry.path.bytes), entry.attributes.type.word, entry.attributes.modified.tableText,
                    entry.attributes.type == .directory ? "" : Show.bytes(entry.attributes.size))
            }
            table.show()
        }
    }

    package func remove(_ name: String, _ text: String, recursive: Bool, commit: CommitOptions, json: Bool = false) async throws {
        let path = try path(text)
        guard !path.isRoot else {
            throw CommandFailure.usage(
                operation, text, "the root cannot be removed", hint: "`atoll \(kind.word) delete \(name)` deletes it all")
        }
        try await run(whenStalled: ruleForChanges()) { connection in
            let filesystem = try await find(name, connection)
            let clock = ContinuousClock.now
            let receipt = try await session(filesystem, connection, readOnly: false) { files in
                let attributes = try await files.existing(path, followLinks: false)
                guard attributes.type != .directory || recursive else {
                    throw CommandFailure(
                        operation, files.shown(path), "it is a directory", hint: "add -r to remove it and its contents")
                }
                var steps = 0
                defer { if steps > 0, Terminal.errorIsTerminal { Terminal.progress("") } }
                try await files.names.run(path) {
                    try await files.within(.seconds(600)).removeAll(path, recursive: recursive) {
                        steps += 1
                        if Terminal.errorIsTerminal { Terminal.progress("\(operation)  \(steps * Self.removalStep) objects") }
                    }
                }
                return try await files.commit(kind, commit, files: steps * Self.removalStep)
            }
            if json, let receipt { return Receipts.show(receipt, since: clock, json: true) }
            Terminal.line("\(Terminal.escaped(path.description)) was deleted successfully!")
            receipt.map { Receipts.show($0) }
        }
    }

    /// The last of `texts` is where to; it must be a directory where there are several others.
    package func copy(_ name: String, _ texts: [String], recursive: Bool, commit: CommitOptions, json: Bool = false) async throws {
        guard texts.count >= 2, let last = texts.last else {
            throw CommandFailure.usage(operation, name, "a source and a destination are required")
        }
        let sources = try texts.dropLast().map(path)
        let destination = try path(last)
        try await run(whenStalled: ruleForChanges()) { connection in
            let filesystem = try await find(name, connection)
            let clock = ContinuousClock.now
            let receipt = try await session(filesystem, connection, readOnly: false) { files in
                let found = try await files.find(destination, followLinks: true)
                let isDirectory = found?.type == .directory || last.hasSuffix("/")
                guard sources.count == 1 || isDirectory else {
                    throw CommandFailure.usage(
                        operation, files.shown(destination), "the destination must be a directory when copying multiple sources")
                }
                if isDirectory, found == nil {
                    try await files.perform(.makeDirectory(path: destination, mode: 0o755, parents: true))
                }
                for source in sources {
                    let attributes = try await files.existing(source)
                    guard attributes.type != .directory || recursive else {
                        throw CommandFailure(
                            operation, files.shown(source), "it is a directory", hint: "add -r to copy it and its contents")
                    }
                    let to = isDirectory ? destination.appending(source.name ?? []) : destination
                    try await files.names.run(to) {
                        try await files.within(.seconds(600)).perform(.copy(from: source, to: to, recursive: recursive))
                    }
                }
                return try await files.commit(kind, commit)
            }
            if let receipt { Receipts.show(receipt, since: clock, json: json) }
        }
    }
}
