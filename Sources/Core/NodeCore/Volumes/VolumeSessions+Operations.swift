import Catalog
import FileAPI
import FileServer
import Namespace
import Primitives

// Operations of a volume session. Names and attributes are changed in the session's own tree and
// cost no message.
extension VolumeSessions {
    mutating func execute(
        _ operation: FileOperation, _ session: SessionContext, payload: Payload?, _ node: inout NodeServices, _ mover: inout ContentMover,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        noteFailuresReported(before: operation, session.id, &progress)
        try takeTurn(operation, session, &node, &progress)
        if !operation.changesNothing { VolumeCommitter.sealJournalIfLeaving(session, &self, node) }
        try awaitWrites(before: operation, session, &node, &progress)
        if !operation.changesNothing { refreshQuota(of: session, node) }
        switch operation {
        case .stat(let path, let follow):
            return .attributes(try staged(session, operation) { (tree) throws(FileFailure) in try tree.walk(path, followLast: follow) })
        case .lookup(let path, let opening): return .found(try lookup(path, opening, session, operation, &node))
        case .list(let path, let cookie, let limit):
            let count = Int(max(1, min(limit, 10_000)))
            @Sendable func list(_ tree: NamespaceTree) throws(FileFailure) -> FileValue {
                let page = try tree.list(try tree.walk(path, followLast: true).inode, after: cookie, limit: count)
                return .entries(page.entries, nextCookie: page.next)
            }
            try node.prefetch(files: count, of: try staged(session, operation) { $0 }, &progress) { _ = try? list($0) }
            return try staged(session, operation, list)
        case .open(let path, let mode): return try open(path, mode, session, operation, &node)
        case .read(let handle, let offset, let length):
            return try read(handle, offset, length, session, operation, &node, &mover, &progress)
        case .locate(.range(let handle, let offset)): return try locate(handle, from: offset, session, operation, node)
        case .write(let handle, let offset): return try write(handle, offset, payload, session, operation, &node, &progress)
        case .sync(let id), .flush(let id):
            let handle = try openHandle(id, session, operation)
            guard !handle.replaces else { throw .unpublished(operation) }
            try flush(id, session, operation, &node, &progress)
            if case .sync = operation, let inode = handle.inode, node.settings.mutant != .syncForgotten {
                _ = update(session.id) { $0.openFiles.settle(inode, in: $0.staged.tree) }
            }
            return .done
        case .close(let handle, let abandon): return try close(handle, abandon: abandon, session, operation, &node, &progress)
        case .checked(let change, let user, let telling):
            var asked = session
            asked.asker = Credentials(user: user.user, group: user.group, groups: user.groups)
            let value = try execute(change, asked, payload: payload, &node, &mover, &progress)
            let told = try staged(session, operation) { (tree) throws(FileFailure) in
                telling.compactMap { try? tree.walk($0, followLast: false) }
            }
            return .checked(value, told)
        case .lock, .unlock, .testLock, .client, .asClient:
            throw .refusal(
                .notSupported, operation, "volumes do not support locks across hosts",
                hint: "use a network file system if writers need locks")
        case .statistics:
            refreshQuota(of: session, node)
            var statistics = try staged(session, operation) { (tree) throws(FileFailure) in tree.fileStatistics }
            statistics.maximumBytes = node.groups.with(session.group) { $0.machine.files?.namespace.settings.maximumBytes } ?? nil
            if statistics.maximumBytes != nil { statistics.bytes += unseenUsage(of: session, node).bytes }
            return .statistics(node.withFreeSpace(statistics, of: session.group))
        case .make(let path, let object): return try make(path, object, session, operation, &node)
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
        case .sessionStatus: return .session(try status(session, operation, node))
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
            if try stageInJob(command, session, operation, &node, &progress) { return .done }
            let result = try stage(command, session, operation, node)
            switch (operation, result) {
            case (.setAttributes, .attributes(let attributes)), (.makeNode, .attributes(let attributes)): return .attributes(attributes)
            default: return .done
            }
        case .allocate(let path, let offset, let length, let extend):
            return try allocate(path, offset, length, extend: extend, session, operation, node)
        case .copyRange(let from, let to, let copy): return try copyRange(from, to, copy, session, operation, &node, &mover, &progress)
        case .commit(let options): return try VolumeCommitter.commit(options, session, operation, &self, &node, &mover, &progress)
        case .reload(let mode, let discard):
            return try VolumeCommitter.reload(mode, discard: discard, session, operation, &self, &node, &progress)
        case .history(let limit):
            return .history(try NamespaceProposer.latest(session, operation, node).summaries(limit: Int(min(limit, 10_000))))
        case .diff(let from, let to, let limit): return try VersionRequests.diff(from, to, limit: limit, session, &node, &progress)
        case .rollback(let version): return try VolumeCommitter.rollBack(version, session, operation, &self, &node, &mover, &progress)
        case .configureRetention(let change): return try VersionRequests.configureRetention(change, session, operation, &node, &progress)
        case .configureQuota(let change): return try NamespaceProposer.configureQuota(change, session, operation, &node, &progress)
        case .prune(let rule): return try VersionRequests.prune(rule, session, operation, &node, &progress)
        case .versions(.restore(let restore)): return try VolumeCommitter.restore(restore, session, &node, &mover, &progress)
        case .versions(let request): return try VersionRequests.perform(request, session, &node, &progress)
        case .resume(let step): return try SessionResumer.perform(step, session, &self, &node, &mover, &progress)
        case .clone, .batch, .readFiles, .locate(.files), .sequenced, .mount: throw .unexpected(operation)
        case .conflicts(let limit):
            return .conflicts(try NamespaceProposer.latest(session, operation, node).conflictSummaries(limit: Int(min(limit, 10_000))))
        case .resolveConflict(let index, applies: true):
            return .receipt(try VolumeCommitter.applySetAside(index, session, operation, &node, &mover, &progress))
        case .resolveConflict(let index, applies: false):
            _ = try NamespaceProposer.propose(.resolveConflict(id: index, .dismiss), session, operation, Step(.propose), &node, &progress)
            return .done
        }
    }

