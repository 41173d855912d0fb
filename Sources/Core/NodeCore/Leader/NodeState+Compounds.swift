import Catalog
import FileAPI
import FileServer
import Namespace
import Primitives

// The server of a network file system: compounds executed in order at the leader, each read
// linearizable by Raft's read index, each change one entry of the group's log.

extension NodeState {
    mutating func performCompound(
        _ compound: Compound, stamp: ClientStamp?, from node: NodeID, payload: Payload?, _ progress: inout RequestProgress,
        into effects: inout [Effect]
    ) throws(Interrupt) {
        guard let group = group(of: compound.filesystem) else {
            throw .failure(
                FileFailure(
                    .stale, operation: "compound", object: compound.filesystem.description, cause: "the file system has been deleted",
                    hint: "a new file system with the same name is a different file system"))
        }
        // Reading what is applied here is only right while this node leads.
        let index = try readIndex(group, Step(.readIndex), &progress, into: &effects)
        try waitApplied(group, index, Step(.applied), &progress)
        if isClone(compound.filesystem), let record = catalogRecord(compound.filesystem),
            groups[group]?.machine.files?.namespace.version == VersionID(0)
        {
            throw .failure(refuseUnfinished(record))
        }
        let session = ServedSession(
            group: group, node: node, id: compound.session,
            context: SessionContext(
                id: compound.session, filesystem: compound.filesystem, group: group,
                options: SessionOptions(userID: compound.userID, groupID: compound.groupID)), stamp: stamp, groups: compound.enforcedGroups,
            client: compound.client, expectedFile: FileVersion(expectedBy: compound.requests), fence: compound.fence(from: node),
            mark: compound.mark, conditions: compound.conditions, snapshot: compound.snapshot)
        if session.snapshot == nil { try awaitDelegations(for: compound.requests, of: group, &progress) }
        // The log checks the fence of a change. A resent change must get its recorded result.
        if stamp == nil, let fence = session.fence, progress.compound.content(ofRead: 0) == nil,
            groups.with(group, { $0.machine.files.map { fence.holds(in: $0.locks) } }) == false
        {
            throw .failure(fence.failure)
        }
        let modifiers = [session.fence != nil, session.mark != nil, session.conditions != nil, session.snapshot != nil]
        let count = compound.requests.count - modifiers.count { $0 }
        while progress.compound.results.count < count {
            let number = progress.compound.results.count
            let result: FileResult
            do {
                result = try serve(compound.requests[number], number: number, session, payload, &progress, into: &effects)
            } catch .failure(let failure) {
                // Whoever leads now will execute it again, under the same stamp.
                if failure.code == .unavailable, progress.compound.isRefusedByRaft || groups[group]?.isLeader != true {
                    throw .failure(failure)
                }
                // A check before the proposal can fail because an earlier leader has applied this very change.
                let recorded = number == count - 1 ? session.mark.flatMap { try? receipt(for: $0, from: session.logged, session) } : nil
                result = recorded ?? recordedResult(of: compound.requests[number], number, session, progress) ?? .failed(failure)
            }
            if session.snapshot == nil { noteUse(compound.requests[number], result, in: group) }
            progress.compound.append(result)
            if case .failed = result { return }
        }
    }

    /// What the log has recorded under the compound's stamp, if this request is the change that uses the stamp.
    private func recordedResult(of request: FileRequest, _ number: Int, _ session: ServedSession, _ progress: RequestProgress)
        -> FileResult?
    {
        switch request {
        case .commit, .replace, .make, .copyRange, .allocate: break
        default: return nil
        }
        guard let stamp = session.stamp, !(0..<number).contains(where: { progress.hasBegun(Step(.propose, $0)) }),
            let bytes = groups.with(session.group, { $0.machine.files?.clients.result(of: stamp) }) ?? nil,
            let result = try? FilesResult(xdr: bytes)
        else { return nil }
        return try? reply(for: result, session)
    }

