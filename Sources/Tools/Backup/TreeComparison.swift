import APIClient
import Console
import FileAPI
import NIOCore
import Primitives
import Transfers

/// A restored file system differs from its backup.
struct Mismatch: Error {
    var cause: String
}

/// Reads a restored file system back, and compares its metadata and the SHA-256 of its content with the backup.
struct TreeComparison: Sendable {
    let session: TreeSession
    let store: any BackupStore
    let progress: ProgressLine

    /// The names and attributes in one directory, in any order.
    private struct Listing: Equatable, Sendable {
        var count = 0
        /// The exclusive or of each entry's SHA-256. Names are unique, so no two cancel out.
        var sum = [UInt8](repeating: 0, count: Digest.byteCount)

        mutating func add(_ name: [UInt8], _ status: Entry.Status) {
            var writer = XDRWriter()
            writer.write(opaque: name)
            status.encode(to: &writer)
            sum = zip(sum, SHA256.hash(writer.bytes).bytes).map { $0 ^ $1 }
            count += 1
        }
    }

    /// Throws `Mismatch` at the first difference.
    func compare(_ tree: SavedTree) async throws {
        var inodes = InodeMap()
        var listings: [UInt64: Listing] = [:]
        for page in tree.pages {
            let entries = try await store.list(page, of: Entry.self)
            try await inodes.visit(entries.filter { !$0.isSmallFile }) { try await compare($0, at: $1, linked: $2) }
            try await compare(small: entries.filter(\.isSmallFile), inodes)
            for entry in entries {
                if entry.isDirectory { listings[entry.inode] = Listing() }
                listings[entry.parent]?.add(entry.name, entry.status)
            }
        }
        // This finds extra names, and covers the attributes of small files.
        try await listings.compactMap { saved, listing in inodes[saved].map { (inode: $0, listing: listing) } }.concurrentMap {
            let found = try await listing(of: $0.inode)
            guard found.count == $0.listing.count else { throw Mismatch(cause: "a directory has extra entries") }
            guard found == $0.listing else { throw Mismatch(cause: "a file has different attributes") }
        }
    }

    private func listing(of directory: InodeID) async throws -> Listing {
        var listing = Listing()
        var next: UInt64? = 0
        while let cookie = next {
            let (entries, more) = try await session.page(of: FilePath(directory), cookie: cookie, limit: 1_000)
            for entry in entries { listing.add(entry.name, Entry.Status(entry.attributes)) }
            next = more
        }
        return listing
    }

    /// Reads many files in one request. One that does not match, or has extended attributes, is compared by itself.
    private func compare(small entries: [Entry], _ inodes: InodeMap) async throws {
        var requests: [[(entry: Entry, path: FilePath)]] = [[]]
        var budget = BatchBudget()
        for entry in entries {
            guard let parent = inodes[entry.parent] else { throw Damage(cause: "an entry refers to an unknown inode") }
            let path = FilePath(base: parent, components: [entry.name])
            if budget.startsRequest(path, size: entry.status.size) { requests.append([]) }
            requests[requests.count - 1].append((entry, path))
        }
        for request in requests where !request.isEmpty {
            let contents = try await session.client.contents(of: request.map(\.path), session: session.id)
            try await Array(zip(request, contents)).concurrentMap { file, content in
                if let content, Array(content.readableBytesView) == (try await file.entry.smallContent(in: store)) {
                    progress.add(content.readableBytes)
                } else {
                    _ = try await compare(file.entry, at: file.path, linked: nil)
                }
            }
        }
    }

    private func compare(_ entry: Entry, at path: FilePath, linked: InodeID?) async throws -> InodeID {
        let name = entry.name.isEmpty ? "the root directory" : "'\(Terminal.escaped(entry.name))'"
        guard let found = try await session.find(path, followLinks: false) else { throw Mismatch(cause: "\(name) is missing") }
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
