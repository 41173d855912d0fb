import Catalog
import FileAPI
import FileServer
import Membership
import Namespace
import Primitives

/// Moves a volume session to another version: by a commit, a reload or a rollback.
///
/// A commit has five steps. It waits until the staged chunks are durable (`ContentMover`), computes the change set, proposes it, moves the
/// session to the result, and waits for the regions that the client named (`CommitDurability`). A proposal whose outcome is unknown stays
/// in the session as a `PendingCommit`, and the next commit settles it first, so a commit never conflicts with itself.
enum VolumeCommitter {
    /// If the volume refuses a content patch, the commit starts again, once, with whole content.
    static func commit(
        _ options: CommitOptions, _ session: SessionContext, _ operation: FileOperation, _ volumes: inout VolumeSessions,
        _ node: inout NodeServices, _ mover: inout ContentMover, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        let sendsPatches = !progress.commitsWholeContent
        _ = volumes.update(session.id) { $0.sendsPatches = sendsPatches }
        do throws(Interrupt) {
            return try commitOnce(options, session, operation, &volumes, &node, &mover, &progress)
        } catch {
            guard sendsPatches, case .failure(let failure) = error, failure.code == .noData else { throw error }
        }
        progress.restartCommitWithWholeContent()
        return try commit(options, session, operation, &volumes, &node, &mover, &progress)
    }

    private static func commitOnce(
        _ options: CommitOptions, _ session: SessionContext, _ operation: FileOperation, _ volumes: inout VolumeSessions,
        _ node: inout NodeServices, _ mover: inout ContentMover, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        guard let volume = volumes.clients[session.id]?.volume else { throw .sessionEnded(operation) }
        try SessionResumer.prepareResumableCommit(session, operation, &volumes, &node, &mover, &progress)
        let isWrittenAhead = volume.journal?.durableGeneration != nil
        if isWrittenAhead, let pending = volume.pending {
            let receipt = try settleJournaled(
                pending, volume, message: options.message, session, operation, &volumes, &node, &mover, &progress)
            guard let receipt else { return try commitOnce(options, session, operation, &volumes, &node, &mover, &progress) }
            return .receipt(receipt)
        }
        if let pending = volume.pending, progress.commit.pending == nil, progress.commit.earlier == nil {
            let earlier = try settleEarlier(pending, volume, session, operation, &volumes, &node, &mover, &progress)
            progress.commit.noteEarlierSettled(earlier)
            return try commitOnce(options, session, operation, &volumes, &node, &mover, &progress)
        }
        // The chunks satisfy the durability rule before the commit is proposed, so every client that sees the version can read it.
        if progress.commit.placements == nil {
            try CommitDurability.awaitPlan(options.wait, session, &node, &progress)
            let fresh = try commitPlacements(session, volume, &volumes, &node, &mover, &progress)
            progress.commit.beginPlacements(fresh)
        }
        let placed = progress.commit.placements ?? []
        if !progress.hasBegun(Step(.propose)), progress.commit.publication == nil, node.settings.mutant != .commitBeforeChunks {
            try CommitDurability.requireRegions(options.wait, session, node)
            // An earlier commit that this one has settled is published, whatever the outcome of this one.
            if progress.commit.earlier == nil, volume.changes > 0 { try CommitDurability.requireAllRegions(session, node) }
            try CommitDurability.requireBoundedLag(session, node)
            let isOutdated = mover.areOutdated(placed, node)
            if !isOutdated { try mover.waitForPlacement(placed, &node, &progress) { $0.isSatisfied } }
            guard isOutdated || mover.areSatisfied(placed) else {
                throw .failure(
                    FileFailure(
                        .unavailable, operation: operation.name, object: session.filesystem.description,
                        cause: "too few regions hold its data",
                        hint: "nothing was published; \(CommitDurability.placementAdvice(session, node))"))
            }
            if isOutdated || mover.haveAged(placed, node) {
                progress.commit.forgetPlacements()
                return try commitOnce(options, session, operation, &volumes, &node, &mover, &progress)
            }
        }
        if progress.commit.publication == nil {
            if node.settings.mutant == .changesDropped {
                _ = volumes.update(session.id) { $0.staged = $0.staged.session(after: $0.staged, on: $0.base) }
                return .receipt(try nothingToCommit(options, session, operation, &volumes, &node, &mover, &progress))
            }
            // A sealed journal's open files are never written again.
            if options.leavesOutOpenFiles, volume.journal?.isSealed != true { progress.commit.leaveOutOpenFiles() }
            guard let work = try publication(options, volume, session, &node, &progress) else {
                return .receipt(try nothingToCommit(options, session, operation, &volumes, &node, &mover, &progress))
            }
            progress.commit.publication = work
            if !progress.commit.leavesOutOpenFiles {
                _ = volumes.update(session.id) { volume in for id in volume.openFiles.ids { volume.openFiles.settle(id, in: work.tree) } }
            }
        }
        // A proposal that waits in a broken link cannot be cancelled. Sessions with a hold or a journal resolve theirs later.
        if progress.commit.isUnsent, session.mark == nil, volume.journal == nil, isLeaderInDoubt(session.group, node) {
            _ = try node.readIndexWithRetry(session.group, &progress)
        }
        let pending = try publish(session, operation, placed, &volumes, &node, &progress)
        if isWrittenAhead { throw journalAttempt(session, operation, &volumes) }
        let (outcome, index) = try publishAndSettle(
            pending, placed: placed, volume, session, operation, in: .main, &volumes, &node, &mover, &progress)
        CommitDurability.countMajority(session.group, &node, &progress)
        // The commit is published. Even if the waits below fail, it must not be published again.
        progress.commit.notePublished(outcome.version)
        if !progress.commit.hasMovedSession {
            try finishCommit(pending, session, outcome, in: .main, &volumes, &node, &progress)
            progress.commit.noteSessionMoved()
        }
        try CommitDurability.waitForRegions(options.wait, session, placed, index, &node, &mover, &progress)
        try CommitDurability.awaitFills(options.wait, before: outcome.version, session, &node, &progress)
        let complete = CommitDurability.completeRegions(outcome.version, session, placed, index, progress, node, mover)
        return .receipt(
            CommitReceipt(
                version: outcome.version, digest: outcome.digest, conflicts: outcome.conflicts.map(ConflictSummary.init),
                completeRegions: complete,
                changes: max(1, outcome.filesChanged)))
    }

