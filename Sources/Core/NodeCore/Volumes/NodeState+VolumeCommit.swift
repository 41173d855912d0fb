import Catalog
import Consensus
import FileAPI
import FileServer
import Membership
import Namespace
import Primitives

// Publishing what a volume session has staged, and going back to a past version.

extension NodeState {
    mutating func volumeCommit(
        _ options: CommitOptions, _ session: SessionContext, _ operation: FileOperation, _ progress: inout RequestProgress,
        into effects: inout [Effect]
    ) throws(Interrupt) -> FileValue {
        guard let volume = sessions[session.id]?.volume else {
            throw .failure(FileFailure(.stale, operation: operation.name, object: operation.object, cause: "the session has ended"))
        }
        try prepareResumableCommit(session, operation, &progress)
        let isWrittenAhead = volume.journal?.durableGeneration != nil
        if isWrittenAhead, let pending = volume.pending {
            let receipt = try settleJournaled(pending, volume, message: options.message, session, operation, &progress, into: &effects)
            guard let receipt else { return try volumeCommit(options, session, operation, &progress, into: &effects) }
            return .receipt(receipt)
        }
        if let pending = volume.pending, progress.commit.pending == nil, progress.commit.earlier == nil {
            try offerAgain(pending, volume, session, operation, &progress, into: &effects)
            let earlier = try settleEarlier(pending, session, operation, &progress)
            progress.commit.noteEarlierSettled(earlier)
            return try volumeCommit(options, session, operation, &progress, into: &effects)
        }
        // Every chunk that the commit names is durable where the volume's rule wants it, before the
        // commit is proposed: whoever sees the version can read it.
        if progress.commit.placements == nil {
            try awaitPlan(options.wait, session, &progress)
            let fresh = try commitPlacements(session, volume, &progress, into: &effects)
            progress.commit.beginPlacements(fresh)
        }
        let placed = progress.commit.placements ?? []
        if !progress.hasBegun(Step(.propose)), progress.commit.publication == nil, settings.mutant != .commitBeforeChunks {
            try requireRegions(options.wait, session)
            // An earlier commit that this one settled is published whatever becomes of this one.
            if progress.commit.earlier == nil, volume.changes > 0 { try requireAllRegions(session) }
            try requireBoundedLag(session)
            let isOutdated = areOutdated(placed)
            if !isOutdated { try waitForPlacement(placed, &progress) { $0.isSatisfied } }
            guard isOutdated || pusher.areSatisfied(placed) else {
                throw .failure(
                    FileFailure(
                        .unavailable, operation: operation.name, object: session.filesystem.description,
                        cause: "too few regions hold its data",
                        hint: "nothing was published; \(placementAdvice(session))"))
            }
            if isOutdated || haveAged(placed) {
                progress.commit.forgetPlacements()
                return try volumeCommit(options, session, operation, &progress, into: &effects)
            }
        }
        if progress.commit.publication == nil {
            if settings.mutant == .changesDropped {
                _ = updateVolume(session.id) { $0.staged = $0.staged.session(after: $0.staged, on: $0.base) }
                return .receipt(try nothingToCommit(options, session, operation, &progress))
            }
            // A sealed journal's open files are never written again.
            if options.leavesOutOpenFiles, volume.journal?.isSealed != true { progress.commit.leaveOutOpenFiles() }
            guard let work = try publication(options, volume, session, &progress) else {
                return .receipt(try nothingToCommit(options, session, operation, &progress))
            }
            try refuseOvertaken(options, volume, session, operation)
            progress.commit.publication = work
            if !progress.commit.leavesOutOpenFiles {
                _ = updateVolume(session.id) { volume in for id in volume.openFiles.ids { volume.openFiles.settle(id, in: work.tree) } }
            }
        }
        // A proposal that waits in a broken link cannot be cancelled. Sessions with a hold or a journal resolve theirs later.
        if progress.commit.isUnsent, session.mark == nil, volume.journal == nil, isLeaderInDoubt(session.group) {
            _ = try patientReadIndex(session.group, &progress, into: &effects)
        }
        let pending = try publish(session, operation, placed, &progress)
        if isWrittenAhead { throw journalAttempt(session, operation) }
        let (outcome, index) = try settle(pending, session, operation, in: .main, &progress)
        countMajority(session.group, &progress)
        // Published: whatever becomes of the waiting, it must not be published again.
        progress.commit.notePublished(outcome.version)
        if progress.commit.earlierConflicts == nil {
            try finishCommit(pending, session, outcome, in: .main, &progress)
            progress.commit.noteTakenOver(conflicts: volume.overtaken)
        }
        try waitForRegions(options.wait, session, placed, index, &progress)
        try awaitFills(options.wait, before: outcome.version, session, &progress)
        let conflicts = (progress.commit.earlierConflicts ?? []) + outcome.conflicts
        let complete = completeRegions(outcome.version, session, placed, index, progress)
        return .receipt(
            CommitReceipt(
                version: outcome.version, digest: outcome.digest,
                conflicts: conflicts.map(ConflictSummary.init), completeRegions: complete,
                changes: max(1, outcome.filesChanged)))
    }