    /// Copies or removes a large tree in a job, while the session's other changes wait. Returns false if the caller must stage the change
    /// itself.
    private mutating func stageInJob(
        _ change: NamespaceOperation, _ session: SessionContext, _ operation: FileOperation, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> Bool {
        switch change {
        case .copyTree, .removeTree: break
        default: return false
        }
        guard let volume = clients[session.id]?.volume, volume.journal == nil else { return false }
        let (staged, context) = (volume.staged, node.commandContext(session, as: nil))
        if !progress.session.holdsVersion {
            guard staged.tree.isLargeTreeChange(change, objects: node.jobRecords(inTreeOf: staged.tree.records.count)) else { return false }
            progress.session.holdVersion()
            _ = update(session.id) { $0.isChangingVersion = true }
        }
        let job = try node.compute(Step(.compute), isLarge: true, &progress) { () -> (NamespaceTree, NamespaceState, NamespaceResult) in
            var state = staged
            let result = state.apply(change, context: context)
            return (staged.tree, state, result)
        }
        let (before, after, result) = job
        // A store that was already in flight has changed the tree.
        guard before.records.isIdentical(to: staged.tree.records) else { return false }
        // A removal that stops at its limit has changed the tree, although its caller gets an error.
        if result.error == nil { _ = update(session.id) { ($0.staged, $0.changes) = (after, $0.changes + 1) } }
        if case .failed(let failure) = FilesResult(result) { throw .failure(failure.about(operation)) }
        return true
    }

    /// While a commit or reload moves the session to another version, its changes wait: none may
    /// fall between the change set that was sent and the tree that comes back.
    mutating func takeTurn(
        _ operation: FileOperation, _ session: SessionContext, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard !progress.session.holdsVersion, let volume = clients[session.id]?.volume else { return }
        switch operation {
        case _ where operation.changesVersion:
            guard !volume.isChangingVersion else { try node.requests.wait(for: .version(session.id)) }
            progress.session.holdVersion()
            _ = update(session.id) { $0.isChangingVersion = true }
        case .sync, .flush, .close, .resume(.restore), .resume(.dropUnsynced):
            guard !volume.isChangingVersion || progress.hasSteps else { try node.requests.wait(for: .version(session.id)) }
        default:
            guard !volume.isChangingVersion || !operation.isChange || progress.hasBegun(Step(.write)) && operation.takesPayload else {
                try node.requests.wait(for: .version(session.id))
            }
        }
    }

    func status(_ session: SessionContext, _ operation: FileOperation, _ node: NodeServices) throws(Interrupt) -> SessionStatus {
        guard let client = clients[session.id] else { throw .sessionEnded(operation) }
        let volume = client.volume
        // A journal's changes can be published without a replica. The session is of no use after that.
        let hasLeft = volume.journal != nil && !node.groups.contains(session.group) && node.isLeaving(session.group)
        if hasLeft, volume.changes == 0 { throw .refusal(.stale, operation, "the volume's replica has left this node") }
        var status = SessionStatus(
            session: session.id, filesystem: session.filesystem, version: volume.version,
            latest: hasLeft ? volume.version : try NamespaceProposer.latest(session, operation, node).version,
            staged: volume.changes, openFiles: UInt32(volume.handles.count),
            readOnly: session.options.readOnly || session.options.version != nil, lag: ReplicationLag.lag(of: session.group, node))
        if session.options.keepsSnapshot { status.origin = volume.origin }
        (status.reloads, status.acceptsBatches, status.hasRoom) = (volume.reloads, true, hasRoom(session, node))
        status.writer = node.groups.with(session.group) { $0.machine.files?.namespace.writers.current } ?? nil
        // A client must not acknowledge changes that will be refused.
        if VolumeCommitter.writeRefusal(session, on: volume.version, node) != nil { status.hasRoom = false }
        status.mayBeStale = client.mayBeStale(node)
        status.wantsCheckpoint = SessionResumer.wantsCheckpoint(session, self, node)
        return status
    }

    /// Checks an operation, and translates between the inode numbers that the client sees and those of the tree.
    private mutating func performChecked(
        _ operation: FileOperation, session id: SessionID, payload: Payload?, _ node: inout NodeServices, _ mover: inout ContentMover,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        let (session, isFirstRun) = try node.enter(operation, session: id, &progress)
        if isFirstRun, session.mark?.isReplay != true || clients.with(id, { $0.resume?.isRestored == true }) != true {
            if operation.isChange, let version = clients.with(id, { $0.volume.version }) {
                try VolumeCommitter.requireWriter(operation, session, on: version, node)
            }
            try checkFileLimit(for: operation, session, node)
        }
        if case .clone(let target, let version) = operation {
            return try Cloner.request(of: session, at: version, into: target, &node, &progress)
        }
        if case .mount(let step) = operation, let value = try performMountStep(step, session, &node, &mover, &progress) { return value }
        let operation = operation.unwrapped
        if case .batch(let batch) = operation { return try applyBatch(batch, session, payload: payload, &node, &mover, &progress) }
        if case .readFiles(let paths) = operation { return try readFiles(paths, session, &node, &mover, &progress) }
        if case .locate(.files(let paths)) = operation { return try locate(paths, session, &node, &progress) }
        guard let volume = clients[id]?.volume, let numbers = volume.numbers else {
            return try execute(operation, session, payload: payload, &node, &mover, &progress)
        }
        _ = update(id) { volume in for path in operation.paths { volume.numbers?.touch(path.base) } }
        if let past = try volume.answerOfThePast(operation) { return past }
        defer { if case .close = operation { _ = update(id) { $0.forgetRetired() } } }
        let value = try execute(operation.rebased(numbers.now), session, payload: payload, &node, &mover, &progress)
        return value.renumbered { clients[id]?.volume.numbers?.first($0) ?? $0 }
    }

    /// Performs an operation. In a resumable session it applies each change once, and refuses changes that are not its client's.
    mutating func perform(
        _ operation: FileOperation, session id: SessionID, payload: Payload?, _ node: inout NodeServices, _ mover: inout ContentMover,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        let isResumable = clients.with(id) { $0.resume != nil } == true
        guard let mark = progress.session.mark else {
            if isResumable, operation.needsSequence {
                throw .refusal(
                    .busy, operation, "the session belongs to a mount or a client library",
                    hint: "use `atoll volume commit` or `atoll volume reload` on the mount point")
            }
            return try performChecked(operation, session: id, payload: payload, &node, &mover, &progress)
        }
        if !isResumable, case .resume(.restore) = operation { try SessionResumer.makeResumable(id, operation, &self, node) }
        guard clients.with(id, { $0.resume != nil }) == true else { throw .refusal(.invalid, operation, "the session is not resumable") }
        let time = node.wallTime
        let earlier = clients.update(id) { $0.resume?.admit(mark, operation, at: time) } ?? nil
        if let earlier { do throws(FileFailure) { return try earlier.get() } catch { throw .failure(error) } }
        do throws(Interrupt) {
            try requireCheckpointOfView(id, operation, progress)
            let value = try performChecked(operation, session: id, payload: payload, &node, &mover, &progress)
            _ = clients.update(id) { $0.resume?.record(.success(value), of: mark) }
            return value
        } catch {
            if case .failure(let failure) = error, ![.unavailable, .overloaded, .timedOut].contains(failure.code) {
                _ = clients.update(id) { $0.resume?.record(.failure(failure), of: mark) }
            }
            throw error
        }
    }

    private func requireCheckpointOfView(_ id: SessionID, _ operation: FileOperation, _ progress: RequestProgress) throws(Interrupt) {
        if case .resume = operation { return }
        guard !progress.hasSteps, operation.isChange,
            clients.with(id, { session in session.resume?.confirmed.map { $0.reloads != session.volume.reloads } }) == true
        else { return }
        throw .refusal(.ioError, operation, "the session has moved to another version, and has no checkpoint of it yet", hint: "try again")
    }
}

extension FileOperation {
    /// Whether a resumable session accepts it only from its client's journal.
    fileprivate var needsSequence: Bool { if case .reload = self { true } else { isChange || storesWrites } }
}
