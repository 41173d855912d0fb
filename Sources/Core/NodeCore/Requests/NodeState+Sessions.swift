import Catalog
import Consensus
import FileAPI
import FileServer
import Membership
import Namespace
package import Primitives

/// A client's attachment to a file system, at the node that it talks to.
struct ClientSession {
    let id: SessionID
    let filesystem: FilesystemID
    let group: GroupID
    let options: SessionOptions
    var lastUse: Instant
    /// Operations under way; a session in use is not idle.
    var active = 0
    /// Its file system is gone; every operation fails with ESTALE.
    var isDeleted = false
    /// Its file system is deleted, but may return from the trash. New operations fail with ESTALE; the session keeps its chunks and locks.
    var isSuspended = false
    /// A leader confirmed, when the session was opened, that this node had the newest version.
    var isConfirmed = true
    /// The client side of a network file system; nil for a volume.
    var nfs: NFSClient?
    var volume: VolumeSession?
    /// Of a volume session. It is kept outside `volume`, which a commit or reload may replace while batches are running.
    var batches = BatchLedger()
    /// Set once a volume session is resumable. It is kept outside `volume` for the same reason.
    var resume: ResumeState?
    var journalPins = JournalPins()

    var context: SessionContext { SessionContext(id: id, filesystem: filesystem, group: group, options: options) }
}

/// What does not change of a session, handed to the programs of its operations.
struct SessionContext {
    let id: SessionID
    let filesystem: FilesystemID
    let group: GroupID
    let options: SessionOptions
    /// Of one operation: by whose rights it is carried out, in place of the session's.
    var asker: Credentials?
    /// Of one sequenced change.
    var mark: SequenceMark?
    /// Of one removal or rename on a network file system.
    var conditions: [NameCondition] = []
    /// Of one query in an earlier view: the tree that it reads.
    var view: NamespaceTree?
}

/// The client of a network file system: what an NFS client's kernel keeps.
struct NFSClient {
    var caches: NFSCaches
    var handles = OrderedTable<HandleID, NFSHandle>()
    /// The handles of each open file, except those that replace a file.
    var handlesByFile: [InodeID: [HandleID]] = [:]
    /// Files with a truncation or a similar change in flight.
    var changingFiles: Set<InodeID> = []
    /// Whether this session ever took a lock: only then is it kept alive at the leader.
    var holdsLocks = false
    /// The ranges that the session was granted and has not released.
    var locks = LockTable()
}

extension NodeState {
    mutating func openSession(
        _ request: RequestID, _ filesystem: FilesystemID, _ options: SessionOptions, deadline: Instant?, into effects: inout [Effect]
    ) {
        begin(.open(request, filesystem, options), deadline: deadline ?? now + .seconds(30), into: &effects)
    }

    /// A file system that is unknown here may have been created or undeleted a moment ago elsewhere: the catalog's
    /// leader is asked once before it is called missing.
    mutating func performOpen(
        _ filesystem: FilesystemID, _ options: SessionOptions, _ progress: inout RequestProgress, into effects: inout [Effect]
    ) throws(Interrupt) -> SessionID {
        if catalogRecord(filesystem).map({ $0.deletion != nil }) ?? true {
            let index = try patientReadIndex(.catalog, &progress, into: &effects)
            try waitApplied(.catalog, index, Step(.applied), &progress)
        }
        if filesystem.kind == .volume, let group = group(of: filesystem), groups[group] != nil,
            // The replica of a new clone looks unfinished until it has caught up.
            options.version == nil && (options.catchesUp || groups[group]?.version == VersionID(0) || !substitutes(for: filesystem).isEmpty)
                || isNewReplica(of: group) || options.version == nil && isReplacedReplica(of: group)
        {
            let isConfirmed = try catchUp(group, &progress, into: &effects)
            progress.session.endCatchUp(isConfirmed: isConfirmed)
        }
        if filesystem.kind == .nfs, let before = options.succeeds { try endPredecessor(before, filesystem, &progress) }
        if filesystem.kind == .nfs, let version = options.version { try requireSnapshot(version, of: filesystem, &progress) }
        do throws(FileFailure) { return try makeSession(filesystem, options, isConfirmed: !progress.session.isUnconfirmed) } catch {
            throw .failure(error)
        }
    }

