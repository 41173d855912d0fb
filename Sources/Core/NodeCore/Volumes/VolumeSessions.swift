import Catalog
import FileAPI
import Namespace
import Primitives

/// The sessions of volumes. Each has a private copy of one version's tree, so its operations send no messages, except to fetch and push
/// chunks.
///
/// This type performs the operations on files. `VolumeCommitter` moves a session to another version, by a commit or a reload, and
/// `SessionResumer` lets a client rebuild its session on another node. Both work on this type's state.
///
/// One request at a time may change a session's version (`takeTurn`). Other changes wait for it; reads do not.
struct VolumeSessions {
    var clients = OrderedTable<SessionID, VolumeClient>()
    /// Keyed by the token that ends each store. Never iterated, because its order is not deterministic.
    var stores: [WaitToken: StoreInFlight] = [:]
    /// `fileCount` at the last housekeeping; nil before the first, and without a file limit.
    var recentFileCount: UInt64?
    /// Of the sessions of exclusive writers.
    var leases = OrderedTable<SessionID, HeldLease>()
    var takeovers = OrderedTable<GroupID, TakeoverWatch>()

    func checkInvariants(_ node: NodeServices) {
        precondition(clients.keys == node.sessions.keys { $0.filesystem.kind == .volume }, "sessions of volumes")
        for (id, held) in leases {
            precondition(clients.contains(id) && (held.handover == nil || held.expiry == .zero), "\(id): its lease has not ended")
        }
        for (id, client) in clients {
            // Changes would wait forever if no request were left to release the version.
            precondition(!client.volume.isChangingVersion || !node.requests.isEmpty, "\(id): its version is held by no request")
            for (_, handle) in client.volume.handles {
                precondition(handle.stage == nil || client.volume.dirty.contains(handle.id), "\(id): a stage would not be flushed")
                precondition(handle.store.map { stores[$0] != nil } ?? true, "\(id): a store would never end")
            }
        }
    }

    /// The volumes for which a session holds the contents of the NFS server's journal.
    var journaledVolumes: [FilesystemID] { clients.values.filter { $0.volume.journal != nil }.map(\.filesystem) }

    /// `isConfirmed`: a leader has confirmed that this node has the newest version.
    mutating func openSession(
        _ session: SessionContext, _ record: FilesystemRecord, journal: [[UInt8]]?, isConfirmed: Bool, _ node: inout NodeServices
    ) throws(FileFailure) {
        func refuse(_ code: FileFailure.Code, _ cause: String, _ hint: String) -> FileFailure {
            .sessionRefused(code, record.id, cause, hint)
        }
        let options = session.options
        guard let files = node.groups.files(of: record.group) else {
            if let journal, JournalEntry.haveNoChanges(journal), node.isLeaving(record.group) {
                throw refuse(.notFound, "this node holds no replica of it", "use a node that does")
            }
            throw refuse(.unavailable, "this node holds no replica of it", "use a node that does, or wait until it has one")
        }
        // A journal with changes needs this replica, however old, to be published.
        let isReplaced = ReplicaFreshness.isReplacedReplica(of: record.group, node) && JournalEntry.haveNoChanges(journal ?? [])
        let isStale =
            options.version ?? options.startsAt == nil && (isReplaced || !ReplicaFreshness.neighbours(aheadIn: record.group, node).isEmpty)
        guard isConfirmed || ReplicaFreshness.servesWithoutLeader(record.group, node) && !isStale else {
            throw refuse(.unavailable, "this node's replica has not caught up with a leader yet", "try again, or see `atoll status`")
        }
        guard record.options.origin == nil || files.namespace.version > VersionID(0) else { throw node.refuseUnfinished(record) }
        let state = isConfirmed ? files.namespace : ReplicationLag.completeState(of: files.namespace, record.group, &node)
        if let journal {
            let volume = try VolumeSession.journaled(journal, journal.isEmpty ? state : files.namespace, options, at: node.wallTime)
            return clients[session.id] = VolumeClient(context: session, isConfirmed: true, volume: volume)
        }
        guard var volume = VolumeSession(state, options: options) else {
            let wanted = options.version ?? options.startsAt ?? VersionID(0)
            guard options.startsAt == nil || wanted <= files.namespace.version else {
                throw refuse(.unavailable, "version \(wanted) has not reached this node yet", "try again")
            }
            throw .sessionRefused(
                .notFound, record.id, "version \(wanted) is not kept", FileFailure.ReleasedText.seeHistory, reason: .versionNotKept)
        }
        volume.lastCommit = node.now
        if options.keepsSnapshot { volume.startStableNumbers(session.id, on: node.settings.id, at: node.wallTime) }
        clients[session.id] = VolumeClient(context: session, isConfirmed: isConfirmed, volume: volume)
    }

