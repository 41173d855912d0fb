import APIClient
import Console
import FileAPI
import FileService
import Foundation
import Primitives
import Synchronization

/// Uploads a directory in batches, and skips what is already stored.
///
/// A directory is created, or takes the place of a stored file or link, before anything goes into it. With `--delete`, the entries that
/// the source lacks are deleted only after every file has been stored. The attributes of directories come last.
final class TreeUpload: Sendable {
    private typealias Item = PutVerb.Item

    /// A file or symbolic link.
    private struct Upload: Sendable {
        var item: Item
        /// The index of its directory, in the order of the walk.
        var directory: Int
        var isNameTaken: Bool
        /// The stored object, if it may have the same content and can be kept in that case.
        var candidate: FileAttributes?
    }

    /// What has been decided for some uploads.
    private struct Outcome: Sendable {
        var totals = TransferTotals()
        var unchangedBytes: UInt64 = 0
        /// Directories with a new, replaced or deleted entry, which changes their time.
        var touched: Set<FilePath> = []
        /// Directories that may hold entries which the source lacks.
        var outdated: Set<Int> = []
        /// The tops of deleted trees. The walk may have seen one of them before it vanished.
        var deleted: Set<FilePath> = []
        /// Whether an upload takes the place of a stored object.
        var replaces: Bool = false
    }

    private let put: PutVerb
    private let files: Files
    private let source: LocalSource
    private let writer: StoredWriter
    private let root: UploadWalk.Directory
    private let skipsUnchanged: Bool
    private let progress: ProgressLine
    private let outcome = Mutex(Outcome())

    /// `bytes` is the size of the tree's files.
    init(_ put: PutVerb, _ writer: StoredWriter, _ source: LocalSource, root: UploadWalk.Directory, bytes: UInt64, skipsUnchanged: Bool) {
        self.put = put
        self.writer = writer
        self.source = source
        self.root = root
        self.skipsUnchanged = skipsUnchanged
        files = writer.files
        progress = ProgressLine(source.operation, total: bytes)
    }

    private var operation: String { source.operation }
    private var options: TransferOptions { put.options }

    func run() async throws -> TransferTotals {
        defer { for line in [progress, options.deletions] { line.end() } }
        if root.stored != nil, !put.force { try await refuseExisting() }
        let directories = try await sendFiles()
        try source.requirePresent(root.item)
        if options.deletes { try await deleteExtraneous(in: directories) }
        if !options.isDryRun { try await finish(directories) }
        return outcome.withLock { $0.totals }
    }

    // MARK: Directories

    private func refuseExisting() async throws {
        guard root.isStored else { throw put.exists(root.item.remote, files) }
        var walk = UploadWalk(root, source, files)
        while let listings = try await walk.next(onlyStored: true) {
            for listing in listings {
                for (name, status) in listing.local.entries {
                    guard let found = listing.stored[Array(name.utf8)], !status.isDirectory || found.type != .directory else { continue }
                    throw put.exists(listing.directory.item.child(name, status).remote, files)
                }
            }
        }
    }

    /// The changes that give a local directory a stored one.
    private func creation(of directory: UploadWalk.Directory) -> [StoredWriter.Change] {
        if directory.isStored { return [] }
        let path = directory.item.remote
        options.list("create", path.shown, isDirectory: true)
        outcome.withLock { _ = $0.touched.insert(path.parent) }
        let make: StoredWriter.Change = (.makeDirectory(path: path, mode: mode(of: directory.item), parents: true), path)
        return directory.stored == nil ? [make] : [(.remove(path: path, recursive: false), path), make]
    }

    /// Lists both sides again, so that memory does not grow with the number of deletions.
    private func deleteExtraneous(in directories: [UploadWalk.Directory]) async throws {
        for part in outcome.withLock({ $0.outdated }).sorted().parts(of: UploadWalk.width) {
            for listing in try await UploadWalk.list(part.map { directories[$0] }, source, files) {
                try await delete(listing.extraneous, in: listing.directory.item.remote)
            }
        }
    }

    @discardableResult
    private func delete(_ entries: [(name: [UInt8], isDirectory: Bool)], in parent: FilePath) async throws -> Deletion {
        let deletion = try await writer.delete(entries, in: parent, source)
        let tops = entries.filter { $0.isDirectory }.map { parent.appending($0.name) }
        outcome.withLock {
            $0.totals.deleted += deletion.count
            $0.deleted.formUnion(tops)
            if deletion.count > 0 { $0.touched.insert(parent) }
        }
        return deletion
    }

