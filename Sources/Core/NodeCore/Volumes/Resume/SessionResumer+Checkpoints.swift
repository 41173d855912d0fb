import Catalog
import FileAPI
import Namespace
import Primitives

// Taking the checkpoints of resumable sessions, and holding the versions that they refer to.
extension SessionResumer {
    /// A page ends with the part that reaches this size.
    private static var pageBytes: Int { 1 << 20 }

    /// A chain up to this size is rewritten whenever that frees a version. A larger one is rewritten at this many bytes a second at most.
    private static var cheapChainBytes: Int { 64 << 10 }

    static func checkpointPage(
        from first: UInt32, _ session: SessionContext, _ volumes: inout VolumeSessions, _ node: inout NodeServices,
        _ mover: inout ContentMover, _ progress: inout RequestProgress
    ) throws(Interrupt) -> CheckpointPage {
        let operation = FileOperation.resume(.checkpoint(part: first))
        if first == 0 { try takeCheckpoint(session, operation, &volumes, &node, &mover, &progress) }
        guard let offered = volumes.clients[session.id]?.resume?.offered, first < offered.parts.count else {
            throw .refusal(.invalid, operation, "the checkpoint has no part \(first)")
        }
        var bytes = 0
        let parts = offered.parts[Int(first)...].prefix { part in
            defer { bytes += part.count }
            return bytes < pageBytes
        }
        return CheckpointPage(kept: offered.kept, total: UInt32(offered.parts.count), parts: Array(parts))
    }

    private static func takeCheckpoint(
        _ session: SessionContext, _ operation: FileOperation, _ volumes: inout VolumeSessions, _ node: inout NodeServices,
        _ mover: inout ContentMover, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard let volume = volumes.clients[session.id]?.volume, let resume = volumes.clients[session.id]?.resume, volume.pending == nil,
            resume.restoring == nil
        else { throw .refusal(.busy, operation, "the previous commit has not been settled") }
        // The client drops its copy of the staged content, so the content must survive this node.
        if volume.changes > 0, !progress.hasBegun(.checkpoint) {
            if mover.areOutdated(progress.commit.placements, node) { progress.commit.forgetPlacements() }
            if progress.commit.placements == nil {
                if progress.commit.offer.replaces == nil { try fetchRestoredContent(session, &volumes, &node, &mover, &progress) }
                let placed = try VolumeCommitter.commitPlacements(session, volume, &volumes, &node, &mover, &progress)
                progress.commit.beginPlacements(placed)
            }
            try mover.waitForPlacement(progress.commit.placements ?? [], &node, &progress) { $0.isSatisfied }
            guard mover.areSatisfied(progress.commit.placements ?? []) else {
                throw .refusal(.unavailable, operation, "too few regions hold the staged data", hint: "try again when more regions are up")
            }
        }
        if !progress.hasBegun(.checkpoint) {
            let appendBy = mover.appendDeadline(for: progress.commit.placements ?? [], node)
            try holdContent(of: volume, appendBy: appendBy, session, operation, &volumes, &node, &progress)
        }
        guard let files = node.groups.files(of: session.group) else { throw .unexpected(operation) }
        let (hold, history) = (files.holds[resume.id], files.namespace.history)
        let previous = needsNewChain(volume, resume, files, node) ? nil : resume.confirmed
        let candidates = [previous?.anchor ?? volume.origin.version] + (hold?.versions ?? []).reversed()
        let anchor = candidates.lazy.compactMap { history[$0] }.first ?? history.latest
        let isLarge = [volume.base, volume.staged.tree].contains { node.isLargeChange(from: previous?.base ?? anchor.tree, to: $0) }
        let (time, now, commit) = (node.commandContext(session).time, node.now, resume.published?.number ?? resume.confirmed?.commit ?? 0)
        let (id, key, content) = (resume.id, hold?.key, progress.commit.contentToHold)
        let checkpoint = try node.compute(.checkpoint, isLarge: isLarge, &progress) {
            Checkpoint(volume, id: id, key: key, after: previous, anchor: anchor, commit: commit, content: content, time: time, now: now)
        }
        _ = volumes.clients.update(session.id) { $0.resume?.offered = checkpoint }
    }

