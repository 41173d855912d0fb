package import FileAPI
package import Namespace
package import Primitives

/// Where the bytes of a part of a file are.
package enum ReadContent: Hashable, Sendable {
    /// No bytes: none were requested, or the offset is at or past the end.
    case nothing(endOfFile: Bool)
    /// The bytes themselves, and whether the file ends there.
    case inline([UInt8], endOfFile: Bool)
    /// Chunks; `under` is inline content below them. `length` bytes are to be read.
    case extents([Extent], under: [UInt8], length: UInt32, endOfFile: Bool)
}

/// Reads of a tree as the seam speaks of them. Every replica and every session reads through these.
extension NamespaceTree {
    private func told<Result>(_ body: () throws(NamespaceError) -> Result) throws(FileFailure) -> Result {
        do { return try body() } catch { throw FileFailure(error) }
    }

    package func file(_ id: InodeID) throws(FileFailure) -> FileAttributes {
        FileAttributes(id, try told { () throws(NamespaceError) in try attributes(of: id) })
    }

    /// Whether a file here and one of another tree have the same content.
    package func holdsSame(_ id: InodeID, as other: InodeID, in tree: NamespaceTree) -> Bool {
        inode(id)?.size == tree.inode(other)?.size && holdsPrefix(id, of: other, in: tree)
    }

    package func child(_ name: [UInt8], of directory: InodeID) throws(FileFailure) -> FileAttributes {
        let found = try told { () throws(NamespaceError) in try lookup(directory, name) }
        return FileAttributes(found.id, found.inode)
    }

    package func walk(_ path: FilePath, followLast: Bool) throws(FileFailure) -> FileAttributes {
        let id = try told { () throws(NamespaceError) in try walk(path.bytes, from: path.base, followLast: followLast) }
        return try file(id)
    }

    /// Reads the leaves that have these names, and the records of their files.
    package func readLeaves(of paths: [FilePath]) {
        for path in paths { if let file = try? walk(path, followLast: false) { _ = try? xattrNames(of: file.inode) } }
    }

    package func list(_ directory: InodeID, after cookie: UInt64, limit: Int) throws(FileFailure) -> (entries: [FileEntry], next: UInt64?) {
        let page = try told { () throws(NamespaceError) in try readDirectory(directory, after: cookie, limit: limit) }
        var entries: [FileEntry] = []
        entries.reserveCapacity(page.entries.count)
        for entry in page.entries where directory != .root || entry.name != FilePath.s3Staging.name {
            guard let inode = inode(entry.inode) else { continue }
            entries.append(FileEntry(name: entry.name, attributes: FileAttributes(entry.inode, inode), cookie: entry.cookie))
        }
        // Clients take an empty page for the end.
        if entries.isEmpty, !page.atEnd, let last = page.entries.last { return try list(directory, after: last.cookie, limit: limit) }
        return (entries, page.atEnd ? nil : page.entries.last?.cookie)
    }

    package func content(of id: InodeID, offset: UInt64, length: UInt32) throws(FileFailure) -> ReadContent {
        let inode = try told { () throws(NamespaceError) in try attributes(of: id) }
        guard offset < inode.size, length > 0 else { return .nothing(endOfFile: offset >= inode.size) }
        let end = min(inode.size, offset + UInt64(length))
        let under = try told { () throws(NamespaceError) in try inlineContent(of: id) }
        let extents = try told { () throws(NamespaceError) -> [Extent] in try self.extents(of: id, in: offset..<end) }
        if extents.isEmpty, inode.size <= UInt64(NamespaceLimits.inlineBytes) {
            var bytes = under
            if UInt64(bytes.count) < inode.size { bytes += [UInt8](repeating: 0, count: Int(inode.size) - bytes.count) }
            return .inline(Array(bytes[Int(offset)..<Int(end)]), endOfFile: end == inode.size)
        }
        return .extents(extents, under: under, length: UInt32(end - offset), endOfFile: end == inode.size)
    }

