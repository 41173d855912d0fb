import APIClient
import Console
import FileAPI
import FileService
import Foundation
import Primitives
import Synchronization

/// Uploads a directory in batches, and skips what is already stored. The order is: directories, files, attributes of directories.
final class TreeUpload: Sendable {
    private typealias Item = PutVerb.Item

    /// A file or symbolic link.
    private struct Upload: Sendable {
        var item: Item
        /// The index of its directory in the tree.
        var directory: Int
        var isNameTaken: Bool
        /// The stored object, if it may have the same content and can be kept in that case.
        var candidate: FileAttributes?
    }

    private struct Listing: Sendable {
        var directory: Int
        var local: [LocalTree.Entry]
        var stored: [[UInt8]: FileAttributes]
    }

    /// What has been decided for some uploads.
    private struct Outcome: Sendable {
        var totals = TransferTotals(bytes: 0, files: 0)
        var unchangedBytes: UInt64 = 0
        /// Directories with a new or replaced entry, which changes their time.
        var touched: Set<Int> = []

        mutating func sent(_ upload: Upload) {
            totals.files += 1
            if upload.item.status.isFile { totals.bytes += upload.item.status.size }
            touched.insert(upload.directory)
        }

        mutating func skipped(_ upload: Upload) {
            totals.unchanged += 1
            if upload.item.status.isFile { unchangedBytes += upload.item.status.size }
        }
    }

    /// Directories that are listed at the same time.
    private static let listingWidth = 8

    private let put: PutVerb
    private let files: Files
    private let tree: LocalTree
    private let targetExists: Bool
    /// Digests outlive chunks that were lost with their nodes, so a stored file with the right ones may be unreadable.
    private let mayLackContent: Bool
    private let progress: ProgressLine
    private let outcome = Mutex(Outcome())

    init(_ put: PutVerb, _ files: Files, root: PutVerb.Item, targetExists: Bool, mayLackContent: Bool) throws {
        let tree = try LocalTree(root, files.names.operation)
        self.put = put
        self.files = files
        self.tree = tree
        self.targetExists = targetExists
        self.mayLackContent = mayLackContent
        progress = ProgressLine(files.names.operation, total: tree.bytes)
    }

    private var operation: String { files.names.operation }
    private var mayReplace: Bool { put.force && targetExists }
    /// A staging session may be behind the newest version. A file that it skipped would not replace what others committed since.
    private var skipsUnchanged: Bool { mayReplace && put.stage == nil && !mayLackContent }

    func run() async throws -> TransferTotals {
        defer { progress.end() }
        if targetExists, !put.force { try await refuseExisting() }
        if skipsUnchanged, put.verb.kind == .volume { try await files.perform(.reload(.latest, discard: false)) }
        for part in tree.directories.parts(of: ChangeBatch.changeLimit) {
            var writer = BatchWriter()
            for item in part where !item.remote.isRoot {
                writer.add(.makeDirectory(path: item.remote, mode: item.status.permissions, parents: true), at: item.remote)
            }
            try await send(writer)
        }
        try await finishDirectories(matching: try await sendFiles())
        return outcome.withLock { $0.totals }
    }

    // MARK: Directories

    private func listings(_ directories: [Int], withStored: Bool) async throws -> [Listing] {
        try await directories.concurrentMap { [self] index in
            let directory = tree.directories[index]
            let local = try await onDiskThread { [self] in try LocalTree.entries(of: directory, operation) }
            return Listing(directory: index, local: local, stored: withStored ? try await stored(in: directory.remote) : [:])
        }
    }

    private func stored(in directory: FilePath) async throws -> [[UInt8]: FileAttributes] {
        do {
            return Dictionary(try await files.list(directory).map { ($0.name, $0.attributes) }) { first, _ in first }
        } catch {
            guard let code = (error as? FileFailure)?.code, code == .notFound || code == .notDirectory else { throw error }
            return [:]
        }
    }