    /// Whether this replica has yet to apply the entry that added it. Until then it has only the beginning of the volume's history.
    private func isNewReplica(of group: GroupID) -> Bool {
        groups.with(group) { !$0.lag.joinedAt.contains(settings.id) } == true
            && withRecord(of: group) { $0.plan.contains(settings.id) } == true
    }

    /// Whether the plan has dropped this replica, and it has heard from no other since the node started. It may be arbitrarily old.
    private func isReplacedReplica(of group: GroupID) -> Bool { isLeaving(group) && groups.with(group) { $0.lag.reports.isEmpty } == true }

    /// Whether a session can begin without a leader: the replica is not new, and does not look empty only because it lags.
    private func servesWithoutLeader(_ group: GroupID) -> Bool {
        let seemsEmpty = groups.with(group) { hosted in
            hosted.version == VersionID(0)
                && (hosted.applied < max(1, raft.lastIndex(of: group) ?? 0)
                    || hosted.lag.reports.values.contains { $0.applied > VersionID(0) })
        }
        return seemsEmpty == false && !isNewReplica(of: group) || settings.mutant == .newReplicaServed
    }

    /// The version that a session would begin with if no leader answered; nil if it would be refused.
    package func versionWithoutLeader(of volume: FilesystemID) -> VersionID? {
        guard let record = catalogRecord(volume), record.isActive, record.policy.scope.admits(settings.region),
            servesWithoutLeader(record.group), neighbours(aheadIn: record.group).isEmpty, !isReplacedReplica(of: record.group),
            let version = readableVersion(of: record.group)
        else { return nil }
        return record.options.origin == nil || version > VersionID(0) ? version : nil
    }

    /// Releases the locks of the session that this one replaces, and fences its requests. The log does both, because its node may be gone.
    private mutating func endPredecessor(
        _ before: SessionPredecessor, _ filesystem: FilesystemID, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard let group = group(of: filesystem) else { return }
        _ = try step(Step(.propose), &progress) { state, token in
            let fences = state.supports(.mountSteps) && !before.session.isNFSClient && state.settings.mutant != .predecessorNotFenced
            let body: FilesCommand.Body =
                fences
                ? .replaceSession(LoggedSession(node: before.node, session: before.session)) : .endSession(before.node, before.session)
            let envelope = FilesCommand(stamp: nil, at: state.civil, body: body).xdrBytes
            state.call(group, .propose(envelope: envelope), token: token)
        }
    }

    /// A new session sees the latest version: the leader is asked which that is. Where it does not
    /// answer within five seconds the session begins with what this region has whole, as a region that is cut
    /// off must. False in that case.
    private mutating func catchUp(_ group: GroupID, _ progress: inout RequestProgress, into effects: inout [Effect]) throws(Interrupt)
        -> Bool
    {
        if isCutOff(from: group) {
            try awaitNeighbours(in: group, &progress)
            return false
        }
        let limit = Step(.wait, in: .catchUp)
        requests.startTimer(limit, until: now + .seconds(5), &progress)
        do throws(Interrupt) {
            let index = try patientReadIndex(group, &progress, into: &effects)
            try waitApplied(group, index, Step(.applied, 1), &progress)
            return true
        } catch {
            // A replica that is applying a large commit is busy, not cut off.
            if case .waiting = error, !progress.hasEnded(limit) || groupHost.applying.contains(group) { throw .waiting }
            return false
        }
    }

    /// Nobody can lead the group as far as this node knows: no leader is heard, and too few of its voters are
    /// alive. Then there is nothing to wait for.
    private func isCutOff(from group: GroupID) -> Bool {
        guard let status = raft.status(group), status.leader == nil, let voters = catalog.filesystem(of: group)?.plan.voters else {
            return false
        }
        let alive = voters.count { $0.node == settings.id || swim.member($0.node)?.status == .alive }
        return alive <= voters.count / 2
    }