    private mutating func serve(
        _ request: FileRequest, number: Int, _ session: ServedSession, _ payload: Payload?, _ progress: inout RequestProgress,
        into effects: inout [Effect]
    ) throws(Interrupt) -> FileResult {
        switch request {
        case .lookup(let directory, let name), .openName(let directory, let name, _):
            return .attributes(try served(session) { (tree) throws(FileFailure) in try tree.child(name, of: directory) })
        case .open(let inode, _): return try serveOpen(inode, session)
        case .getAttributes(let inode):
            return .attributes(try served(session) { (tree) throws(FileFailure) in try tree.file(inode) })
        case .readDirectory(let inode, let cookie, let limit):
            return try served(session) { (tree) throws(FileFailure) in
                let page = try tree.list(inode, after: cookie, limit: Int(min(limit, 4_096)))
                return .entries(page.entries, nextCookie: page.next)
            }
        case .read(let inode, let offset, let length):
            guard length <= 4 << 20 else {
                throw .failure(FileFailure(.invalid, operation: "read", object: "\(inode)", cause: "the read size exceeds the 4 MiB limit"))
            }
            let content = try contentOnce(inode, offset, length, number, session, &progress)
            let value = try deliver(content, offset: offset, of: session.group, number: number, &progress, into: &effects)
            guard case .data(let length, let end) = value else { preconditionFailure("a read delivered \(value)") }
            return .data(length: length, endOfFile: end)
        case .readLink(let inode):
            return .bytes(try served(session) { (tree) throws(FileFailure) in try tree.linkTarget(of: inode) })
        // The expected version is checked in the log, together with the change.
        case .getXattr where number == 0 && session.expectedFile != nil: return .done
        case .getXattr(_, ReservedXattr.changeInfo) where !progress.compound.changedDirectories.isEmpty:
            var writer = XDRWriter()
            writer.write(progress.compound.changedDirectories)
            return .bytes(writer.bytes)
        case .getXattr(let inode, ReservedXattr.hold): return try serveHold(inode, number, session, &progress)
        case .getXattr(let inode, ReservedXattr.place):
            let path = try served(session) { (tree) throws(FileFailure) in tree.path(of: inode) }
            guard let path else {
                throw .failure(
                    FileFailure(.notFound, operation: "find path", object: "\(inode)", cause: "no path refers to it any more"))
            }
            return .bytes([UInt8(ascii: "/")] + path)
        case .getXattr(let inode, let name):
            return .bytes(try served(session) { (tree) throws(FileFailure) in try tree.xattr(name, of: inode) })
        case .listXattrs(let inode):
            return .names(try served(session) { (tree) throws(FileFailure) in try tree.xattrList(of: inode) })
        case .seek(let inode, let offset, let hole):
            return .position(
                try served(contentOf: inode, session) { (tree) throws(FileFailure) in
                    try tree.position(of: inode, from: offset, hole: hole)
                })
        case .extents(let inode, let offset, let limit):
            return .extents(
                try served(contentOf: inode, session) { (tree) throws(FileFailure) in
                    try tree.fileExtents(of: inode, from: offset, limit: limit)
                })
        case .make(let directory, let name, let object):
            // Whoever waits for a lock file to go away tries again and again: that is no entry of the log each time.
            if !progress.hasBegun(Step(.propose, number)) {
                try served(session) { (tree) throws(FileFailure) in try tree.refuseTaken(name, in: directory, for: object) }
            }
            let command = try changeOnce(for: request, number, session, &progress)
            return try change(command, as: Credentials(user: object.owner, group: object.group), number, session, &progress)
        case .statistics:
            var statistics = try served(session) { (tree) throws(FileFailure) in tree.fileStatistics }
            statistics.maximumBytes = groups[session.group]?.machine.files?.namespace.settings.maximumBytes
            return .statistics(statistics)
        case .close, .enforce, .asClient, .ifLocked, .marked, .ifNamed, .inSnapshot: return .done
        case .snapshots: return serveSnapshots(session)
        case .changeSnapshots(let wanted): return try change(.changeSnapshots(wanted), number, session, &progress)
        case .receipt(let node, let id, let mark): return try receipt(for: mark, from: LoggedSession(node: node, session: id), session)
        case .write(let key, let offset, let length, let overwrites):
            return try serveWrite(key, offset, length, overwrites: overwrites, number: number, session, payload, &progress)
        case .dropStage(let key):
            if let stage = server.stages.take(ServerStageKey(group: session.group, node: session.node, stage: key)) {
                effects.append(.dropStage(stage.id))
            }
            return .done
        case .commit(let inode, let key, let writes):
            let isInline = try served(session) { (tree) throws(FileFailure) in try tree.isInline(inode) }
            let content = try storeServed(
                key, writes: writes, inPlace: true, inlineLimit: isInline ? settings.inlineLimit : 0, number, session, &progress,
                into: &effects)
            return try change(.writing(inode, content), number, session, &progress)
        case .replace(_, let path, let mode, let refuseExisting, let key, let writes):
            var content = StoredContent.inline([])
            if writes > 0 {
                content = try storeServed(
                    key, writes: writes, inPlace: false, inlineLimit: settings.inlineLimit, number, session, &progress, into: &effects)
            }
            return try change(.putting(path, content, mode: mode, refuseExisting: refuseExisting), number, session, &progress)
        case .copyRange(let source, let target, let copy):
            return try serveRangeCopy(source, target, copy, number, session, &progress, into: &effects)
        case .allocate(let inode, let offset, let length, let extend):
            return try serveAllocation(inode, offset, length, extend: extend, number, session, &progress)
        case .testLock(let inode, let range, let exclusive, let owner):
            let holder = LockOwner(node: session.node, session: session.id, owner: owner)
            return .lock(
                lockInTheWay(session.group, inode, range, exclusive: exclusive, holder).map {
                    RangeLock(range: $0.range, exclusive: $0.exclusive)
                })
        case .batch(let portion): return try serveBatch(portion, number, session, payload, &progress, into: &effects)
        case .readFiles(let paths): return try serveReadFiles(paths, number, session, &progress)
        case .client(let request): return try serveClient(request, number, session, &progress)
        case .lock, .unlock, .reclaimLock, .endSession: return try serveLock(request, number, session, &progress, into: &effects)
        default: return try change(try changeOnce(for: request, number, session, &progress), number, session, &progress)
        }
    }

