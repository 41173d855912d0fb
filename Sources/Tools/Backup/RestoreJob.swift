import APIClient
import APISchema
import Catalog
import Console
import FileAPI
package import LocalCluster
import Primitives
import Transfers

/// `atoll restore`. It fills and verifies each file system under a staging name, and renames them all at the end.
package struct RestoreJob: Sendable {
    static let stagingPrefix = "atoll-restore-"
    private static let omissionWarningLimit = 10

    private let operation = "restore"
    let place: BackupPlace
    var directory: String { place.location }
    let selection: BackupSelection
    let backup: UInt64?
    let newName: String?
    let json: Bool
    /// Replace the saved regions of the volumes.
    package var replicateTo: [String]?
    package var onDemand: [String]?

    package init(_ place: BackupPlace, selection: BackupSelection, backup: UInt64?, newName: String?, json: Bool) {
        self.place = place
        self.selection = selection
        self.backup = backup
        self.newName = newName
        self.json = json
    }

    /// One file system to restore.
    private struct Item: Sendable {
        var saved: SavedFilesystem
        var name: QualifiedName
        /// Depends only on the content and the final name, so a second run finds the work of the first.
        var staging: QualifiedName
    }

    package func run(on cluster: any ClusterSelection, region: String?) async throws {
        let store = try await place.open(operation)
        let manifest = try await Manifest.load(backup, from: store, operation)
        let items = try plan(manifest)
        try store.lockForRestore(manifest.id)
        try await resumable(operation) {
            try await Connection.run(cluster, .region(region), operation, whenStalled: StallRule.resuming()) { connection in
                do {
                    try await restore(items, of: manifest, store, connection.client)
                } catch let damage as Damage {
                    throw damage.failure(operation, store, backup: manifest.id)
                }
            }
        }
        if backup == nil, selection.names.isEmpty { try await warnOfOmissions(from: manifest, store) }
    }

    /// The newest backup may have covered only some file systems. Names those that only earlier backups hold.
    private func warnOfOmissions(from newest: Manifest, _ store: any BackupStore) async throws {
        var seen = Set(newest.filesystems.map(\.name))
        var omitted: [(name: QualifiedName, backup: UInt64)] = []
        for id in try await store.backups().reversed() where id < newest.id {
            guard let earlier = try? await Manifest.load(id, from: store, operation) else {
                Terminal.error(
                    "warning: cannot read backup \(id), which may hold other file systems; see `atoll backup \(directory) --verify`")
                continue
            }
            for saved in earlier.filesystems where selection.coversEnvironment(of: saved.name) && seen.insert(saved.name).inserted {
                omitted.append((saved.name, id))
            }
        }
        for (name, id) in omitted.prefix(Self.omissionWarningLimit) {
            Terminal.error(
                "warning: '\(name)' is not in backup \(newest.id); to restore it, run `atoll restore \(directory) \(name) --from \(id)`"
                    + (place.key == nil ? "" : " with --key-file"))
        }
        let rest = omitted.count - Self.omissionWarningLimit
        if rest > 0 { Terminal.error("warning: earlier backups hold \(rest) more; see `atoll backup \(directory) --list`") }
    }

    private func plan(_ manifest: Manifest) throws -> [Item] {
        let hint = "see `atoll backup \(directory) --list`, and choose a backup with --from"
        let chosen = try selection.apply(to: manifest.filesystems, operation, name: \.name, kind: \.kind) {
            CommandFailure(operation, "'\($0)'", "it is not in backup \(manifest.id)", hint: hint)
        }
        guard !chosen.isEmpty else {
            throw CommandFailure(
                operation, directory, "backup \(manifest.id) has nothing of environment '\(selection.environment)'", hint: hint)
        }
        guard newName == nil || chosen.count == 1 else {
            throw CommandFailure.usage(operation, directory, "--as renames one file system, not \(chosen.count)", hint: "name exactly one")
        }
        return try chosen.map { saved in
            var saved = saved
            if saved.kind == .volume { try overrideRegions(of: &saved) }
            let regions = saved.settings.hasRegions ? " \(saved.settings.replicateTo) \(saved.settings.onDemand)" : ""
            let name = try restoredName(of: saved)
            guard CatalogName.isValid(name.name) else {
                throw CommandFailure.usage(
                    operation, "'\(name.name)'", "invalid name",
                    hint: CatalogName.rule)
            }
            let tagged = saved.tagged.map { " \($0.tags.joined(separator: ","))=\($0.tree.digest.hex)" }.joined()
            let identity = SHA256.hash(saved.tree.digest.bytes + Array("\(saved.kind.word) \(name)\(tagged)\(regions)".utf8))
            let staging = QualifiedName(environment: name.environment, name: Self.stagingPrefix + identity.hex.prefix(32))
            return Item(saved: saved, name: name, staging: staging)
        }
    }

    /// `--as` reads `volume/NAME` as a kind only if the source was named by its kind too. Otherwise it names an environment.
    private func restoredName(of saved: SavedFilesystem) throws -> QualifiedName {
        guard let newName else { return saved.name }
        let parsed = FilesystemName(newName)
        guard let kind = parsed.kind, parsed.version == nil else { return selection.qualified(newName, in: saved.name.environment) }
        let byKind = "\(saved.kind.word)/\(saved.name.name)"
        guard saved.name != selection.qualified(byKind), selection.names.contains(byKind) else {
            Terminal.error(
                "note: --as names the environment '\(kind.word)'; to stay in the same one, use --as \(Terminal.escaped(parsed.name))")
            return selection.qualified(newName, in: saved.name.environment)
        }
        guard kind == saved.kind else {
            throw CommandFailure.usage(
                operation, "--as \(newName)", "a \(saved.kind.noun) is restored as a \(saved.kind.noun)",
                hint: "convert it afterwards with `atoll \(saved.kind.word) clone`")
        }
        return selection.qualified(parsed.name, in: saved.name.environment)
    }

    /// The options give a volume further regions, or replicate it to an on-demand one, only if the command names it.
    private func overrideRegions(of saved: inout SavedFilesystem) throws {
        guard replicateTo != nil || onDemand != nil else { return }
        func scope(_ stored: [String], _ cached: [String]) -> RegionScope {
            RegionScope(stored: stored.map { RegionID($0) }, onDemand: cached.map { RegionID($0) })
        }
        let cached = onDemand ?? []
        let others = saved.settings.replicateTo.filter { !cached.contains($0) }
        // An empty list would lift the restriction.
        let stored = replicateTo ?? (others.isEmpty ? saved.settings.replicateTo : others)
        let earlier = scope(saved.settings.replicateTo, saved.settings.onDemand)
        let (wanted, isNamed) = (scope(stored, cached), !selection.names.isEmpty)
        guard isNamed || wanted.isWithin(earlier) else {
            return Terminal.error("warning: '\(saved.name)' stays restricted to \(earlier.names); name it to give it other regions")
        }
        if !isNamed, let region = earlier.onDemand.first(where: wanted.stores) {
            return Terminal.error("warning: '\(saved.name)' keeps its regions; name it to replicate it to \(region), which is on demand")
        }
        if let both = stored.first(where: cached.contains) {
            throw CommandFailure(
                operation, "'\(saved.name)'", "\(both) cannot be both replicated and on demand", hint: "nothing was restored")
        }
        (saved.settings.replicateTo, saved.settings.onDemand) = (stored, cached)
    }

    private func restore(_ items: [Item], of manifest: Manifest, _ store: any BackupStore, _ client: APIClient) async throws {
        let backup = manifest.id
        let reports = try await client.filesystems(fresh: true)
        let existing = Dictionary(reports.map { (QualifiedName($0), $0) }) { first, _ in first }
        // A run that was interrupted between its renames has left some names final and the others staged.
        let isResuming = items.contains { existing[$0.staging] != nil }
        for item in items {
            guard let found = existing[item.name] else { continue }
            if isResuming, found.id.kind == item.saved.kind, try await mismatch(found.id, item.saved.tree, item, store, client) == nil {
                continue
            }
            throw CommandFailure(
                operation, "'\(item.name)'", "it already exists", hint: "restore it under another name with --as, or delete it first",
                exitCode: 2)
        }
        let pending = items.filter { existing[$0.name] == nil }
        try await requireRegions(of: pending, client)
        var check = BackupCheck(store, operation)
        try await check.verify(pending.map(\.saved), of: backup)

        let environments = Set(try await client.environments().map(\.name))
        for environment in Set(pending.map(\.name.environment)).subtracting(environments).sorted() {
            do throws(FileFailure) {
                try await client.createEnvironment(environment)
            } catch {
                guard error.code == .permissionDenied else { throw error }
                throw CommandFailure(
                    operation, "environment '\(environment)'", "it does not exist, and the token may not create it",
                    hint: "use an admin token, or create the environment first")
            }
            if !json { Terminal.line("Created environment '\(environment)'.") }
        }
        var restored = existing
        for item in pending {
            restored[item.name] = try await naming(item) { try await stage(item, in: existing[item.staging], store, client) }
        }
        for item in items {
            guard let report = restored[item.name] else { continue }
            if report.name != item.name.name {
                restored[item.name] = try await naming(item) { try await client.rename(report.id, to: item.name.name) }
            }
            if !json {
                Terminal.line("Restored \(item.saved.kind.noun) '\(item.name)' from backup \(backup): \(item.saved.summary), verified.")
            }
        }
        warnOfLeftovers(among: existing.keys, besides: items)
        let leftOut = omissions(of: manifest, for: items)
        guard json else {
            guard let leftOut else {
                return Terminal.line("Backup \(backup) was made by an older version, and does not list what it leaves out.")
            }
            return Omission.show(leftOut, backup: backup)
        }
        Show.json { writer in
            writer.object {
                $0.field("backup", backup)
                $0.field("filesystems", items.compactMap { restored[$0.name] })
                if let leftOut { $0.field("left_out", leftOut) }
            }
        }
    }

    /// What the backup lacks of the restored file systems and, unless they were named, of their environments and cluster.
    private func omissions(of manifest: Manifest, for items: [Item]) -> [Omission]? {
        let restored = Set(items.map(\.saved.name))
        return manifest.leftOut?.filter { (omission: Omission) -> Bool in
            guard let environment = omission.environment else { return selection.names.isEmpty && !selection.isOneEnvironment }
            let name = QualifiedName(environment: environment, name: omission.name ?? "")
            return omission.name == nil ? selection.names.isEmpty && selection.coversEnvironment(of: name) : restored.contains(name)
        }
    }

    /// A restore with other options does not resume them, and another one may be filling them.
    private func warnOfLeftovers(among names: some Sequence<QualifiedName>, besides items: [Item]) {
        let (own, environments) = (Set(items.map(\.staging)), Set(items.map(\.name.environment)))
        let others = names.filter { $0.name.hasPrefix(Self.stagingPrefix) && environments.contains($0.environment) && !own.contains($0) }
        for name in others.map({ "\($0)" }).sorted().prefix(Self.omissionWarningLimit) {
            Terminal.error("warning: '\(name)' belongs to an unfinished restore; delete it unless you will resume that")
        }
    }

    /// A volume is never restored to other regions unless the user says so.
    private func requireRegions(of items: [Item], _ client: APIClient) async throws {
        for item in items where item.saved.settings.hasRegions {
            let (settings, known) = (item.saved.settings, try await client.nodes().filter { $0.state == "active" }.map(\.region.name))
            let named = settings.replicateTo + settings.onDemand
            if let unknown = named.first(where: { !known.contains($0) }) {
                throw CommandFailure(
                    operation, "'\(item.name)'", "this cluster lacks its region \(unknown)",
                    hint: "choose its regions with `atoll restore \(directory) \(item.saved.name) --replicate-to REGIONS`, "
                        + "and restore the others by name")
            }
            if !settings.replicateTo.isEmpty, !named.contains(try await client.status().region.name) {
                throw CommandFailure(
                    operation, "'\(item.name)'", "it is restricted to \(named.joined(separator: ", "))",
                    hint: "restore it through a node there")
            }
        }
    }

    /// Reports a failure of the cluster under the name that the user knows.
    private func naming(_ item: Item, _ body: () async throws -> FilesystemReport) async throws -> FilesystemReport {
        do {
            return try await body()
        } catch let failure as FileFailure {
            let remedy = failure.code == .unavailable ? "; if restored content was lost, delete '\(item.staging)' first" : ""
            throw CommandFailure(
                operation, "'\(item.name)'", failure.cause, hint: "fix that, then run the same command again to resume" + remedy)
        }
    }

    /// Fills and verifies the staging file system, which an earlier run may have created.
    private func stage(_ item: Item, in earlier: FilesystemReport?, _ store: any BackupStore, _ client: APIClient)
        async throws
        -> FilesystemReport
    {
        let staging: FilesystemReport
        if let earlier {
            staging = earlier
            // An interrupted run may have set the quota.
            _ = try await client.configure(earlier.id, quota: QuotaChange(bytes: 0, files: 0))
        } else {
            staging = try await create(item, client)
        }
        if staging.region.name != item.saved.region, replicateTo == nil, onDemand == nil {
            Terminal.error("warning: this cluster has no region \(item.saved.region); '\(item.name)' goes to \(staging.region.name)")
        }
        try await TaggedVersions(client, staging.id).restore(item.saved) { tree in
            try await TreeSession.with(client, staging.id, readOnly: false) { session in
                let progress = ProgressLine("\(operation) \(item.name)", total: tree.bytes)
                defer { progress.end() }
                try await TreeWriter(session: session, store: store, progress: progress, kind: item.saved.kind, isResuming: earlier != nil)
                    .write(tree)
            }
            guard let mismatch = try await mismatch(staging.id, tree, item, store, client) else { return }
            try await client.discard(staging.id)
            throw CommandFailure(
                operation, "'\(item.name)'", "the restored copy failed verification and was deleted: \(mismatch.cause)",
                hint: "run the same command again")
        }
        if item.saved.kind == .volume {
            // The checkpoints are incomplete trees, which no rollback should reach.
            _ = try await client.prune(staging.id, .keep(1))
        }
        // The quota comes last, because the saved content may exceed it.
        let quota = QuotaChange(bytes: item.saved.quotaBytes, files: item.saved.quotaFiles)
        if !quota.isEmpty { _ = try await client.configure(staging.id, quota: quota) }
        return staging
    }

    private func create(_ item: Item, _ client: APIClient) async throws -> FilesystemReport {
        let saved = item.saved
        let hasRegion = try await client.nodes().contains { $0.state == "active" && $0.region.name == saved.region }
        let stored = saved.settings.replicateTo
        let mayBeHome = stored.isEmpty ? !saved.settings.onDemand.contains(saved.region) : stored.contains(saved.region)
        var new = NewFilesystem(
            kind: saved.kind, name: item.staging.name, environment: item.staging.environment,
            region: hasRegion && mayBeHome ? RegionID(saved.region) : nil, mode: .createIfMissing, durability: saved.durability?.word,
            version: saved.modalVersion)
        new.maximumLag = saved.durability?.lagSeconds
        new.maximumLagBytes = saved.durability?.lagBytes
        new.settings = saved.settings
        new.retention = saved.retentionToRestore
        return try await client.createFilesystem(new)
    }

    private func mismatch(_ filesystem: FilesystemID, _ tree: SavedTree, _ item: Item, _ store: any BackupStore, _ client: APIClient)
        async throws -> Mismatch?
    {
        let progress = ProgressLine("compare \(item.name)", total: tree.bytes)
        defer { progress.end() }
        do {
            try await TreeSession.with(client, filesystem, readOnly: true) {
                try await TreeComparison(session: $0, store: store, progress: progress).compare(tree)
            }
            return nil
        } catch let mismatch as Mismatch {
            return mismatch
        }
    }
}