    private func isLeaderInDoubt(_ group: GroupID) -> Bool {
        groups.with(group) { hosted in hosted.leader.map { swim.member($0)?.status != .alive } ?? true } ?? false
    }

    /// The session's change set, encoded; nil if it is empty.
    private mutating func publication(
        _ options: CommitOptions, _ volume: VolumeSession, _ session: SessionContext, _ progress: inout RequestProgress
    ) throws(Interrupt) -> Publication? {
        var message = options.message
        if message == CommitOptions.checkpointMessage || message == CommitInfo.checkpointMessage {
            message = supports(.importCheckpoints) ? CommitInfo.checkpointMessage : CommitOptions.checkpointMessage
        }
        let info = try commitInfo(options, message: message, session)
        let (latest, time, leavesOutOpenFiles) = (latestTree(session), commandContext(session).time, progress.commit.leavesOutOpenFiles)
        let isLarge = isLargeChange(from: volume.base, to: volume.staged.tree)
        return try compute(.changeSet, isLarge: isLarge, &progress) { () -> Publication? in
            let tree = leavesOutOpenFiles ? volume.settledTree(at: time) : volume.staged.tree
            let changes = volume.changeSet(to: tree, latest: latest)
            return changes.isEmpty ? nil : Self.publication(changes, tree, info)
        }
    }

    /// Before a commit is proposed again its content is offered to its holders again: if it is not in the log
    /// yet, nothing else has kept it there since.
    mutating func offerAgain(
        _ pending: PendingCommit, _ volume: VolumeSession, _ session: SessionContext, _ operation: FileOperation,
        _ progress: inout RequestProgress, into effects: inout [Effect]
    ) throws(Interrupt) {
        if progress.commit.earlierPlacements == nil || areOutdated(progress.commit.earlierPlacements) {
            let placed: [UInt64]
            if isLargeChange(from: volume.base, to: pending.tree) {
                placed = try placeInSlices(pending.tree, session, volume, &progress, into: &effects)
            } else {
                let chunks = volume.chunks(publishing: pending.tree, latest: latestTree(session))
                placed = place(chunks, of: session.group, into: &effects).map { [$0] } ?? []
            }
            progress.commit.beginEarlierPlacements(placed)
        }
        let offered = progress.commit.earlierPlacements ?? []
        try waitForPlacement(offered, &progress) { $0.isSatisfied }
        guard pusher.areSatisfied(offered) else {
            throw .failure(
                FileFailure(
                    .unavailable, operation: operation.name, object: session.filesystem.description,
                    cause: "an earlier commit is still pending, and too few regions hold its data",
                    hint: "commit again when more regions are up"))
        }
    }