    /// Resolves a request's paths once. In the tree that the change has produced, they could resolve differently or fail.
    private func changeOnce(for request: FileRequest, _ number: Int, _ session: ServedSession, _ progress: inout RequestProgress)
        throws(Interrupt) -> NamespaceOperation
    {
        if let change = progress.compound.change, change.number == number { return change.operation }
        let operation = try served(session) { (tree) throws(FileFailure) in try tree.change(for: request) }
        progress.compound.change = (number, operation)
        return operation
    }

    func served<Result>(
        _ session: ServedSession, _ body: (NamespaceTree) throws(FileFailure) -> Result
    ) throws(Interrupt) -> Result {
        // By one reference: the group and its machine have dozens of tables.
        guard let machine = groups.with(session.group, { $0.boxedMachine }), var tree = machine.value.files?.namespace.tree else {
            throw .failure(FileFailure(.stale, operation: "use", object: "group \(session.group)", cause: "it is no longer on this node"))
        }
        if let version = session.snapshot, settings.mutant != .snapshotFollowsLiveTree {
            guard let past = machine.value.files?.namespace.snapshotTree(version) else {
                throw .failure(FileFailure(.stale, operation: "read", object: "snapshot", cause: "the snapshot has been deleted"))
            }
            tree = past
        }
        do { return try body(tree) } catch { throw .failure(error) }
    }

    /// What a read shall give is settled once: the file may change while chunks are fetched.
    private mutating func contentOnce(
        _ inode: InodeID, _ offset: UInt64, _ length: UInt32, _ number: Int, _ session: ServedSession, _ progress: inout RequestProgress
    ) throws(Interrupt) -> ReadContent {
        if let content = progress.compound.content(ofRead: number) { return content }
        let content = try served(contentOf: inode, session) { (tree) throws(FileFailure) in
            try tree.content(of: inode, offset: offset, length: length)
        }
        progress.compound.beginRead(number, content: content)
        return content
    }

    // MARK: Writing

