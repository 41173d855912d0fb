import APIClient
import Console
import FileAPI
import Foundation
import NIOCore
import Primitives
import Synchronization

/// Downloads a tree, and skips files whose local copy has the same content. Small files share requests if the node supports that.
///
/// The order is: directories, which take the place of local files and links; files; deletions; attributes of directories.
final class TreeDownload: Sendable {
    private typealias Item = GetVerb.Item

    private struct Fetch: Sendable {
        var item: Item
        /// The local object, if it may have the same content and can be kept in that case.
        var candidate: PutVerb.Item?
    }

    private let tree: RemoteTree
    private let files: Files
    private let options: TransferOptions
    private let single: FileDownload
    private let deletions: DeletionGuard
    private let removal: LocalRemoval
    private let totals = Mutex(TransferTotals())

    init(_ tree: RemoteTree, _ files: Files, _ direct: DirectDownloads?, _ options: TransferOptions) {
        self.tree = tree
        self.files = files
        self.options = options
        single = FileDownload(files, direct, options, total: tree.bytes)
        let device = tree.directories.first?.item.local.status(followLinks: true)?.device
        let deletions: DeletionGuard = DeletionGuard(options, files.names.operation)
        self.deletions = deletions
        removal = LocalRemoval(options: options, operation: files.names.operation, device: device, deletions: deletions)
    }

    private var operation: String { files.names.operation }

    func run() async throws -> TransferTotals {
        defer { for line in [single.progress, options.deletions] { line.end() } }
        if options.deletes, !options.isDryRun {
            let counter: LocalRemoval = LocalRemoval(options: options, operation: operation, device: removal.device)
            let plan: MirrorPlan = try await MirrorPlan.download(tree, counter)
            try deletions.approve([plan])
        }
        for directory in tree.directories { try prepare(directory) }
        try await fetchFiles()
        if options.deletes { try await deleteExtraneous() }
        // Deepest first: a new entry changes a directory's time, and its mode may forbid access.
        for directory in tree.directories.reversed() where !directory.item.isOnTheWay && !options.isDryRun {
            try await unlessVanished(directory.item) {
                try await single.finishDirectory(directory.item, directory.attributeNames, isNew: directory.local != .directory)
            }
        }
        let result: TransferTotals = totals.withLock { $0 }
        if options.isDryRun { try deletions.requireWithinLimit(result.deleted) }
        return result
    }

    // MARK: Directories

    private func prepare(_ directory: RemoteTree.Directory) throws {
        let path = directory.item.local
        if directory.local != .directory { options.list("create", path.shown, isDirectory: true) }
        if options.isDryRun { return }
        if directory.local == .other, !path.remove(isDirectory: false) { throw single.failure(path) }
        let hint = "name another local directory"
        // The final mode comes last. Until then, a directory that is not open to everybody is private.
        let stored: FileAttributes = directory.item.attributes
        let isOpen: Bool = directory.item.isOnTheWay || (stored.mode & 0o055 == 0o055 && !stored.hasACL)
        guard path.makeDirectories(mode: isOpen ? 0o755 : 0o700) else {
            let reason = String(cString: strerror(errno))
            throw CommandFailure(operation, path.shown, "it cannot be created: \(reason)", hint: hint)
        }
        guard path.isDirectory else { throw CommandFailure(operation, path.shown, "it is not a directory", hint: hint) }
        if directory.local == .directory, !directory.item.isOnTheWay { path.allowChanges() }
    }

    private func deleteExtraneous() async throws {
        for directory in tree.directories where directory.local == .directory {
            guard let entries = try await tree.entries(of: directory) else { continue }
            let kept = Set(entries.map(\.name) + directory.subdirectories)
            let deletion = try await onDiskThread { [self] in
                try removal.delete(in: directory.item.local, relative: tree.relative(directory.item.remote), except: kept)
            }
            totals.withLock { $0.deleted += deletion.count }
        }
    }

    // MARK: Files

    private func fetchFiles() async throws {
        try await withThrowingTaskGroup(of: TaskWindow.Weight.self) { group in
            var window = TaskWindow()
            var budget = BatchBudget()
            var batch: [Fetch] = []
            for directory in tree.directories {
                for entry in try await tree.entries(of: directory) ?? [] {
                    let item = directory.item.child(entry)
                    let fetch = options.force && directory.local == .directory ? try plan(item) : Fetch(item: item)
                    let stored: FileAttributes = item.attributes
                    guard tree.count > 1, stored.type == .file, stored.size <= ChangeBatch.fileLimit, !stored.hasACL else {
                        try await window.start(.file, in: &group) { try await self.fetchAlone(fetch) }
                        continue
                    }
                    if budget.startsRequest(item.address, size: item.attributes.size) {
                        try await window.start(.batch, in: &group) { [batch] in try await self.fetchTogether(batch) }
                        batch = []
                    }
                    batch.append(fetch)
                }
            }
            if !batch.isEmpty { try await window.start(.batch, in: &group) { [batch] in try await self.fetchTogether(batch) } }
            while try await group.next() != nil {}
        }
    }

