import APIClient
import APISchema
import Console
package import FileAPI
package import LocalCluster
package import Primitives
import S3Client
import Transfers

/// `atoll volume import`.
///
/// The first pass copies changed objects to a hidden directory, and commits it now and then, so that an interrupted import can resume. The
/// second pass renames them to their paths, in one commit.
package struct ImportJob: Sendable {
    package struct Options: Sendable {
        package var message: String?
        package var isAnonymous: Bool
        package var skipsArchived: Bool
        package var json: Bool

        package init(message: String?, isAnonymous: Bool, skipsArchived: Bool, json: Bool) {
            (self.message, self.isAnonymous, self.skipsArchived, self.json) = (message, isAnonymous, skipsArchived, json)
        }
    }

    private typealias Item = ImportSource.Item

    private struct Totals {
        var files: UInt64 = 0
        var unchanged: UInt64 = 0
        var archived: UInt64 = 0
        /// The URLs of the first archived objects.
        var archivedObjects: [String] = []
    }

    private static let operation = "volume import"
    private static let namedLimit = 1_000
    /// It quadruples after each checkpoint.
    private static let checkpointInterval = Duration.seconds(60)
    /// Objects are copied in groups of about this size, and checkpoints fall between groups.
    private static let groupBytes: UInt64 = 4 << 30

    private let source: ImportSource
    private let session: TreeSession
    private let staged: StagedObjects
    private let damaged: DamagedFiles
    private let options: Options
    private let progress: ProgressLine

    package static func run(_ url: String, into volume: FilesystemID, at path: FilePath, _ connection: Connection, _ options: Options)
        async throws
    {
        try await resumable(operation) {
            let source = try await ImportSource(url, into: path, isAnonymous: options.isAnonymous)
            let damaged = try await DamagedFiles(in: volume, connection.client)
            var streaming = connection.client.options
            streaming.streamsOperations = true
            let client = connection.client.sibling(connection.client.address, options: streaming)
            defer { Task { await client.shutdown() } }
            try await TreeSession.with(client, volume, readOnly: false, asCaller: true) { session in
                let name = "import-" + SHA256.hash(Array(source.url.utf8) + [0] + path.bytes).hex.prefix(32)
                let progress = ProgressLine("import \(source.url)", total: nil)
                let staged = StagedObjects(in: FilePath.s3Staging.appending(Array(name.utf8)), source, session, progress: progress)
                let job = ImportJob(
                    source: source, session: session, staged: staged, damaged: damaged, options: options, progress: progress)
                do { try await job.run(into: path) } catch let failure as FileFailure where [.conflict, .badHandle].contains(failure.code) {
                    let cause =
                        failure.code == .badHandle ? "its session on the node has ended" : "another client has changed the same files"
                    throw CommandFailure(operation, source.url, cause, hint: "run the same command again")
                }
            }
        }
    }

    private func run(into destination: FilePath) async throws {
        defer { progress.end() }
        let hadUploads = try await session.find(.s3Staging, followLinks: false) != nil
        let isResumed = try await session.find(staged.directory, followLinks: false) != nil
        if isResumed, damaged.hasAny(in: staged.directory) { try await session.removeAll(staged.directory) }
        let hasCheckpoints = try await copyAll(isFirst: isEmpty(destination), isResumed: isResumed)
        var totals = Totals()
        try await source.forEachPage { try await publish($0, &totals) }
        if try await session.find(staged.directory, followLinks: false) != nil {
            try await session.removeAll(hadUploads || hasCheckpoints ? staged.directory : .s3Staging)
        }
        let receipt = try await commit(
            CommitOptions(ifUnchanged: true, message: options.message ?? "import of \(source.url.prefix(1_000))"))
        progress.end()
        show(totals, receipt)
    }

    private func show(_ totals: Totals, _ receipt: CommitReceipt) {
        guard options.json else {
            let rest = "\(totals.unchanged) unchanged" + (totals.archived > 0 ? ", \(totals.archived) archived and skipped." : ".")
            guard receipt.changes > 0 else { return Terminal.line("Nothing to import: \(rest)") }
            let files = "\(totals.files) \(totals.files == 1 ? "file" : "files")"
            return Terminal.line("Imported \(files) as \(receipt.version); \(Show.bytes(progress.done)) copied, \(rest)")
        }
        Show.json { writer in
            writer.object {
                $0.field("version", receipt.version.rawValue)
                $0.field("files", totals.files)
                $0.field("unchanged", totals.unchanged)
                $0.field("copied_bytes", progress.done)
                guard options.skipsArchived else { return }
                $0.field("archived", totals.archived)
                $0.field("archived_objects", strings: totals.archivedObjects)
            }
        }
    }

    private func isEmpty(_ directory: FilePath) async throws -> Bool {
        do throws(FileFailure) {
            return try await session.page(of: directory, cookie: 0, limit: 1).entries.isEmpty
        } catch {
            guard [.notFound, .notDirectory].contains(error.code) else { throw error }
            return true
        }
    }

    /// Returns whether it has committed. `isFirst` means that no object has been imported, which saves a lookup for each.
    private func copyAll(isFirst: Bool, isResumed: Bool) async throws -> Bool {
        var (last, interval, hasCommitted) = (ContinuousClock.now, Self.checkpointInterval, false)
        var archived: (first: Item, count: Int)?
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
                    for item in try await staged.stage(isFirst ? group : changed(among: group), mayExist: isResumed) {
                        Terminal.error("warning: \(Terminal.escaped(source.location(of: item.object))) is archived")
                        archived = (archived?.first ?? item, (archived?.count ?? 0) + 1)
                    }
                }
            }
            if let archived { try requireSkipping(archived.first, others: archived.count - 1) }
        } catch {
            // In a task of its own, because this one may be cancelled.
            if progress.done > 0 { await Task { try? await Bounded.run(.seconds(30)) { try await checkpoint() } }.value }
            throw error
        }
        return hasCommitted
    }

    private func requireSkipping(_ archived: Item, others: Int) throws {
        guard !options.skipsArchived else { return }
        throw source.failure(
            archived.object, others == 0 ? "it is archived" : "it is archived, as \(others == 1 ? "is 1 other" : "are \(others) others")",
            hint: "nothing was published; restore it in the bucket and run the same command again, or pass --skip-archived")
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

    /// The objects of which the volume has no current copy at their path.
    private func changed(among items: [Item]) async throws -> [Item] {
        let isImported = try await items.concurrentMap(width: 16) {
            damaged.contains($0.path) ? false : try await staged.isCopy(of: $0, at: $0.path)
        }
        return zip(items, isImported).filter { !$1 }.map(\.0)
    }

    /// An object that has changed since the first pass is copied now.
    private func publish(_ items: [Item], _ totals: inout Totals) async throws {
        let files = items.filter { !$0.isDirectory }
        let (known, others) = (files.filter(staged.isKnown), files.filter { !staged.isKnown($0) })
        let late = try await changed(among: others)
        let archived = try await staged.stage(late, mayExist: true)
        if let first = archived.first { try requireSkipping(first, others: archived.count - 1) }
        let skipped = Set(archived.map(\.path))
        let ready = known + late.filter { !skipped.contains($0.path) }
        try await rename(ready + items.filter(\.isDirectory))
        totals.files += UInt64(ready.count)
        totals.unchanged += UInt64(others.count - late.count)
        totals.archived += UInt64(archived.count)
        totals.archivedObjects += archived.prefix(Self.namedLimit - totals.archivedObjects.count).map { source.location(of: $0.object) }
    }

    private func rename(_ items: [Item]) async throws {
        var (writer, made) = (BatchWriter(), Set([FilePath.root]))
        for item in items {
            let directory = item.isDirectory ? item.path : item.path.parent
            if made.insert(directory).inserted { writer.add(.makeDirectory(path: directory, mode: 0o755, parents: true), at: item.path) }
            if !item.isDirectory { writer.add(.rename(from: staged.path(of: item), to: item.path, noReplace: false), at: item.path) }
        }
        do throws(BatchWriter.Failure) { try await writer.send(by: session.client, session: session.id) } catch {
            guard [.exists, .notDirectory, .isDirectory, .notEmpty].contains(error.cause.code),
                let item = items.first(where: { $0.path == error.path })
            else { throw error.cause }
            throw source.failure(
                item.object, "a file and a directory would have the same path", hint: "nothing was published; rename one of them")
        }
    }
}