    private mutating func serveWrite(
        _ key: StageKey, _ offset: UInt64, _ length: UInt32, overwrites: Bool, number: Int, _ session: ServedSession,
        _ payload: Payload?, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileResult {
        guard let payload, payload.length == length else {
            throw .failure(
                FileFailure(.invalid, operation: "write", object: "compound", cause: "the data is missing or has the wrong length"))
        }
        let place = Step(.write, number)
        if !progress.hasBegun(place) {
            // A stage that outlived the leadership would count this write towards a commit of a later term.
            guard groups.with(session.group, { $0.isLeader }) == true else {
                throw .failure(
                    FileFailure(
                        .unavailable, operation: "write", object: "group \(session.group)", cause: FileFailure.Wording.leadershipMoved)
                )
            }
            let name = ServerStageKey(group: session.group, node: session.node, stage: key)
            guard let stage = server.stages.noteWrite(name, now: now, &identifiers) else {
                throw .failure(
                    FileFailure(
                        .overloaded, operation: "write", object: "server", cause: "too many files are being written", hint: "try again"))
            }
            let token = requests.begin(place, &progress)
            deferred.append(.stageWrite(stage, offset: offset, payload.buffer, overwrites: overwrites, token))
        }
        _ = try step(place, &progress) { _, _ in }
        return .done
    }

    /// Makes a stage durable on a majority of the primary region's replicas.
    private mutating func storeServed(
        _ key: StageKey, writes: UInt64, inPlace: Bool, inlineLimit: UInt32, _ number: Int, _ session: ServedSession,
        _ progress: inout RequestProgress, into effects: inout [Effect]
    ) throws(Interrupt) -> StoredContent {
        let place = Step(.store, number)
        if !progress.hasBegun(place) {
            let name = ServerStageKey(group: session.group, node: session.node, stage: key)
            guard groups[session.group]?.isLeader == true else {
                // Stages ended with the leadership, between this compound's own write and now perhaps.
                throw .failure(
                    FileFailure(
                        .unavailable, operation: "commit", object: "group \(session.group)", cause: FileFailure.Wording.leadershipMoved))
            }
            let taken = server.stages.take(name)
            guard let stage = taken, stage.writes == writes else {
                if let taken { effects.append(.dropStage(taken.id)) }
                // RFC 8881 §18.3.4: a changed write verifier; what was not committed must be sent again.
                throw .failure(
                    FileFailure(
                        .ioError, operation: "commit", object: "open file \(key.handle.rawValue)",
                        cause: FileFailure.Wording.writesLost, hint: "write the file again"))
            }
            _ = try? step(place, &progress) { node, token in
                node.deferred.append(.storeStage(stage.id, inPlace: inPlace, inlineLimit: inlineLimit, isAcknowledged: inPlace, token))
            }
            throw .waiting
        }
        guard case .stored(let content) = try step(place, &progress, begin: { _, _ in }) else {
            preconditionFailure("a stage was not stored")
        }
        if case .extents(let extents, _) = content {
            try placeServed(extents, "open file \(key.handle.rawValue)", session, &progress, into: &effects)
        }
        return content
    }

    /// Waits until enough replicas of the primary region hold what was stored here.
    mutating func placeServed(
        _ extents: [Extent], _ object: String, _ session: ServedSession, _ progress: inout RequestProgress, into effects: inout [Effect]
    ) throws(Interrupt) {
        guard !progress.compound.isPlaced else { return }
        if progress.compound.placements == nil || areOutdated(progress.compound.placements) {
            var seen: Set<ChunkID> = []
            let chunks = extents.map(\.chunk).filter { seen.insert($0.id).inserted }
            progress.compound.beginPlacements(self.place(chunks, of: session.group, into: &effects).map { [$0] } ?? [])
        }
        let placed = progress.compound.placements ?? []
        try waitForPlacement(placed, &progress) { $0.isSatisfied }
        if !pusher.areSatisfied(placed) {
            throw .failure(
                FileFailure(
                    .unavailable, operation: "commit", object: object, cause: "too few nodes of the primary region hold the content",
                    hint: "write the file again when more nodes are up"))
        }
        progress.compound.notePlaced()
    }

    /// One change of the tree: proposed under the compound's stamp, answered when applied here.
    mutating func change(
        _ operation: NamespaceOperation, as owner: Credentials? = nil, _ number: Int, attempt: Int = 0, _ session: ServedSession,
        _ progress: inout RequestProgress
    )
        throws(Interrupt) -> FileResult
    {
        if !progress.hasBegun(Step(.propose, number, attempt: attempt)) { try checkFileLimit(for: operation, session.context) }
        var context = commandContext(session.context, as: owner)
        if let groups = session.groups {
            let caller = context.credentials
            context = CommandContext(
                time: context.time, credentials: Credentials(user: caller.user, group: caller.group, groups: groups),
                enforcePermissions: true)
        }
        let command = NamespaceCommand(operation.expecting(session.expectedFile), context: context)
        let body: FilesCommand.Body = session.client.map { .clientChange($0, command) } ?? .namespace(command)
        return try proposeServed(body, number, attempt: attempt, session, &progress)
    }

    /// Again where the log has refused it for a delegation, once that has ended.
    mutating func proposeServed(
        _ body: FilesCommand.Body, _ number: Int, attempt: Int = 0, _ session: ServedSession, _ progress: inout RequestProgress
    )
        throws(Interrupt) -> FileResult
    {
        var place = Step(.propose, number, attempt: attempt)
        while true {
            do throws(Interrupt) { return try proposeOnce(body, place, session, &progress) } catch {
                guard case .failure(let failure) = error, failure.has(.recall) else { throw error }
                place = place.afterRecall
                if !progress.hasBegun(place) { try awaitDelegations(for: body, of: session.group) }
            }
        }
    }

    private mutating func proposeOnce(
        _ body: FilesCommand.Body, _ place: Step, _ session: ServedSession, _ progress: inout RequestProgress
    )
        throws(Interrupt) -> FileResult
    {
        let value: StepValue
        do throws(Interrupt) {
            value = try step(place, &progress) { node, token in
                // A mark proves the feature level, even if this node's catalog lags.
                let origin = node.supports(.mountSteps) || session.mark != nil ? session.logged : nil
                let command = FilesCommand(
                    stamp: session.stamp, at: node.civil, body: body, fence: session.fence, origin: origin, mark: session.mark,
                    conditions: node.settings.mutant == .namesUnchecked ? [] : session.conditions ?? [])
                node.call(session.group, .propose(envelope: command.xdrBytes), fixed: node.settings.id, token: token)
            }
        } catch {
            // A leader that hands over takes no proposals though it still leads.
            if case .failure(let failure) = error, failure.code == .unavailable { progress.compound.noteRefusedByRaft() }
            throw error
        }
        guard case .applied(let index, let bytes) = value, let result = try? FilesResult(xdr: bytes) else {
            throw .failure(
                FileFailure(.ioError, operation: "change", object: "group \(session.group)", cause: "the reply cannot be decoded"))
        }
        progress.compound.noteChanged(groups.update(session.group) { $0.proposals.takeChanges(of: index) } ?? [])
        return try reply(for: result, session)
    }

    func reply(for result: FilesResult, _ session: ServedSession) throws(Interrupt) -> FileResult {
        switch result {
        case .failed(let failure): throw .failure(failure)
        case .attributes(var attributes):
            // The log's results are the same on replicas of all ages, and so without it. It never changes.
            attributes.born = try? served(session) { (tree) throws(FileFailure) in tree.inode(attributes.inode)?.born }
            return .attributes(attributes)
        case .registered(let registration): return .client(.registered(registration))
        case .copied(let length): return .copied(length: length)
        case .done, .committed: return .done
        }
    }

    private mutating func serveLock(
        _ request: FileRequest, _ number: Int, _ session: ServedSession, _ progress: inout RequestProgress, into effects: inout [Effect]
    ) throws(Interrupt) -> FileResult {
        let key = ServerSessionKey(group: session.group, node: session.node, session: session.id)
        server.leases.renew(key, now: now)
        switch request {
        case .lock(let inode, let range, let exclusive, let owner):
            let holder = LockOwner(node: session.node, session: session.id, owner: owner)
            try endSilentHolders(session.group, inode, range, exclusive: exclusive, holder, number, &progress)
            return try proposeServed(.lock(inode, range, exclusive: exclusive, holder), number, session, &progress)
        case .reclaimLock(let inode, let range, let exclusive, let owner, let former):
            let holder = LockOwner(node: session.node, session: session.id, owner: owner)
            return try proposeServed(.reclaimLock(inode, range, exclusive: exclusive, holder, former: former), number, session, &progress)
        case .unlock(let inode, let range, let owner):
            let holder = LockOwner(node: session.node, session: session.id, owner: owner)
            return try proposeServed(.unlock(inode, range, holder), number, session, &progress)
        case .endSession:
            server.stages.drop(key, into: &effects)
            server.leases.release(key)
            return try proposeServed(.endSession(session.node, session.id), number, session, &progress)
        default: preconditionFailure("no lock request: \(request)")
        }
    }
}
