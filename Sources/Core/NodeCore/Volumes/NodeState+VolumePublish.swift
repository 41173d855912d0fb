import Catalog
import FileAPI
import Namespace
package import Primitives

// How a change set gets into the log: in one entry where it is small, else in parts that nobody sees
// until one entry publishes them; and what becomes of a commit whose answer did not come.

/// A change set on its way, computed once by the request that publishes it.
struct Publication {
    /// What the session holds when this is published.
    let tree: NamespaceTree
    /// In one entry.
    var whole: NamespaceOperation?
    /// Or in parts of this.
    var bytes: [UInt8] = []
    var upload: UploadID?
    var digest = Digest.zero
    let info: CommitInfo

    var parts: UInt32 { UInt32((bytes.count + CommitUploads.partBytes - 1) / CommitUploads.partBytes) }
    func part(_ number: UInt32) -> [UInt8] {
        let start = Int(number) * CommitUploads.partBytes
        return Array(bytes[start..<min(bytes.count, start + CommitUploads.partBytes)])
    }
}

/// A commit that was proposed and of which no result is known yet. It keeps its stamp, so that
/// proposing it again gives the result of the first time: a commit whose answer was lost does not
/// conflict with itself.
struct PendingCommit {
    let number: UInt64
    /// Nil in a resumable session, whose hold identifies the commit.
    let stamp: ClientStamp?
    let envelope: [UInt8]
    /// What the session held of what was published.
    let tree: NamespaceTree
    let placed: [UInt64]
    /// The volume as this commit has left it, once it is applied here. Its version may be pruned before the leader's answer arrives.
    var result: NamespaceState?
}

/// What became of one.
struct SettledCommit {
    let commit: VolumeCommit
    let index: UInt64
    let placed: [UInt64]
}

extension NodeState {
    /// Parts of one change under way at once; more would only wait in front of the same link.
    private static var partsInFlight: Int { 4 }

    static func publication(_ changes: VolumeChanges, _ tree: NamespaceTree, _ info: CommitInfo) -> Publication {
        let bytes = changes.xdrBytes
        guard bytes.count > CommitUploads.wholeBytes else {
            return Publication(tree: tree, whole: .commitChanges(changes, info), info: info)
        }
        return Publication(tree: tree, whole: nil, bytes: bytes, digest: SHA256.hash(bytes), info: info)
    }

    /// Brings all parts into the log. Where this fails they are dropped, and nothing was published.
    mutating func stageParts(
        _ work: inout Publication, _ session: SessionContext, _ operation: FileOperation, _ progress: inout RequestProgress
    )
        throws(Interrupt)
    {
        guard work.whole == nil else { return }
        if work.upload == nil {
            if case .clone = operation, work.parts <= CommitUploads.treePartLimit {
                guard work.parts <= CommitUploads.partLimit || supports(.largeClones) else {
                    throw .failure(unsupported(.largeClones, operation: operation.name, object: "of more than 512 MiB of metadata"))
                }
            } else if work.parts > CommitUploads.partLimit {
                throw .failure(
                    FileFailure(
                        .tooLarge, operation: operation.name, object: session.filesystem.description,
                        cause: "the changes total \(work.bytes.count) bytes; the limit is \(CommitUploads.partLimit) MiB",
                        hint: "commit in smaller steps"))
            }
            work.upload = UploadID(node: settings.id, session: session.id, number: identifiers.makeUploadNumber())
            _ = updateVolume(session.id) { $0.hasUpload = true }
        }
        guard let upload = work.upload else { return }
        var underWay = 0
        for number in 0..<work.parts {
            let place = Step(.propose, Int(number), in: .uploadPart)
            if let ended = progress.result(of: place) {
                try requireStaged(ended, session, operation)
                continue
            }
            guard underWay < Self.partsInFlight else { break }
            underWay += 1
            guard !progress.hasBegun(place) else { continue }
            if let failure = tooManyProposals(session.group, operation.name, operation.object) { throw .failure(failure) }
            let bytes = work.part(number)
            do throws(Interrupt) {
                _ = try step(place, &progress) { node, token in
                    let stamp = node.makeStamp(session.group)
                    node.proposers.track(stamp, of: session.group, until: token)
                    let body = FilesCommand.Body.stagePart(upload, part: number, bytes)
                    node.call(
                        session.group, .propose(envelope: FilesCommand(stamp: stamp, at: node.civil, body: body).xdrBytes), token: token)
                }
            } catch {
                guard case .waiting = error else { throw error }
            }
        }
        if underWay > 0 { throw .waiting }
        work.bytes = []
    }

