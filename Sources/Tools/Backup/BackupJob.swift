import APIClient
import APISchema
import Console
import FileAPI
import Foundation
package import LocalCluster
import Primitives
import Transfers

/// The file systems that a backup or restore covers.
package struct BackupSelection: Sendable {
    /// `NAME`, `KIND/NAME` or `[WORKSPACE/]ENVIRONMENT/NAME`; empty for all.
    var names: [String]
    /// The environment of unqualified names.
    var environment: String
    /// The workspace of `ENVIRONMENT/NAME`; nil for the default one.
    var workspace: String?
    /// Without names, whether only that environment is covered.
    var isOneEnvironment: Bool

    package init(names: [String], environment: String, workspace: String?, isOneEnvironment: Bool) {
        self.names = names
        self.environment = environment
        self.workspace = workspace
        self.isOneEnvironment = isOneEnvironment
    }

    func qualified(_ text: String, in fallback: String? = nil) -> QualifiedName {
        QualifiedName(text, in: fallback ?? environment, workspace: workspace)
    }

    /// Returns the selected items, or throws `missing` for a name that matches none.
    func apply<Item>(
        to items: [Item], _ operation: String, name: (Item) -> QualifiedName, kind: (Item) -> FilesystemKind,
        missing: (QualifiedName) -> CommandFailure
    ) throws -> [Item] {
        let wanted: [QualifiedName] = try names.map { text in
            let parsed = FilesystemName(text)
            if let version = parsed.version {
                throw CommandFailure.usage(operation, text, "this command cannot act on one version", hint: "omit @\(version)")
            }
            // An environment may be called `volume` or `nfs`, and then takes precedence.
            let inEnvironment = qualified(text)
            guard let word = parsed.kind?.word else { return inEnvironment }
            guard !items.contains(where: { name($0).environment == inEnvironment.environment }) else {
                Terminal.error(Terminal.escaped("note: \(text) is read as '\(parsed.name)' in the environment '\(word)'"))
                return inEnvironment
            }
            let ofKind = qualified(parsed.name)
            if let item = items.first(where: { name($0) == ofKind }) { try parsed.require(kind(item), operation) }
            return ofKind
        }
        if let absent = wanted.first(where: { !items.map(name).contains($0) }) { throw missing(absent) }
        guard wanted.isEmpty else { return items.filter { wanted.contains(name($0)) } }
        return items.filter { coversEnvironment(of: name($0)) }
    }

    func coversEnvironment(of name: QualifiedName) -> Bool {
        !isOneEnvironment || name.environment == qualified("").environment
    }
}