    private func refuseExisting() async throws {
        let root = tree.directories[0].remote
        if let found = try await files.stat(root, followLinks: false), found.type != .directory { throw put.exists(root, files) }
        for part in Array(tree.directories.indices).parts(of: Self.listingWidth) {
            for listing in try await listings(part, withStored: true) {
                for (name, status) in listing.local where status.isFile || status.isLink || status.isDirectory {
                    guard let found = listing.stored[Array(name.utf8)], !status.isDirectory || found.type != .directory else { continue }
                    throw put.exists(tree.directories[listing.directory].child(name, status).remote, files)
                }
            }
        }
    }

    /// `matching` had the right mode and time before the files were sent. A target that already existed keeps its own attributes.
    private func finishDirectories(matching: Set<FilePath>) async throws {
        let touched = outcome.withLock { $0.touched }
        for part in Array(tree.directories.indices.dropFirst(targetExists ? 1 : 0)).parts(of: ChangeBatch.changeLimit) {
            var writer = BatchWriter()
            for index in part {
                let item = tree.directories[index]
                var extended = LocalAttributes.extended(item.local)
                if matching.contains(item.remote), !touched.contains(index) {
                    extended = try await files.absent(extended, at: item.remote)
                } else {
                    let changes = AttributeChanges(mode: item.status.permissions, modified: item.status.modified)
                    writer.add(.setAttributes(path: item.remote, changes: changes), at: item.remote)
                }
                for (name, value) in extended { writer.add(.setXattr(path: item.remote, name: name, value: value), at: item.remote) }
            }
            try await send(writer)
        }
    }

    // MARK: Files

    /// Returns the stored directories whose mode and time equal the local ones.
    private func sendFiles() async throws -> Set<FilePath> {
        try await withThrowingTaskGroup(of: TaskWindow.Weight.self, returning: Set<FilePath>.self) { group in
            var window = TaskWindow()
            var budget = BatchBudget()
            var batch: [Upload] = []
            var matching: Set<FilePath> = []
            for part in Array(tree.directories.indices).parts(of: Self.listingWidth) {
                for listing in try await listings(part, withStored: mayReplace) {
                    for (name, status) in listing.local {
                        let item = tree.directories[listing.directory].child(name, status)
                        let stored = item.remote.name.flatMap { listing.stored[$0] }
                        if status.isDirectory, skipsUnchanged, let stored, stored.type == .directory, fix(item, stored) == nil {
                            matching.insert(item.remote)
                        }
                        guard status.isFile || status.isLink else { continue }
                        let candidate = stored.flatMap { canKeep($0, for: item) ? $0 : nil }
                        let upload = Upload(item: item, directory: listing.directory, isNameTaken: stored != nil, candidate: candidate)
                        if status.isLink ? candidate != nil : status.size > ChangeBatch.fileLimit {
                            try await window.start(.file, in: &group) { try await self.sendAlone(upload) }
                            continue
                        }
                        if budget.startsRequest(item.remote, size: status.size) {
                            try await window.start(.batch, in: &group) { [batch] in try await self.sendTogether(batch) }
                            batch = []
                        }
                        batch.append(upload)
                    }
                }
            }
            try await window.start(.batch, in: &group) { [batch] in try await self.sendTogether(batch) }
            while try await group.next() != nil {}
            return matching
        }
    }

    private func canKeep(_ stored: FileAttributes, for item: Item) -> Bool {
        guard skipsUnchanged, stored.type == (item.status.isLink ? .symlink : .file), stored.size == item.status.size else { return false }
        // Changing attributes in place would also change the file's other names, or its ACL.
        return stored.links <= 1 && !stored.hasACL || fix(item, stored) == nil
    }

