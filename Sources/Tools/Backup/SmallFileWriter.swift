import APIClient
import Console
import FileAPI
import Primitives
import Transfers

/// Restores small files and symbolic links, many to a request.
struct SmallFileWriter: Sendable {
    /// A batch names files by their whole path, so those below a deeper directory are written one at a time.
    private static let pathLimit = 3_000

    let session: TreeSession
    let store: any BackupStore
    let progress: ProgressLine
    /// By the saved inode number.
    private var directories: [UInt64: FilePath] = [:]

    init(session: TreeSession, store: any BackupStore, progress: ProgressLine) {
        (self.session, self.store, self.progress) = (session, store, progress)
    }

    /// Divides entries, which must come in the tree's order, into those that `write` takes and the others.
    mutating func divide(_ entries: [Entry]) -> (small: [Entry], others: [Entry]) {
        var (small, others) = ([Entry](), [Entry]())
        for entry in entries {
            if entry.isDirectory, let path = entry.parent == 0 ? FilePath.root : path(of: entry),
                path.bytes.count + 4 * path.components.count <= Self.pathLimit
            {
                directories[entry.inode] = path
            }
            let isPlainLink = entry.status.type == .symlink && entry.status.links == 1 && entry.details.xattrs.isEmpty
            if directories[entry.parent] != nil, entry.isSmallFile || isPlainLink { small.append(entry) } else { others.append(entry) }
        }
        return (small, others)
    }

    private func path(of entry: Entry) -> FilePath? { directories[entry.parent]?.appending(entry.name) }

    /// Divides entries into those whose name is free, and those that an interrupted restore has begun or finished.
    func divide(resuming entries: [Entry]) async throws -> (absent: [Entry], present: [Entry]) {
        let isPresent = try await entries.concurrentMap { entry in
            guard let path = path(of: entry) else { return false }
            return try await session.find(path, followLinks: false) != nil
        }
        let pairs = Array(zip(entries, isPresent))
        return (pairs.filter { !$0.1 }.map(\.0), pairs.filter(\.1).map(\.0))
    }

    /// The entries' directories must exist, and their names must be free.
    func write(_ entries: [Entry]) async throws {
        let contents = try await entries.concurrentMap { try await $0.smallContent(in: store) }
        var writer = BatchWriter()
        for (entry, content) in zip(entries, contents) {
            guard let path = path(of: entry) else { preconditionFailure("divide() did not return this entry") }
            if entry.status.type == .symlink {
                writer.add(.symlink(target: entry.details.target, path: path), at: path)
            } else {
                content.withUnsafeBytes { writer.put($0, at: path, PutOptions(force: true, permissions: 0o700)) }
            }
            writer.add(.setAttributes(path: path, changes: entry.attributeChanges), at: path)
        }
        do throws(BatchWriter.Failure) { try await writer.send(by: session.client, session: session.id) } catch { throw error.cause }
        progress.add(contents.reduce(0) { $0 + $1.count })
    }
}

extension Entry {
    /// Whether it fits into a batch: a file with one name, no extended attributes, and no hole beyond its first block.
    var isSmallFile: Bool {
        guard status.type == .file, status.links == 1, status.size <= ChangeBatch.fileLimit, details.xattrs.isEmpty, extentPages.isEmpty
        else { return false }
        return (status.size <= 4_096 && !head.isEmpty) || extents.reduce(0) { $0 + $1.length } == status.size
    }

    /// The content of a small file; empty for a symbolic link.
    func smallContent(in store: any BackupStore) async throws -> [UInt8] {
        var bytes = Array((head + [UInt8](repeating: 0, count: Int(status.size))).prefix(Int(status.size)))
        for extent in extents {
            bytes.replaceSubrange(Int(extent.offset)..<Int(extent.end), with: extent.part(of: try await store.object(extent.chunk.id)))
        }
        return bytes
    }

    /// Sets the modification time, which marks an object as complete.
    var attributeChanges: AttributeChanges {
        var changes = AttributeChanges(
            mode: status.type == .symlink ? nil : status.mode, owner: status.owner, group: status.group, accessed: accessed,
            modified: status.modified)
        changes.followsLinks = false
        return changes
    }
}