/// `atoll backup`.
package struct BackupJob: Sendable {
    /// Starts the name of the temporary clone that freezes a network file system.
    static let clonePrefix = "atoll-backup-"
    private static let liveAttempts = 3
    /// A clone blocks its node's event loop for a time that grows with the metadata. Above either size, the user is warned.
    private static let largeClone: (files: UInt64, bytes: UInt64) = (100_000, 100 << 30)

    private let operation = "backup"
    let place: BackupPlace
    var directory: String { place.location }
    let selection: BackupSelection
    let mayClone: Bool
    let json: Bool

    package init(_ place: BackupPlace, selection: BackupSelection, mayClone: Bool, json: Bool) {
        self.place = place
        self.selection = selection
        self.mayClone = mayClone
        self.json = json
    }

    package func run(on cluster: any ClusterSelection, region: String?) async throws {
        try await resumable(operation) {
            try await Connection.run(cluster, .region(region), operation, whenStalled: StallRule.resuming()) { try await run($0.client) }
        }
    }

    private func run(_ client: APIClient) async throws {
        let sources = try await sources(client)
        let cluster = try await client.status().cluster
        let store = try await place.open(writing: true, operation)
        let notice = try await DeletionNotice.beforeBackup(store, operation)
        let id = ((try await store.backups() + store.unfinishedDeletions()).max() ?? 0) + 1
        let now = WallTime(nanoseconds: Int64(Date().timeIntervalSince1970 * 1e9))
        var manifest = Manifest(id: id, created: now, cluster: cluster, filesystems: [])
        var failures: [(name: QualifiedName, failure: CommandFailure)] = []
        let (added, outages) = (AddedBytes(), OutageWatch(client))
        var leftOut: [Omission] = []
        await deleteClones(of: store, client)
        for source in sources {
            do {
                let saved = try await outages.run(on: source) {
                    try await save(source, client, store, added, cloning: mayClone && !outages.isCatalogUnavailable)
                }
                manifest.filesystems.append(saved)
                leftOut += saved.leftOut
                if !json { Terminal.line("Saved \(saved.kind.noun) '\(saved.name)': \(saved.summary).") }
            } catch {
                // In a task of its own, because this one may be cancelled.
                await Task { try? await Bounded.run(.seconds(10)) { await deleteClones(of: store, client) } }.value
                if let failure = try await failure(of: source, error, client) { failures.append((QualifiedName(source), failure)) }
            }
        }
        if manifest.filesystems.isEmpty, failures.count <= 1 { throw failures.first?.failure ?? nothingToSave }
        for (name, failure) in failures {
            Terminal.error(Terminal.escaped("error: '\(name)' was not saved: \(failure.cause); \(failure.hint)"))
        }
        guard !manifest.filesystems.isEmpty else { throw CommandFailure(operation, directory, "no file system could be saved") }
        leftOut += await OmissionSurvey(client: client).omissions(outside: selection, at: now)
        manifest.leftOut = leftOut
        try await record(manifest, in: store, notice)
        show(manifest, added: UInt64(added.count.load(ordering: .relaxed)), failures)
        guard !failures.isEmpty else { return }
        throw CommandFailure(
            operation, directory,
            "backup \(id) lacks \(failures.prefix(10).map { "'\($0.name)'" }.joined(separator: ", "))"
                + (failures.count > 10 ? " and \(failures.count - 10) more" : ""), hint: "fix that, then run the same command again")
    }

    /// Writes the manifest, unless objects may have been deleted since `notice` was read.
    private func record(_ manifest: Manifest, in store: any BackupStore, _ notice: DeletionNotice?) async throws {
        let cause = "another machine has deleted old backups meanwhile"
        guard try await DeletionNotice.read(store) == notice else {
            throw CommandFailure(operation, directory, cause, hint: "no backup was recorded; run the same command again")
        }
        if place.key == nil, manifest.filesystems.contains(where: { !$0.tagged.isEmpty || $0.settings.hasRegions }) {
            try await store.write(StoreMarker(version: StoreMarker.taggedVersion, id: store.id).bytes, to: .marker)
        }
        try await store.write(manifest.encoded, to: .manifest(manifest.id))
        guard try await DeletionNotice.read(store) != notice else { return }
        // The manifest stays: that run may have deleted older backups because it has seen this one.
        throw CommandFailure(
            operation, directory, "\(cause), so backup \(manifest.id) may be damaged",
            hint: "run the same command again, then `atoll backup \(directory) --verify`")
    }

    private func show(_ manifest: Manifest, added: UInt64, _ failures: [(name: QualifiedName, failure: CommandFailure)]) {
        guard json else {
            Omission.show(manifest.leftOut ?? [], backup: manifest.id)
            let state = failures.isEmpty ? "is complete" : "holds the other file systems"
            return Terminal.line("Backup \(manifest.id) \(state) in \(directory); it added \(Show.bytes(added)).")
        }
        Show.json { writer in
            writer.object { writer in
                manifest.writeFields(to: &writer, withTrees: false)
                writer.field("added_bytes", added)
                writer.key("failed")
                writer.array { writer in
                    for (name, failure) in failures {
                        writer.object {
                            $0.field("environment", name.environment)
                            $0.field("name", name.name)
                            $0.field("cause", failure.cause)
                        }
                    }
                }
            }
        }
    }

    /// An empty backup would become the newest, and hide the last useful one from `restore`.
    private var nothingToSave: CommandFailure {
        CommandFailure(operation, directory, "there is no file system to back up", hint: "check the cluster, environment and token")
    }

    private func sources(_ client: APIClient) async throws -> [FilesystemReport] {
        let named = try await client.filesystems(fresh: true).filter { $0.name != nil }
        let chosen = try selection.apply(to: named, operation, name: { QualifiedName($0) }, kind: \.id.kind) {
            CommandFailure(
                operation, "'\($0)'", "there is no such file system, or the token cannot read it",
                hint: "see `atoll volume list` and `atoll nfs list`")
        }
        let kept = chosen.filter { !selection.names.isEmpty || !Self.isTemporary($0.label) }
        guard !kept.isEmpty else { throw nothingToSave }
        return kept.sorted { ($0.environment, $0.label) < ($1.environment, $1.label) }
    }

    static func isTemporary(_ name: String) -> Bool {
        [clonePrefix, RestoreJob.stagingPrefix].contains { prefix in
            name.hasPrefix(prefix) && name.count == prefix.count + 32 && name.dropFirst(prefix.count).allSatisfy(\.isHexDigit)
        }
    }

    /// Why a file system was not saved. Throws errors that concern the whole run. Nil if the user did not name the file system, and it has
    /// been deleted or is an unfinished clone.
    private func failure(of source: FilesystemReport, _ error: any Error, _ client: APIClient) async throws -> CommandFailure? {
        try Task.checkCancellation()
        let name = QualifiedName(source)
        if let failure = error as? CommandFailure, failure.reason == .filesystemNotSaved { return failure }
        guard let failure = error as? FileFailure, !failure.has(.tokenRejected) else { throw error }
        guard let current = try? await client.filesystems() else {
            throw CommandFailure(
                operation, "'\(name)'", failure.cause, hint: "no backup was recorded; run the same command again to resume")
        }
        if selection.names.isEmpty {
            let isUnfinished = failure.has(.beingCloned) && failure.isAbout("'\(source.label)'")
            if isUnfinished || !current.contains(where: { $0.id == source.id }) {
                Terminal.error("warning: skipped '\(name)': \(isUnfinished ? failure.cause : "it was deleted during the backup")")
                return nil
            }
        }
        return CommandFailure(operation, "'\(name)'", failure.cause, hint: "see `atoll doctor`, then run the same command again to resume")
    }

    private func save(_ source: FilesystemReport, _ client: APIClient, _ store: any BackupStore, _ added: AddedBytes, cloning: Bool)
        async throws
        -> SavedFilesystem
    {
        var saved = SavedFilesystem(source)
        let label = "\(operation) \(saved.name)"
        let slices = try await SliceIndex(of: saved.name, in: store)
        func copy(_ session: TreeSession, isLive: Bool) async throws -> SavedTree {
            let progress = ProgressLine(label, total: try await session.statistics().bytes)
            defer { progress.end() }
            let tree = try await TreeSaver(session: session, store: store, slices: slices, progress: progress, added: added, isLive: isLive)
                .save()
            try await slices.save(to: store)
            return tree
        }
        try await readLimits(of: source.id, into: &saved, client)
        do {
            // They come first, so none is newer than the version that is saved as the newest.
            if saved.kind == .volume {
                saved.tagged = try await TaggedVersions(client, source.id).save { try await copy($0, isLive: false) }
            }
            try await TreeSession.with(client, source.id, readOnly: true) { session in
                let statistics = try await session.statistics()
                saved.quotaBytes = statistics.maximumBytes
                guard saved.kind == .volume else { return warnOfLargeClone(saved.name, statistics) }
                saved.version = try await session.sessionStatus().version.rawValue
                let known = saved.tagged.last { $0.version == saved.version }
                saved.tree = if let known { known.tree } else { try await copy(session, isLive: false) }
            }
            saved.leftOut = try await OmissionSurvey(client: client).omissions(of: saved, id: source.id)
            if saved.kind == .volume { return saved }
            if cloning, let clone = try await freeze(source, client, store) {
                saved.tree = try await TreeSession.with(client, clone, readOnly: true) { try await copy($0, isLive: false) }
                await deleteClones(of: store, client)
                return saved
            }
        } catch is ConcurrentChange {
            throw CommandFailure(
                operation, "'\(saved.name)'", "the cluster returned content that does not match its digest", hint: "see `atoll doctor`",
                reason: .filesystemNotSaved)
        }
        for _ in 0..<Self.liveAttempts {
            do {
                saved.tree = try await TreeSession.with(client, source.id, readOnly: true) { try await copy($0, isLive: true) }
                return saved
            } catch {
                let code = (error as? FileFailure)?.code
                guard error is ConcurrentChange || code == .notFound || code == .stale || code == .noData else { throw error }
                _ = try await client.filesystem(source.id)
            }
        }
        throw CommandFailure(
            operation, "'\(saved.name)'", "it changed during each of \(Self.liveAttempts) attempts, and was not frozen by a clone",
            hint: "pause its writers, or \(mayClone ? "use a token that may write to its environment" : "omit --no-clone")",
            reason: .filesystemNotSaved)
    }

    /// Reads the retention and the file quota.
    private func readLimits(of id: FilesystemID, into saved: inout SavedFilesystem, _ client: APIClient) async throws {
        if saved.kind == .volume {
            let retention = try await client.usage(of: id, within: .seconds(120)).retention
            saved.retention = RetentionChange(versions: retention.versions, ageSeconds: retention.ageSeconds)
            saved.isHardLimit = retention.isHardLimit
        }
        saved.quotaFiles = try await client.space(of: id, within: .seconds(120)).quota.files
    }

    private func warnOfLargeClone(_ name: QualifiedName, _ statistics: FilesystemStatistics) {
        let files = statistics.files + statistics.directories
        guard mayClone, files > Self.largeClone.files || statistics.bytes > Self.largeClone.bytes else { return }
        Terminal.error(
            "warning: cloning '\(name)' (\(files) files, \(Show.bytes(statistics.bytes))) can stall its nodes and cause elections; "
                + "to avoid that, pause its writers and use --no-clone")
    }

    /// Clones a network file system: the clone is one point in time, and keeps its chunks from being collected.
    /// Returns nil if the token may not create it, there is no space, or it is too large or takes too long.
    private func freeze(_ source: FilesystemReport, _ client: APIClient, _ store: any BackupStore) async throws -> FilesystemID? {
        let name = Self.clonePrefix + store.id + DirectoryStore.randomName()
        let new = NewFilesystem(kind: .nfs, name: name, environment: source.environment, region: source.region)
        do throws(FileFailure) {
            return try await client.clone(source.id, version: nil, as: new).id
        } catch {
            guard [.permissionDenied, .noSpace, .quotaExceeded, .tooLarge, .timedOut].contains(error.code) else {
                throw error
            }
            return nil
        }
    }

    /// Deletes this store's clones, including those of a killed run. The store's lock guarantees that no other run uses them.
    private func deleteClones(of store: any BackupStore, _ client: APIClient) async {
        let all = (try? await client.filesystems(kind: .nfs)) ?? []
        for clone in all where clone.label.hasPrefix(Self.clonePrefix + store.id) && Self.isTemporary(clone.label) {
            do throws(FileFailure) {
                try await client.discard(clone.id)
            } catch {
                guard error.code != .notFound, error.code != .stale else { continue }
                Terminal.error("warning: cannot delete the temporary clone '\(QualifiedName(clone))': \(error.cause)")
            }
        }
    }
}
