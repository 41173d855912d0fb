import Catalog
import FileAPI
import FileServer
import Namespace
import Primitives

// Operations of a volume session. Names and attributes are changed in the session's own tree and
// cost no message.

extension NodeState {
    mutating func performVolume(
        _ operation: FileOperation, _ session: SessionContext, payload: Payload?, _ progress: inout RequestProgress,
        into effects: inout [Effect]
    ) throws(Interrupt) -> FileValue {
        noteFailuresReported(before: operation, session.id, &progress)
        try takeTurn(operation, session, &progress)
        if !operation.changesNothing { sealJournalIfLeaving(session) }
        try awaitWrites(before: operation, session, &progress)
        if !operation.changesNothing { refreshQuota(of: session) }
        switch operation {
        case .stat(let path, let follow):
            return .attributes(try staged(session, operation) { (tree) throws(FileFailure) in try tree.walk(path, followLast: follow) })
        case .lookup(let path, let opening): return .found(try volumeLookup(path, opening, session, operation))
        case .list(let path, let cookie, let limit):
            return try staged(session, operation) { (tree) throws(FileFailure) in
                let directory = try tree.walk(path, followLast: true).inode
                let page = try tree.list(directory, after: cookie, limit: Int(max(1, min(limit, 10_000))))
                return .entries(page.entries, nextCookie: page.next)
            }
        case .open(let path, let mode): return try volumeOpen(path, mode, session, operation)
        case .read(let handle, let offset, let length):
            return try volumeRead(handle, offset, length, session, operation, &progress, into: &effects)
        case .write(let handle, let offset): return try volumeWrite(handle, offset, payload, session, operation, &progress)
        case .sync(let id), .flush(let id):
            let handle = try volumeHandle(id, session, operation)
            guard !handle.replaces else { throw .failure(unpublished(operation)) }
            try volumeFlush(id, session, operation, &progress)
            if case .sync = operation, let inode = handle.inode, settings.mutant != .syncForgotten {
                _ = updateVolume(session.id) { $0.openFiles.settle(inode, in: $0.staged.tree) }
            }
            return .done
        case .close(let handle, let abandon):
            return try volumeClose(handle, abandon: abandon, session, operation, &progress, into: &effects)
        case .checked(let change, let user, let telling):
            var asked = session
            asked.asker = Credentials(user: user.user, group: user.group, groups: user.groups)
            let value = try performVolume(change, asked, payload: payload, &progress, into: &effects)
            let told = try staged(session, operation) { (tree) throws(FileFailure) in
                telling.compactMap { try? tree.walk($0, followLast: false) }
            }
            return .checked(value, told)
        case .lock, .unlock, .testLock, .client, .asClient:
            throw .failure(
                FileFailure(
                    .notSupported, operation: operation.name, object: operation.object,
                    cause: "volumes do not support locks across hosts", hint: "use a network file system if writers need locks"))
        case .statistics:
            refreshQuota(of: session)
            var statistics = try staged(session, operation) { (tree) throws(FileFailure) in tree.fileStatistics }
            statistics.maximumBytes = groups.with(session.group) { $0.machine.files?.namespace.settings.maximumBytes } ?? nil
            if statistics.maximumBytes != nil { statistics.bytes += unseenUsage(of: session).bytes }
            return .statistics(withRoom(statistics, of: session.group))
        case .make(let path, let object): return try volumeMake(path, object, session, operation)
        case .seek(let path, let offset, let hole):
            return .position(
                try staged(session, operation) { (tree) throws(FileFailure) in
                    try tree.position(of: tree.walk(path, followLast: true).inode, from: offset, hole: hole)
                })
        case .extents(let path, let offset, let limit):
            return .extents(
                try staged(session, operation) { (tree) throws(FileFailure) in
                    try tree.fileExtents(of: tree.walk(path, followLast: true).inode, from: offset, limit: limit)
                })
        case .sessionStatus: return .session(try volumeStatus(session, operation))
        case .readLink(let path):
            return .link(
                try staged(session, operation) { (tree) throws(FileFailure) in
                    try tree.linkTarget(of: tree.walk(path, followLast: false).inode)
                })
        case .getXattr(let path, let name):
            return .bytes(
                try staged(session, operation) { (tree) throws(FileFailure) in
                    try tree.xattr(name, of: tree.walk(path, followLast: true).inode)
                })
        case .listXattrs(let path):
            return .names(
                try staged(session, operation) { (tree) throws(FileFailure) in
                    try tree.xattrList(of: tree.walk(path, followLast: true).inode)
                })
        case .makeDirectory, .remove, .rename, .exchange, .link, .symlink, .makeNode, .setAttributes, .zeroRange, .copy, .setXattr,
            .removeXattr:
            let command = try staged(session, operation) { (tree) throws(FileFailure) in try tree.change(for: operation) }
            if case .copyTree = command, try stageLargeCopy(command, session, operation, &progress) { return .done }
            let result = try stage(command, session, operation)
            switch (operation, result) {
            case (.setAttributes, .attributes(let attributes)), (.makeNode, .attributes(let attributes)): return .attributes(attributes)
            default: return .done
            }
        case .allocate(let path, let offset, let length, let extend):
            return try volumeAllocate(path, offset, length, extend: extend, session, operation)
        case .copyRange(let from, let to, let copy):
            return try volumeCopyRange(from, to, copy, session, operation, &progress, into: &effects)
        case .commit(let options): return try commitInNewestForm(options, session, operation, &progress, into: &effects)
        case .reload(let mode, let discard): return try volumeReload(mode, discard: discard, session, operation, &progress, into: &effects)
        case .history(let limit): return .history(try latest(session, operation).summaries(limit: Int(min(limit, 10_000))))
        case .diff(let from, let to, let limit):
            let tree = try latest(session, operation)
            do {
                let found = try tree.pathChanges(from: from, to: to, limit: Int(min(limit, 100_000)))
                return .changes(found.changes, truncated: found.truncated)
            } catch { throw .failure(error.about(operation)) }
        case .rollback(let version): return try volumeRollback(version, session, operation, &progress, into: &effects)
        case .configureRetention(let change): return try volumeConfigure(change, session, operation, &progress, into: &effects)
        case .configureQuota(let change): return try configureQuota(change, session, operation, &progress, into: &effects)
        case .prune(let rule): return try volumePrune(rule, session, operation, &progress)
        case .versions(let request): return try performVersionRequest(request, session, &progress, into: &effects)
        case .resume(let step): return try performResume(step, session, &progress, into: &effects)
        case .clone, .batch, .readFiles, .sequenced, .mount: throw .failure(unexpected(operation))
        case .conflicts(let limit): return .conflicts(try latest(session, operation).conflictSummaries(limit: Int(min(limit, 10_000))))
        case .resolveConflict(let index, applies: true): return .receipt(try applySetAside(index, session, operation, &progress))
        case .resolveConflict(let index, applies: false):
            _ = try proposeChange(.resolveConflict(id: index, .dismiss), session, operation, Step(.propose), &progress)
            return .done
        }
    }