    /// Of what chunks a file is made from `offset` on, at most `limit` extents.
    package func fileExtents(of id: InodeID, from offset: UInt64, limit: UInt32) throws(FileFailure) -> FileExtents {
        let inode = try told { () throws(NamespaceError) in try attributes(of: id) }
        let count = Int(max(1, min(limit, FileExtents.limit)))
        let found = try told { () throws(NamespaceError) -> [Extent] in
            try self.extents(of: id, in: offset..<max(offset, inode.size), limit: count, isCut: false)
        }
        // A list that is full may have left something out.
        let end = found.count < count ? inode.size : found.last?.end ?? inode.size
        return FileExtents(change: inode.changeID, size: inode.size, extents: found, end: end)
    }

    /// Whether a file is small and has no chunks: then what is written to it may stay in the namespace too.
    package func isInline(_ id: InodeID) throws(FileFailure) -> Bool {
        let inode = try told { () throws(NamespaceError) in try attributes(of: id) }
        guard inode.size <= UInt64(NamespaceLimits.inlineBytes) else { return false }
        return try told { () throws(NamespaceError) in try extents(of: id, in: 0..<max(inode.size, 1), limit: 1) }.isEmpty
    }

    /// Refuses a name that is taken by something else than what was made with the verifier of `object`. Without one nothing is said: it may
    /// have been made by this very request, which the log knows.
    package func refuseTaken(_ name: [UInt8], in directory: InodeID, for object: NewObject) throws(FileFailure) {
        guard object.verifier != 0, object.form == .file || object.form == .directory, let existing = try? lookup(directory, name),
            existing.inode.verifier != object.verifier
        else { return }
        throw FileFailure(
            .exists, operation: "create", object: "\(directory)/\(String(decoding: name, as: UTF8.self))", cause: "the name is taken")
    }

    /// What a copy of a range takes of the part of its source that may be inline.
    package func beginning(of copy: RangeCopy, from source: InodeID) throws(FileFailure) -> CopiedRange {
        var part = copy
        part.length = min(copy.length, UInt64(NamespaceLimits.inlineBytes))
        return try told { () throws(NamespaceError) in try range(part, of: source) }
    }

    /// Where data, or a hole, begins at `offset` or behind it; the end of the file counts as a hole (lseek(2)). Holes are whole blocks of
    /// 4,096 bytes, as on local disks: GNU tar writes archives that it can not list where data ends elsewhere.
    package func position(of id: InodeID, from offset: UInt64, hole: Bool) throws(FileFailure) -> UInt64 {
        let inode = try told { () throws(NamespaceError) in try attributes(of: id) }
        guard offset < inode.size else {
            throw FileFailure(.noSuchPlace, operation: "seek", object: "\(id)", cause: "the offset is at or past the end of the file")
        }
        func begin(_ place: UInt64) -> UInt64 { place & ~4_095 }
        var at = offset
        // Inline bytes are data, whatever they hold.
        let under = begin(UInt64(try told { () throws(NamespaceError) in try inlineContent(of: id) }.count) + 4_095)
        if at < under {
            if !hole { return at }
            at = under
        }
        while at < inode.size {
            let range = begin(at)..<inode.size
            let found = try told { () throws(NamespaceError) -> [Extent] in try self.extents(of: id, in: range, limit: 1) }.first
            guard let extent = found else { break }
            if !hole { return max(at, begin(extent.offset)) }
            if begin(extent.offset) > at { return at }
            at = begin(extent.end + 4_095)
        }
        guard hole else { throw FileFailure(.noSuchPlace, operation: "seek", object: "\(id)", cause: "no data after offset") }
        return min(at, inode.size)
    }

    package func linkTarget(of id: InodeID) throws(FileFailure) -> [UInt8] {
        try told { () throws(NamespaceError) in try readLink(id) }
    }

    package func xattr(_ name: [UInt8], of id: InodeID) throws(FileFailure) -> [UInt8] {
        try told { () throws(NamespaceError) in try xattr(of: id, name) }
    }

    package func xattrList(of id: InodeID) throws(FileFailure) -> [[UInt8]] {
        try told { () throws(NamespaceError) in try xattrNames(of: id) }
    }

    package var fileStatistics: FilesystemStatistics {
        FilesystemStatistics(
            files: statistics.inodes - statistics.directories, directories: statistics.directories, bytes: statistics.allocated)
    }
}
