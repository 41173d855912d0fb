import Catalog
import FileAPI
import Namespace
import Primitives

// Taking the checkpoints of resumable sessions, and holding the versions that they refer to.

extension NodeState {
    /// A page ends with the part that reaches this size.
    private static var pageBytes: Int { 1 << 20 }
    /// A chain up to this size is rewritten whenever that frees a version. A larger one is rewritten at this many bytes a second at most.
    private static var cheapChainBytes: Int { 64 << 10 }

    mutating func checkpointPage(
        from first: UInt32, _ session: SessionContext, _ progress: inout RequestProgress, into effects: inout [Effect]
    ) throws(Interrupt) -> CheckpointPage {
        let operation = FileOperation.resume(.checkpoint(part: first))
        if first == 0 { try takeCheckpoint(session, operation, &progress, into: &effects) }
        guard let offered = sessions[session.id]?.resume?.offered, first < offered.parts.count else {
            throw refusal(.invalid, operation, "the checkpoint has no part \(first)")
        }
        var bytes = 0
        let parts = offered.parts[Int(first)...].prefix { part in
            defer { bytes += part.count }
            return bytes < Self.pageBytes
        }
        return CheckpointPage(kept: offered.kept, total: UInt32(offered.parts.count), parts: Array(parts))
    }

    private mutating func takeCheckpoint(
        _ session: SessionContext, _ operation: FileOperation, _ progress: inout RequestProgress, into effects: inout [Effect]
    ) throws(Interrupt) {
        guard let volume = sessions[session.id]?.volume, let resume = sessions[session.id]?.resume, volume.pending == nil,
            resume.restoring == nil
        else { throw refusal(.busy, operation, "the previous commit has not been settled") }
        // The client drops its copy of the staged content, so the content must survive this node.
        if volume.changes > 0, !progress.hasBegun(.checkpoint) {
            if areOutdated(progress.commit.placements) { progress.commit.forgetPlacements() }
            if progress.commit.placements == nil {
                if progress.commit.offer.replaces == nil { try fetchRestoredContent(session, &progress) }
                let placed = try commitPlacements(session, volume, &progress, into: &effects)
                progress.commit.beginPlacements(placed)
            }
            try waitForPlacement(progress.commit.placements ?? [], &progress) { $0.isSatisfied }
            guard pusher.areSatisfied(progress.commit.placements ?? []) else {
                throw refusal(.unavailable, operation, "too few regions hold the staged data", hint: "try again when more regions are up")
            }
        }
        if !progress.hasBegun(.checkpoint) { try holdContent(of: volume, session, operation, &progress) }
        guard let files = groups[session.group]?.machine.files else { throw .failure(unexpected(operation)) }
        let (hold, history) = (files.holds[resume.id], files.namespace.history)
        let previous = needsNewChain(volume, resume, files) ? nil : resume.confirmed
        let candidates = [previous?.anchor ?? volume.origin.version] + (hold?.versions ?? []).reversed()
        let anchor = candidates.lazy.compactMap { history[$0] }.first ?? history.latest
        let isLarge = [volume.base, volume.staged.tree].contains { isLargeChange(from: previous?.base ?? anchor.tree, to: $0) }
        let (time, now, commit) = (commandContext(session).time, now, resume.published?.number ?? resume.confirmed?.commit ?? 0)
        let (id, key, content) = (resume.id, hold?.key, progress.commit.contentToHold)
        let checkpoint = try compute(.checkpoint, isLarge: isLarge, &progress) {
            Checkpoint(volume, id: id, key: key, after: previous, anchor: anchor, commit: commit, content: content, time: time, now: now)
        }
        _ = sessions.update(session.id) { $0.resume?.offered = checkpoint }
    }

    private func needsNewChain(_ volume: VolumeSession, _ resume: ResumeState, _ files: FilesMachine) -> Bool {
        guard let confirmed = resume.confirmed, !resume.isAdopted else { return true }
        // The client may or may not have taken over a checkpoint that it did not confirm.
        return resume.offered != nil || confirmed.bytes > 2 * confirmed.firstBytes + (1 << 20)
            || isOutdated(confirmed, volume, resume, files)
    }

    private func isOutdated(_ confirmed: CheckpointSummary, _ volume: VolumeSession, _ resume: ResumeState, _ files: FilesMachine) -> Bool {
        let history = files.namespace.history
        if confirmed.reloads != volume.reloads || !history.contains(confirmed.anchor) { return true }
        if volume.pinned == nil, confirmed.freshNumbers != volume.numbers?.fresh { return true }
        if !confirmed.isSealed, files.holds[resume.id] != nil { return true }
        return confirmed.anchor != volume.origin.version && history.contains(volume.origin.version)
            && confirmed.began + .seconds(Int64(confirmed.bytes / Self.cheapChainBytes)) <= now
    }

