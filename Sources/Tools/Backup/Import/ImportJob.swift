import APIClient
import APISchema
import Console
package import FileAPI
package import LocalCluster
import NIOCore
package import Primitives
import S3Client

/// `atoll volume import`.
///
/// The first pass copies changed objects to a hidden directory, and commits it now and then, so that an interrupted import can resume. The
/// second pass renames them to their paths, in one commit.
package struct ImportJob: Sendable {
    private typealias Item = ImportSource.Item

    private static let operation = "volume import"
    /// Holds `Item.fingerprint`. It is set last, and so also marks a complete copy.
    private static let attribute = Array("user.atoll.import".utf8)
    /// It quadruples after each checkpoint, because below feature level 14 each displaces a version from the history.
    private static let checkpointInterval = Duration.seconds(60)
    /// Objects are copied in groups of about this size, and checkpoints fall between groups.
    private static let groupBytes: UInt64 = 4 << 30

    private let source: ImportSource
    private let session: TreeSession
    private let staging: FilePath
    private let damaged: DamagedFiles
    private let progress: ProgressLine

    package static func run(
        _ url: String, into volume: FilesystemID, at path: FilePath, _ connection: Connection, message: String?, json: Bool
    )
        async throws
    {
        try await resumable(operation) {
            let source = try await ImportSource(url, into: path)
            let damaged = try await DamagedFiles(in: volume, connection.client)
            var options = connection.client.options
            options.streamsOperations = true
            let client = connection.client.sibling(connection.client.address, options: options)
            defer { Task { await client.shutdown() } }
            try await TreeSession.with(client, volume, readOnly: false, asCaller: true) { session in
                let name = "import-" + SHA256.hash(Array(source.url.utf8) + [0] + path.bytes).hex.prefix(32)
                let job = ImportJob(
                    source: source, session: session, staging: FilePath.s3Staging.appending(Array(name.utf8)), damaged: damaged,
                    progress: ProgressLine("import \(source.url)", total: nil))
                try await job.run(message: message ?? "import of \(source.url.prefix(1_000))", json: json)
            }
        }
    }

    private func run(message: String, json: Bool) async throws {
        defer { progress.end() }
        let hadUploads = try await session.find(.s3Staging) != nil
        var (files, unchanged) = (UInt64(0), UInt64(0))
        if damaged.hasAny(in: staging), try await session.find(staging) != nil {
            try await session.perform(.remove(path: staging, recursive: true))
        }
        let hasCheckpoints = try await copyAll()
        try await source.forEachPage { items in
            for case let isNew? in try await items.concurrentMap(width: 16, { try await publish($0) }) {
                if isNew { files += 1 } else { unchanged += 1 }
            }
        }
        if try await session.find(staging) != nil {
            try await session.perform(.remove(path: hadUploads || hasCheckpoints ? staging : .s3Staging, recursive: true))
        }
        let receipt = try await commit(CommitOptions(ifUnchanged: true, message: message))
        progress.end()
        guard json else {
            guard receipt.changes > 0 else { return Terminal.line("Nothing to import: \(unchanged) unchanged.") }
            return Terminal.line(
                "Imported \(files) \(files == 1 ? "file" : "files") as \(receipt.version); \(Show.bytes(progress.done)) copied, \(unchanged) unchanged."
            )
        }
        Show.json { writer in
            writer.object {
                $0.field("version", receipt.version.rawValue)
                $0.field("files", files)
                $0.field("unchanged", unchanged)
                $0.field("copied_bytes", progress.done)
            }
        }
    }

    /// Returns whether it has committed.
    private func copyAll() async throws -> Bool {
        var (last, interval, hasCommitted) = (ContinuousClock.now, Self.checkpointInterval, false)
        do {
            try await source.forEachPage { items in
                var rest = items.filter { !$0.isDirectory }[...]
                while !rest.isEmpty {
                    if last + interval < .now {
                        try await checkpoint()
                        (last, interval, hasCommitted) = (.now, interval * 4, true)
                    }
                    var (group, bytes) = ([Item](), UInt64(0))
                    while bytes < Self.groupBytes, let item = rest.popFirst() {
                        group.append(item)
                        bytes += min(item.object.size, Self.groupBytes)
                    }
                    try await group.concurrentMap { if try await !isImported($0) { try await stage($0) } }
                }
            }
        } catch {
            // In a task of its own, because this one may be cancelled.
            if progress.done > 0 { await Task { try? await Bounded.run(.seconds(30)) { try await checkpoint() } }.value }
            throw error
        }
        return hasCommitted
    }

    private func checkpoint() async throws {
        var options = CommitOptions(message: CommitOptions.checkpointMessage)
        options.leavesOutOpenFiles = true
        _ = try await commit(options)
    }

    private func commit(_ options: CommitOptions) async throws -> CommitReceipt {
        let value = try await session.client.perform(.commit(options), session: session.id, within: .seconds(600)).outcome.value
        guard case .receipt(let receipt) = value else { throw CommandFailure(Self.operation, source.url, "unexpected response") }
        return receipt
    }

    private func isImported(_ item: Item) async throws -> Bool {
        damaged.contains(item.path) ? false : try await isCurrent(item, at: item.path)
    }

    /// Whether the file is a copy of this version of the object, and has not been modified since.
    private func isCurrent(_ item: Item, at path: FilePath) async throws -> Bool {
        do {
            let found = try await session.stat(path)
            guard found.type == .file, found.size == item.object.size, found.modified == item.modified else { return false }
            return try await session.perform(.getXattr(path: path, name: Self.attribute)) == .bytes(item.fingerprint)
        } catch let failure as FileFailure where [.notFound, .noData, .notDirectory].contains(failure.code) {
            return false
        }
    }

    /// Returns the path of the hidden copy, which an earlier run may have made.
    @discardableResult
    private func stage(_ item: Item) async throws -> FilePath {
        let path = staging.appending(Array(SHA256.hash(Array(item.object.key.utf8)).hex.utf8))
        guard try await !isCurrent(item, at: path) else { return path }
        let handle: HandleID = try await session.query(.open(path: path, mode: .replace(mode: 0o644, refuseExisting: false))) {
            if case .opened(let handle, _) = $0 { handle } else { nil }
        }
        try await source.read(item) { offset, bytes in
            try await session.perform(.write(handle: handle, offset: offset), payload: bytes)
            progress.add(bytes.readableBytes)
        }
        try await session.perform(.close(handle: handle, abandon: false))
        try await session.perform(.setAttributes(path: path, changes: AttributeChanges(modified: item.modified)))
        try await session.perform(.setXattr(path: path, name: Self.attribute, value: item.fingerprint))
        return path
    }

    /// Returns whether a file was replaced; nil for a directory. An object that has changed since the first pass is copied now.
    private func publish(_ item: Item) async throws -> Bool? {
        if !item.isDirectory, try await isImported(item) { return false }
        do {
            let directory = item.isDirectory ? item.path : item.path.parent
            if !directory.isRoot { try await session.perform(.makeDirectory(path: directory, mode: 0o755, parents: true)) }
            guard !item.isDirectory else { return nil }
            try await session.perform(.rename(from: try await stage(item), to: item.path, noReplace: false))
            return true
        } catch let failure as FileFailure where [.exists, .notDirectory, .isDirectory, .notEmpty].contains(failure.code) {
            throw source.failure(
                item.object, "a file and a directory would have the same path", hint: "nothing was published; rename one of them")
        }
    }
}
