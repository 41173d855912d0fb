import APISchema
import Console
import FileAPI
import Primitives

/// Verifies backups without a cluster: every object's SHA-256, and every reference between them.
struct BackupCheck {
    let store: any BackupStore
    let operation: String
    /// Chunks that need no second read. Emptied when it grows large.
    private var verified: Set<ChunkReference> = []

    init(_ store: any BackupStore, _ operation: String) {
        self.store = store
        self.operation = operation
    }

    mutating func verify(_ filesystems: [SavedFilesystem], of backup: UInt64) async throws {
        for saved in filesystems {
            let progress = ProgressLine("verify \(saved.name)", total: saved.trees.reduce(0) { $0 &+ $1.bytes })
            defer { progress.end() }
            do {
                for tree in saved.trees { try await verify(tree, progress) }
            } catch let damage as Damage {
                throw Damage(cause: "\(damage.cause) (in '\(saved.name)')").failure(operation, store, backup: backup)
            }
        }
    }

    private mutating func verify(_ tree: SavedTree, _ progress: ProgressLine) async throws {
        var known: Set<UInt64> = []
        for page in tree.pages {
            var chunks: Set<ChunkReference> = []
            for entry in try await store.list(page, of: Entry.self) {
                let isPlaced = known.isEmpty ? entry.parent == 0 && entry.isDirectory : known.contains(entry.parent)
                guard isPlaced, !entry.isLink || known.contains(entry.inode) else {
                    throw Damage(cause: "\(StoreKey.object(page).path) refers to an unknown inode")
                }
                if entry.isReferenced { known.insert(entry.inode) }
                progress.add(entry.head.count)
                try await entry.forEachExtentPage(in: store) { extents in
                    guard FileExtents(change: 0, size: entry.status.size, extents: extents, end: 0).isSound else {
                        throw Damage(cause: "\(StoreKey.object(page).path) has invalid extents")
                    }
                    for extent in extents {
                        if verified.contains(extent.chunk) || !chunks.insert(extent.chunk).inserted { progress.add(Int(extent.length)) }
                    }
                    guard chunks.count >= 1_024 else { return }
                    try await verify(chunks, progress)
                    chunks = []
                }
            }
            try await verify(chunks, progress)
        }
        guard !known.isEmpty else { throw Damage(cause: "the root directory is missing") }
    }

    private mutating func verify(_ chunks: Set<ChunkReference>, _ progress: ProgressLine) async throws {
        try await Array(chunks).concurrentMap { [store] chunk in
            guard try await store.object(chunk.id).count == Int(chunk.length) else {
                throw Damage(cause: "\(StoreKey.object(chunk.id).path) has the wrong length")
            }
            progress.add(Int(chunk.length))
        }
        if verified.count > 1 << 20 { verified = [] }
        verified.formUnion(chunks)
    }
}

/// `atoll backup --list` and `--verify`.
package enum BackupInspection {
    private static let operation = "backup"

    /// Lists the readable backups, and then fails if a manifest is damaged.
    package static func list(_ place: BackupPlace, json: Bool) async throws {
        let store = try await place.open(operation)
        var manifests: [Manifest] = []
        var failure: (any Error)?
        for id in try await store.backups() {
            do { manifests.append(try await Manifest.load(id, from: store, operation)) } catch { failure = error }
        }
        var table = Table(">Id", "Created at", "Cluster", "Kind", "Name", ">Files", ">Size")
        for manifest in manifests {
            for saved in manifest.filesystems {
                table.add(
                    "\(manifest.id)", manifest.created.tableText, manifest.cluster, saved.kind.word, saved.name.description,
                    "\(saved.tree.files)", Show.bytes(saved.tree.bytes))
            }
        }
        if json { Show.json("backups", manifests) } else { table.show() }
        if let failure { throw failure }
    }

    /// Verifies one backup, by default all from the newest to the oldest.
    package static func verify(_ place: BackupPlace, backup: UInt64?, json: Bool) async throws {
        let store = try await place.open(operation)
        let first = try await Manifest.load(backup, from: store, operation).id
        let ids = backup == nil ? Array(try await store.backups().reversed()) : [first]
        if let base = (store as? EncryptedStore)?.base, try await base.read(.markerCopy) != base.read(.marker) {
            throw CommandFailure(
                operation, store.location, "\(StoreMarker.copyName) is missing or outdated", hint: "the next backup writes it again")
        }
        var check = BackupCheck(store, operation)
        for id in ids {
            try await check.verify(try await Manifest.load(id, from: store, operation).filesystems, of: id)
            if !json { Terminal.line("Backup \(id) is intact.") }
        }
        guard json else { return }
        Show.json { writer in
            writer.object { writer in
                writer.key("verified")
                writer.array { for id in ids { $0.value(id) } }
            }
        }
    }
}