    private mutating func makeSession(_ filesystem: FilesystemID, _ options: SessionOptions, isConfirmed: Bool) throws(FileFailure)
        -> SessionID
    {
        func refuse(_ code: FileFailure.Code, _ cause: String, _ hint: String = "") -> FileFailure {
            FileFailure(code, operation: FileFailure.Wording.openSession, object: filesystem.description, cause: cause, hint: hint)
        }
        guard sessions.count < settings.sessionLimit else {
            throw refuse(.overloaded, "\(settings.sessionLimit) sessions are open", "close some and try again")
        }
        guard let record = catalogRecord(filesystem), record.isActive else {
            throw refuse(.notFound, "no such \(filesystem.kind.noun)", "it may have been deleted; list what exists")
        }
        guard record.policy.scope.admits(settings.region) else { throw refusalOfRegion(record.group, FileFailure.Wording.openSession) }
        // Serial numbers in ids with an owner wrap around, and a long-lived session may still have this one.
        while sessions[identifiers.nextSession(owner: options.owner)] != nil { identifiers.advanceSession() }
        let id = identifiers.nextSession(owner: options.owner)
        let journal = options.journal
        var options = options
        // It is in the session from here on.
        if journal != nil { options.journal = [] }
        var session = ClientSession(id: id, filesystem: filesystem, group: record.group, options: options, lastUse: now)
        switch filesystem.kind {
        case .nfs:
            guard !options.requireLocal || record.region == settings.region else {
                throw refuse(
                    .notPermitted, "it lives in \(record.region), and this client is in \(settings.region)",
                    "use it from \(record.region), or do not require local access")
            }
            session.nfs = NFSClient(caches: NFSCaches(lifetime: options.attributeCache))
        case .volume:
            guard let files = groups[record.group]?.machine.files else {
                if let journal, JournalEntry.haveNoChanges(journal), isLeaving(record.group) {
                    throw refuse(.notFound, "this node holds no replica of it", "use a node that does")
                }
                throw refuse(.unavailable, "this node holds no replica of it", "use a node that does, or wait until it has one")
            }
            // A journal with changes needs this replica, however old, to be published.
            let isReplaced = isReplacedReplica(of: record.group) && JournalEntry.haveNoChanges(journal ?? [])
            let isStale = options.version ?? options.startsAt == nil && (isReplaced || !neighbours(aheadIn: record.group).isEmpty)
            guard isConfirmed || servesWithoutLeader(record.group) && !isStale else {
                throw refuse(.unavailable, "this node's replica has not caught up with a leader yet", "try again, or see `atoll status`")
            }
            guard record.options.origin == nil || files.namespace.version > VersionID(0) else { throw refuseUnfinished(record) }
            let state = isConfirmed ? files.namespace : wholeState(of: files.namespace, record.group)
            if let journal {
                session.volume = try VolumeSession.journaled(journal, journal.isEmpty ? state : files.namespace, options, at: civil)
                break
            }
            guard let volume = VolumeSession(state, options: options) else {
                let wanted = options.version ?? options.startsAt ?? VersionID(0)
                guard options.startsAt == nil || wanted <= files.namespace.version else {
                    throw refuse(.unavailable, "version \(wanted) has not reached this node yet", "try again")
                }
                throw refuse(.notFound, "version \(wanted) is not kept", FileFailure.Wording.seeHistory)
            }
            session.volume = volume
            session.volume?.lastCommit = now
            session.isConfirmed = isConfirmed
            if options.keepsSnapshot { session.volume?.startStableNumbers(id, on: settings.id, at: civil) }
        }
        identifiers.advanceSession()
        sessions[id] = session
        return id
    }

    mutating func closeSession(_ id: SessionID, into effects: inout [Effect]) {
        guard let session = sessions.remove(id) else { return }
        if let nfs = session.nfs {
            deferred.dropEvicted { remoteFiles.readCache.drop(id, dropped: &$0) }
            var dirty = nfs.holdsLocks
            for (_, handle) in nfs.handles {
                if let held = handle.held { effects.append(.dropBuffer(held.payload)) }
                if handle.writes > 0 { dirty = true }
            }
            if dirty {
                begin(.background(.endSession(session.id, session.filesystem, session.group)), deadline: now + .seconds(30), into: &effects)
            }
        }
        if let volume = session.volume {
            discardTrees(of: volume)
            if volume.hasUpload { dropUploads(of: session.id, session.group, into: &effects) }
            if let stamp = volume.pending?.stamp { proposers.end(stamp, of: session.group, wasApplied: false) }
            for (_, handle) in volume.handles { if let stage = handle.stage { effects.append(.dropStage(stage)) } }
        }
    }

    /// Sessions that nobody used for their idle limit are ended.
    mutating func expireIdleSessions(into effects: inout [Effect]) {
        let time = now
        for id in sessions.keys(where: { $0.active == 0 && $0.lastUse + $0.options.idleLimit < time }) { closeSession(id, into: &effects) }
    }