    /// A commit whose answer was lost. Where it published something the session moves on to that; nil
    /// where it is known to have been refused, and its changes are still staged.
    private mutating func settleEarlier(
        _ pending: PendingCommit, _ session: SessionContext, _ operation: FileOperation, _ progress: inout RequestProgress
    ) throws(Interrupt) -> SettledCommit? {
        do throws(Interrupt) {
            let earlier = try settle(pending, session, operation, in: .earlierCommit, &progress)
            try finishCommit(pending, session, earlier.commit, in: .earlierCommit, &progress)
            return SettledCommit(commit: earlier.commit, index: earlier.index, placed: pending.placed)
        } catch {
            guard case .failure(let failure) = error, failure.code != .stale, sessions[session.id]?.volume?.pending == nil else {
                throw error
            }
            return nil
        }
    }

    /// What was done was undone again, or an earlier commit whose answer was lost has published it.
    private mutating func nothingToCommit(
        _ options: CommitOptions, _ session: SessionContext, _ operation: FileOperation, _ progress: inout RequestProgress
    ) throws(Interrupt) -> CommitReceipt {
        let leavesOutOpenFiles = progress.commit.leavesOutOpenFiles
        _ = updateVolume(session.id) { volume in
            let staged = volume.staged.tree.records
            if !leavesOutOpenFiles || volume.settledTree(at: WallTime(nanoseconds: 0)).records.isIdentical(to: staged) {
                volume.changes = 0
            }
        }
        if let earlier = progress.commit.earlier {
            progress.commit.notePublished(earlier.commit.version)
            countMajority(session.group, &progress)
            try waitForRegions(options.wait, session, earlier.placed, earlier.index, &progress)
            try awaitFills(options.wait, before: earlier.commit.version, session, &progress)
            return CommitReceipt(
                version: earlier.commit.version, digest: earlier.commit.digest,
                conflicts: earlier.commit.conflicts.map(ConflictSummary.init),
                completeRegions: completeRegions(earlier.commit.version, session, earlier.placed, earlier.index, progress),
                changes: max(1, earlier.commit.filesChanged))
        }
        let files = try latest(session, operation)
        progress.commit.notePublished(files.version)
        try waitForWhole(files.version, options.wait, session, &progress)
        // The node may have committed for the client, and had its changes set aside.
        let setAside = sessions[session.id]?.volume.flatMap { files.conflict(ofSessionOn: $0.version) }
        return CommitReceipt(
            version: files.version, digest: files.history.latest.digest, conflicts: setAside.map { [ConflictSummary($0)] } ?? [],
            completeRegions: regionsWhole(files.version, session.group), changes: 0)
    }

    /// Changes of others that what was staged has met already count for `if_unchanged` as well.
    private func refuseOvertaken(_ options: CommitOptions, _ volume: VolumeSession, _ session: SessionContext, _ operation: FileOperation)
        throws(Interrupt)
    {
        guard options.ifUnchanged, !volume.overtaken.isEmpty else { return }
        throw .failure(
            FileFailure(
                .conflict, operation: operation.name, object: session.filesystem.description,
                cause:
                    "\(volume.overtaken.count) \(volume.overtaken.count == 1 ? "path was" : "paths were") changed by others meanwhile",
                hint: "reload and make the changes again, or commit without --if-unchanged"))
    }

    /// Brings the change set into the log; what comes back is about to be proposed, or has been.
    private mutating func publish(
        _ session: SessionContext, _ operation: FileOperation, _ placed: [UInt64], _ progress: inout RequestProgress
    ) throws(Interrupt) -> PendingCommit {
        if let pending = progress.commit.pending { return pending }
        guard var work = progress.commit.publication else { preconditionFailure("nothing to publish") }
        let parts = work.parts
        defer { progress.commit.publication = work }
        try stageParts(&work, session, operation, &progress)
        if let failure = tooManyProposals(session.group, operation.name, operation.object) { throw .failure(failure) }
        let pending = beginPublishing(work, parts: parts, session, placed: placed, isRetry: progress.commitsWholeContent)
        progress.commit.beginPublishing(pending)
        return pending
    }

    func nearestReplica(_ record: FilesystemRecord, in region: RegionID) -> NodeID? {
        let nodes = record.plan.replicas.filter { $0.region == region }.map(\.node)
        return nodes.first { swim.member($0)?.status == .alive } ?? nodes.first
    }

