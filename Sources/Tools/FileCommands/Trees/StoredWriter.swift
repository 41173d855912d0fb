import APIClient
import Console
import FileAPI
import FileService

/// Changes the names and attributes of a stored tree. In a dry run it sends nothing.
struct StoredWriter: Sendable {
    typealias Change = (operation: FileOperation, path: FilePath)

    let files: Files
    let options: TransferOptions
    /// The top of the tree.
    let root: FilePath
    /// Without it, `delete` only counts.
    var deletions: DeletionGuard?
    var undo: MirrorUndo?

    /// Call this before a stored object is deleted or replaced.
    func willDiscard() async throws { try await undo?.willChange(root, files) }

    /// In order, up to the first that fails.
    func apply(_ changes: [Change]) async throws {
        if options.isDryRun { return }
        var writer = BatchWriter()
        for change in changes { writer.add(change.operation, at: change.path) }
        try await send(writer)
    }

    func send(_ writer: BatchWriter) async throws {
        if options.isDryRun { return }
        do throws(BatchWriter.Failure) {
            try await writer.send(by: files.client, session: files.session)
        } catch {
            let failure = error
            try await files.names.run(failure.path) { () throws -> Void in throw failure.cause }
        }
    }

    /// Deletes entries with their contents, except what `source` excludes and the directories that lead to it.
    func delete(_ entries: [(name: [UInt8], isDirectory: Bool)], in parent: FilePath, _ source: LocalSource) async throws -> Deletion {
        // Parents come first. The first one is `parent`, which stays.
        var directories: [(path: FilePath, parent: Int, isKept: Bool)] = [(parent, 0, false)]
        var pending: [Change] = []
        var result: Deletion = Deletion(count: 0, files: 0, isComplete: false)

        func remove(_ path: FilePath, isDirectory: Bool) async throws {
            result.count += 1
            if !isDirectory { result.files += 1 }
            guard let deletions else { return }
            try deletions.willDelete(path.shown, isDirectory: isDirectory)
            if result.count == 1 { try await willDiscard() }
            pending.append((.remove(path: path, recursive: false), path))
            guard pending.count == ChangeBatch.changeLimit else { return }
            try await apply(pending)
            pending = []
        }

        func visit(_ name: [UInt8], isDirectory: Bool, in index: Int) async throws {
            let path = directories[index].path.appending(name)
            if source.excludes(path, isDirectory: isDirectory) {
                directories[index].isKept = true
            } else if isDirectory {
                directories.append((path, index, false))
            } else {
                try await remove(path, isDirectory: false)
            }
        }

        for entry in entries { try await visit(entry.name, isDirectory: entry.isDirectory, in: 0) }
        var listed = 1
        while listed < directories.count {
            let paths = directories[listed...].prefix(UploadWalk.width).map { $0.path }
            for listing in try await paths.concurrentMap({ [files] in try await files.list($0) }) {
                for entry in listing { try await visit(entry.name, isDirectory: entry.attributes.type == .directory, in: listed) }
                listed += 1
            }
        }
        for index in directories.indices.dropFirst().reversed() {
            let directory = directories[index]
            if directory.isKept { directories[directory.parent].isKept = true } else { try await remove(directory.path, isDirectory: true) }
        }
        try await apply(pending)
        result.isComplete = !directories[0].isKept
        return result
    }
}

extension FilePath {
    /// The path for messages, with control characters and invalid bytes escaped.
    var shown: String { "/" + Terminal.escaped(bytes) }
}