    private static func needsNewChain(_ volume: VolumeSession, _ resume: ResumeState, _ files: FilesMachine, _ node: NodeServices) -> Bool {
        guard let confirmed = resume.confirmed, !resume.isAdopted else { return true }
        // A failover takes a round trip for each part, and each commit adds two small ones.
        if confirmed.parts - confirmed.firstParts > max(128, confirmed.bytes >> 14) { return true }
        // The client may or may not have taken over a checkpoint that it did not confirm.
        return resume.offered != nil || confirmed.bytes > 2 * confirmed.firstBytes + (1 << 20)
            || isOutdated(confirmed, volume, resume, files, node)
    }

    private static func isOutdated(
        _ confirmed: CheckpointSummary, _ volume: VolumeSession, _ resume: ResumeState, _ files: FilesMachine, _ node: NodeServices
    ) -> Bool {
        let history = files.namespace.history
        if confirmed.reloads != volume.reloads || !history.contains(confirmed.anchor) { return true }
        if volume.pinned == nil, confirmed.freshNumbers != volume.numbers?.fresh { return true }
        if !confirmed.isSealed, files.holds[resume.id] != nil { return true }
        return confirmed.anchor != volume.origin.version && history.contains(volume.origin.version)
            && confirmed.began + .seconds(Int64(confirmed.bytes / cheapChainBytes)) <= node.now
    }

    /// `SessionStatus.wantsCheckpoint`.
    static func wantsCheckpoint(_ session: SessionContext, _ volumes: VolumeSessions, _ node: NodeServices) -> Bool {
        guard let resume = volumes.clients[session.id]?.resume, let confirmed = resume.confirmed,
            let volume = volumes.clients[session.id]?.volume,
            let files = node.groups.files(of: session.group), volume.pinned == nil
        else { return false }
        // A hold that has lapsed has lost its content.
        if confirmed.hasHeldContent, files.holds.content.lists(of: resume.id, in: confirmed.generation).isEmpty { return true }
        return resume.isBehindCommit || isOutdated(confirmed, volume, resume, files, node)
    }

    static func confirmCheckpoint(_ session: SessionContext, _ volumes: inout VolumeSessions, _ node: inout NodeServices) throws(Interrupt)
    {
        guard let offered = volumes.clients.update(session.id, { $0.resume?.offered.take() }) ?? nil else {
            throw .refusal(.invalid, .resume(.confirm), "no checkpoint is waiting for confirmation")
        }
        let later = node.now + .seconds(1)
        let old = volumes.clients.update(session.id) { client -> CheckpointSummary? in
            defer { (client.resume!.confirmed, client.resume!.nextRenewal, client.resume!.isAdopted) = (offered.summary, later, false) }
            return client.resume?.confirmed
        }
        if let base = old??.base, node.isLarge(base) { node.discard(base) }
        // A version that nothing holds yet could be dropped meanwhile.
        let hold = volumes.clients[session.id]?.resume.flatMap { resume in node.groups.files(of: session.group)?.holds[resume.id] }
        if hold?.versions.contains(offered.summary.anchor) != true, hold?.outcome?.version != offered.summary.anchor {
            renewHold(session.id, &volumes, &node)
        }
    }

    // MARK: Holds

