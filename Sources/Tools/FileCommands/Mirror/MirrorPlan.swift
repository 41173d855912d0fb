import Console
import FileAPI
import Primitives

/// What a mirror will do to one destination directory, found from listings before anything changes.
///
/// Without `--max-delete`, the search ends as soon as no decision depends on the rest. The counts are therefore complete only with that
/// option, or if the mirror deletes everything.
struct MirrorPlan: Sendable {
    /// For messages.
    let destination: String
    /// Files and directories.
    private(set) var deleted: Int = 0
    /// Whether a stored file has another type, size or time than the local one. Only uploads set it.
    private(set) var replaces: Bool = false
    /// Whether deleting everything is refused without a terminal or `--yes`.
    private(set) var needsConfirmation: Bool = false
    private(set) var deletesDirectory: Bool = false
    private var deletesFile: Bool = false
    /// Whether both sides have a file of the same name.
    private var sharesFile: Bool = false

    /// Directories do not count: a disk that is not mounted leaves its mount point behind.
    var deletesEverything: Bool { deletesFile && !sharesFile }
    var isDestructive: Bool { replaces || deleted > 0 }

    private mutating func add(_ deletion: Deletion) {
        deleted += deletion.count
        if deletion.count > deletion.files { deletesDirectory = true }
        if deletion.files > 0 { deletesFile = true }
    }

    static func upload(_ root: UploadWalk.Directory, _ source: LocalSource, _ files: Files, _ options: TransferOptions) async throws
        -> MirrorPlan
    {
        var plan: MirrorPlan = MirrorPlan(Terminal.escaped(files.shown(root.item.remote)))
        guard root.isStored else {
            plan.replaces = root.stored != nil
            return plan
        }
        let counter: StoredWriter = StoredWriter(files: files, options: options, root: root.item.remote)
        var walk: UploadWalk = UploadWalk(root, source, files)
        while let listings = try await walk.next(onlyStored: true) {
            for listing in listings {
                var unwanted: [(name: [UInt8], isDirectory: Bool)] = listing.extraneous
                for (name, status) in listing.local.entries {
                    guard let stored = listing.stored[Array(name.utf8)] else { continue }
                    if stored.type == .directory {
                        if !status.isDirectory { unwanted.append((name: Array(name.utf8), isDirectory: true)) }
                        continue
                    }
                    if !status.isDirectory { plan.sharesFile = true }
                    if status.isDirectory || stored.size != status.size || stored.modified != status.modified { plan.replaces = true }
                }
                let deletion: Deletion = try await counter.delete(unwanted, in: listing.directory.item.remote, source)
                plan.add(deletion)
            }
            // Only a network file system must know in advance whether to take a snapshot.
            if plan.sharesFile, options.deletionLimit == nil, plan.isDestructive || files.filesystem.kind == .volume { break }
        }
        return plan
    }

    /// `counter` must delete nothing.
    static func download(_ tree: RemoteTree, _ counter: LocalRemoval) async throws -> MirrorPlan {
        var plan: MirrorPlan = MirrorPlan(tree.directories.first?.item.local.shown ?? "")
        // Local deletions cannot be undone, and an empty source is the usual result of an earlier mistake.
        plan.needsConfirmation = tree.count == 0 && tree.directories.count == 1
        for directory in tree.directories where directory.local == .directory {
            guard let entries = try await tree.entries(of: directory) else { continue }
            let local: LocalPath = directory.item.local
            var kept: Set<[UInt8]> = Set(directory.subdirectories)
            for entry in entries {
                guard let status = local.appending(entry.name).status(followLinks: false) else { continue }
                if !status.isDirectory { plan.sharesFile = true }
                if plan.sharesFile, counter.options.deletionLimit == nil { return plan }
                let isFetched: Bool = entry.attributes.type == .file || entry.attributes.type == .symlink
                if !status.isDirectory || !isFetched { kept.insert(entry.name) }
            }
            let relative: [[UInt8]] = tree.relative(directory.item.remote)
            let deletion: Deletion = try await onDiskThread { [kept] in try counter.delete(in: local, relative: relative, except: kept) }
            plan.add(deletion)
        }
        return plan
    }

    private init(_ destination: String) { self.destination = destination }
}