    /// Copies a large tree in a job, while the session's other changes wait. Returns false if the caller must stage the copy itself.
    private mutating func stageLargeCopy(
        _ copy: NamespaceOperation, _ session: SessionContext, _ operation: FileOperation, _ progress: inout RequestProgress
    ) throws(Interrupt) -> Bool {
        guard let volume = sessions[session.id]?.volume, volume.journal == nil else { return false }
        let (staged, context) = (volume.staged, commandContext(session, as: nil))
        if !progress.session.holdsVersion {
            guard staged.tree.isLargeCopy(copy, objects: settings.largeChangeRecords) else { return false }
            progress.session.holdVersion()
            _ = updateVolume(session.id) { $0.isChangingVersion = true }
        }
        let job = try compute(Step(.compute), isLarge: true, &progress) { () -> (NamespaceTree, NamespaceState, FilesResult) in
            var state = staged
            let result = FilesResult(state.apply(copy, context: context))
            return (staged.tree, state, result)
        }
        let (before, after, result) = job
        // A store that was already in flight has changed the tree.
        guard before.records.isIdentical(to: staged.tree.records) else { return false }
        if case .failed(let failure) = result { throw .failure(failure.about(operation)) }
        _ = updateVolume(session.id) { ($0.staged, $0.changes) = (after, $0.changes + 1) }
        return true
    }

    /// While a commit or reload moves the session to another version, its changes wait: none may
    /// fall between the change set that was sent and the tree that comes back.
    mutating func takeTurn(_ operation: FileOperation, _ session: SessionContext, _ progress: inout RequestProgress)
        throws(Interrupt)
    {
        guard !progress.session.holdsVersion, let volume = sessions[session.id]?.volume else { return }
        switch operation {
        case _ where operation.changesVersion:
            guard !volume.isChangingVersion else { try requests.wait(for: .version(session.id)) }
            progress.session.holdVersion()
            _ = updateVolume(session.id) { $0.isChangingVersion = true }
        case .sync, .flush, .close, .resume(.restore), .resume(.dropUnsynced):
            guard !volume.isChangingVersion || progress.hasSteps else { try requests.wait(for: .version(session.id)) }
        default:
            guard !volume.isChangingVersion || !operation.isChange || progress.hasBegun(Step(.write)) && operation.takesPayload else {
                try requests.wait(for: .version(session.id))
            }
        }
    }

    /// The newest state of the volume that this node has applied.
    func latest(_ session: SessionContext, _ operation: FileOperation) throws(Interrupt) -> NamespaceState {
        guard let files = groups[session.group]?.machine.files else {
            throw .failure(
                FileFailure(.unavailable, operation: operation.name, object: operation.object, cause: "this node holds no replica of it"))
        }
        return files.namespace
    }

    func volumeStatus(_ session: SessionContext, _ operation: FileOperation) throws(Interrupt) -> SessionStatus {
        guard let volume = sessions[session.id]?.volume else {
            throw .failure(FileFailure(.stale, operation: operation.name, object: operation.object, cause: "the session has ended"))
        }
        // A journal's changes can be published without a replica. The session is of no use after that.
        let hasLeft = volume.journal != nil && !groups.contains(session.group) && isLeaving(session.group)
        if hasLeft, volume.changes == 0 { throw refusal(.stale, operation, "the volume's replica has left this node") }
        var status = SessionStatus(
            session: session.id, filesystem: session.filesystem, version: volume.version,
            latest: hasLeft ? volume.version : try latest(session, operation).version,
            staged: volume.changes, openFiles: UInt32(volume.handles.count),
            readOnly: session.options.readOnly || session.options.version != nil, lag: lag(of: session.group))
        if session.options.keepsSnapshot { status.origin = volume.origin }
        (status.reloads, status.acceptsBatches, status.hasRoom) = (volume.reloads, true, hasRoom(session))
        status.writer = groups.with(session.group) { $0.machine.files?.namespace.writers.current } ?? nil
        // A client must not acknowledge changes that will be refused.
        if writeRefusal(session, on: volume.version) != nil { status.hasRoom = false }
        status.wantsCheckpoint = wantsCheckpoint(session)
        status.acceptsLargeFills = volume.numbers != nil && supports(.largeFills)
        status.acceptsMountSteps = volume.numbers != nil && supports(.mountSteps)
        return status
    }
}