    private mutating func requireStaged(_ ended: StepValue, _ session: SessionContext, _ operation: FileOperation) throws(Interrupt) {
        if case .failed(let failure) = ended { throw .failure(failure) }
        guard case .applied(_, let bytes) = ended, let result = try? FilesResult(xdr: bytes) else { throw .failure(unexpected(operation)) }
        if case .failed(let failure) = result {
            renewIfForgotten(session.group, failure)
            throw .failure(failure.about(operation))
        }
    }

    /// The entry that publishes. It is remembered by the session before it is sent.
    mutating func beginPublishing(_ work: Publication, parts: UInt32, _ session: SessionContext, placed: [UInt64], isRetry: Bool)
        -> PendingCommit
    {
        // A version has the node's time, not that of its client's clock.
        var unmarked = session
        unmarked.mark = nil
        let context = commandContext(unmarked)
        var body: FilesCommand.Body
        if let upload = work.upload {
            body = .publish(upload, parts: parts, work.digest, .changes(work.info), context)
        } else {
            guard let whole = work.whole else { preconditionFailure("a publication without a form") }
            body = .namespace(NamespaceCommand(whole, context: context))
        }
        var stamp: ClientStamp?
        if let mark = session.mark, let request = holdRequest(session.id, commit: (work.info, mark.number)) {
            let numbers = ResumeState.logNumbers(ofCommit: mark.number)
            body = .hold(request, .commit(number: isRetry ? numbers.upperBound : numbers.lowerBound, body))
        } else {
            stamp = makeStamp(session.group)
        }
        let pending = PendingCommit(
            number: session.mark?.number ?? identifiers.makeUploadNumber(), stamp: stamp,
            envelope: FilesCommand(stamp: stamp, at: civil, body: body).xdrBytes, tree: work.tree, placed: placed)
        _ = updateVolume(session.id) {
            $0.pending = pending
            $0.hasUpload = false
        }
        return pending
    }

