import Catalog
import FileAPI
import Namespace
import Primitives

/// A proposed commit whose outcome is unknown. It keeps its stamp, so that proposing it again returns the first result: a commit whose
/// answer was lost does not conflict with itself.
struct PendingCommit {
    let number: UInt64
    /// Nil in a resumable session, whose hold identifies the commit.
    let stamp: ClientStamp?
    let envelope: [UInt8]
    /// The session's tree that the commit publishes.
    let tree: NamespaceTree
    let placed: [UInt64]
    /// The volume as this commit has left it, once it is applied here. Its version may be pruned before the leader's answer arrives.
    var result: NamespaceState?
}

/// The outcome of a pending commit that was published.
struct SettledCommit {
    let commit: VolumeCommit
    let index: UInt64
    let placed: [UInt64]
}

// Publishing a change set, and settling a commit whose answer was lost. A small change set is one log entry. A large one is uploaded in
// parts, which stay invisible until one entry publishes them.
extension VolumeCommitter {
    static func publication(_ changes: VolumeChanges, _ tree: NamespaceTree, _ info: CommitInfo) -> Publication {
        let bytes = changes.xdrBytes
        guard bytes.count > CommitUploads.wholeBytes else {
            return Publication(tree: tree, whole: .commitChanges(changes, info), info: info)
        }
        return Publication(tree: tree, whole: nil, bytes: bytes, digest: SHA256.hash(bytes), info: info)
    }

    /// Builds the publishing entry, and records it in the session before it is sent.
    static func beginPublishing(
        _ work: Publication, parts: UInt32, _ session: SessionContext, placed: [UInt64], isRetry: Bool, _ volumes: inout VolumeSessions,
        _ node: inout NodeServices
    ) -> PendingCommit {
        // A version has the node's time, not that of its client's clock.
        var unmarked = session
        unmarked.mark = nil
        let context = node.commandContext(unmarked)
        var body: FilesCommand.Body
        if let upload = work.upload {
            body = .publish(upload, parts: parts, work.digest, .changes(work.info), context)
        } else {
            guard let whole = work.whole else { preconditionFailure("a publication without a form") }
            body = .namespace(NamespaceCommand(whole, context: context))
        }
        var stamp: ClientStamp?
        if let mark = session.mark, let request = SessionResumer.holdRequest(session.id, commit: (work.info, mark.number), volumes, node) {
            let numbers = ResumeState.logNumbers(ofCommit: mark.number)
            body = .hold(request, .commit(number: isRetry ? numbers.upperBound : numbers.lowerBound, body))
        } else {
            stamp = node.makeStamp(session.group)
        }
        let pending = PendingCommit(
            number: session.mark?.number ?? node.identifiers.makeUploadNumber(), stamp: stamp,
            envelope: FilesCommand(stamp: stamp, at: node.wallTime, body: body).xdrBytes, tree: work.tree, placed: placed)
        _ = volumes.update(session.id) {
            $0.pending = pending
            $0.hasUpload = false
        }
        return pending
    }

