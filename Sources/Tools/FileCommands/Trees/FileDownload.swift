import APIClient
import APISchema
import CLinux
import Console
import FileAPI
import FileService
import Foundation
import NIOCore
import Primitives
import Synchronization

/// Writes single stored objects to local paths. A file is written beside its target and then renamed, so it appears whole or not at all.
final class FileDownload: Sendable {
    typealias Item = GetVerb.Item

    /// A file is read range by range if its holes have this many bytes, and make up at least half of it.
    private static let holeBytes: UInt64 = 64 << 20
    /// The minimum length of such a range, so that scattered blocks do not cost round trips each.
    private static let rangeBytes: UInt64 = 4 << 20
    /// A shorter write is not worth the switch to another thread.
    private static let longWriteBytes: Int = 512 << 10

    let progress: ProgressLine
    private let files: Files
    private let direct: DirectDownloads?
    private let force: Bool
    private let losses: AccessLosses
    /// The kinds of attribute that it has warned about.
    private let warned = Mutex<Set<String>>([])

    /// `total` is the size of all files that it will fetch.
    init(_ files: Files, _ direct: DirectDownloads?, _ options: TransferOptions, total: UInt64) {
        self.files = files
        self.direct = direct
        force = options.force
        losses = options.losses
        progress = ProgressLine(files.names.operation, total: total)
    }

    private var operation: String { files.names.operation }

    /// Fetches a file or symbolic link, and returns the size of its content.
    func fetch(_ item: Item) async throws -> UInt64 {
        try await files.names.run(item.remote) { () async throws -> UInt64 in
            guard let directory = DirectoryAlias(item.local.parent) else { throw failure(item.local) }
            defer { directory.release() }
            guard item.attributes.type == .symlink else { return try await fetchFile(item, into: directory) }
            let target = try await files.readLink(item.address)
            let destination = directory.entry(item.local.name)
            if force { unlink(destination) }
            guard symlink(LocalPath.terminated(target), destination) == 0 else { throw failure(item.local) }
            LocalAttributes.setModified(destination, item.attributes.modified)
            return 0
        }
    }

    private func fetchFile(_ item: Item, into directory: DirectoryAlias) async throws -> UInt64 {
        // In parallel with the content, which saves a round trip.
        async let names = files.userAttributeNames(item.address)
        let part = "\(directory.path)/\(Self.partName())"
        defer { Interruption.end(part: part) }
        let file = Interruption.create(part: part)
        guard file >= 0 else { throw failure(item.local) }
        var writer = SparseWriter(file)
        do {
            defer { close(file) }
            var modified: WallTime? = item.attributes.modified
            if try await !writeRanges(of: item, to: &writer) {
                progress.subtract(Int(writer.offset))
                guard writer.offset == 0 || ftruncate(file, 0) == 0 else { throw failure(item.local) }
                writer = SparseWriter(file)
                modified = try await read(item) { try await append($0, of: item, to: &writer) }
            }
            guard writer.finish() else { throw failure(item.local) }
            try await keep(try await names, of: item, in: part)
            setAttributes(of: item, at: part, modified: modified, isNew: true)
        } catch {
            unlink(part)
            throw error
        }
        try place(part, at: directory.entry(item.local.name), item)
        return writer.offset
    }

    /// Stores the content that a batched read returned. Such a file has no extended attributes.
    func store(_ content: ByteBuffer, as item: Item, partName: String) throws {
        guard let directory = DirectoryAlias(item.local.parent) else { throw failure(item.local) }
        defer { directory.release() }
        let part = "\(directory.path)/\(partName)"
        defer { Interruption.end(part: part) }
        let file = Interruption.create(part: part)
        guard file >= 0 else { throw failure(item.local) }
        do {
            defer { close(file) }
            var writer = SparseWriter(file)
            try write(content, of: item, to: &writer)
            guard writer.finish() else { throw failure(item.local) }
            setAttributes(of: item, at: part, modified: item.attributes.modified, isNew: true)
        } catch {
            unlink(part)
            throw error
        }
        try place(part, at: directory.entry(item.local.name), item)
    }

    /// The target's name may already have the greatest length allowed, so the temporary name does not include it.
    static func partName() -> String { ".atoll-\(String(UInt64.random(in: 0...UInt64.max), radix: 16)).part" }

    /// Gives a complete file its name. Without `force` it replaces nothing.
    private func place(_ part: String, at destination: [CChar], _ item: Item) throws {
        let noReplace: UInt32 = 1
        if (force ? rename(part, destination) : atoll_rename(part, destination, noReplace)) == 0 { return }
        // Not every file system supports RENAME_NOREPLACE. A link also refuses an existing target.
        let problem = !force && link(part, destination) == 0 ? nil : failure(item.local)
        unlink(part)
        if let problem { throw problem }
    }

    // MARK: Content

    private func write(_ buffer: ByteBuffer, of item: Item, to writer: inout SparseWriter) throws {
        guard buffer.withUnsafeReadableBytes({ writer.write($0) }) else { throw failure(item.local) }
        progress.add(buffer.readableBytes)
    }