    /// Looks at what has the item's local name. With `--delete`, this deletes a directory that is in the way.
    private func plan(_ item: Item) throws -> Fetch {
        let stored = item.attributes
        guard stored.type == .file || stored.type == .symlink, let status = item.local.status(followLinks: false) else {
            return Fetch(item: item)
        }
        if status.isDirectory {
            guard options.deletes else {
                throw CommandFailure(operation, item.local.shown, "it is a directory", hint: PutVerb.directoryHint)
            }
            let deletion = try removal.delete([item.local.name], in: item.local.parent, relative: tree.relative(item.remote.parent))
            try deletion.requireComplete(operation, item.local.shown)
            totals.withLock { $0.deleted += deletion.count }
            return Fetch(item: item)
        }
        guard stored.type == .file ? status.isFile : status.isLink, status.size == stored.size, item.relative == nil,
            item.local.bytes.count < PATH_MAX, let path = String(validating: item.local.bytes, as: UTF8.self),
            status.isLink || access(path, R_OK) == 0,
            // Changing attributes in place needs the owner's rights, and would also change the file's other names.
            (status.links == 1 && (geteuid() == 0 || status.owner == geteuid()))
                || (!stored.hasACL && hasAttributes(status, at: path, of: item))
        else { return Fetch(item: item) }
        return Fetch(item: item, candidate: PutVerb.Item(local: path, remote: item.remote, status: status))
    }

    private func hasAttributes(_ status: FileStatus, at path: String, of item: Item) -> Bool {
        guard status.modified == item.attributes.modified else { return false }
        // The common case needs no system call.
        if status.isLink || (status.permissions == item.attributes.mode && !item.attributes.hasACL) { return true }
        return status.permissions == options.losses.wantedMode(of: item.rights, for: FileAccess.Copy(existing: status, at: path))
    }

    private func fetchAlone(_ fetch: Fetch) async throws {
        guard fetch.item.attributes.type == .file || fetch.item.attributes.type == .symlink else {
            return SkipReason.special.report(operation, fetch.item.remote.shown)
        }
        try await unlessVanished(fetch.item) {
            let item: Item = try await files.withACL(fetch.item)
            if let copy = fetch.candidate, try await files.names.run(item.remote, { try await files.holds(copy) }) {
                keep(copy, as: item)
            } else if options.isDryRun {
                fetched(item, bytes: item.attributes.type == .file ? item.attributes.size : 0)
            } else {
                fetched(item, bytes: try await single.fetch(item))
            }
        }
    }

    private func fetchTogether(_ batch: [Fetch]) async throws {
        let (wanted, undecided) = try await compare(batch)
        var others = undecided
        if options.isDryRun {
            for item in wanted { fetched(item, bytes: item.attributes.size) }
        } else if !wanted.isEmpty {
            others += try await store(wanted).map { Fetch(item: $0) }
        }
        try await others.concurrentMap { try await self.fetchAlone($0) }
    }

    /// Keeps the local files whose digests match. Returns the files to download, and those that need a comparison of their own.
    private func compare(_ batch: [Fetch]) async throws -> ([Item], [Fetch]) {
        let candidates = batch.filter { $0.candidate != nil }
        let new = batch.filter { $0.candidate == nil }.map(\.item)
        if candidates.isEmpty { return (new, []) }
        let paths = candidates.map(\.item.remote)
        let digests = try await files.client.digests(of: paths, session: files.session, within: BatchBudget.timeout)
        return try await onDiskThread { [self] () throws -> ([Item], [Fetch]) in
            var wanted = new
            var undecided: [Fetch] = []
            for (fetch, digest) in zip(candidates, digests) {
                guard let digest, let copy = fetch.candidate, LocalAttributes.extended(copy.local).isEmpty else {
                    undecided.append(fetch)
                    continue
                }
                if let content = try LocalContent(copy, operation)?.small(), SHA256.hash(content) == digest {
                    keep(copy, as: fetch.item)
                } else {
                    wanted.append(fetch.item)
                }
            }
            return (wanted, undecided)
        }
    }

    /// Returns the files that have to be read by themselves.
    private func store(_ items: [Item]) async throws -> [Item] {
        let contents: [ByteBuffer?]
        do throws(FileFailure) {
            contents = try await files.client.contents(of: items.map(\.address), session: files.session)
        } catch {
            // One unreadable chunk fails the whole request. Single requests show which file it belongs to.
            guard error.code == .corrupt || error.code == .ioError else { throw error }
            return items
        }
        return try await onDiskThread { [self] () throws -> [Item] in
            var others: [Item] = []
            let name = FileDownload.partName()
            for (item, content) in zip(items, contents) {
                // Another size means that the file has changed, and the listed time is outdated.
                guard let content, content.readableBytes == item.attributes.size else {
                    others.append(item)
                    continue
                }
                try single.store(content, as: item, partName: name)
                fetched(item, bytes: item.attributes.size)
            }
            return others
        }
    }

    private func unlessVanished(_ item: Item, _ body: () async throws -> Void) async throws {
        do { try await body() } catch {
            guard try await tree.hasVanished(error) else { throw error }
            SkipReason.changed.report(operation, item.remote.shown)
        }
    }

    // MARK: Counting

    private func fetched(_ item: Item, bytes: UInt64) {
        options.list("download", item.local.shown)
        totals.withLock { $0.add(TransferTotals(bytes: bytes, files: 1)) }
    }

    private func keep(_ copy: PutVerb.Item, as item: Item) {
        if !hasAttributes(copy.status, at: copy.local, of: item) {
            options.list("update", item.local.shown)
            if !options.isDryRun { single.setAttributes(of: item, at: copy.local, modified: item.attributes.modified, isNew: false) }
        }
        if copy.status.isFile { single.progress.add(Int(copy.status.size)) }
        totals.withLock { $0.unchanged += 1 }
    }
}