    mutating func closeSession(_ id: SessionID, _ node: inout NodeServices) {
        guard let client = clients.remove(id) else { return }
        _ = node.sessions.remove(id)
        VolumeCommitter.endLease(of: client, &self, &node)
        let volume = client.volume
        VolumeCommitter.discardTrees(of: volume, &node)
        if volume.hasUpload { VolumeCommitter.dropUploads(of: id, client.group, &node) }
        if let stamp = volume.pending?.stamp { node.proposers.end(stamp, of: client.group, wasApplied: false) }
        for (_, handle) in volume.handles { if let stage = handle.stage { node.emit(.dropStage(stage)) } }
    }

    /// Releases what an operation has held, however it ended.
    mutating func finish(
        _ operation: FileOperation, _ session: SessionID, _ progress: RequestProgress, failed: Bool, _ node: inout NodeServices
    ) {
        if failed, case .close(let handle, _) = operation, let stage = update(session, { $0.handles.remove(handle)?.stage }) ?? nil {
            node.emit(.dropStage(stage))
        }
        if progress.session.batchInlineLimit != nil, case .batch(let batch) = operation {
            _ = clients.update(session) { $0.batches.end(batch.id) }
        }
        if progress.session.holdsVersion { releaseVersion(of: session, failed: failed, after: progress.account, &node) }
    }

    /// Ends a commit or a reload, and resumes the changes that have waited for it.
    mutating func releaseVersion(of id: SessionID, failed: Bool, after account: TimeAccount? = nil, _ node: inout NodeServices) {
        if failed, let group = clients.update(id, { exchange(&$0.volume.hasUpload, with: false) ? $0.group : nil }) ?? nil {
            VolumeCommitter.dropUploads(of: id, group, &node)
        }
        _ = update(id) { $0.isChangingVersion = false }
        node.requests.signal(.version(id), after: account, now: node.now)
    }

    /// The trees whose chunks the sessions keep from garbage collection.
    func pinnedTrees(_ node: NodeServices) -> [(group: GroupID, tree: NamespaceTree)] {
        clients.flatMap { id, client in node.isDeleted(id) ? [] : client.trees.map { (client.group, $0) } }
    }

    /// The placements that later commits may wait for.
    var placements: Set<UInt64> { Set(clients.flatMap { $0.value.volume.placements }) }

    func mayBeStale(_ id: SessionID, _ node: NodeServices) -> Bool { clients.with(id) { $0.mayBeStale(node) } == true }

    func hasPendingCommit(_ id: SessionID) -> Bool { clients.with(id) { $0.volume.pending != nil } == true }

    /// Runs every second.
    mutating func tick(_ node: inout NodeServices) {
        SessionResumer.renewHolds(&self, &node)
        SessionResumer.watchSilentClients(&self, &node)
        VolumeCommitter.followWriters(&self, &node)
    }

    mutating func perform(_ task: VolumeWork, _ node: inout NodeServices, _ mover: inout ContentMover, _ progress: inout RequestProgress)
        throws(Interrupt)
    {
        switch task {
        case .commit(let id): try VolumeCommitter.performBackgroundCommit(id, &self, &node, &mover, &progress)
        case .commitForSilentClient(let id): try SessionResumer.commitForClient(id, isHandover: false, &self, &node, &mover, &progress)
        case .renewLease(let id, let acquires): try VolumeCommitter.renewLease(of: id, acquires: acquires, &self, &node, &progress)
        case .handOver(let id): try VolumeCommitter.handOver(id, &self, &node, &mover, &progress)
        case .hold(_, let group, let request, let action): try node.proposeUnstamped(.hold(request, action), to: group, &progress)
        }
    }

    mutating func finish(_ task: VolumeWork, _ failure: FileFailure?, _ progress: RequestProgress, _ node: inout NodeServices) {
        switch task {
        case .commit(let id): VolumeCommitter.finishBackgroundCommit(id, failure, &self, &node)
        case .commitForSilentClient(let id): SessionResumer.finishSilentCommit(id, failure, progress, &self, &node)
        case .renewLease(let id, _): VolumeCommitter.finishRenewal(of: id, failed: failure != nil, &self, &node)
        case .handOver(let id): VolumeCommitter.finishHandover(of: id, failure, progress, &self, &node)
        case .hold(let id, _, _, _): _ = clients.update(id) { $0.resume?.isRenewing = false }
        }
    }

    mutating func start(_ task: VolumeWork, within limit: Duration, _ node: inout NodeServices) {
        if let refusal = node.startTask(.volumes(task), within: limit) { finish(task, refusal, RequestProgress(), &node) }
    }

    mutating func update<Result>(_ id: SessionID, _ body: (inout VolumeSession) -> Result) -> Result? {
        clients.update(id) { body(&$0.volume) }
    }
}

/// The state of a volume session.
struct VolumeClient {
    let context: SessionContext
    /// A leader confirmed, when the session was opened, that this node had the newest version.
    let isConfirmed: Bool
    var volume: VolumeSession
    /// These two are kept outside `volume`, which a commit or reload may replace while other requests run.
    var batches = BatchLedger()
    var resume: ResumeState?
    var journalPins = JournalPins()

    var id: SessionID { context.id }
    var filesystem: FilesystemID { context.filesystem }
    var group: GroupID { context.group }
    var options: SessionOptions { context.options }
}
