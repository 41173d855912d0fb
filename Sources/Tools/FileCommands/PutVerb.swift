import APIClient
package import APISchema
import Console
package import FileAPI
import FileService
import Foundation
package import LocalCluster
import NIOCore
import Primitives

/// `put`: a file, a directory with all that is in it, or the standard input (`-`).
package struct PutVerb: Sendable {
    let verb: FilesystemVerb
    let local: String
    let remote: String
    let force: Bool
    let commit: CommitOptions
    /// A session that stays open: nothing is committed.
    let stage: SessionID?

    package init(
        _ verb: FilesystemVerb, local: String, remote: String, force: Bool, commit: CommitOptions = CommitOptions(), stage: SessionID? = nil
    ) {
        self.verb = verb
        self.local = local
        self.remote = remote
        self.force = force
        self.commit = commit
        self.stage = stage
    }

    /// A local thing and the place for it.
    struct Item: Sendable {
        var local: String
        var remote: FilePath
        var status: FileStatus
    }

    private static let concurrency = 8
    private var operation: String { verb.operation }

    package func check() throws {
        guard !local.contains("*") else {
            throw CommandFailure.usage(operation, local, "globs are not supported", hint: "let the shell expand it, or name a directory")
        }
        guard local != "-" || !remote.hasSuffix("/") else {
            throw CommandFailure.usage(operation, remote, "the standard input has no name", hint: "name the remote file")
        }
        guard local != "-" else { return }
        guard let status = FileStatus(local) else { throw CommandFailure(operation, local, "there is no such local file or directory") }
        guard status.isFile || status.isDirectory || status.isStream else {
            throw CommandFailure(operation, local, "it is not a file, directory or pipe")
        }
    }

    /// Returns what was stored, and the receipt where it was committed.
    package func run(_ filesystem: FilesystemReport, _ connection: Connection) async throws -> (
        totals: TransferTotals, receipt: CommitReceipt?
    ) {
        Interruption.watch(operation, left: left)
        if let stage {
            let names = FailureNames(filesystem, operation)
            let stored = try await names.run { try await store(Files(connection, names, session: stage)) }
            return (stored, nil)
        }
        return try await verb.session(filesystem, connection, readOnly: false) { files in
            let stored = try await store(files)
            return (stored, try await files.commit(verb.kind, commit, files: stored.files + stored.unchanged))
        }
    }

    /// What there is after an interruption.
    private var left: String {
        if verb.kind == .nfs { return "completed uploads were kept; partial files were discarded" }
        return stage == nil ? "nothing was committed" : "fully uploaded files remain staged"
    }

    private func store(_ files: Files) async throws -> TransferTotals {
        var destination = try verb.path(remote)
        if local == "-" { return try await storeInput(files, destination) }
        guard let status = FileStatus(local) else { throw CommandFailure(operation, local, "there is no such local file or directory") }
        let existing = try await files.stat(destination)
        if !status.isDirectory, remote.hasSuffix("/") || destination.isRoot || existing?.type == .directory {
            destination = destination.appending(Array((local as NSString).lastPathComponent.utf8))
        }
        let root = Item(local: local, remote: destination, status: status)
        if status.isDirectory, try await files.client.acceptsBatches(files.session) {
            return try await TreeUpload(self, files, root: root, targetExists: existing != nil).run()
        }
        let items = try status.isDirectory ? tree(root) : [root]
        if !force { try await refuseExisting(items, files, isNew: existing == nil && status.isDirectory) }
        let progress = ProgressLine(operation, total: items.reduce(0) { $0 + ($1.status.isFile ? $1.status.size : 0) })
        defer { progress.end() }
        for item in items where item.status.isDirectory {
            try await files.names.run(item.remote) {
                try await files.perform(.makeDirectory(path: item.remote, mode: item.status.permissions, parents: true))
            }
        }
        try await Self.concurrently(items.filter { !$0.status.isDirectory }) { item in
            try await files.names.run(item.remote) { try await put(item, files, progress) }
        }
        // Times of directories come last: what is put into one changes its time. One that was there before, and into
        // which the rest goes, keeps its own.
        let known = existing == nil ? nil : destination
        try await Self.concurrently(items.filter { $0.status.isDirectory && $0.remote != known }) { item in
            let changes = AttributeChanges(mode: item.status.permissions, modified: item.status.modified)
            try await files.names.run(item.remote) {
                try await files.perform(.setAttributes(path: item.remote, changes: changes))
                try await putExtended(item, files)
            }
        }
        return TransferTotals(bytes: progress.done, files: items.count { !$0.status.isDirectory })
    }

    /// Everything below a local directory, directories before what is in them. For nodes that accept no batches.
    private func tree(_ root: Item) throws -> [Item] {
        try LocalTree(root, operation).directories.flatMap { directory -> [Item] in
            let entries = try LocalTree.entries(of: directory, operation).filter { $0.status.isFile || $0.status.isLink }
            return (directory.remote.isRoot ? [] : [directory]) + entries.map { directory.child($0.name, $0.status) }
        }
    }

    private func refuseExisting(_ items: [Item], _ files: Files, isNew: Bool) async throws {
        if isNew { return }
        for item in items {
            guard let found = try await files.stat(item.remote, followLinks: false) else { continue }
            if item.status.isDirectory, found.type == .directory { continue }
            throw exists(item.remote, files)
        }
    }

    func exists(_ path: FilePath, _ files: Files) -> CommandFailure {
        CommandFailure(operation, files.shown(path), "it exists", hint: "add --force to replace it", exitCode: 2)
    }

    func put(_ item: Item, _ files: Files, _ progress: ProgressLine) async throws {
        if item.status.isLink {
            let target = try FileManager.default.destinationOfSymbolicLink(atPath: item.local)
            if force, try await files.stat(item.remote, followLinks: false) != nil {
                try await files.perform(.remove(path: item.remote, recursive: false))
            }
            try await files.perform(.symlink(target: Array(target.utf8), path: item.remote))
            var changes = AttributeChanges(modified: item.status.modified)
            changes.followsLinks = false
            try await files.perform(.setAttributes(path: item.remote, changes: changes))
            return
        }
        guard let file = LocalReader(item.local, item.status, operation) else { throw LocalFiles.failure(operation, item.local) }
        var options = PutOptions(
            force: force, permissions: item.status.permissions, modified: item.status.modified, session: files.session)
        options.isSparse = file.extents != nil
        // Growing or shrinking while it is read, it would break the announced length: then the put fails, whole.
        _ = try await files.client.put(
            files.filesystem, item.remote, file.buffers(progress), length: file.length(item.status), options: options)
        if item.status.isFile { try await putExtended(item, files) }
    }

    private func putExtended(_ item: Item, _ files: Files) async throws {
        for (name, value) in LocalAttributes.extended(item.local) {
            try await files.perform(.setXattr(path: item.remote, name: name, value: value))
        }
    }

    private func storeInput(_ files: Files, _ destination: FilePath) async throws -> TransferTotals {
        let progress = ProgressLine(operation, total: nil)
        defer { progress.end() }
        let options = PutOptions(force: force, session: files.session)
        let input = LocalReader(input: STDIN_FILENO, operation)
        return try await files.names.run(destination) {
            let stored = try await files.client.put(files.filesystem, destination, input.buffers(progress), length: nil, options: options)
            return TransferTotals(bytes: stored.bytes, files: 1)
        }
    }

    /// A few at a time; the first failure ends the others.
    static func concurrently<Element: Sendable>(_ elements: [Element], _ body: @escaping @Sendable (Element) async throws -> Void)
        async throws
    {
        try await withThrowingTaskGroup(of: Void.self) { group in
            var next = elements.makeIterator()
            for _ in 0..<concurrency {
                guard let element = next.next() else { break }
                group.addTask { try await body(element) }
            }
            while try await group.next() != nil {
                if let element = next.next() { group.addTask { try await body(element) } }
            }
        }
    }
}
