import Catalog
import FileAPI
import FileServer
import Namespace
import Primitives

// Writes and changes at the leader: stages, the durability of their chunks, and proposals.
extension FileLeader {
    mutating func serveWrite(
        _ key: StageKey, _ offset: UInt64, _ length: UInt32, overwrites: Bool, number: Int, _ session: ServedSession, _ payload: Payload?,
        _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileResult {
        guard let payload, payload.length == length else {
            throw .failure(
                FileFailure(.invalid, operation: "write", object: "compound", cause: "the data is missing or has the wrong length"))
        }
        let place = Step(.write, number)
        if !progress.hasBegun(place) {
            // A stage that outlived the leadership would count this write towards a commit of a later term.
            try requireLeader(of: session.group, to: "write", node)
            let name = ServerStageKey(group: session.group, node: session.node, stage: key)
            guard let stage = stages.noteWrite(name, now: node.now, &node.identifiers) else {
                throw .failure(
                    FileFailure(
                        .overloaded, operation: "write", object: "server", cause: "too many files are being written", hint: "try again"))
            }
            let token = node.requests.begin(place, &progress)
            node.deferred.append(.stageWrite(stage, offset: offset, payload.buffer, overwrites: overwrites, token))
        }
        _ = try node.step(place, &progress) { _, _ in }
        return .done
    }

    /// Makes a stage durable on a majority of the primary region's replicas.
    mutating func storeServed(
        _ key: StageKey, writes: UInt64, inPlace: Bool, inlineLimit: UInt32, _ number: Int, _ session: ServedSession,
        _ node: inout NodeServices, _ mover: inout ContentMover, _ progress: inout RequestProgress
    ) throws(Interrupt) -> StoredContent {
        let place = Step(.store, number)
        if !progress.hasBegun(place) {
            let name = ServerStageKey(group: session.group, node: session.node, stage: key)
            // Stages are dropped with the leadership, possibly after this compound's own write.
            try requireLeader(of: session.group, to: "commit", node)
            let taken = stages.take(name)
            guard let stage = taken, stage.writes == writes else {
                if let taken { node.emit(.dropStage(taken.id)) }
                // RFC 8881 §18.3.4: a changed write verifier; what was not committed must be sent again.
                throw .failure(
                    FileFailure(
                        .ioError, operation: "commit", object: "open file \(key.handle.rawValue)",
                        cause: FileFailure.ReleasedText.writesLost,
                        hint: "write the file again", reason: .writesLost))
            }
            _ = try? node.step(place, &progress) { node, token in
                node.deferred.append(.storeStage(stage.id, inPlace: inPlace, inlineLimit: inlineLimit, isAcknowledged: inPlace, token))
            }
            throw .waiting
        }
        guard case .stored(let content) = try node.step(place, &progress, begin: { _, _ in }) else {
            preconditionFailure("a stage was not stored")
        }
        if case .extents(let extents, _) = content {
            try placeServed(extents, "open file \(key.handle.rawValue)", session, &node, &mover, &progress)
        }
        return content
    }

    /// Waits until enough replicas of the primary region hold what was stored here.
    func placeServed(
        _ extents: [Extent], _ object: String, _ session: ServedSession, _ node: inout NodeServices, _ mover: inout ContentMover,
        _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard !progress.compound.isPlaced else { return }
        if progress.compound.placements == nil || mover.areOutdated(progress.compound.placements, node) {
            var seen: Set<ChunkID> = []
            let chunks = extents.map(\.chunk).filter { seen.insert($0.id).inserted }
            progress.compound.beginPlacements(mover.place(chunks, of: session.group, &node).map { [$0] } ?? [])
        }
        let placed = progress.compound.placements ?? []
        try mover.waitForPlacement(placed, &node, &progress) { $0.isSatisfied }
        if !mover.areSatisfied(placed) {
            throw .failure(
                FileFailure(
                    .unavailable, operation: "commit", object: object, cause: "too few nodes of the primary region hold the content",
                    hint: "write the file again when more nodes are up"))
        }
        guard !mover.haveAged(placed, node) else {
            progress.compound.forgetPlacements()
            return try placeServed(extents, object, session, &node, &mover, &progress)
        }
        progress.compound.notePlaced(appendBy: mover.appendDeadline(for: placed, node))
    }

    /// Proposes one change of the tree under the compound's stamp, and returns its result once it is applied here.
    mutating func change(
        _ operation: NamespaceOperation, as owner: Credentials? = nil, _ number: Int, attempt: Int = 0, _ session: ServedSession,
        _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileResult {
        if !progress.hasBegun(Step(.propose, number, attempt: attempt)) { try checkFileLimit(for: operation, session, node) }
        var context = node.commandContext(session.context, as: owner)
        if let groups = session.groups {
            let caller = context.credentials
            context = CommandContext(
                time: context.time, credentials: Credentials(user: caller.user, group: caller.group, groups: groups),
                enforcePermissions: true)
        }
        let command = NamespaceCommand(operation.expecting(session.expectedFile), context: context)
        let body: FilesCommand.Body = session.client.map { .clientChange($0, command) } ?? .namespace(command)
        return try proposeServed(body, number, attempt: attempt, session, &node, &progress)
    }

    /// Proposes a command. If the log refuses it because of a delegation, proposes it again once the delegation has ended.
    mutating func proposeServed(
        _ body: FilesCommand.Body, _ number: Int, attempt: Int = 0, _ session: ServedSession, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileResult {
        var place = Step(.propose, number, attempt: attempt)
        while true {
            do throws(Interrupt) { return try proposeOnce(body, place, session, &node, &progress) } catch {
                guard case .failure(let failure) = error, failure.has(.recall) else { throw error }
                place = place.afterRecall
                if !progress.hasBegun(place) { try awaitDelegations(for: body, of: session.group, &node) }
            }
        }
    }

    private func proposeOnce(
        _ body: FilesCommand.Body, _ place: Step, _ session: ServedSession, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileResult {
        // A recall of delegations may have come between the placement and this proposal.
        if !progress.hasBegun(place), let appendBy = progress.compound.appendBy, node.now >= appendBy {
            throw .failure(
                FileFailure(
                    .unavailable, operation: "change", object: "group \(session.group)", cause: FileFailure.copiesTooOld,
                    hint: "write the file again"))
        }
        let value: StepValue
        do throws(Interrupt) {
            value = try node.step(place, &progress) { node, token in
                let command = FilesCommand(
                    stamp: session.stamp, at: node.wallTime, body: body, fence: session.fence, origin: session.logged, mark: session.mark,
                    conditions: node.settings.mutant == .namesUnchecked ? [] : session.conditions ?? [])
                node.call(session.group, .propose(envelope: command.xdrBytes), fixed: node.settings.id, token: token)
            }
        } catch {
            // A leader refuses proposals during a leadership transfer.
            if case .failure(let failure) = error, failure.code == .unavailable { progress.compound.noteRefusedByRaft() }
            throw error
        }
        guard case .applied(let index, let bytes) = value, let result = try? FilesResult(xdr: bytes) else {
            throw .failure(
                FileFailure(.ioError, operation: "change", object: "group \(session.group)", cause: "the reply cannot be decoded"))
        }
        progress.compound.noteChanged(node.groups.update(session.group) { $0.proposals.takeChanges(of: index) } ?? [])
        return try reply(for: result, session, node)
    }

    func reply(for result: FilesResult, _ session: ServedSession, _ node: NodeServices) throws(Interrupt) -> FileResult {
        switch result {
        case .failed(let failure): throw .failure(failure)
        case .attributes(var attributes):
            // The log's results omit the birth time, so that they are the same on replicas of all versions. It never changes.
            attributes.born = try? served(session, node) { (tree) throws(FileFailure) in tree.inode(attributes.inode)?.born }
            return .attributes(attributes)
        case .registered(let registration): return .client(.registered(registration))
        case .copied(let length): return .copied(length: length)
        case .restored(let outcome): return .bytes(outcome.xdrBytes)
        case .done, .committed: return .done
        }
    }

    /// The recorded result of a marked change.
    func receipt(for mark: SequenceMark, from sender: LoggedSession, _ session: ServedSession, _ node: NodeServices) throws(Interrupt)
        -> FileResult
    {
        let outcome = node.groups.with(session.group) { $0.machine.files?.receipts.outcome(of: mark, from: sender) } ?? nil
        let object = "request \(mark.number)"
        if outcome == .notApplied || node.settings.mutant == .receiptsIgnored {
            throw .failure(FileFailure(.noData, operation: "find receipt", object: object, cause: "the change has not been applied"))
        }
        guard case .applied(let bytes)? = outcome, let result = try? FilesResult(xdr: bytes) else {
            throw .failure(
                FileFailure(
                    .ioError, operation: "find receipt", object: object, cause: "its reply was lost, and its result is no longer kept",
                    hint: "check whether it was applied"))
        }
        return try reply(for: result, session, node)
    }

    /// The limit on attempts, each of which fails if another client changes the file between the size check and the change.
    private static let allocationAttempts = 8

    mutating func serveAllocation(
        _ inode: InodeID, _ offset: UInt64, _ length: UInt64, extend: Bool, _ number: Int, _ session: ServedSession,
        _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileResult {
        // With a stamp, the log would return the first attempt's result for every attempt. A duplicate fails its own condition.
        var session = session
        session.stamp = nil
        for attempt in 0..<Self.allocationAttempts {
            // A proposal in flight was planned in an earlier run. If a delegation forces another proposal, this placeholder is refused,
            // because no file has change counter 0, and the next attempt plans again.
            var change = NamespaceOperation.setAttributes(inode: inode, patch: AttributePatch(ifChangeID: 0))
            if !progress.hasBegun(Step(.propose, number, attempt: attempt)) {
                let state = node.groups.with(session.group) { $0.machine.files?.namespace } ?? nil
                guard let found = try NamespaceProposer.growth(of: inode, offset, length, extend: extend, in: state) else {
                    return .attributes(try served(session, node) { (tree) throws(FileFailure) in try tree.file(inode) })
                }
                change = found
            }
            do throws(Interrupt) { return try self.change(change, number, attempt: attempt, session, &node, &progress) } catch {
                guard case .failure(let failure) = error, failure.code == .conflict else { throw error }
            }
        }
        throw .failure(
            FileFailure(.busy, operation: "allocate", object: "\(inode)", cause: "other clients keep changing the file", hint: "try again"))
    }

    /// The leader checks the file limit, because the client's node may have no replica.
    private func checkFileLimit(for change: NamespaceOperation, _ session: ServedSession, _ node: NodeServices) throws(Interrupt) {
        let left = session.filesLeft
        if case .restorePath(let restore, _) = change, node.restore(restore, in: session.group, addsMoreThan: left) {
            throw .failure(node.fileLimitFailure("restore", session.context.filesystem.description))
        }
        guard left < .max, let tree = node.liveTree(of: session.group), left < NewFiles.most(in: tree) else { return }
        guard NewFiles(in: tree, enough: left + 1, currentNumber: { $0 }).count(change) > left else { return }
        throw .failure(node.fileLimitFailure("create", session.context.filesystem.description))
    }

    /// COPY and CLONE.
    mutating func serveRangeCopy(
        _ source: InodeID, _ target: InodeID, _ copy: RangeCopy, _ number: Int, _ session: ServedSession, _ node: inout NodeServices,
        _ mover: inout ContentMover, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileResult {
        if progress.inlineCopy == nil {
            progress.inlineCopy = InlineCopy(
                try served(session, node) { (tree) throws(FileFailure) in try tree.beginning(of: copy, from: source) })
        }
        let standIn = try mover.storeInlineCopy(number, &node, &progress)
        if let standIn { try placeServed(standIn.extents, "\(target)", session, &node, &mover, &progress) }
        do throws(Interrupt) {
            return try change(.copyRange(source: source, target: target, copy, standIn: standIn), number, session, &node, &progress)
        } catch { throw error.conflictAsBusy }
    }
}

extension NamespaceOperation {
    /// The operation and a check of the file's version, as one atomic log entry.
    func expecting(_ version: FileVersion?) -> NamespaceOperation {
        guard let version else { return self }
        return .batch([.setAttributes(inode: version.inode, patch: AttributePatch(ifChangeID: version.changeID)), self])
    }
}
