import APIClient
import Console
import FileAPI
import NIOCore
import Primitives
import Transfers

/// Writes a saved tree into a staging file system.
struct TreeWriter: Sendable {
    let session: TreeSession
    let store: any BackupStore
    let progress: ProgressLine
    let kind: FilesystemKind
    /// Whether an interrupted restore may have written part of the tree.
    let isResuming: Bool

    /// A volume is committed after this many bytes or entries. That bounds both the commit and the work that an interruption loses.
    private static let checkpoint = (bytes: UInt64(64 << 20), entries: 4_096)

    func write(_ tree: SavedTree) async throws {
        var inodes = InodeMap()
        var uncommitted: [Entry] = []
        var (count, committedBytes) = (0, UInt64(0))
        var smallFiles = SmallFileWriter(session: session, store: store, progress: progress)
        for page in tree.pages {
            for batch in Self.batches(try await store.list(page, of: Entry.self)) {
                let (small, others) = smallFiles.divide(batch)
                try await inodes.visit(others) { try await create($0, at: $1, linked: $2) }
                let (absent, present) = isResuming ? try await smallFiles.divide(resuming: small) : (small, [])
                try await inodes.visit(present) { try await create($0, at: $1, linked: $2) }
                try await smallFiles.write(absent)
                guard kind == .volume else { continue }
                uncommitted += batch.filter(\.isReferenced)
                count += batch.count
                guard count >= Self.checkpoint.entries || progress.done - committedBytes >= Self.checkpoint.bytes else { continue }
                try await commit()
                try await inodes.refresh(uncommitted, in: session)
                (uncommitted, count, committedBytes) = ([], 0, progress.done)
            }
        }
        try await commit()
        try await inodes.refresh(uncommitted, in: session)
        // Directories come last: new entries would change their times, and inherit their default ACL and group.
        count = 0
        for page in tree.pages {
            let directories = try await store.list(page, of: Entry.self).filter(\.isDirectory)
            try await directories.concurrentMap { [inodes] entry in
                if let inode = inodes[entry.inode] { try await setMetadata(entry, of: inode) }
            }
            count += directories.count
            guard count >= Self.checkpoint.entries else { continue }
            try await commit()
            count = 0
        }
        try await commit()
    }

    /// Splits a page of large files, so that a checkpoint can fall inside it.
    private static func batches(_ entries: [Entry]) -> [[Entry]] {
        var batches: [[Entry]] = [[]]
        var bytes: UInt64 = 0
        for entry in entries {
            if bytes >= checkpoint.bytes, batches[batches.count - 1].count >= 8 {
                batches.append([])
                bytes = 0
            }
            batches[batches.count - 1].append(entry)
            bytes += min(entry.status.size, checkpoint.bytes)
        }
        return batches
    }

    private func commit() async throws {
        if kind == .volume { try await session.perform(.commit(CommitOptions(message: "restore from a backup"))) }
    }

    private func create(_ entry: Entry, at path: FilePath, linked: InodeID?) async throws -> InodeID {
        if path.isRoot { return .root }
        if isResuming, let found = try await session.find(path, followLinks: false) {
            // The modification time is set last, so it marks a complete object.
            if entry.isDirectory || entry.isLink { return found.inode }
            if found.modified == entry.status.modified {
                progress.add(found.type == .file ? Int(found.allocated) : 0)
                return found.inode
            }
            try await session.perform(.remove(path: path, recursive: false))
        }
        if let linked {
            try await session.perform(.link(existing: FilePath(linked), new: path))
            return linked
        }
        let form: NewObject.Form =
            switch entry.status.type {
            case .file: .file
            case .directory: .directory
            case .symlink: .symlink(target: entry.details.target)
            default: .node(entry.status.type, device: entry.status.device)
            }
        let object = NewObject(form, mode: entry.status.type == .symlink ? 0o777 : 0o700, owner: 0, group: 0)
        let (handle, inode): (HandleID?, InodeID) = try await session.query(.make(path: path, object)) {
            switch $0 {
            case .opened(let handle, let attributes): (handle, attributes.inode)
            case .attributes(let attributes): (nil, attributes.inode)
            default: nil
            }
        }
        if let handle { try await writeContent(entry, to: handle, inode) }
        if !entry.isDirectory { try await setMetadata(entry, of: inode) }
        return inode
    }

    /// Writes in ascending order, so that the node chunks the file as it would chunk an upload.
    private func writeContent(_ entry: Entry, to handle: HandleID, _ inode: InodeID) async throws {
        var pending = ByteBuffer(bytes: entry.head)
        var start: UInt64 = 0
        var end: UInt64 { start + UInt64(pending.readableBytes) }
        func send(keeping limit: Int) async throws {
            while pending.readableBytes > limit, let part = pending.readSlice(length: min(pending.readableBytes, TreeSession.transferBytes))
            {
                _ = try await session.perform(.write(handle: handle, offset: start), payload: part)
                start += UInt64(part.readableBytes)
                progress.add(part.readableBytes)
            }
            pending.discardReadBytes()
        }
        try await entry.forEachExtentPage(in: store) { extents in
            for extent in extents {
                if extent.offset > end {
                    try await send(keeping: 0)
                    start = extent.offset
                }
                // The head already has the bytes of the extents that overlap it.
                let overlap = Int(end - extent.offset)
                extent.part(of: try await store.object(extent.chunk.id)).dropFirst(overlap).withUnsafeBytes { _ = pending.writeBytes($0) }
                try await send(keeping: TreeSession.transferBytes - 1)
            }
        }
        try await send(keeping: 0)
        try await session.perform(.close(handle: handle, abandon: false))
        guard end < entry.status.size else { return }
        try await session.perform(.setAttributes(path: FilePath(inode), changes: AttributeChanges(size: entry.status.size)))
    }

    private func setMetadata(_ entry: Entry, of inode: InodeID) async throws {
        for xattr in entry.details.xattrs {
            try await session.perform(.setXattr(path: FilePath(inode), name: xattr.name, value: xattr.value))
        }
        try await session.perform(.setAttributes(path: FilePath(inode), changes: entry.attributeChanges))
    }
}