    /// A target that already existed keeps its own attributes.
    private func finish(_ directories: [UploadWalk.Directory]) async throws {
        let touched = outcome.withLock { $0.touched }
        var deleted = outcome.withLock { $0.deleted }
        for part in Array(directories.dropFirst(root.isStored ? 1 : 0)).parts(of: ChangeBatch.changeLimit) {
            var changes: [StoredWriter.Change] = []
            for directory in part {
                let (item, path) = (directory.item, directory.item.remote)
                if deleted.contains(path) || deleted.contains(path.parent) {
                    deleted.insert(path)
                    continue
                }
                var extended = LocalAttributes.extended(item.local)
                if skipsUnchanged, directory.isStored, let stored = directory.stored, fix(item, stored) == nil, !touched.contains(path) {
                    extended = try await files.absent(extended, at: path)
                } else {
                    let attributes = AttributeChanges(
                        mode: mode(of: item, over: directory.isStored ? directory.stored : nil), modified: item.status.modified)
                    changes.append((.setAttributes(path: path, changes: attributes), path))
                }
                for (name, value) in extended { changes.append((.setXattr(path: path, name: name, value: value), path)) }
            }
            try await writer.apply(changes)
        }
    }

    // MARK: Files

    /// Returns the directories of the tree, the root first.
    private func sendFiles() async throws -> [UploadWalk.Directory] {
        try await withThrowingTaskGroup(of: TaskWindow.Weight.self, returning: [UploadWalk.Directory].self) { group in
            var walk = UploadWalk(root, source, files)
            var directories: [UploadWalk.Directory] = []
            var creations: [StoredWriter.Change] = []
            var window = TaskWindow()
            var budget = BatchBudget()
            var batch: [Upload] = []
            while let listings = try await walk.next() {
                if listings.contains(where: { $0.directory.stored != nil && !$0.directory.isStored }) { try await writer.willDiscard() }
                for listing in listings { creations += creation(of: listing.directory) }
                for listing in listings {
                    let index = directories.count
                    directories.append(listing.directory)
                    if options.deletes, !listing.extraneous.isEmpty { outcome.withLock { _ = $0.outdated.insert(index) } }
                    for (name, status) in listing.local.entries where !status.isDirectory {
                        let item = listing.directory.child(name, status)
                        let upload = try await plan(item, over: listing.stored[Array(name.utf8)], directory: index)
                        let isAlone = status.isLink ? upload.candidate != nil : status.size > ChangeBatch.fileLimit
                        guard isAlone || budget.startsRequest(item.remote, size: status.size) else {
                            batch.append(upload)
                            continue
                        }
                        try await writer.apply(creations)
                        creations = []
                        if isAlone {
                            try await window.start(.file, in: &group) { try await self.sendAlone(upload) }
                        } else {
                            try await window.start(.batch, in: &group) { [batch] in try await self.sendTogether(batch) }
                            batch = [upload]
                        }
                    }
                }
            }
            try await writer.apply(creations)
            try await window.start(.batch, in: &group) { [batch] in try await self.sendTogether(batch) }
            while try await group.next() != nil {}
            return directories
        }
    }

    /// With `--delete`, this deletes a stored directory that is in the way.
    private func plan(_ item: Item, over stored: FileAttributes?, directory: Int) async throws -> Upload {
        if stored?.type == .directory, options.deletes, let name = item.remote.name {
            try await delete([(name, true)], in: item.remote.parent).requireComplete(operation, files.shown(item.remote))
            return Upload(item: item, directory: directory, isNameTaken: false)
        }
        if stored?.type == .directory, options.isDryRun {
            throw CommandFailure(operation, files.shown(item.remote), "it is a directory", hint: PutVerb.directoryHint)
        }
        let candidate = stored.flatMap { canKeep($0, for: item) ? $0 : nil }
        return Upload(item: item, directory: directory, isNameTaken: stored != nil, candidate: candidate)
    }

    private func canKeep(_ stored: FileAttributes, for item: Item) -> Bool {
        guard skipsUnchanged, stored.type == (item.status.isLink ? .symlink : .file), stored.size == item.status.size else { return false }
        // Changing attributes in place would also change the file's other names, or its ACL.
        return stored.links <= 1 && !stored.hasACL || fix(item, stored) == nil
    }

    /// The operation that gives a stored object the local mode and time; nil if it has them.
    private func fix(_ item: Item, _ stored: FileAttributes) -> FileOperation? {
        var changes = AttributeChanges()
        let wanted: UInt32 =
            item.status.isLink ? stored.mode : options.losses.wantedMode(of: item.rights, for: FileAccess.Copy(existing: stored))
        if wanted != stored.mode { changes.mode = wanted }
        if stored.modified != item.status.modified { changes.modified = item.status.modified }
        if changes == AttributeChanges() { return nil }
        changes.followsLinks = false
        return .setAttributes(path: item.remote, changes: changes)
    }

    /// The mode for a new object, or for `stored` if that stays. It records what is dropped.
    private func mode(of item: Item, over stored: FileAttributes? = nil) -> UInt32 {
        options.losses.mode(of: item.rights, for: stored.map { FileAccess.Copy(existing: $0) } ?? item.copy, item.local)
    }

