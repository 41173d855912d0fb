import APIClient
import APISchema
import CLinux
import Console
import FileAPI
import FileService
import Foundation
import NIOCore
package import Primitives
import Synchronization

/// `get`: a file, a directory with all that is in it, what a glob matches; or files to the standard output (`-`),
/// those of a glob one behind the other in the order of their paths.
package struct GetVerb: Sendable {
    let verb: FilesystemVerb
    let remote: String
    let local: String
    let force: Bool

    package init(_ verb: FilesystemVerb, remote: String, local: String, force: Bool) {
        self.verb = verb
        self.remote = remote
        self.local = local
        self.force = force
    }

    struct Item: Sendable {
        var remote: FilePath
        var local: LocalPath
        var attributes: FileAttributes
        /// A directory that only leads to what is wanted, or that was there before: it keeps what it has.
        var isOnTheWay = false
        /// The name relative to the parent's inode, if `remote` is too long for a request.
        var relative: FilePath?

        /// The path to use in requests.
        var address: FilePath { relative ?? remote }
    }

    private var operation: String { verb.operation }

    // Two different arguments may decode to the same text. The remote one comes first.
    private var remoteBytes: [UInt8] { RawArguments.originals(of: remote).first ?? Array(remote.utf8) }
    private var localPath: LocalPath { LocalPath(bytes: RawArguments.originals(of: local).last ?? Array(local.utf8)) }

    private func remotePath() throws -> FilePath {
        if let path = FilePath(remoteBytes) { return path }
        return try verb.path(remote)
    }

    /// Downloads from the file system `name`, and prints the totals unless the content goes to standard output.
    package func run(from name: String, version: VersionReference? = nil) async throws {
        try await verb.session(on: name, readOnly: true, version: version) { files in
            if local == "-" { return try await toOutput(files) }
            Terminal.line("Fetched \(try await toDisk(files).summary).")
        }
    }

    private func toDisk(_ files: Files) async throws -> TransferTotals {
        Interruption.watch(operation, left: "completed downloads were kept; partial files were discarded")
        let notes = Notes(operation)
        if try await isPattern(files) { return try await fetch(try await glob(files, findsTaken: !force), files, notes) }
        let root = try await self.root(files)
        if root.attributes.type == .directory {
            return try await fetch(try await RemoteTree(root, files, findsTaken: !force), files, notes)
        }
        if !force, root.local.exists { throw exists(root.local) }
        let progress = ProgressLine(operation, total: root.attributes.type == .file ? root.attributes.size : 0)
        defer { progress.end() }
        try await fetch(root, files, progress, notes)
        return TransferTotals(bytes: progress.done, files: 1)
    }

    private func fetch(_ tree: RemoteTree, _ files: Files, _ notes: Notes) async throws -> TransferTotals {
        if let taken = tree.taken { throw exists(taken) }
        let progress = ProgressLine(operation, total: tree.bytes)
        defer { progress.end() }
        for directory in tree.directories { try makeDirectory(directory.item.local) }
        try await fetchFiles(of: tree, files, progress, notes)
        // What is put into a directory changes its time, and its mode may forbid that: deepest first.
        for directory in tree.directories.reversed() where !directory.item.isOnTheWay {
            try await finishDirectory(directory.item, directory.attributeNames, files, notes)
        }
        return TransferTotals(bytes: progress.done, files: tree.count)
    }

    private func exists(_ path: LocalPath) -> CommandFailure {
        CommandFailure.usage(operation, path.shown, "it exists", hint: "add --force to replace it")
    }

    private func makeDirectory(_ path: LocalPath) throws {
        let hint = "name another local directory"
        guard path.makeDirectories() else {
            let reason = String(cString: strerror(errno))
            throw CommandFailure(operation, path.shown, "it cannot be created: \(reason)", hint: hint)
        }
        guard path.isDirectory else { throw CommandFailure(operation, path.shown, "it is not a directory", hint: hint) }
    }

    // MARK: What to get

    /// Whether `remote` is a glob. A stored name that contains `*` or `?` takes precedence.
    private func isPattern(_ files: Files) async throws -> Bool {
        guard verb.kind == .nfs, remote.contains(where: Glob.isWild) else { return false }
        guard let path = FilePath(remoteBytes) else { return true }
        do {
            let literal = try await files.stat(path, followLinks: false)
            return literal == nil
        } catch let failure as FileFailure where failure.code == .nameTooLong || failure.code == .notDirectory {
            return true
        }
    }

    /// The object that `remote` names, and its local place.
    private func root(_ files: Files) async throws -> Item {
        let path = try remotePath()
        let attributes: FileAttributes
        if let followed = try await files.stat(path) {
            attributes = followed
        } else {
            // A dangling symbolic link is fetched as a link.
            attributes = try await files.existing(path, followLinks: false)
        }
        var target = localPath
        let isDirectory = target.isDirectory
        if attributes.type == .directory {
            // The directory itself goes below an existing one; the root's content goes right into it.
            if isDirectory, let name = path.name { target = target.appending(try Self.localName(name)) }
            return Item(remote: path, local: target, attributes: attributes, isOnTheWay: target.isDirectory)
        }
        if isDirectory || target.bytes.last == LocalPath.separator { target = target.appending(try Self.localName(path.name ?? [])) }
        return Item(remote: path, local: target, attributes: attributes)
    }

    /// `**` takes everything below, `*` within a name; a directory that matches comes with all that is in it.
    private func glob(_ files: Files, findsTaken: Bool) async throws -> RemoteTree {
        let parts: [[UInt8]] = remoteBytes.split(separator: LocalPath.separator).map { Array($0) }
        let pattern: [String] = parts.map { String(decoding: $0, as: UTF8.self) }
        let fixed = pattern.prefix { !$0.contains(where: Glob.isWild) }
        let base = FilePath(components: Array(parts.prefix(fixed.count)))
        let root = Item(remote: base, local: localPath, attributes: try await files.existing(base), isOnTheWay: true)
        let tree = try await RemoteTree(root, matching: Array(pattern.dropFirst(fixed.count)), files, findsTaken: findsTaken)
        guard !tree.directories.isEmpty else { throw CommandFailure(operation, "\(files.label):\(remote)", "nothing matches") }
        return tree
    }

    /// Local names come from the remote side: none of them may lead elsewhere.
    static func localName(_ name: [UInt8]) throws -> [UInt8] {
        let isSpecial = name.isEmpty || name.elementsEqual(".".utf8) || name.elementsEqual("..".utf8)
        guard !isSpecial, !name.contains(LocalPath.separator), !name.contains(0) else {
            throw CommandFailure("get", Terminal.escaped(name), "it is not a valid local file name")
        }
        return name
    }

    // MARK: Getting

    func fetch(_ item: Item, _ files: Files, _ progress: ProgressLine, _ notes: Notes) async throws {
        try await files.names.run(item.remote) { try await fetchAlone(item, files, progress, notes) }
    }

    /// Into a file beside the target, which then takes its place: a get that breaks off leaves nothing.
    private func fetchAlone(_ item: Item, _ files: Files, _ progress: ProgressLine, _ notes: Notes) async throws {
        guard let directory = DirectoryAlias(item.local.parent) else { throw failure(item.local) }
        defer { directory.release() }
        let destination = directory.entry(item.local.name)
        if item.attributes.type == .symlink {
            guard case .link(let target) = try await files.perform(.readLink(path: item.address)).value else { return }
            if force { unlink(destination) }
            guard symlink(LocalPath.terminated(target), destination) == 0 else { throw failure(item.local) }
            return LocalAttributes.setModified(destination, item.attributes.modified)
        }
        guard item.attributes.type == .file else {
            return Terminal.error("\(item.remote): skipped, it is not a file, directory or symlink")
        }
        // Asked at the same time: far away it is a round trip more.
        async let names = files.userAttributeNames(item.address)
        let part = "\(directory.path)/\(Self.partName())"
        defer { Interruption.end(part: part) }
        let file = Interruption.create(part: part)
        guard file >= 0 else { throw failure(item.local) }
        do {
            defer { close(file) }
            var writer = SparseWriter(file)
            let modified = try await download(item, files) { buffer in
                guard buffer.withUnsafeReadableBytes({ writer.write($0) }) else { throw failure(item.local) }
                progress.add(buffer.readableBytes)
            }
            guard writer.finish() else { throw failure(item.local) }
            try await keep(try await names, of: item, in: part, files, notes)
            setAttributes(of: item, file, at: part, modified: modified, notes)
        } catch {
            unlink(part)
            throw error
        }
        try place(part, at: destination, item)
    }

    /// The target's name may already have the greatest length allowed, so the temporary name does not include it.
    static func partName() -> String { ".atoll-\(String(UInt64.random(in: 0...UInt64.max), radix: 16)).part" }

    func setAttributes(of item: Item, _ file: Int32, at part: String, modified: WallTime?, _ notes: Notes) {
        let (bits, lost) = LocalAttributes.mode(of: item.attributes, at: part)
        fchmod(file, bits)
        if let lost { notes.dropped(lost, item.local.shown) }
        if let modified { LocalAttributes.setModified(part, modified) }
    }

    /// Gives a complete file its name. Without `force` it replaces nothing.
    func place(_ part: String, at destination: [CChar], _ item: Item) throws {
        let noReplace: UInt32 = 1
        if (force ? rename(part, destination) : atoll_rename(part, destination, noReplace)) == 0 { return }
        // Not every file system supports RENAME_NOREPLACE. A link also refuses an existing target.
        let problem = !force && link(part, destination) == 0 ? nil : failure(item.local)
        unlink(part)
        if let problem { throw problem }
    }

    /// Passes the content to `body` in order, and returns the modification time.
    private func download(_ item: Item, _ files: Files, _ body: (ByteBuffer) throws -> Void) async throws -> WallTime? {
        guard let relative = item.relative else {
            let stream = try await files.client.get(files.filesystem, item.remote, session: files.session)
            try await stream.forEach { try body($0) }
            return stream.modified
        }
        // The file routes take only paths from the root.
        guard case .opened(let handle, let attributes) = try await files.perform(.open(path: relative, mode: .read)).value else {
            throw CommandFailure(operation, files.shown(item.remote), "the node did not open it", hint: "retry the download")
        }
        var offset: UInt64 = 0
        while offset < attributes.size {
            let length = UInt32(min(attributes.size - offset, UInt64(APILimits.windowBytes)))
            let answer = try await files.perform(.read(handle: handle, offset: offset, length: length), payload: nil)
            guard let data = answer.data, data.readableBytes > 0 else {
                throw CommandFailure(operation, files.shown(item.remote), "it was truncated while being read", hint: "retry the download")
            }
            try body(data)
            offset += UInt64(data.readableBytes)
        }
        try await files.perform(.close(handle: handle, abandon: false))
        return attributes.modified
    }

    /// Sets a directory's extended attributes, time and mode. The mode is last because it may forbid access.
    private func finishDirectory(_ item: Item, _ names: [[UInt8]], _ files: Files, _ notes: Notes) async throws {
        guard let directory = DirectoryAlias(item.local) else { throw failure(item.local) }
        defer { directory.release() }
        let path = "\(directory.path)/."
        try await keep(names, of: item, in: path, files, notes)
        let (bits, lost) = LocalAttributes.mode(of: item.attributes, at: path)
        LocalAttributes.setModified(path, item.attributes.modified)
        chmod(path, bits)
        if let lost { notes.dropped(lost, item.local.shown) }
    }

    private func keep(_ names: [[UInt8]], of item: Item, in local: String, _ files: Files, _ notes: Notes) async throws {
        for name in names {
            guard case .bytes(let value) = try await files.perform(.getXattr(path: item.address, name: name)).value else { continue }
            if !LocalAttributes.setExtended(local, name, value) { notes.dropped("extended attributes", item.local.shown) }
        }
    }

    /// Of a local path, by what `errno` says.
    func failure(_ path: LocalPath) -> CommandFailure {
        let code = errno
        let shown = path.shown
        errno = code
        guard code == ENOENT else { return LocalFiles.failure(operation, shown) }
        return CommandFailure(
            operation, shown, "there is no local directory \(path.parent.shown)", hint: "create it first, or choose another path")
    }

    private func toOutput(_ files: Files) async throws {
        var found: [Item] = []
        if try await isPattern(files) {
            let tree = try await glob(files, findsTaken: false)
            for directory in tree.directories {
                found += try await tree.entries(of: directory).filter { $0.attributes.type == .file }.map(directory.item.child)
            }
            found.sort { $0.remote < $1.remote }
            guard !found.isEmpty else {
                throw CommandFailure(
                    operation, "\(files.label):\(remote)", "it matches only directories that contain no files",
                    hint: "name a local directory instead of -")
            }
        } else {
            let path = try remotePath()
            found = [Item(remote: path, local: localPath, attributes: try await files.existing(path))]
        }
        for item in found where item.attributes.type == .directory {
            throw CommandFailure.usage(
                operation, files.shown(item.remote), "it is a directory", hint: "name a local directory instead of -")
        }
        let progress = ProgressLine(operation, total: found.reduce(0) { $0 + $1.attributes.size })
        defer { progress.end() }
        for item in found {
            try await files.names.run(item.remote) {
                _ = try await download(item, files) { buffer in
                    try write(buffer, to: STDOUT_FILENO)
                    progress.add(buffer.readableBytes)
                }
            }
        }
    }

    private func write(_ buffer: ByteBuffer, to file: Int32) throws {
        var buffer = buffer
        while buffer.readableBytes > 0 {
            let count = buffer.withUnsafeReadableBytes { Foundation.write(file, $0.baseAddress!, $0.count) }
            if count > 0 {
                buffer.moveReaderIndex(forwardBy: count)
            } else if errno == EPIPE {
                Exit.now(0)
            } else if errno != EINTR {
                throw LocalFiles.failure(operation, "standard output")
            }
        }
    }
}

/// What could not be kept, told once for each thing.
final class Notes: Sendable {
    private let operation: String
    private let told = Mutex<Set<String>>([])

    init(_ operation: String) { self.operation = operation }

    func dropped(_ what: String, _ path: String) {
        guard told.withLock({ $0.insert(what).inserted }) else { return }
        Terminal.error("\(operation): \(Terminal.escaped(path)): cannot preserve \(what); further warnings of this kind are suppressed")
    }
}