    static func holdRequest(
        _ id: SessionID, commit: (info: CommitInfo, number: UInt64)? = nil, _ volumes: VolumeSessions, _ node: NodeServices
    ) -> HoldRequest? {
        guard let session = volumes.clients[id], let resume = session.resume else { return nil }
        let volume = session.volume
        var versions = [resume.confirmed?.anchor ?? volume.origin.version]
        if let offered = resume.offered?.summary.anchor, offered != versions[0] { versions.append(offered) }
        // A recovery compares the volume with the session's last commit.
        if !volume.origin.ownVersions.isEmpty, !versions.contains(volume.version), keeps(volume.version, in: session.group, node) {
            versions.append(volume.version)
        }
        var known = resume.confirmed?.commit ?? 0
        // A handover cannot wait for a checkpoint. It builds on the node's earlier commit, which the log must therefore not withdraw.
        if commit?.number == resume.silence.attempt, resume.isCommittingSilently, volumes.leases[id]?.handover != nil {
            known = max(known, resume.published?.number ?? 0)
        }
        let acknowledged = ResumeState.logNumbers(ofCommit: known).upperBound
        return HoldRequest(
            id: resume.id, key: resume.proposedKey, order: resume.order, versions: versions, acknowledged: acknowledged,
            writer: holdWriter(of: session, commit: commit, node))
    }

    private static func keeps(_ version: VersionID, in group: GroupID, _ node: NodeServices) -> Bool {
        node.groups.with(group) { $0.machine.files?.namespace.history.contains(version) == true } == true
    }

    /// Runs every second. Renews the holds that differ from what their sessions need, or have used a quarter of their lease.
    static func renewHolds(_ volumes: inout VolumeSessions, _ node: inout NodeServices) {
        let time = node.now
        let due = volumes.clients.keys { session in
            guard let resume = session.resume, resume.confirmed != nil, !node.isDeleted(session.id) else { return false }
            return !resume.isRenewing && !resume.isReleased && resume.nextRenewal <= time
        }
        for id in due where !node.requests.isFull {
            guard let group = volumes.clients[id]?.group, let request = holdRequest(id, volumes, node),
                let found = node.groups.with(
                    group, { hosted in hosted.machine.files.map { ($0.holds[request.id], $0.namespace.history) } }),
                let (hold, history) = found
            else { continue }
            if let hold {
                // Another session has succeeded this one.
                guard request.order >= hold.order else { continue }
                let isCurrent =
                    hold.versions == request.versions || !hold.versions.isEmpty && !request.versions.allSatisfy(history.contains)
                let hasOldOutcome = hold.outcome.map { $0.number <= request.acknowledged && $0.version != nil } ?? false
                // A successor announces itself, so that the node of its predecessor does not commit for a silent client.
                let first = volumes.clients.with(id) { $0.resume?.firstOrder } ?? nil
                let hasTerms =
                    request.writer.map { hold.terms?.leasesLeft == WriterTerms.leases(for: $0) && hold.order >= first ?? 0 } ?? true
                if isCurrent, hasTerms, !hasOldOutcome, renewal(of: id, volumes, node) == .renew,
                    node.wallTime < hold.renewed + HoldTable.lease / 4
                {
                    continue
                }
            }
            renewHold(id, &volumes, &node)
        }
    }

    /// It also drops the content that only earlier checkpoints refer to.
    private static func renewal(of id: SessionID, _ volumes: VolumeSessions, _ node: NodeServices) -> HoldAction {
        guard let session = volumes.clients[id], let resume = session.resume, let floor = resume.confirmed?.generation,
            node.groups.with(session.group, { $0.machine.files?.holds.content.hasChunks(of: resume.id, before: floor) }) == true
        else { return .renew }
        return .content(generation: floor, [], floor: floor)
    }

    private static func renewHold(_ id: SessionID, _ volumes: inout VolumeSessions, _ node: inout NodeServices) {
        guard let group = volumes.clients[id]?.group, let request = holdRequest(id, volumes, node) else { return }
        let later = node.now + .seconds(2)
        _ = volumes.clients.update(id) { ($0.resume!.isRenewing, $0.resume!.nextRenewal) = (true, later) }
        volumes.start(.hold(id, group, request, renewal(of: id, volumes, node)), within: .seconds(30), &node)
    }
}