    /// Long writes run on a disk thread, so that the tasks which read the next windows can run meanwhile.
    private func append(_ buffer: ByteBuffer, of item: Item, to writer: inout SparseWriter) async throws {
        guard buffer.readableBytes >= Self.longWriteBytes else { return try write(buffer, of: item, to: &writer) }
        let before: SparseWriter = writer
        writer = try await onDiskThread { [self] () throws -> SparseWriter in
            var after: SparseWriter = before
            try write(buffer, of: item, to: &after)
            return after
        }
    }

    /// Writes a sparse file without reading its holes. Returns false if it has too few, or if it changed meanwhile.
    private func writeRanges(of item: Item, to writer: inout SparseWriter) async throws -> Bool {
        let listed = item.attributes
        guard item.relative == nil, listed.allocated <= listed.size / 2, listed.size - listed.allocated >= Self.holeBytes else {
            return false
        }
        while writer.offset < listed.size {
            let start = min(try await seek(item, from: writer.offset, hole: false) ?? listed.size, listed.size)
            progress.add(Int(start - writer.offset))
            writer.skip(to: start)
            if start == listed.size { break }
            guard let hole = try await seek(item, from: start, hole: true) else { return false }
            let end = min(listed.size, max(hole, start + Self.rangeBytes))
            _ = try await read(item, range: start..<end) { try await append($0, of: item, to: &writer) }
            guard writer.offset == end else { return false }
        }
        let now = try await files.find(item.remote, followLinks: true)
        return now?.inode == listed.inode && now?.changeID == listed.changeID
    }

    /// Like lseek(2) with SEEK_HOLE or SEEK_DATA. Nil where that fails with ENXIO.
    private func seek(_ item: Item, from offset: UInt64, hole: Bool) async throws -> UInt64? {
        let value: FileValue
        do throws(FileFailure) { value = try await files.perform(.seek(path: item.remote, offset: offset, hole: hole)).value } catch {
            guard error.code == .noSuchPlace else { throw error }
            return nil
        }
        guard case .position(let position) = value, position >= offset else {
            throw CommandFailure(operation, files.shown(item.remote), "unexpected response from the node", hint: "retry the download")
        }
        return position
    }

    /// Passes the content, or `range` of it, to `body` in order. Returns the modification time.
    func read(_ item: Item, range: Range<UInt64>? = nil, _ body: (ByteBuffer) async throws -> Void) async throws -> WallTime? {
        let source: DirectDownloads? = direct?.suits(item.attributes) == true ? direct : nil
        // The file routes take only paths from the root.
        if source == nil, item.relative == nil {
            let stream = try await files.client.get(files.filesystem, item.remote, session: files.session, range: range)
            try await stream.forEach(body)
            return stream.modified
        }
        let (handle, attributes, _) = try await files.open(item.address, .read)
        let wanted: Range<UInt64> = range ?? (0..<attributes.size)
        if let source {
            try await source.copy(handle, range: wanted, into: body)
        } else {
            try await files.read(handle, range: wanted, holders: nil, into: body)
        }
        // The content is complete even if this fails. A handle that stays open is closed with the session.
        _ = try? await files.perform(.close(handle: handle, abandon: false))
        return attributes.modified
    }

    // MARK: Attributes

    /// The mode is last, because that of a directory may forbid access.
    func setAttributes(of item: Item, at path: String, modified: WallTime?, isNew: Bool) {
        if let modified { LocalAttributes.setModified(path, modified) }
        guard item.attributes.type != .symlink, let status = FileStatus(path) else { return }
        var copy: FileAccess.Copy = FileAccess.Copy(existing: status, at: path)
        if isNew { copy.mode = nil }
        chmod(path, losses.mode(of: item.rights, for: copy, item.remote.shown))
    }

    /// Sets a directory's extended attributes, time and mode.
    func finishDirectory(_ item: Item, _ names: [[UInt8]], isNew: Bool) async throws {
        guard let directory = DirectoryAlias(item.local) else { throw failure(item.local) }
        defer { directory.release() }
        let path = "\(directory.path)/."
        try await keep(names, of: item, in: path)
        setAttributes(of: item, at: path, modified: item.attributes.modified, isNew: isNew)
    }

    private func keep(_ names: [[UInt8]], of item: Item, in local: String) async throws {
        for name in names {
            let value = try await files.xattr(name, of: item.address)
            if !LocalAttributes.setExtended(local, name, value) { warn("extended attributes", item) }
        }
    }

    private func warn(_ lost: String, _ item: Item) {
        guard warned.withLock({ $0.insert(lost).inserted }) else { return }
        Terminal.error("\(operation): \(item.local.shown): cannot preserve \(lost); further warnings of this kind are suppressed")
    }

    /// The failure that `errno` describes.
    func failure(_ path: LocalPath) -> CommandFailure {
        let code = errno
        let shown = path.shown
        errno = code
        guard code == ENOENT else { return LocalFiles.failure(operation, shown) }
        return CommandFailure(
            operation, shown, "there is no local directory \(path.parent.shown)", hint: "create it first, or choose another path")
    }
}