    private func sendAlone(_ upload: Upload) async throws {
        let item = upload.item
        var result = Outcome()
        try await files.names.run(item.remote) {
            if let stored = upload.candidate, try await files.holds(item) {
                if let change = keep(upload, stored, &result), !options.isDryRun { try await files.perform(change) }
            } else if options.isDryRun {
                sent(upload, bytes: item.status.isFile ? item.status.size : 0, &result)
            } else {
                if upload.isNameTaken { try await writer.willDiscard() }
                let single: FileUpload = FileUpload(files: files, force: put.force, progress: progress, losses: options.losses)
                sent(upload, bytes: try await single.put(item), &result)
            }
        }
        progress.add(Int(result.unchangedBytes))
        record(result)
    }

    private func sendTogether(_ uploads: [Upload]) async throws {
        let paths = uploads.filter { $0.candidate != nil }.map(\.item.remote)
        var digests: [Digest?] = []
        if !paths.isEmpty { digests = try await files.client.digests(of: paths, session: files.session, within: BatchBudget.timeout) }
        let (batch, result, others) = try await onDiskThread { [self, digests] in try read(uploads, digests) }
        if result.replaces { try await writer.willDiscard() }
        try await writer.send(batch)
        progress.add(Int(result.totals.bytes + result.unchangedBytes))
        record(result)
        try await others.concurrentMap { try await self.sendAlone($0) }
    }

    /// Turns uploads into changes. `digests` has an element for each candidate. Also returns the uploads that do not suit a batch.
    private func read(_ uploads: [Upload], _ digests: [Digest?]) throws -> (BatchWriter, Outcome, [Upload]) {
        var batch = BatchWriter()
        var result = Outcome()
        var others: [Upload] = []
        var digests = digests[...]
        for var upload in uploads {
            let path = upload.item.remote
            if upload.item.status.isLink {
                sent(upload, bytes: try addLink(upload, to: &batch) ? 0 : nil, &result)
                continue
            }
            let digest: Digest? = upload.candidate == nil ? nil : digests.popFirst().flatMap { $0 }
            guard let file = try LocalContent(upload.item, operation) else {
                sent(upload, bytes: nil, &result)
                continue
            }
            upload.item.status = file.status
            if let stored = upload.candidate, !canKeep(stored, for: upload.item) { upload.candidate = nil }
            let extended = LocalAttributes.extended(upload.item.local)
            guard !file.hasHoles, upload.candidate == nil || digest != nil && extended.isEmpty, let content = try file.small() else {
                others.append(upload)
                continue
            }
            if let stored = upload.candidate, digest == SHA256.hash(content) {
                if let change = keep(upload, stored, &result) { batch.add(change, at: path) }
                continue
            }
            let options = PutOptions(force: put.force, permissions: mode(of: upload.item), modified: file.status.modified)
            content.withUnsafeBytes { batch.put($0, at: path, options) }
            for (name, value) in extended { batch.add(.setXattr(path: path, name: name, value: value), at: path) }
            sent(upload, bytes: UInt64(content.count), &result)
        }
        return (batch, result, others)
    }

    /// Returns false if the link has vanished or changed type.
    private func addLink(_ upload: Upload, to batch: inout BatchWriter) throws -> Bool {
        let path = upload.item.remote
        guard let target = try upload.item.linkTarget(operation) else { return false }
        var changes = AttributeChanges(modified: upload.item.status.modified)
        changes.followsLinks = false
        if upload.isNameTaken { batch.add(.remove(path: path, recursive: false), at: path) }
        batch.add(.symlink(target: target, path: path), at: path)
        batch.add(.setAttributes(path: path, changes: changes), at: path)
        return true
    }

    // MARK: Counting

    /// `bytes` is nil if the file has vanished or changed type.
    private func sent(_ upload: Upload, bytes: UInt64?, _ result: inout Outcome) {
        guard let bytes else {
            if upload.isNameTaken { result.outdated.insert(upload.directory) }
            return SkipReason.changed.report(operation, upload.item.local)
        }
        options.list("upload", upload.item.remote.shown)
        result.totals.add(TransferTotals(bytes: bytes, files: 1))
        result.touched.insert(upload.item.remote.parent)
        if upload.isNameTaken { result.replaces = true }
    }

    /// Counts a file whose content is stored already. Returns the change of attributes that it needs.
    private func keep(_ upload: Upload, _ stored: FileAttributes, _ result: inout Outcome) -> FileOperation? {
        result.totals.unchanged += 1
        if upload.item.status.isFile { result.unchangedBytes += upload.item.status.size }
        guard let change = fix(upload.item, stored) else { return nil }
        options.list("update", upload.item.remote.shown)
        if upload.item.status.isFile { _ = mode(of: upload.item, over: stored) }
        return change
    }

    private func record(_ result: Outcome) {
        outcome.withLock {
            $0.totals.add(result.totals)
            $0.touched.formUnion(result.touched)
            $0.outdated.formUnion(result.outdated)
        }
    }
}