    private static func isLeaderInDoubt(_ group: GroupID, _ node: NodeServices) -> Bool {
        node.groups.with(group) { hosted in hosted.leader.map { node.swim.member($0)?.status != .alive } ?? true } ?? false
    }

    /// The session's change set, encoded; nil if it is empty.
    private static func publication(
        _ options: CommitOptions, _ volume: VolumeSession, _ session: SessionContext, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> Publication? {
        let message = options.message == CommitOptions.checkpointMessage ? CommitInfo.checkpointMessage : options.message
        let info = try commitInfo(options, message: message, session, node)
        let (latest, time, leavesOutOpenFiles) = (
            node.liveTree(of: session.group), node.commandContext(session).time, progress.commit.leavesOutOpenFiles
        )
        let isLarge = node.isLargeChange(from: volume.base, to: volume.staged.tree)
        let restoresContent = node.settings.mutant == .attributesMergedWithContent
        return try node.compute(.changeSet, isLarge: isLarge, &progress) { () -> Publication? in
            let tree = leavesOutOpenFiles ? volume.settledTree(at: time) : volume.staged.tree
            var changes = volume.changeSet(to: tree, latest: latest)
            if restoresContent { changes.includeUnchangedContent(of: tree) }
            return changes.isEmpty ? nil : publication(changes, tree, info)
        }
    }

    /// Offers a pending commit's chunks to their holders before it is proposed again. If it is not in the log, nothing has kept them there.
    static func offerAgain(
        _ pending: PendingCommit, before step: Step, _ volume: VolumeSession, _ session: SessionContext, _ operation: FileOperation,
        _ node: inout NodeServices, _ mover: inout ContentMover, _ progress: inout RequestProgress
    ) throws(Interrupt) -> [UInt64] {
        if progress.commit.offeredBefore != step || mover.areOutdated(progress.commit.earlierPlacements, node) {
            let placed: [UInt64]
            if node.isLargeChange(from: volume.base, to: pending.tree) {
                placed = try placeInSlices(pending.tree, session, volume, &node, &mover, &progress)
            } else {
                let chunks = volume.chunks(publishing: pending.tree, latest: node.liveTree(of: session.group))
                placed = mover.place(chunks, of: session.group, &node).map { [$0] } ?? []
            }
            progress.commit.beginEarlierPlacements(placed, before: step)
        }
        let offered = progress.commit.earlierPlacements ?? []
        try mover.waitForPlacement(offered, &node, &progress) { $0.isSatisfied }
        guard mover.areSatisfied(offered) else {
            throw .failure(
                FileFailure(
                    .unavailable, operation: operation.name, object: session.filesystem.description,
                    cause: "an earlier commit is still pending, and too few regions hold its data",
                    hint: "commit again when more regions are up"))
        }
        return offered
    }

    /// Settles a commit whose answer was lost. If it was published, the session moves to its version. Returns nil if it was refused, and
    /// its changes are still staged.
    private static func settleEarlier(
        _ pending: PendingCommit, _ volume: VolumeSession, _ session: SessionContext, _ operation: FileOperation,
        _ volumes: inout VolumeSessions, _ node: inout NodeServices, _ mover: inout ContentMover, _ progress: inout RequestProgress
    ) throws(Interrupt) -> SettledCommit? {
        do throws(Interrupt) {
            let earlier = try publishAndSettle(
                pending, placed: nil, volume, session, operation, in: .earlierCommit, &volumes, &node, &mover, &progress)
            try finishCommit(pending, session, earlier.commit, in: .earlierCommit, &volumes, &node, &progress)
            return SettledCommit(commit: earlier.commit, index: earlier.index, placed: pending.placed)
        } catch {
            guard case .failure(let failure) = error, failure.code != .stale, volumes.clients[session.id]?.volume.pending == nil else {
                throw error
            }
            return nil
        }
    }

    /// The receipt for an empty change set: the changes were undone, or an earlier commit whose answer was lost has published them.
    private static func nothingToCommit(
        _ options: CommitOptions, _ session: SessionContext, _ operation: FileOperation, _ volumes: inout VolumeSessions,
        _ node: inout NodeServices, _ mover: inout ContentMover, _ progress: inout RequestProgress
    ) throws(Interrupt) -> CommitReceipt {
        let leavesOutOpenFiles = progress.commit.leavesOutOpenFiles
        _ = volumes.update(session.id) { volume in
            let staged = volume.staged.tree.records
            if !leavesOutOpenFiles || volume.settledTree(at: WallTime(nanoseconds: 0)).records.isIdentical(to: staged) {
                volume.changes = 0
            }
        }
        if let earlier = progress.commit.earlier {
            progress.commit.notePublished(earlier.commit.version)
            CommitDurability.countMajority(session.group, &node, &progress)
            try CommitDurability.waitForRegions(options.wait, session, earlier.placed, earlier.index, &node, &mover, &progress)
            try CommitDurability.awaitFills(options.wait, before: earlier.commit.version, session, &node, &progress)
            return CommitReceipt(
                version: earlier.commit.version, digest: earlier.commit.digest,
                conflicts: earlier.commit.conflicts.map(ConflictSummary.init),
                completeRegions: CommitDurability.completeRegions(
                    earlier.commit.version, session, earlier.placed, earlier.index, progress, node, mover),
                changes: max(1, earlier.commit.filesChanged))
        }
        let files = try NamespaceProposer.latest(session, operation, node)
        progress.commit.notePublished(files.version)
        try CommitDurability.awaitComplete(files.version, options.wait, session, &node, &progress)
        // The node may have committed for the client, and had its changes set aside.
        let setAside = (volumes.clients[session.id]?.volume).flatMap { files.conflict(ofSessionOn: $0.version) }
        return CommitReceipt(
            version: files.version, digest: files.history.latest.digest, conflicts: setAside.map { [ConflictSummary($0)] } ?? [],
            completeRegions: CommitDurability.regionsComplete(files.version, session.group, node), changes: 0)
    }

    /// Uploads the parts of the change set, if any. Returns the commit, which is ready to be proposed or has been.
    private static func publish(
        _ session: SessionContext, _ operation: FileOperation, _ placed: [UInt64], _ volumes: inout VolumeSessions,
        _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> PendingCommit {
        if let pending = progress.commit.pending { return pending }
        guard var work = progress.commit.publication else { preconditionFailure("nothing to publish") }
        let (parts, hadUpload) = (work.parts, work.upload != nil)
        defer {
            progress.commit.publication = work
            if !hadUpload, work.upload != nil { _ = volumes.update(session.id) { $0.hasUpload = true } }
        }
        try NamespaceProposer.stageParts(&work, session, operation, &node, &progress)
        if let failure = node.tooManyProposals(session.group, operation.name, operation.object) { throw .failure(failure) }
        let pending = beginPublishing(work, parts: parts, session, placed: placed, isRetry: progress.commitsWholeContent, &volumes, &node)
        progress.commit.beginPublishing(pending)
        return pending
    }

    static func rollBack(
        _ version: VersionID, _ session: SessionContext, _ operation: FileOperation, _ volumes: inout VolumeSessions,
        _ node: inout NodeServices, _ mover: inout ContentMover, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        if (volumes.clients[session.id]?.volume.changes ?? 0) > 0 {
            throw .failure(
                FileFailure(
                    .conflict, operation: operation.name, object: version.description, cause: "the session has staged changes",
                    hint: "commit or discard them first"))
        }
        if !progress.hasBegun(Step(.propose)) { try CommitDurability.requireAllRegions(session, node) }
        var info = CommitInfo(author: node.settings.region.name, message: "rollback to \(version)")
        info.flags.insert(.keepsUndo)
        let applied = try NamespaceProposer.propose(.rollback(to: version, info), session, operation, Step(.propose), &node, &progress)
        guard case .committed(let outcome) = applied.result else { throw .unexpected(operation) }
        try node.waitApplied(session.group, applied.index, Step(.applied), &progress)
        try CommitDurability.waitForRegions(.policy, session, [], applied.index, &node, &mover, &progress)
        let newest = try NamespaceProposer.latest(session, operation, node)
        try move(session.id, to: newest, &volumes, &node, &progress)
        return .receipt(
            CommitReceipt(
                version: outcome.version, digest: outcome.digest, conflicts: [],
                completeRegions: CommitDurability.completeRegions(outcome.version, session, [], applied.index, progress, node, mover),
                changes: outcome.filesChanged))
    }
}
