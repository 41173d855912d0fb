import APIClient
import Console
import FileAPI
import NIOCore
import Primitives
import Synchronization
import Transfers

/// The file system changed while it was read.
struct ConcurrentChange: Error {}

/// Bytes of objects that a backup has added to its store.
final class AddedBytes: Sendable {
    let count = Atomic<Int>(0)
}

/// Copies the tree that a session sees into a store.
struct TreeSaver: Sendable {
    let session: TreeSession
    let store: any BackupStore
    let slices: SliceIndex
    let progress: ProgressLine
    let added: AddedBytes
    /// Whether the tree can change meanwhile.
    let isLive: Bool

    private static let headBytes: UInt64 = 4_096

    /// Throws `ConcurrentChange` unless the result is the tree at one point in time.
    func save() async throws -> SavedTree {
        var tree = SavedTree()
        var linked: Set<UInt64> = []
        var page: [[UInt8]] = []
        var pageBytes = 0
        let before = try await walk { listed in
            var batch = listed
            for index in batch.indices where !batch[index].entry.isDirectory {
                let attributes = batch[index].attributes
                batch[index].entry.isLink = attributes.links > 1 && !linked.insert(attributes.inode.rawValue).inserted
                tree.files += 1
                if attributes.type == .file, !batch[index].entry.isLink { tree.bytes += attributes.allocated }
            }
            try await readSmallFiles(&batch)
            for entry in try await batch.concurrentMap({ try await describe($0) }) {
                let bytes = entry.xdrBytes
                page.append(bytes)
                pageBytes += bytes.count
                // Boundaries follow inode numbers, so a change in one page leaves the other pages identical.
                guard pageBytes >= 1 << 20 || (entry.inode &* 0x9E37_79B9_7F4A_7C15) >> 56 == 0 else { continue }
                tree.pages.append(try await add(page: page))
                (page, pageBytes) = ([], 0)
            }
        }
        if !page.isEmpty { tree.pages.append(try await add(page: page)) }
        // If no object changed between its two visits, all had their saved state between the two walks.
        if isLive, try await walk({ _ in }) != before { throw ConcurrentChange() }
        return tree
    }

    private struct Listed: Sendable {
        var entry: Entry
        var attributes: FileAttributes
        /// The whole content of a small file without extended attributes, if it has been read.
        var content: [UInt8]?
    }

    private struct Cursor: Sendable {
        var directory: InodeID
        var cookie: UInt64 = 0
    }

    /// Visits every name in batches, each directory before its entries. Returns a digest of all change ids.
    private func walk(_ visit: ([Listed]) async throws -> Void) async throws -> Digest {
        let root = try await session.stat(.root, followLinks: false)
        var batch = [Listed(entry: Entry(root, parent: 0, name: []), attributes: root)]
        var pending: [Cursor] = []
        var changes = Digest.zero
        while true {
            var writer = XDRWriter()
            writer.write(changes)
            for listed in batch {
                writer.write(listed.entry.inode)
                writer.write(listed.attributes.changeID)
                if listed.entry.isDirectory { pending.append(Cursor(directory: listed.attributes.inode)) }
            }
            changes = SHA256.hash(writer.bytes)
            try await visit(batch)
            if pending.isEmpty { return changes }
            let cursors = Array(pending.suffix(8))
            pending.removeLast(cursors.count)
            batch = []
            for (listed, next) in try await cursors.concurrentMap({ try await list($0) }) {
                batch += listed
                if let next { pending.append(next) }
            }
        }
    }

    private func list(_ cursor: Cursor) async throws -> ([Listed], Cursor?) {
        let (entries, next) = try await session.page(of: FilePath(cursor.directory), cookie: cursor.cookie, limit: 256)
        let listed = entries.map {
            Listed(entry: Entry($0.attributes, parent: cursor.directory.rawValue, name: $0.name), attributes: $0.attributes)
        }
        return (listed, next.map { Cursor(directory: cursor.directory, cookie: $0) })
    }

    /// Reads the files that fit into an entry's head, many in one request.
    private func readSmallFiles(_ batch: inout [Listed]) async throws {
        var requests: [[Int]] = [[]]
        var budget = BatchBudget()
        for (index, listed) in batch.enumerated() {
            guard listed.attributes.type == .file, !listed.entry.isLink, listed.attributes.size <= Self.headBytes else { continue }
            if budget.startsRequest(FilePath(listed.attributes.inode), size: listed.attributes.size) { requests.append([]) }
            requests[requests.count - 1].append(index)
        }
        for request in requests where !request.isEmpty {
            let paths = request.map { FilePath(batch[$0].attributes.inode) }
            for (index, content) in zip(request, try await session.client.contents(of: paths, session: session.id)) {
                guard let content, content.readableBytes == batch[index].attributes.size else { continue }
                batch[index].content = Array(content.readableBytesView)
            }
        }
    }