    /// Proposes a pending commit (again) and waits for what became of it. Its result is the same however
    /// often it is asked for; a failure says that nothing was published.
    mutating func settle(
        _ pending: PendingCommit, _ session: SessionContext, _ operation: FileOperation, in scope: Step.Scope,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> (commit: VolumeCommit, index: UInt64) {
        let value: StepValue
        do throws(Interrupt) {
            value = try step(Step(.propose, in: scope), &progress) { node, token in
                node.call(session.group, .propose(envelope: pending.envelope), token: token)
            }
        } catch {
            // Another copy of the proposal may still be applied. Only its hold can decide that.
            if case .failure = error, pending.stamp != nil { forget(pending, session, wasApplied: false) }
            throw error
        }
        guard case .applied(let index, let bytes) = value else { throw .failure(unexpected(operation)) }
        let decoded = try compute(.commitResult(in: scope), isLarge: isLarge(result: bytes), &progress) { try? FilesResult(xdr: bytes) }
        guard let result = decoded else { throw .failure(unexpected(operation)) }
        if case .failed(let failure) = result {
            forget(pending, session, wasApplied: true)
            renewIfForgotten(session.group, failure)
            throw .failure(failure.about(operation))
        }
        guard case .committed(let commit) = result else { throw .failure(unexpected(operation)) }
        guard groups.contains(session.group) else {
            _ = updateVolume(session.id) {
                if $0.journal != nil, $0.staged.tree.records.isIdentical(to: pending.tree.records) { $0.changes = 0 }
            }
            throw refusal(
                .unavailable, operation, "it is published as \(commit.version), but the replica has left this node",
                hint: "do not commit it again; continue in a new session")
        }
        try waitApplied(session.group, index, Step(.applied, in: scope), &progress)
        return (commit, index)
    }

    mutating func forget(_ pending: PendingCommit, _ session: SessionContext, wasApplied: Bool) {
        if let stamp = pending.stamp { proposers.end(stamp, of: session.group, wasApplied: wasApplied) }
        _ = updateVolume(session.id) { if $0.pending?.number == pending.number { $0.pending = nil } }
    }

    /// A session that keeps its snapshot, and any session after a background commit, sees what it saw before. Others move to the
    /// committed version, with what they staged meanwhile, and no further: later versions are seen after a reload, or a later commit
    /// would count as having seen them. Files open for reading keep the tree that they read.
    ///
    /// The commit stays pending until then, so the next one resumes it if this request ends first.
    mutating func finishCommit(
        _ pending: PendingCommit, _ session: SessionContext, _ commit: VolumeCommit, in scope: Step.Scope, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        if let state = groups[session.group]?.machine.files?.namespace, let volume = sessions[session.id]?.volume {
            let context = commandContext(session)
            let saved = volume.pending?.result.flatMap { $0.version == commit.version ? $0 : nil }
            let result = state.history.contains(commit.version) ? state.asOf(commit.version) : saved ?? state
            // A snapshot can take the replica past a version that is pruned already.
            let stays = progress.commit.isBackground || session.options.keepsSnapshot || result.version != commit.version
            let isLarge =
                isLargeChange(from: volume.base, to: pending.tree) || isLargeChange(from: pending.tree, to: volume.staged.tree)
                || !stays && mayRenumberMany(volume)
            try advance(session.id, in: scope, isLarge: isLarge, &progress) { volume in
                // The receipt reports these; those of an earlier commit wait for the next receipt.
                if scope == .main { volume.overtaken = [] }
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
        if pending.stamp == nil { _ = sessions.update(session.id) { $0.resume?.notePublished(pending.number, commit) } }
        forget(pending, session, wasApplied: true)
    }

    /// Call after an entry is applied that may have added a version.
    mutating func saveResultOfPendingCommit(in group: GroupID, after earlier: VersionID) {
        guard let state = groups.with(group, { $0.version != earlier ? $0.machine.files?.namespace : nil }) ?? nil else { return }
        let id = SessionID(state.history.latest.info.session)
        if sessions.with(id, { $0.group == group }) == true { _ = updateVolume(id) { $0.pending?.result = state } }
    }

    func latestTree(_ session: SessionContext) -> NamespaceTree? { groups.with(session.group) { $0.machine.files?.namespace.tree } ?? nil }

    /// Tells the log that a session's parts will not be published.
    mutating func dropUploads(of session: SessionID, _ group: GroupID, into effects: inout [Effect]) {
        begin(.background(.dropUploads(group, session)), deadline: now + .seconds(60), into: &effects)
    }
}

extension VolumeSession {
    /// Takes the version that it has published. What was staged beyond it comes along.
    /// Returns the renumbering, or nil if that cannot be carried over and the session is unchanged.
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
        overtaken += carried.conflicts.prefix(VolumeCommit.maximumConflicts - min(overtaken.count, VolumeCommit.maximumConflicts))
        return renumbering
    }
}

extension NodeState {
    /// Large changes on their way, as this node's replica has them; nil where it has none.
    package func uploads(of filesystem: FilesystemID) -> CommitUploads? {
        machine(of: filesystem)?.files?.uploads
    }

    package func machine(of filesystem: FilesystemID) -> GroupMachine? { group(of: filesystem).flatMap { groups[$0]?.machine } }
    /// The newest version that this node has applied.
    package func version(of filesystem: FilesystemID) -> VersionID? {
        group(of: filesystem).flatMap { groups.with($0) { $0.version } ?? nil }
    }
    /// The members of a volume's group and its version, both as of the log that this node has applied.
    package func members(of volume: FilesystemID) -> (nodes: [NodeID], version: VersionID)? {
        group(of: volume).flatMap { groups.with($0) { ($0.lag.joinedAt.keys, $0.version ?? VersionID(0)) } }
    }
    /// How far this node has applied its log.
    package func applied(of filesystem: FilesystemID) -> UInt64 { group(of: filesystem).flatMap { groups.with($0) { $0.applied } } ?? 0 }
}