    /// The operation that gives a stored object the local mode and time; nil if it has them.
    private func fix(_ item: Item, _ stored: FileAttributes) -> FileOperation? {
        var changes = AttributeChanges()
        if !item.status.isLink, stored.mode != item.status.permissions { changes.mode = item.status.permissions }
        if stored.modified != item.status.modified { changes.modified = item.status.modified }
        if changes == AttributeChanges() { return nil }
        changes.followsLinks = false
        return .setAttributes(path: item.remote, changes: changes)
    }

    private func sendAlone(_ upload: Upload) async throws {
        let item = upload.item
        var result = Outcome()
        try await files.names.run(item.remote) {
            if let stored = upload.candidate, try await files.holds(item) {
                if let change = fix(item, stored) { try await files.perform(change) }
                result.skipped(upload)
            } else {
                try await put.put(item, files, progress)
                result.sent(upload)
            }
        }
        progress.add(Int(result.unchangedBytes))
        record(result)
    }

    private func sendTogether(_ uploads: [Upload]) async throws {
        let paths = uploads.filter { $0.candidate != nil }.map(\.item.remote)
        var digests: [Digest?] = []
        if !paths.isEmpty { digests = try await files.client.digests(of: paths, session: files.session, within: BatchBudget.timeout) }
        let (writer, result, others) = try await onDiskThread { [self, digests] in try read(uploads, digests) }
        try await send(writer)
        progress.add(Int(result.totals.bytes + result.unchangedBytes))
        record(result)
        try await PutVerb.concurrently(others) { try await self.sendAlone($0) }
    }

    /// Turns uploads into changes. `digests` has an element for each candidate. Also returns the uploads that do not suit a batch.
    private func read(_ uploads: [Upload], _ digests: [Digest?]) throws -> (BatchWriter, Outcome, [Upload]) {
        var writer = BatchWriter()
        var result = Outcome()
        var others: [Upload] = []
        var digests = digests[...]
        for upload in uploads {
            let item = upload.item
            if item.status.isLink {
                try addLink(upload, to: &writer)
                result.sent(upload)
                continue
            }
            let digest: Digest? = upload.candidate == nil ? nil : digests.popFirst().flatMap { $0 }
            let file = try LocalContent(item, operation)
            let extended = LocalAttributes.extended(item.local)
            if file.hasHoles || upload.candidate != nil && (digest == nil || !extended.isEmpty) {
                others.append(upload)
                continue
            }
            let content = try file.whole()
            if let stored = upload.candidate, digest == SHA256.hash(content) {
                if let change = fix(item, stored) { writer.add(change, at: item.remote) }
                result.skipped(upload)
                continue
            }
            let options = PutOptions(force: put.force, permissions: item.status.permissions, modified: item.status.modified)
            content.withUnsafeBytes { writer.put($0, at: item.remote, options) }
            for (name, value) in extended { writer.add(.setXattr(path: item.remote, name: name, value: value), at: item.remote) }
            result.sent(upload)
        }
        return (writer, result, others)
    }

    private func addLink(_ upload: Upload, to writer: inout BatchWriter) throws {
        let path = upload.item.remote
        let target = try FileManager.default.destinationOfSymbolicLink(atPath: upload.item.local)
        var changes = AttributeChanges(modified: upload.item.status.modified)
        changes.followsLinks = false
        if upload.isNameTaken { writer.add(.remove(path: path, recursive: false), at: path) }
        writer.add(.symlink(target: Array(target.utf8), path: path), at: path)
        writer.add(.setAttributes(path: path, changes: changes), at: path)
    }

    private func send(_ writer: BatchWriter) async throws {
        do throws(BatchWriter.Failure) {
            try await writer.send(by: files.client, session: files.session)
        } catch {
            let failure = error
            try await files.names.run(failure.path) { () throws -> Void in throw failure.cause }
        }
    }

    private func record(_ result: Outcome) {
        outcome.withLock {
            $0.totals.bytes += result.totals.bytes
            $0.totals.files += result.totals.files
            $0.totals.unchanged += result.totals.unchanged
            $0.touched.formUnion(result.touched)
        }
    }
}