    /// `SessionStatus.wantsCheckpoint`.
    func wantsCheckpoint(_ session: SessionContext) -> Bool {
        guard let resume = sessions[session.id]?.resume, let confirmed = resume.confirmed, let volume = sessions[session.id]?.volume,
            let files = groups[session.group]?.machine.files, volume.pinned == nil
        else { return false }
        // A hold that has lapsed has lost its content.
        if confirmed.hasHeldContent, files.holds.content.lists(of: resume.id, in: confirmed.generation).isEmpty { return true }
        return resume.isBehindCommit || isOutdated(confirmed, volume, resume, files)
    }

    mutating func confirmCheckpoint(_ session: SessionContext, into effects: inout [Effect]) throws(Interrupt) {
        guard let offered = sessions.update(session.id, { $0.resume?.offered.take() }) ?? nil else {
            throw refusal(.invalid, .resume(.confirm), "no checkpoint is waiting for confirmation")
        }
        let later = now + .seconds(1)
        let old = sessions.update(session.id) { client -> CheckpointSummary? in
            defer { (client.resume!.confirmed, client.resume!.nextRenewal, client.resume!.isAdopted) = (offered.summary, later, false) }
            return client.resume?.confirmed
        }
        if let base = old??.base, isLarge(base) { discard(base) }
        // A version that nothing holds yet could be dropped meanwhile.
        let hold = sessions[session.id]?.resume.flatMap { resume in groups[session.group]?.machine.files?.holds[resume.id] }
        if hold?.versions.contains(offered.summary.anchor) != true, hold?.outcome?.version != offered.summary.anchor {
            renewHold(session.id, into: &effects)
        }
    }

    // MARK: Holds

    func holdRequest(_ id: SessionID, commit: (info: CommitInfo, number: UInt64)? = nil) -> HoldRequest? {
        guard let session = sessions[id], let resume = session.resume, let volume = session.volume else { return nil }
        var versions = [resume.confirmed?.anchor ?? volume.origin.version]
        if let offered = resume.offered?.summary.anchor, offered != versions[0] { versions.append(offered) }
        // A recovery compares the volume with the session's last commit.
        if !volume.origin.ownVersions.isEmpty, !versions.contains(volume.version), keeps(volume.version, in: session.group) {
            versions.append(volume.version)
        }
        let acknowledged = ResumeState.logNumbers(ofCommit: resume.confirmed?.commit ?? 0).upperBound
        return HoldRequest(
            id: resume.id, key: resume.proposedKey, order: resume.order, versions: versions, acknowledged: acknowledged,
            writer: holdWriter(of: session, commit: commit))
    }

    private func keeps(_ version: VersionID, in group: GroupID) -> Bool {
        groups.with(group) { $0.machine.files?.namespace.history.contains(version) == true } == true
    }

    /// Runs every second. Renews the holds that differ from what their sessions need, or have used a quarter of their lease.
    mutating func renewHolds(into effects: inout [Effect]) {
        let time = now
        let due = sessions.keys { session in
            guard let resume = session.resume, resume.confirmed != nil, !session.isDeleted else { return false }
            return !resume.isRenewing && !resume.isReleased && resume.nextRenewal <= time
        }
        for id in due where !requests.isFull {
            guard let group = sessions[id]?.group, let request = holdRequest(id),
                let found = groups.with(group, { hosted in hosted.machine.files.map { ($0.holds[request.id], $0.namespace.history) } }),
                let (hold, history) = found
            else { continue }
            if let hold {
                // Another session has succeeded this one.
                guard request.order >= hold.order else { continue }
                let isCurrent =
                    hold.versions == request.versions || !hold.versions.isEmpty && !request.versions.allSatisfy(history.contains)
                let hasOldOutcome = hold.outcome.map { $0.number <= request.acknowledged && $0.version != nil } ?? false
                // A successor announces itself, so that the node of its predecessor does not commit for a silent client.
                let first = sessions.with(id) { $0.resume?.firstOrder } ?? nil
                let hasTerms =
                    request.writer.map { hold.terms?.leasesLeft == WriterTerms.leases(for: $0) && hold.order >= first ?? 0 } ?? true
                if isCurrent, hasTerms, !hasOldOutcome, renewal(of: id) == .renew, civil < hold.renewed + HoldTable.lease / 4 { continue }
            }
            renewHold(id, into: &effects)
        }
    }

    /// It also drops the content that only earlier checkpoints refer to.
    private func renewal(of id: SessionID) -> HoldAction {
        guard let session = sessions[id], let resume = session.resume, let floor = resume.confirmed?.generation,
            groups.with(session.group, { $0.machine.files?.holds.content.hasChunks(of: resume.id, before: floor) }) == true
        else { return .renew }
        return .content(generation: floor, [], floor: floor)
    }

    private mutating func renewHold(_ id: SessionID, into effects: inout [Effect]) {
        guard let group = sessions[id]?.group, let request = holdRequest(id) else { return }
        let later = now + .seconds(2)
        _ = sessions.update(id) { ($0.resume!.isRenewing, $0.resume!.nextRenewal) = (true, later) }
        begin(.background(.hold(id, group, request, renewal(of: id))), deadline: now + .seconds(30), into: &effects)
    }
}