    /// Regions that are known to hold the commit and its chunks now.
    func completeRegions(_ version: VersionID, _ session: SessionContext, _ placed: [UInt64], _ index: UInt64, _ progress: RequestProgress)
        -> [RegionID]
    {
        guard let record = catalogRecord(session.filesystem) else { return [settings.region] }
        let matched = raft.status(session.group)?.peers ?? []
        let filling = fillingRegions(of: session.group, before: version)
        var out: [RegionID] = []
        for region in record.storingRegions where !filling.contains(region) {
            let hasMetadata =
                region == settings.region || groups[session.group]?.leader.flatMap { self.region(of: $0) } == region
                || progress.commit.confirmation(by: region).map(progress.hasSucceeded) == true
                || matched.contains { self.region(of: $0.id) == region && $0.match >= index }
            let hasChunks = placed.allSatisfy { id in pusher.placements[id].map { $0.completeRegions(of: [region]) == [region] } ?? true }
            if hasMetadata && hasChunks { out.append(region) }
        }
        return out
    }

    /// A leader whose own region holds no majority waited for another region before it answered.
    private mutating func countMajority(_ group: GroupID, _ progress: inout RequestProgress) {
        guard progress.chargeOnce(.majority), let hosted = groups[group], let leader = hosted.leader else { return }
        let voters = hosted.configuration.voters
        let atHome = voters.filter { region(of: $0) == region(of: leader) }.count
        if atHome <= voters.count / 2 { progress.cost.wideAreaRoundTrips += 1 }
    }

    mutating func volumeRollback(
        _ version: VersionID, _ session: SessionContext, _ operation: FileOperation, _ progress: inout RequestProgress,
        into effects: inout [Effect]
    ) throws(Interrupt) -> FileValue {
        if (sessions[session.id]?.volume?.changes ?? 0) > 0 {
            throw .failure(
                FileFailure(
                    .conflict, operation: operation.name, object: version.description, cause: "the session has staged changes",
                    hint: "commit or discard them first"))
        }
        if !progress.hasBegun(Step(.propose)) { try requireAllRegions(session) }
        let applied = try proposeChange(
            .rollback(to: version, CommitInfo(author: settings.region.name, message: "rollback to \(version)")), session, operation,
            Step(.propose),
            &progress)
        guard case .committed(let outcome) = applied.result else { throw .failure(unexpected(operation)) }
        try waitApplied(session.group, applied.index, Step(.applied), &progress)
        try waitForRegions(.policy, session, [], applied.index, &progress)
        let newest = try latest(session, operation)
        try move(session.id, to: newest, &progress)
        return .receipt(
            CommitReceipt(
                version: outcome.version, digest: outcome.digest, conflicts: [],
                completeRegions: completeRegions(outcome.version, session, [], applied.index, progress), changes: outcome.filesChanged))
    }

    /// Proposes one change of a file system's tree; its result as applied, and where.
    mutating func proposeChange(
        _ change: NamespaceOperation, _ session: SessionContext, _ operation: FileOperation, _ place: Step,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> (result: FilesResult, index: UInt64) {
        if !progress.hasBegun(place), let failure = tooManyProposals(session.group, operation.name, operation.object) {
            throw .failure(failure)
        }
        let value = try step(place, &progress) { node, token in
            let stamp = node.makeStamp(session.group)
            node.proposers.track(stamp, of: session.group, until: token)
            let command = NamespaceCommand(change, context: node.commandContext(session))
            let envelope = FilesCommand(stamp: stamp, at: node.civil, body: .namespace(command)).xdrBytes
            node.call(session.group, .propose(envelope: envelope), token: token)
        }
        guard case .applied(let index, let bytes) = value, let result = try? FilesResult(xdr: bytes) else {
            throw .failure(unexpected(operation))
        }
        if case .failed(let failure) = result {
            renewIfForgotten(session.group, failure)
            throw .failure(failure.about(operation))
        }
        return (result, index)
    }
}