    private func describe(_ listed: Listed) async throws -> Entry {
        var (entry, attributes) = (listed.entry, listed.attributes)
        if entry.isLink { return entry }
        if let content = listed.content {
            entry.head = Self.withoutTrailingZeros(content)
            // An empty head would turn a file of written zeros into a hole.
            if entry.head.isEmpty, attributes.allocated > 0 { entry.head = content }
            progress.add(entry.head.count)
            return entry
        }
        entry.details = try await session.details(attributes)
        guard attributes.type == .file, attributes.size > 0 else { return entry }
        try await session.reading(attributes.inode) { handle in
            var offset: UInt64 = 0
            while offset < attributes.size {
                let found: FileExtents = try await session.query(.extents(path: FilePath(attributes.inode), offset: offset, limit: 1_024)) {
                    if case .extents(let found) = $0 { found } else { nil }
                }
                guard found.size == attributes.size, found.end > offset else { throw ConcurrentChange() }
                let saved = try await found.extents.concurrentMap(width: 4) { try await save($0, of: handle) }
                if offset == 0 {
                    entry.extents = saved
                    entry.head = try await head(of: handle, size: attributes.size, before: saved)
                } else {
                    entry.extentPages.append(try await add(page: saved.map(\.xdrBytes)))
                }
                offset = found.end
            }
        }
        progress.add(entry.head.count)
        return entry
    }

    /// Inline content has no extent, and looks like a hole at the start of the file. Only reading distinguishes the two.
    private func head(of handle: HandleID, size: UInt64, before extents: [Extent]) async throws -> [UInt8] {
        let length = min(size, Self.headBytes)
        var covered: UInt64 = 0
        for extent in extents where extent.offset == covered { covered = extent.end }
        if covered >= length { return [] }
        return Self.withoutTrailingZeros(try await session.read(handle, at: 0, length: length))
    }

    private static func withoutTrailingZeros(_ bytes: [UInt8]) -> [UInt8] {
        Array(bytes.prefix(bytes.lastIndex { $0 != 0 }.map { $0 + 1 } ?? 0))
    }

    /// Ensures that the store has an extent's bytes, and returns the extent that refers to them there.
    private func save(_ extent: Extent, of handle: HandleID) async throws -> Extent {
        defer { progress.add(Int(extent.length)) }
        if try await store.holds(extent.chunk.id, size: UInt64(extent.chunk.length)) { return extent }
        guard extent.isWholeChunk else { return try await save(slice: extent, of: handle) }
        let bytes = try await session.read(handle, at: extent.offset, length: extent.length)
        guard try await add(bytes) == extent.chunk.id else { throw ConcurrentChange() }
        return extent
    }

    /// The API serves only the part of a chunk that a file uses. That part becomes an object, and the index spares the next transfer.
    private func save(slice extent: Extent, of handle: HandleID) async throws -> Extent {
        func referring(to digest: Digest) -> Extent {
            let object = ChunkReference(id: digest, length: UInt32(extent.length))
            return Extent(offset: extent.offset, length: extent.length, chunk: object, chunkOffset: 0)
        }
        if let known = slices.object(of: extent), try await store.holds(known, size: extent.length) {
            slices.record(known, of: extent)
            return referring(to: known)
        }
        let bytes = try await session.read(handle, at: extent.offset, length: extent.length)
        guard UInt64(bytes.count) == extent.length else { throw ConcurrentChange() }
        let digest = try await add(bytes)
        // Bytes from a live tree may belong to a later write than the extent.
        if !isLive { slices.record(digest, of: extent) }
        return referring(to: digest)
    }

    /// Stores encoded elements as an XDR array.
    private func add(page elements: [[UInt8]]) async throws -> Digest {
        var writer = XDRWriter()
        writer.write(UInt32(elements.count))
        for element in elements { writer.write(fixed: element) }
        return try await add(writer.bytes)
    }

    private func add(_ bytes: [UInt8]) async throws -> Digest {
        let digest = SHA256.hash(bytes)
        if try await store.holds(digest, size: UInt64(bytes.count)) { return digest }
        try await store.write(bytes, to: .object(digest))
        added.count.add(bytes.count, ordering: .relaxed)
        return digest
    }
}
