import APIClient
package import APISchema
import Console
package import FileAPI
import FileService
import Foundation
package import LocalCluster
import NIOCore
import Primitives

/// `put`: files, directories with all that is in them, or the standard input (`-`).
package struct PutVerb: Sendable {
    let verb: FilesystemVerb
    private let sources: [String]
    private let remote: String
    /// Whether the user gave --force.
    private let isForced: Bool
    let commit: CommitOptions
    /// A session that stays open: nothing is committed.
    let stage: SessionID?

    /// `paths` are the sources and, if there are two or more, the destination.
    package init(_ verb: FilesystemVerb, paths: [String], force: Bool, commit: CommitOptions = CommitOptions(), stage: SessionID? = nil) {
        self.verb = verb
        sources = paths.count > 1 ? Array(paths.dropLast()) : paths
        remote = paths.count > 1 ? paths[paths.count - 1] : "/"
        isForced = force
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
    private static let attempts = 5
    private var operation: String { verb.operation }

    /// Whether stored files are replaced. A network file system needs no flag for that.
    var force: Bool { isForced || verb.kind == .nfs }

    package func check() throws {
        guard sources.count == 1 || !sources.contains("-") else {
            throw CommandFailure.usage(operation, "-", "the standard input must be the only source")
        }
        for source in sources { try check(source) }
        var names: Set<[UInt8]> = []
        for source in sources where !names.insert(Self.name(of: source)).inserted {
            throw CommandFailure.usage(operation, source, "another source has the same name", hint: "upload them separately")
        }
    }

    /// The name that a source has in a destination directory.
    private static func name(of source: String) -> [UInt8] {
        let name = (source as NSString).lastPathComponent
        return Array((name == "." || name == ".." ? URL(fileURLWithPath: source).standardizedFileURL.lastPathComponent : name).utf8)
    }

    private func check(_ local: String) throws {
        guard !local.contains("*") || FileStatus(local) != nil else {
            throw CommandFailure.usage(
                operation, local, "globs are not supported",
                hint: "let the shell expand it, and add a destination directory that ends in /, as in `*.csv /`")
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
            if verb.kind == .volume { Interruption.leaves("outcome unknown: its commit had begun; see `atoll volume history`") }
            return (stored, try await files.commit(verb.kind, commit, files: stored.files + stored.unchanged))
        }
    }

    /// What there is after an interruption.
    private var left: String {
        if verb.kind == .nfs { return "completed uploads were kept; partial files were discarded" }
        return stage == nil ? "nothing was committed" : "fully uploaded files remain staged"
    }

    private func store(_ files: Files) async throws -> TransferTotals {
        let destination = try verb.path(remote)
        if sources == ["-"] { return try await storeInput(files, destination) }
        let existing = try await files.stat(destination)
        let isDirectory = remote.hasSuffix("/") || destination.isRoot || existing?.type == .directory
        guard isDirectory || sources.count == 1 else {
            throw CommandFailure.usage(
                operation, files.shown(destination), "with several sources, the destination must be a directory",
                hint: "end it in /, or add / as the last argument")
        }
        let roots = try sources.map { (source: String) throws -> Item in
            guard let status = FileStatus(source) else {
                throw CommandFailure(operation, source, "there is no such local file or directory")
            }
            let keepsName = sources.count > 1 || (isDirectory && !status.isDirectory)
            return Item(local: source, remote: keepsName ? destination.appending(Self.name(of: source)) : destination, status: status)
        }
        if !isDirectory, existing != nil, !isForced { try refuseSecondSource(destination, files) }
        var totals = TransferTotals(bytes: 0, files: 0)
        for root in roots where root.status.isDirectory {
            let targetExists = try await (root.remote == destination ? existing : files.stat(root.remote)) != nil
            if try await files.client.acceptsBatches(files.session) {
                let mayLackContent = force && targetExists ? try await files.client.mayLackContent(files.filesystem) : false
                let upload = try TreeUpload(self, files, root: root, targetExists: targetExists, mayLackContent: mayLackContent)
                totals.add(try await upload.run())
            } else {
                totals.add(try await store(try tree(root), files, keeping: targetExists ? root.remote : nil, isNew: !targetExists))
            }
        }
        let others = roots.filter { !$0.status.isDirectory }
        if !others.isEmpty { totals.add(try await store(others, files, keeping: nil, isNew: false)) }
        return totals
    }

    /// A shell glob with two matches looks like a source and a destination, and would store one file over the other.
    private func refuseSecondSource(_ destination: FilePath, _ files: Files) throws {
        var (source, other) = (stat(), stat())
        guard stat(sources[0], &source) == 0, stat(remote, &other) == 0, other.st_mode & S_IFMT == S_IFREG,
            source.st_dev != other.st_dev || source.st_ino != other.st_ino
        else { return }
        throw CommandFailure(
            operation, files.shown(destination), "it exists, and \(remote) is also a local file",
            hint: "to upload both files, add the destination / as the last argument; to replace it with \(sources[0]), add --force",
            exitCode: 2)
    }

    /// Uploads items one request at a time. The directory `known` existed before, and keeps its attributes.
    private func store(_ items: [Item], _ files: Files, keeping known: FilePath?, isNew: Bool) async throws -> TransferTotals {
        if !force { try await refuseExisting(items, files, isNew: isNew) }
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
        // Times of directories come last, because a new entry changes them.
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
        try await putContent(item, files, progress)
        if item.status.isFile { try await putExtended(item, files) }
    }

    /// A regular file is sent again if a new leader lacks its beginning.
    private func putContent(_ item: Item, _ files: Files, _ progress: ProgressLine) async throws {
        var options = PutOptions(
            force: force, permissions: item.status.permissions, modified: item.status.modified, session: files.session)
        for attempt in 1... {
            guard let file = LocalReader(item.local, item.status, operation) else { throw LocalFiles.failure(operation, item.local) }
            options.isSparse = file.extents != nil
            do throws(FileFailure) {
                // Growing or shrinking while it is read, it would break the announced length: then the put fails, whole.
                _ = try await files.client.put(
                    files.filesystem, item.remote, file.buffers(progress), length: file.length(item.status), options: options)
                return
            } catch {
                guard error.hasLostWritesToNewLeader, item.status.isFile, attempt < Self.attempts else { throw error }
                file.withdraw(from: progress)
            }
        }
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