    /// One run of an operation's program.
    mutating func perform(
        _ operation: FileOperation, session id: SessionID, payload: Payload?, _ progress: inout RequestProgress,
        into effects: inout [Effect]
    ) throws(Interrupt) -> FileValue {
        guard let session = sessions[id] else {
            throw .failure(
                FileFailure(
                    .badHandle, operation: operation.name, object: "session \(id.rawValue)", cause: "it has ended", hint: "open a new one"))
        }
        func deleted() -> Interrupt {
            .failure(
                FileFailure(
                    .stale, operation: operation.name, object: operation.object,
                    cause: "the \(session.filesystem.kind.noun) has been deleted",
                    hint: session.isDeleted ? "open a new session if it was recreated with the same name" : session.filesystem.undeleteHint)
            )
        }
        guard !session.isDeleted else { throw deleted() }
        // Requests that wait for others end at once. Any other request in flight finishes, because the session may be used again.
        if session.isSuspended, operation.waitsForOthers { throw deleted() }
        if progress.session.admitOnce() {
            let time = now
            _ = sessions.update(id) {
                $0.active += 1
                $0.lastUse = time
            }
            if session.isSuspended, !operation.releasesClaim { throw deleted() }
            let isReadOnly = session.options.readOnly || session.options.version != nil
            if isReadOnly, operation.isChange {
                throw .failure(
                    FileFailure(.readOnly, operation: operation.name, object: operation.object, cause: "the session is read-only"))
            }
            if isReadOnly, session.nfs != nil, operation.locksExclusively {
                throw .failure(
                    FileFailure(
                        .readOnly, operation: operation.name, object: operation.object,
                        cause: "a read-only session cannot take an exclusive lock", hint: "take a shared lock, or use a writable session"))
            }
            if let failure = operation.tooLongName { throw .failure(failure) }
            if progress.remote.client != nil, !knowsWriteDelegations(session.group) { progress.remote.forgetClient() }
            if operation.isForVolumes, session.volume == nil {
                throw .failure(
                    FileFailure(
                        .notSupported, operation: operation.name, object: session.filesystem.description,
                        cause: "a network file system has no commits or versions; every change is visible at once"))
            }
            if progress.session.mark?.isReplay != true || session.resume?.isRestored != true {
                if operation.isChange, let version = session.volume?.version { try requireWriter(operation, session.context, on: version) }
                try checkFileLimit(for: operation, session.context)
            }
        }
        var context = session.context
        context.mark = progress.session.mark
        if case .clone(let target, let version) = operation {
            let order = CloneOrder(source: context.filesystem, version: version, target: target, author: settings.region.name)
            try performClone(order, context.group, &progress)
            return .done
        }
        switch session.filesystem.kind {
        case .nfs: return try performNFS(operation, context, payload: payload, &progress, into: &effects)
        case .volume:
            if case .mount(let step) = operation, let value = try performMountStep(step, context, &progress, into: &effects) {
                return value
            }
            let operation = operation.unwrapped
            if case .batch(let batch) = operation { return try volumeBatch(batch, context, payload: payload, &progress, into: &effects) }
            if case .readFiles(let paths) = operation { return try volumeReadFiles(paths, context, &progress) }
            guard let volume = session.volume, let numbers = volume.numbers else {
                return try performVolume(operation, context, payload: payload, &progress, into: &effects)
            }
            _ = updateVolume(id) { volume in for path in operation.paths { volume.numbers?.touch(path.base) } }
            if let past = try volume.answerOfThePast(operation) { return past }
            defer { if case .close = operation { _ = updateVolume(id) { $0.forgetRetired() } } }
            let value = try performVolume(
                operation.rebased(numbers.now), context, payload: payload, &progress, into: &effects)
            return value.renumbered { sessions[id]?.volume?.numbers?.first($0) ?? $0 }
        }
    }

    /// Whether an operation that is over has left its bytes with the session (a held first write).
    func payloadIsKept(_ operation: FileOperation, _ session: SessionID, _ payload: Payload) -> Bool {
        guard case .write(let handle, _) = operation else { return false }
        return remoteFiles.isKept(payload.buffer) || sessions[session]?.nfs?.handles[handle]?.held?.payload == payload.buffer
    }
}
