import APIClient
import APISchema
import Console
import FileAPI
import FileService
import Foundation
import LocalCluster
import NIOCore
package import Primitives

/// `get`: downloads a file, a directory tree or the matches of a glob. To standard output (`-`), the matches are concatenated in the
/// order of their paths.
package struct GetVerb: Sendable {
    let verb: FilesystemVerb
    let remote: String
    let local: String
    private let hasDestination: Bool
    private let options: TransferOptions

    /// Without `local`, the destination is the current directory.
    package init(_ verb: FilesystemVerb, remote: String, local: String?, _ options: TransferOptions) {
        self.verb = verb
        self.remote = remote
        self.local = local ?? "."
        hasDestination = local != nil
        self.options = options
    }

    struct Item: Sendable {
        var remote: FilePath
        var local: LocalPath
        var attributes: FileAttributes
        /// Whether it is only an ancestor of a match, or existed before. Such a directory keeps its local attributes.
        var isOnTheWay = false
        /// Whether the user named the local path, so that it may be a symbolic link to a directory.
        var isDestination = false
        /// The name relative to the parent's inode, if `remote` is too long for a request.
        var relative: FilePath?
        /// The stored ACL, once `Files.withACL` has read it.
        var acl: AccessControlList?

        var rights: FileAccess { FileAccess(attributes, acl: acl) }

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
        if local == "-" { try options.requireNoneForStream(operation) }
        guard hasDestination && !local.isEmpty && !remote.isEmpty || !options.deletes else {
            throw CommandFailure.usage(operation, "--delete", "it needs a destination and a source", hint: "name both directories")
        }
        defer { options.losses.report(verb.kind) }
        // A single file gets its name after the last request for it, so that download can start again.
        try await verb.session(on: name, readOnly: true, version: version, whenStalled: StallRule.repeating()) { files in
            let direct: DirectDownloads? = DirectDownloads(files)
            do {
                try await transfer(files, direct, isPinned: version != nil)
            } catch {
                await direct?.shutdown()
                throw error
            }
            await direct?.shutdown()
        }
    }

    private func transfer(_ files: Files, _ direct: DirectDownloads?, isPinned: Bool) async throws {
        if local == "-" { return try await toOutput(files, direct) }
        // Tags are resolved by the leader, and this session caches nothing of a network file system.
        if options.deletes, verb.kind == .volume, !isPinned {
            try await files.requireNewest(hint: "see `atoll status`, or name a version with --at")
        }
        try await toDisk(files, direct).show("Fetched", options)
    }

    private func toDisk(_ files: Files, _ direct: DirectDownloads?) async throws -> TransferTotals {
        let left = options.isDryRun ? "nothing was changed" : "completed downloads were kept; partial files were discarded"
        Interruption.watch(operation, left: left)
        let isPattern = try await isPattern(files)
        let root = isPattern ? nil : try await self.root(files)
        guard root?.attributes.type == .directory || !options.deletes else {
            throw CommandFailure.usage(operation, "--delete", "it needs a directory as the source")
        }
        guard let root else { return try await fetch(try await glob(files, findsTaken: !options.force), files, direct) }
        if root.attributes.type == .directory {
            return try await fetch(try await RemoteTree(root, files, options.rules, findsTaken: !options.force), files, direct)
        }
        if options.rules.excludes([root.remote.name ?? []], isDirectory: false) { return TransferTotals() }
        if !options.force, root.local.exists { throw exists(root.local) }
        guard root.attributes.type == .file || root.attributes.type == .symlink else {
            SkipReason.special.report(operation, root.remote.shown)
            return TransferTotals()
        }
        let size = root.attributes.type == .file ? root.attributes.size : 0
        options.list("download", root.local.shown)
        let download = FileDownload(files, direct, options, total: size)
        defer { download.progress.end() }
        return TransferTotals(bytes: options.isDryRun ? size : try await download.fetch(files.withACL(root)), files: 1)
    }

    private func fetch(_ tree: RemoteTree, _ files: Files, _ direct: DirectDownloads?) async throws -> TransferTotals {
        if let taken = tree.taken { throw exists(taken) }
        if !options.force, let blocked = tree.directories.first(where: { $0.local == .other }) {
            throw CommandFailure(operation, blocked.item.local.shown, "it is not a directory", hint: "add --force to replace it")
        }
        // A second attempt would find the destination, and so refuse it or download into a subdirectory.
        files.stallRule?.stopRepeating(
            options.isDryRun
                ? "nothing was changed; run the same command again"
                : "completed downloads were kept; remove them, or download into the same place again with --force")
        return try await TreeDownload(tree, files, direct, options).run()
    }

    private func exists(_ path: LocalPath) -> CommandFailure {
        CommandFailure.usage(operation, path.shown, "it exists", hint: "add --force to replace it")
    }

    // MARK: What to get

    /// Whether `remote` is a glob. A stored name that contains `*` or `?` takes precedence.
    private func isPattern(_ files: Files) async throws -> Bool {
        guard verb.kind == .nfs, remote.contains(where: Glob.isWild) else { return false }
        guard let path = FilePath(remoteBytes) else { return true }
        do throws(FileFailure) {
            let literal = try await files.find(path, followLinks: false)
            return literal == nil
        } catch {
            guard error.code == .nameTooLong || error.code == .notDirectory else { throw error }
            return true
        }
    }

    /// The object that `remote` names, and its local place.
    private func root(_ files: Files) async throws -> Item {
        let path = try remotePath()
        let attributes: FileAttributes
        if let followed = try await files.find(path, followLinks: true) {
            attributes = followed
        } else {
            // A dangling symbolic link is fetched as a link.
            attributes = try await files.existing(path, followLinks: false)
        }
        var target = localPath
        let isDirectory = target.isDirectory
        if attributes.type == .directory {
            if options.deletes, isDirectory { try confirmMirror(of: path) }
            // The directory itself goes below an existing one; the root's content goes right into it.
            guard isDirectory, !options.deletes, let name = path.name else {
                return Item(remote: path, local: target, attributes: attributes, isOnTheWay: isDirectory, isDestination: true)
            }
            target = target.appending(try Self.localName(name))
            let exists = target.status(followLinks: false)?.isDirectory == true
            return Item(remote: path, local: target, attributes: attributes, isOnTheWay: exists)
        }
        if isDirectory || target.bytes.last == LocalPath.separator { target = target.appending(try Self.localName(path.name ?? [])) }
        return Item(remote: path, local: target, attributes: attributes)
    }

    /// With `--delete` the local directory is the copy itself, and without it the copy's parent. A user who expects the latter would
    /// lose everything else in it.
    private func confirmMirror(of path: FilePath) throws {
        guard !localPath.holdsCluster else {
            throw CommandFailure.usage(operation, localPath.shown, SkipReason.cluster.rawValue, hint: "name another local directory")
        }
        guard let name = path.name, name != localPath.name, !remote.hasSuffix("/"), localPath.names()?.isEmpty != true else { return }
        throw CommandFailure.usage(
            operation, localPath.shown, "--delete would make this directory itself equal to \(path.shown)",
            hint: "to confirm that, write \(path.shown)/; for a subdirectory, name \(localPath.appending(name).shown)")
    }

    /// `**` matches at any depth, and `*` within a name. A matching directory includes its contents.
    private func glob(_ files: Files, findsTaken: Bool) async throws -> RemoteTree {
        let parts: [[UInt8]] = remoteBytes.split(separator: LocalPath.separator).map { Array($0) }
        let pattern: [String] = parts.map { String(decoding: $0, as: UTF8.self) }
        let fixed = pattern.prefix { !$0.contains(where: Glob.isWild) }
        let base = FilePath(components: Array(parts.prefix(fixed.count)))
        let root = Item(remote: base, local: localPath, attributes: try await files.existing(base), isOnTheWay: true, isDestination: true)
        let tree = try await RemoteTree(root, matching: Array(pattern.dropFirst(fixed.count)), files, options.rules, findsTaken: findsTaken)
        guard !tree.directories.isEmpty else { throw CommandFailure(operation, "\(files.label):\(remote)", "nothing matches") }
        return tree
    }

    /// Local names come from the node, so this rejects any that could escape the destination.
    static func localName(_ name: [UInt8]) throws -> [UInt8] {
        let isSpecial = name.isEmpty || name.elementsEqual(".".utf8) || name.elementsEqual("..".utf8)
        guard !isSpecial, !name.contains(LocalPath.separator), !name.contains(0) else {
            throw CommandFailure("get", Terminal.escaped(name), "it is not a valid local file name")
        }
        return name
    }

    // MARK: Standard output

    private func toOutput(_ files: Files, _ direct: DirectDownloads?) async throws {
        var found: [Item] = []
        if try await isPattern(files) {
            let tree = try await glob(files, findsTaken: false)
            for directory in tree.directories {
                found += try await (tree.entries(of: directory) ?? []).filter { $0.attributes.type == .file }.map(directory.item.child)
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
        let download = FileDownload(files, direct, options, total: found.reduce(0) { $0 + $1.attributes.size })
        defer { download.progress.end() }
        files.stallRule?.stopRepeating("the output is incomplete; run the same command again")
        for item in found {
            try await files.names.run(item.remote) {
                _ = try await download.read(item) { buffer in
                    try write(buffer, to: STDOUT_FILENO)
                    download.progress.add(buffer.readableBytes)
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