    /// Proposes a pending commit until it has an outcome. `placed` holds its chunks, if this request has placed them. Whenever their copies
    /// are too old to rely on, as after a long partition, the chunks are offered to their holders again first.
    static func publishAndSettle(
        _ pending: PendingCommit, placed: [UInt64]?, _ volume: VolumeSession, _ session: SessionContext, _ operation: FileOperation,
        in scope: Step.Scope, _ volumes: inout VolumeSessions, _ node: inout NodeServices, _ mover: inout ContentMover,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> (commit: VolumeCommit, index: UInt64) {
        var attempt = 0
        while case .done? = progress.result(of: Step(.propose, in: scope, attempt: attempt)) { attempt += 1 }
        let step = Step(.propose, in: scope, attempt: attempt)
        var copies = placed ?? []
        if placed == nil || attempt > 0, !progress.hasBegun(step) {
            copies = try offerAgain(pending, before: step, volume, session, operation, &node, &mover, &progress)
        }
        let appendBy = mover.appendDeadline(for: copies, node)
        return try settle(pending, session, operation, at: step, in: scope, appendBy: appendBy, &volumes, &node, &progress)
    }

    /// Proposes a pending commit, perhaps again, and waits for its outcome. It is idempotent; a refusal means that nothing was published.
    static func settle(
        _ pending: PendingCommit, _ session: SessionContext, _ operation: FileOperation, at step: Step = Step(.propose),
        in scope: Step.Scope, appendBy: Instant? = nil, _ volumes: inout VolumeSessions, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> (commit: VolumeCommit, index: UInt64) {
        let value: StepValue
        do throws(Interrupt) {
            value = try node.step(step, &progress) { node, token in
                node.call(session.group, .propose(envelope: pending.envelope), appendBy: appendBy, token: token)
            }
        } catch {
            // Another copy of the proposal may still be applied. Only its hold can decide that.
            if case .failure = error, pending.stamp != nil { forget(pending, session, wasApplied: false, &volumes, &node) }
            throw error
        }
        guard case .applied(let index, let bytes) = value else { throw .unexpected(operation) }
        let decoded = try node.compute(.commitResult(in: scope), isLarge: node.isLarge(result: bytes), &progress) {
            try? FilesResult(xdr: bytes)
        }
        guard let result = decoded else { throw .unexpected(operation) }
        if case .failed(let failure) = result {
            forget(pending, session, wasApplied: true, &volumes, &node)
            node.renewIfForgotten(session.group, failure)
            throw .failure(failure.about(operation))
        }
        guard case .committed(let commit) = result else { throw .unexpected(operation) }
        guard node.groups.contains(session.group) else {
            _ = volumes.update(session.id) {
                if $0.journal != nil, $0.staged.tree.records.isIdentical(to: pending.tree.records) { $0.changes = 0 }
            }
            throw .refusal(
                .unavailable, operation, "it is published as \(commit.version), but the replica has left this node",
                hint: "do not commit it again; continue in a new session")
        }
        try node.waitApplied(session.group, index, Step(.applied, in: scope), &progress)
        if node.groups[session.group]?.machine.files.map({ wasRebuilt($0.namespace.history, without: commit.version) }) == true {
            forget(pending, session, wasApplied: true, &volumes, &node)
            throw .refusal(
                .unavailable, operation, "the volume was recovered from a replica that may lack this commit",
                hint: "the changes are still staged; commit again")
        }
        return (commit, index)
    }

    /// After a recovery, a commit's log index can belong to another entry. The versions then stop short of its own, or jump over it.
    private static func wasRebuilt(_ history: VersionHistory, without version: VersionID) -> Bool {
        let latest = history.latest.id.rawValue
        return !history.contains(version) && (latest < version.rawValue || latest - version.rawValue >= NamespaceState.lostVersionGap / 2)
    }

    static func forget(
        _ pending: PendingCommit, _ session: SessionContext, wasApplied: Bool, _ volumes: inout VolumeSessions, _ node: inout NodeServices
    ) {
        if let stamp = pending.stamp { node.proposers.end(stamp, of: session.group, wasApplied: wasApplied) }
        _ = volumes.update(session.id) { if $0.pending?.number == pending.number { $0.pending = nil } }
    }

    /// A session that keeps its snapshot, and any session after a background commit, sees what it saw before. Others move to the
    /// committed version, with what they staged meanwhile, and no further: later versions are seen after a reload, or a later commit
    /// would count as having seen them. Files open for reading keep the tree that they read.
    ///
    /// The commit stays pending until then, so the next one resumes it if this request ends first.
    static func finishCommit(
        _ pending: PendingCommit, _ session: SessionContext, _ commit: VolumeCommit, in scope: Step.Scope, _ volumes: inout VolumeSessions,
        _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        if let state = node.groups[session.group]?.machine.files?.namespace, let volume = volumes.clients[session.id]?.volume {
            let context = node.commandContext(session)
            let saved = volume.pending?.result.flatMap { $0.version == commit.version ? $0 : nil }
            let result = state.history.contains(commit.version) ? state.asOf(commit.version) : saved ?? state
            // A snapshot can take the replica past a version that is pruned already.
            let stays = progress.commit.isBackground || session.options.keepsSnapshot || result.version != commit.version
            let isLarge =
                node.isLargeChange(from: volume.base, to: pending.tree) || node.isLargeChange(from: pending.tree, to: volume.staged.tree)
                || !stays && mayRenumberMany(volume, node)
            try advance(session.id, in: scope, isLarge: isLarge, &volumes, &node, &progress) { volume in
                let hasLeftovers = !volume.staged.tree.records.isIdentical(to: pending.tree.records)
                // Leftovers are carried over only from a tree that has the volume's numbers and fingerprints.
                let hasStayed = !volume.published.isEmpty || !volume.origin.ownVersions.isEmpty
                if stays || hasLeftovers && hasStayed, volume.stay(after: pending, commit, result: result.tree) { return nil }
                if hasLeftovers && hasStayed { return nil }
                let renumbering = volume.move(past: pending, to: result, commit, context: context)
                // Otherwise its next commit would publish the same changes again.
                if renumbering == nil, !stays { _ = volume.stay(after: pending, commit, result: result.tree) }
                return renumbering
            }
        }
        if pending.stamp == nil { _ = volumes.clients.update(session.id) { $0.resume?.notePublished(pending.number, commit) } }
        forget(pending, session, wasApplied: true, &volumes, &node)
    }

    /// Call after an entry is applied that may have added a version.
    static func saveResultOfPendingCommit(
        in group: GroupID, after earlier: VersionID, _ volumes: inout VolumeSessions, _ node: NodeServices
    ) {
        guard let state = node.groups.with(group, { $0.version != earlier ? $0.machine.files?.namespace : nil }) ?? nil else { return }
        let id = SessionID(state.history.latest.info.session)
        if volumes.clients.with(id, { $0.group == group }) == true { _ = volumes.update(id) { $0.pending?.result = state } }
    }

    /// Proposes to drop the parts that a session has uploaded and will not publish.
    static func dropUploads(of session: SessionID, _ group: GroupID, _ node: inout NodeServices) {
        node.proposeInBackground(.dropUploads(node.settings.id, session), to: group, onlyAsLeader: false, within: .seconds(60))
    }
}

extension VolumeSession {
    /// Moves to the version that the session has published, and carries over what was staged since. Returns the renumbering, or nil if that
    /// cannot be carried over and the session is unchanged.
    mutating func move(past pending: PendingCommit, to latest: NamespaceState, _ commit: VolumeCommit, context: CommandContext)
        -> [VolumeCommit.Renumbering]?
    {
        guard !staged.tree.records.isIdentical(to: pending.tree.records) else { return move(to: latest, renumbering: commit.renumbering) }
        guard
            let carried = try? latest.restaging(
                staged, since: pending.tree, base: base, commit: commit.renumbering, context: context)
        else { return nil }
        let published = Set(pending.placed)
        let copies = placements.filter { !published.contains($0) }
        let before = staged.tree
        let renumbering = move(to: latest, renumbering: carried.renumbering, isCarried: true)
        defer {
            keepReaders(before: before)
            journal?.begin(staged)
        }
        guard !carried.session.tree.records.isIdentical(to: latest.tree.records) else { return renumbering }
        staged = carried.session
        placements = copies
        changes = 1
        return renumbering
    }
}
