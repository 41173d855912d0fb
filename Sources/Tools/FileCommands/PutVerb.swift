import APIClient
import APISchema
import Console
package import FileAPI
import FileService
import Foundation
import LocalCluster
import Primitives

/// `put`: files, directories with all that is in them, or the standard input (`-`).
package struct PutVerb: Sendable {
    let verb: FilesystemVerb
    private let sources: [String]
    private let remote: String
    private let hasDestination: Bool
    let options: TransferOptions
    private let commit: CommitOptions
    /// Whether the upload goes into the region's staging session, and is not committed.
    private let stages: Bool
    /// `--keep-names`.
    private let namesAreExplicit: Bool

    /// `paths` are the sources and, if there are two or more, the destination.
    package init(
        _ verb: FilesystemVerb, paths: [String], _ options: TransferOptions, commit: CommitOptions = CommitOptions(), stages: Bool = false,
        keepsNames: Bool = false
    ) {
        self.verb = verb
        sources = paths.count > 1 ? Array(paths.dropLast()) : paths
        remote = paths.count > 1 ? paths[paths.count - 1] : "/"
        hasDestination = paths.count > 1
        self.options = options
        self.commit = commit
        self.stages = stages
        namesAreExplicit = keepsNames
    }

    /// A local thing and the place for it.
    struct Item: Sendable {
        var local: String
        var remote: FilePath
        var status: FileStatus
        /// The user named it, so a symbolic link is followed and it must not vanish.
        var isSource = false
        /// The owner, group and ACL that a new object at `remote` gets.
        var copy: FileAccess.Copy = FileAccess.Copy()

        /// It blocks.
        var rights: FileAccess { FileAccess(status, at: local) }
    }

    static let directoryHint = "add --delete to replace a directory inside the tree"
    private var operation: String { verb.operation }

    /// Whether each source goes into the destination under its own name. Otherwise a directory's contents do.
    private var keepsNames: Bool { namesAreExplicit || sources.count > 1 }

    /// Whether stored files are replaced. A network file system needs no flag for that.
    var force: Bool { options.force || verb.kind == .nfs }

    private func check() throws {
        guard sources.count == 1 || !sources.contains("-") else {
            throw CommandFailure.usage(operation, "-", "the standard input must be the only source")
        }
        if sources == ["-"] { try options.requireNoneForStream(operation) }
        for source in sources { try check(source) }
        var names: Set<[UInt8]> = []
        for source in sources where !names.insert(Self.name(of: source)).inserted {
            throw CommandFailure.usage(operation, source, "another source has the same name", hint: "upload them separately")
        }
        guard !stages || !options.deletes && !options.isDryRun else {
            throw CommandFailure.usage(
                operation, "--stage", "it cannot be combined with --delete or --dry-run, because a staging session may be outdated")
        }
        guard options.deletes else { return }
        guard hasDestination, !remote.isEmpty else {
            throw CommandFailure.usage(operation, "--delete", "it needs a destination", hint: "add the stored directory, or / for the root")
        }
        guard sources.contains(where: { FileStatus($0)?.isDirectory == true }) || namesAreExplicit else {
            throw CommandFailure.usage(operation, "--delete", "it needs a directory as the source")
        }
        if !namesAreExplicit { try checkForGlob() }
    }

    /// When `runs/*` has one match, `runs/* /runs/` would make /runs itself equal to that match, and delete its siblings.
    private func checkForGlob() throws {
        let source: String = sources[0]
        guard remote.hasSuffix("/") else {
            // One directory and such a destination are the usual mirror, so this form can only be noticed while there are several.
            guard sources.count > 1 else { return }
            let risk: String = "with only one source, this command would make \(remote) itself equal to it"
            return Terminal.error(Terminal.escaped("warning: \(risk); if the sources come from a glob, add --keep-names"))
        }
        // `DIR/` is rsync's spelling of a directory's contents, and the root has no other spelling. `prepareMirror` checks those.
        if !source.hasSuffix("/"), try !verb.path(remote).isRoot, let refusal = globRefusal { throw refusal }
    }

    /// Nil unless the arguments could be a glob with one match.
    private var globRefusal: CommandFailure? {
        let source: String = sources[0]
        guard !keepsNames, ![".", ".."].contains((source as NSString).lastPathComponent) else { return nil }
        let parent: String = ((source as NSString).deletingLastPathComponent as NSString).lastPathComponent
        guard remote.hasSuffix("/") || parent == (remote as NSString).lastPathComponent else { return nil }
        let below: String = remote + (remote.hasSuffix("/") ? "" : "/") + String(decoding: Self.name(of: source), as: UTF8.self)
        let contents: String = source.hasSuffix("/") ? "\(source)." : "\(source)/."
        let hint: String =
            "to mirror it to \(below), add --keep-names, which suits any number of matches; "
            + "to make \(remote) itself equal to it, write the source as `\(contents)`"
        return CommandFailure.usage(
            operation, Terminal.escaped(source),
            "with --delete, one directory and this destination are ambiguous, because a glob may have had one match",
            hint: Terminal.escaped(hint))
    }

    /// The name that a source has in a destination directory.
    private static func name(of source: String) -> [UInt8] {
        let name = (source as NSString).lastPathComponent
        return Array((name == "." || name == ".." ? URL(fileURLWithPath: source).standardizedFileURL.lastPathComponent : name).utf8)
    }

    private func check(_ local: String) throws {
        guard !local.contains("*") || FileStatus(local) != nil else {
            throw CommandFailure.usage(
                operation, local, "the glob matched nothing, or was quoted",
                hint: "let the shell expand it, and add a destination directory that ends in /, as in `*.csv /`")
        }
        guard local != "-" || (!remote.hasSuffix("/") && !keepsNames) else {
            throw CommandFailure.usage(operation, remote, "the standard input has no name", hint: "name the remote file")
        }
        guard local != "-" else { return }
        guard let status = FileStatus(local) else { throw CommandFailure(operation, local, "there is no such local file or directory") }
        guard status.isFile || status.isDirectory || status.isStream else {
            throw CommandFailure(operation, local, "it is not a file, directory or pipe")
        }
    }

    /// Uploads to the file system `name`, and prints the result.
    package func run(on name: String) async throws {
        try check()
        // A failed upload to a network file system keeps its completed files.
        var hasStored: Bool = verb.kind == .nfs
        defer { if hasStored, !options.isDryRun { options.losses.report(verb.kind) } }
        try await upload(to: name)
        hasStored = true
    }

    private func upload(to name: String) async throws {
        try await verb.run(whenStalled: stallRule()) { connection in
            let filesystem = try await verb.find(name, connection)
            if stages {
                let session = try await StagedSessions(connection, operation).open(filesystem, to: .stage)
                Interruption.watch(operation, left: left)
                let names = FailureNames(filesystem, operation)
                let stored = try await names.run { try await store(Files(connection, names, session: session), undo: nil) }
                return Terminal.line("Staged \(stored.summary). `atoll volume commit \(name)` publishes them.")
            }
            Interruption.watch(operation, left: left)
            let start = ContinuousClock.now
            let undo: MirrorUndo? = options.deletes && !options.isDryRun ? MirrorUndo(verb, name: name, left: left) : nil
            defer { if let advice = undo?.advice { Terminal.error(advice) } }
            let (sent, receipt) = try await verb.session(filesystem, connection, readOnly: options.isDryRun) {
                (files: Files) async throws -> (TransferTotals, CommitReceipt?) in
                let stored = try await store(files, undo: undo)
                if options.isDryRun { return (stored, nil) }
                return (stored, verb.kind == .volume ? try await publish(stored, files, undo) : nil)
            }
            var stored: TransferTotals = sent
            stored.undo = undo?.summary
            guard let receipt else { return stored.show("Wrote", options) }
            Receipts.show(receipt, since: start, json: options.json, upload: stored)
        }
    }

    /// A pipe cannot be read twice, and a dry run would print its list twice. A staging session exists only on its node.
    private func stallRule() -> StallRule? {
        if stages { return nil }
        let readsPipe = sources.contains { $0 == "-" || FileStatus($0)?.isStream == true }
        guard options.isDryRun || readsPipe && verb.kind == .volume else { return verb.ruleForChanges() }
        return StallRule.failing("\(left); run the same command again")
    }

    private func publish(_ stored: TransferTotals, _ files: Files, _ undo: MirrorUndo?) async throws -> CommitReceipt? {
        let destination = try verb.path(remote)
        let roots = keepsNames ? sources.map { destination.appending(Self.name(of: $0)) } : [destination]
        let check = options.deletes ? try await MirrorCheck(files, source(for: destination), roots: roots) : nil
        if let check { undo?.willCommit(on: check.base) }
        let advice: String = undo?.advice.map { "\n\($0)" } ?? ""
        Interruption.leaves("outcome unknown: its commit had begun; see `atoll volume history`\(advice)")
        let receipt: CommitReceipt?
        do {
            receipt = try await files.commit(.volume, commit, files: stored.files + stored.unchanged + stored.deleted)
        } catch let failure as FileFailure where failure.code == .conflict {
            undo?.didCommit(changes: false)
            throw failure
        }
        undo?.didCommit(changes: (receipt?.changes ?? 0) > 0)
        if let receipt { try await check?.confirm(receipt) }
        return receipt
    }

    private func source(for destination: FilePath) -> LocalSource {
        LocalSource(rules: options.rules, depth: destination.components.count, operation: operation)
    }

    /// What there is after an interruption.
    private var left: String {
        if options.isDryRun { return "nothing was changed" }
        if verb.kind == .nfs { return "completed uploads were kept; partial files were discarded" }
        return stages ? "fully uploaded files remain staged" : "nothing was committed"
    }

    private func store(_ files: Files, undo: MirrorUndo?) async throws -> TransferTotals {
        let destination = try verb.path(remote)
        if sources == ["-"] { return try await storeInput(files, destination) }
        if force, !stages, verb.kind == .volume, options.deletes || sources.contains(where: { FileStatus($0)?.isDirectory == true }) {
            // What is skipped or deleted is decided against the newest version.
            try await files.requireNewest(hint: "see `atoll status`")
        }
        let existing = try await files.find(destination, followLinks: true)
        let isDirectory = namesAreExplicit || remote.hasSuffix("/") || destination.isRoot || existing?.type == .directory
        guard isDirectory || sources.count == 1 else {
            throw CommandFailure.usage(
                operation, files.shown(destination), "with several sources, the destination must be a directory",
                hint: "end it in /, or add / as the last argument")
        }
        let named: [Item] = try sources.compactMap { try root($0, destination, isDirectory: isDirectory) }
        if !isDirectory, existing != nil, !options.force { try refuseSecondSource(destination, files) }
        let roots: [Item] = try await inheriting(named, destination, existing, files)
        let source = self.source(for: destination)
        // Every source is read before anything changes.
        var trees: [(root: UploadWalk.Directory, bytes: UInt64)] = []
        for root in roots where root.status.isDirectory {
            let bytes: UInt64 = try source.survey(root, checksFiles: options.deletes)
            var stored = try await files.find(root.remote, followLinks: false)
            if stored?.type == .symlink, root.remote == destination { stored = try follow(stored, to: existing, destination, files) }
            trees.append((root: UploadWalk.Directory(item: root, stored: stored), bytes: bytes))
        }
        let others = roots.filter { !$0.status.isDirectory }
        let deletions: DeletionGuard = DeletionGuard(options, operation)
        if let undo { try await prepareMirror(of: trees.map { $0.root }, and: others, source, deletions, undo, files) }
        var totals = others.isEmpty ? TransferTotals() : try await store(others, files)
        for tree in trees {
            let writer: StoredWriter = StoredWriter(
                files: files, options: options, root: tree.root.item.remote, deletions: deletions, undo: undo)
            totals.add(try await store(tree.root, bytes: tree.bytes, source, writer))
        }
        if options.isDryRun { try deletions.requireWithinLimit(totals.deleted) }
        return totals
    }

    /// Checks the deletions, and takes the snapshot before the first change, so that undoing also removes what the run adds.
    /// A replacement that only the content reveals takes it later.
    private func prepareMirror(
        of trees: [UploadWalk.Directory], and others: [Item], _ source: LocalSource, _ deletions: DeletionGuard, _ undo: MirrorUndo,
        _ files: Files
    ) async throws {
        var plans: [MirrorPlan] = []
        for tree in trees { plans.append(try await MirrorPlan.upload(tree, source, files, options)) }
        // The siblings of a glob's one match are directories, and that match is not named like the destination.
        let deletesSiblings: Bool = plans.contains { $0.deletesEverything && $0.deletesDirectory } && !options.isConfirmed
        if deletesSiblings, try Self.name(of: sources[0]) != verb.path(remote).name, let refusal = globRefusal { throw refusal }
        try deletions.approve(plans)
        if plans.contains(where: { $0.isDestructive }) { try await undo.prepare(files) }
        try await others.concurrentMap { (item: Item) async throws -> Void in
            if try await files.find(item.remote, followLinks: false) != nil { try await undo.willChange(item.remote, files) }
        }
    }

    /// A source and its stored path. Nil if it is skipped.
    private func root(_ source: String, _ destination: FilePath, isDirectory: Bool) throws -> Item? {
        // The dot triggers an automount.
        guard let status = FileStatus("\(source)/.") ?? FileStatus(source) else {
            throw CommandFailure(operation, source, "there is no such local file or directory")
        }
        guard keepsNames || !status.isDirectory else {
            return Item(local: source, remote: destination, status: status, isSource: true)
        }
        let name = Self.name(of: source)
        if options.rules.excludes([name], isDirectory: status.isDirectory) { return nil }
        if status.isDirectory, LocalPath(source).holdsCluster {
            SkipReason.cluster.report(operation, source)
            return nil
        }
        return Item(local: source, remote: isDirectory ? destination.appending(name) : destination, status: status, isSource: true)
    }

    /// Gives the sources the group and ACL that new objects inherit at the destination. It asks only if a mode depends on them.
    private func inheriting(_ roots: [Item], _ destination: FilePath, _ existing: FileAttributes?, _ files: Files) async throws -> [Item] {
        func depends(_ item: Item) -> Bool {
            if item.status.isDirectory { return item.remote != destination || existing?.type != .directory }
            let rights: FileAccess = item.rights
            return rights.mode(for: FileAccess.Copy(group: ~rights.group)) != rights.mode || rights.group != getegid()
        }
        guard var path = roots.first(where: depends)?.remote.parent else { return roots }
        var found: FileAttributes? = existing
        if path != destination { found = try await files.find(path, followLinks: true) }
        while found == nil, !path.isRoot {
            path = path.parent
            found = try await files.find(path, followLinks: true)
        }
        guard let directory = found else { return roots }
        var items: [Item] = roots
        for index in items.indices { items[index].copy = FileAccess.Copy(newIn: directory) }
        return items
    }

    /// A link that the user names as the destination stands for its directory, but `--delete` must not empty that.
    private func follow(_ link: FileAttributes?, to target: FileAttributes?, _ path: FilePath, _ files: Files) throws -> FileAttributes? {
        guard force, target?.type == .directory else { return link }
        guard options.deletes else { return target }
        throw CommandFailure.usage(
            operation, files.shown(path), "it is a symbolic link to a directory", hint: "name that directory, or remove the link first")
    }

    private func store(_ root: UploadWalk.Directory, bytes: UInt64, _ source: LocalSource, _ writer: StoredWriter) async throws
        -> TransferTotals
    {
        let files: Files = writer.files
        if root.stored?.type == .file, force, !keepsNames, !options.deletes {
            throw CommandFailure(operation, files.shown(root.item.remote), "it is a file", hint: "add --delete to replace it")
        }
        // A staging session may be behind the newest version, so a file that it skipped would not replace what others committed since.
        var skipsUnchanged = force && root.isStored && !stages
        // Digests outlive chunks that were lost with their nodes, so a stored file with the right ones may be unreadable.
        if skipsUnchanged, try await files.client.mayLackContent(files.filesystem) { skipsUnchanged = false }
        do {
            return try await TreeUpload(self, writer, source, root: root, bytes: bytes, skipsUnchanged: skipsUnchanged).run()
        } catch var failure as CommandFailure where failure.code == .isDirectory || failure.code == .notEmpty {
            if !options.deletes { failure.hint = Self.directoryHint }
            throw failure
        }
    }

    /// A shell glob with two matches looks like a source and a destination, and would store one file over the other.
    private func refuseSecondSource(_ destination: FilePath, _ files: Files) throws {
        var (source, other) = (stat(), stat())
        guard stat(sources[0], &source) == 0, stat(remote, &other) == 0, other.st_mode & S_IFMT == S_IFREG,
            source.st_dev != other.st_dev || source.st_ino != other.st_ino
        else { return }
        throw CommandFailure(
            operation, files.shown(destination), "it exists, and \(remote) is also a local file",
            hint: "to upload both files, add the destination / as the last argument; to replace it with \(sources[0]), add --force",
            exitCode: 2)
    }

    /// Uploads the sources that are no directories.
    private func store(_ items: [Item], _ files: Files) async throws -> TransferTotals {
        for item in items where !force {
            if try await files.find(item.remote, followLinks: false) != nil { throw exists(item.remote, files) }
        }
        let size: UInt64 = items.reduce(0) { $0 + ($1.status.isFile ? $1.status.size : 0) }
        for item in items { options.list("upload", item.remote.shown) }
        if options.isDryRun { return TransferTotals(bytes: size, files: items.count) }
        let upload = FileUpload(files: files, force: force, progress: ProgressLine(operation, total: size), losses: options.losses)
        defer { upload.progress.end() }
        let sizes = try await items.concurrentMap { (item: Item) async throws -> UInt64 in
            guard let bytes = try await files.names.run(item.remote, { try await upload.put(item) }) else {
                throw CommandFailure(operation, item.local, "it vanished during the upload", hint: "retry the upload")
            }
            return bytes
        }
        return TransferTotals(bytes: sizes.reduce(0, +), files: items.count)
    }

    func exists(_ path: FilePath, _ files: Files) -> CommandFailure {
        CommandFailure(operation, files.shown(path), "it exists", hint: "add --force to replace it", exitCode: 2)
    }

    private func storeInput(_ files: Files, _ destination: FilePath) async throws -> TransferTotals {
        guard !destination.isRoot else {
            throw CommandFailure(operation, files.shown(destination), "it is a directory", hint: "name the remote file")
        }
        let progress = ProgressLine(operation, total: nil)
        defer { progress.end() }
        let upload = StreamUpload(LocalReader(input: STDIN_FILENO, operation), files, progress)
        let bytes = try await files.names.run(destination) { try await upload.put(at: destination, mode: 0o644, force: force) }
        return TransferTotals(bytes: bytes, files: 1)
    }
}
