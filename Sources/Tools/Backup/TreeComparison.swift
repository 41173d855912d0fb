import Console
import FileAPI
import Primitives

/// A restored file system differs from its backup.
struct Mismatch: Error {
    var cause: String
}

/// Reads a restored file system back, and compares its metadata and the SHA-256 of its content with the backup.
struct TreeComparison: Sendable {
    let session: TreeSession
    let store: any BackupStore
    let progress: ProgressLine

    /// Throws `Mismatch` at the first difference.
    func compare(_ tree: SavedTree) async throws {
        var inodes = InodeMap()
        var names: [UInt64: Int] = [:]
        for page in tree.pages {
            let entries = try await store.list(page, of: Entry.self)
            try await inodes.visit(entries) { try await compare($0, at: $1, linked: $2) }
            for entry in entries {
                if entry.isDirectory { names[entry.inode] = 0 }
                names[entry.parent]? += 1
            }
        }
        // Every saved name exists, so equal counts exclude extra ones.
        try await names.compactMap { saved, count in inodes[saved].map { (inode: $0, count: count) } }.concurrentMap {
            guard try await count(in: $0.inode) == $0.count else { throw Mismatch(cause: "a directory has extra entries") }
        }
    }

    private func count(in directory: InodeID) async throws -> Int {
        var count = 0
        var next: UInt64? = 0
        while let cookie = next {
            let page: (Int, UInt64?) = try await session.query(.list(path: FilePath(directory), cookie: cookie, limit: 1_000)) {
                if case .entries(let entries, let next) = $0 { (entries.count, next) } else { nil }
            }
            count += page.0
            next = page.1
        }
        return count
    }

    private func compare(_ entry: Entry, at path: FilePath, linked: InodeID?) async throws -> InodeID {
        let name = entry.name.isEmpty ? "the root directory" : "'\(Terminal.escaped(entry.name))'"
        guard let found = try await session.find(path) else { throw Mismatch(cause: "\(name) is missing") }
        if let linked {
            guard found.inode == linked else { throw Mismatch(cause: "\(name) is not a hard link") }
            return linked
        }
        var status = Entry.Status(found)
        // The root's link count includes the directory of unfinished S3 uploads, which is not saved.
        if entry.name.isEmpty { status.links = entry.status.links }
        guard status == entry.status else { throw Mismatch(cause: "\(name) has different attributes") }
        guard try await session.details(found) == entry.details else {
            throw Mismatch(cause: "\(name) has different extended attributes or a different target")
        }
        guard found.size > 0, found.type == .file else { return found.inode }
        let different = Mismatch(cause: "\(name) has different content")
        try await session.reading(found.inode) { handle in
            guard try await session.read(handle, at: 0, length: UInt64(entry.head.count)) == entry.head else { throw different }
            progress.add(entry.head.count)
            try await entry.forEachExtentPage(in: store) { extents in
                try await extents.concurrentMap(width: 4) { extent in
                    var expected = extent.chunk.id
                    if !extent.isWholeChunk { expected = SHA256.hash(extent.part(of: try await store.object(extent.chunk.id))) }
                    guard SHA256.hash(try await session.read(handle, at: extent.offset, length: extent.length)) == expected else {
                        throw different
                    }
                    progress.add(Int(extent.length))
                }
            }
        }
        return found.inode
    }
}
