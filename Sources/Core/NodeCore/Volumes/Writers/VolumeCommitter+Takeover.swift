import Catalog
import FileAPI
import Namespace
import Primitives

/// A takeover that this node waits for. It outlasts the request, so that a repeated request does not restart the wait.
struct TakeoverWatch {
    let claim: UInt64
    /// The revoked lease, and when this node first saw it in that state.
    let lease: WriterLease
    let since: Instant
}

// A takeover, in three log entries. The successor's node revokes the lease. The holder's node stops acknowledging syncs, commits the
// session, and reports that. The successor's node then replaces the claim.
//
// Invariant: a takeover without a `gap` follows a commit of every sync that was acknowledged under the former claim. The log drops the gap
// only after the holder's report, and the holder commits only after it has stopped acknowledging.
extension VolumeCommitter {
    private static var reportInterval: Duration { .seconds(2) }
    /// A handover's commit is repeated for this long after errors that may pass.
    private static var handoverRetries: Duration { .seconds(20) }

    // MARK: The successor's node

    /// Revokes the lease of the present writer, and returns the change that claims the volume once that is safe.
    static func prepareTakeover(
        nonce: UInt64, name: String, _ session: SessionContext, _ operation: FileOperation, _ volumes: inout VolumeSessions,
        _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> WriterChange {
        let state = try NamespaceProposer.latest(session, operation, node)
        guard let former = state.writers.current, !state.writers.isClaimed(by: nonce) else {
            return .claim(nonce: nonce, name: name, takeOver: false)
        }
        let revocation = NamespaceOperation.changeWriter(.lease(claim: former.claim, .revoke))
        let applied = try NamespaceProposer.propose(revocation, session, operation, Step(.propose, 2), &node, &progress)
        try node.waitApplied(session.group, applied.index, Step(.applied, 2), &progress)
        let lease = state.writers.lease
        guard lease.isRevoked else { throw .refusal(.readOnly, operation, "another mount has taken the volume over meanwhile") }

        var watch = TakeoverWatch(claim: former.claim, lease: lease, since: node.now)
        if let known = volumes.takeovers[session.group], known.claim == former.claim, known.lease == lease { watch = known }
        volumes.takeovers[session.group] = watch
        let isSilent = watch.since + WriterLease.takeoverWait <= node.now
        if isSilent || lease.holder == nil || lease.handover != nil && lease.handover != .committing {
            let takeover = Takeover(former: former.name, version: state.version, gap: gap(after: lease, node))
            return .lease(claim: former.claim, .succeed(nonce: nonce, name: name, takeover))
        }
        // The request runs again within a second. A timeout would leave the outcome unknown.
        guard node.now + .seconds(2) < node.requests.current.deadline else {
            throw .refusal(
                .busy, operation, "\(former.name) can no longer write, but its node has not yet committed what it synced",
                hint: "mount with --exclusive --take-over again")
        }
        try node.requests.wait(for: .writer(session.group))
    }

    /// What the takeover reports unless the holder has committed.
    private static func gap(after lease: WriterLease, _ node: NodeServices) -> String {
        guard let holder = lease.holder else { return "it held no lease" }
        if case .failed(let cause)? = lease.handover { return "its node \(node.nodeName(holder.node)) could not commit them: \(cause)" }
        return "its node \(node.nodeName(holder.node)) is unreachable or has restarted"
    }

    // MARK: The holder's node

    /// Call while the log names the session as the holder of the revoked `lease`.
    static func advanceHandover(of id: SessionID, _ lease: WriterLease, _ volumes: inout VolumeSessions, _ node: inout NodeServices) {
        guard var held = volumes.leases[id], let client = volumes.clients[id] else { return }
        var handover = held.handover ?? HeldLease.Handover(began: node.now, nextReport: node.now + reportInterval)
        if node.settings.mutant == .handoverWithoutCommit { handover.state = .committed }
        let isOver = lease.handover != nil && lease.handover != .committing
        let reports = !isOver && handover.nextReport <= node.now
        let commits =
            !isOver && handover.state == .committing && !handover.isRunning && handover.nextAttempt <= node.now
            && client.resume?.isCommittingSilently != true
        if reports { handover.nextReport = node.now + reportInterval }
        if commits { handover.isRunning = true }
        (held.expiry, held.handover) = (.zero, handover)
        volumes.leases[id] = held
        if reports { report(handover.state, held, &node) }
        guard commits else { return }
        _ = volumes.clients.update(id) { $0.resume?.isCommittingSilently = true }
        let isLarge = node.isLargeChange(from: client.volume.base, to: client.volume.staged.tree)
        volumes.start(.handOver(id), within: .seconds(isLarge ? 900 : 60), &node)
    }

    /// Publishes what the session has closed or synced. Its client may be dead or running.
    static func handOver(
        _ id: SessionID, _ volumes: inout VolumeSessions, _ node: inout NodeServices, _ mover: inout ContentMover,
        _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard let client = volumes.clients[id] else { return }
        guard client.resume == nil else {
            return try SessionResumer.commitForClient(id, isHandover: true, &volumes, &node, &mover, &progress)
        }
        let options = CommitOptions(message: ExclusiveWriter.handoverMessage)
        try volumes.takeTurn(.commit(options), client.context, &node, &progress)
        progress.commit.beginInBackground()
        try volumes.awaitWrites(before: .commit(options), client.context, &node, &progress)
        _ = try commit(options, client.context, .commit(options), &volumes, &node, &mover, &progress)
    }

    static func finishHandover(
        of id: SessionID, _ failure: FileFailure?, _ progress: RequestProgress, _ volumes: inout VolumeSessions, _ node: inout NodeServices
    ) {
        SessionResumer.finishSilentCommit(id, failure, progress, &volumes, &node)
        guard let held = volumes.leases[id], var handover = held.handover, let version = volumes.clients[id]?.volume.version else { return }
        (handover.isRunning, handover.nextAttempt) = (false, node.now + .milliseconds(200))
        if let published = progress.commit.published {
            let isKeptAside = isSetAside(published, in: held.group, node) || isSetAside(version, in: held.group, node)
            handover.state = isKeptAside ? .failed(cause: "they were set aside") : .committed
        } else if let failure {
            let mayPass = [.timedOut, .unavailable, .overloaded, .busy].contains(failure.code)
            if !mayPass || handover.began + handoverRetries <= node.now {
                handover.state = .failed(cause: String(decoding: failure.cause.utf8.prefix(Takeover.causeBytes / 2), as: UTF8.self))
            }
        }
        if handover.state != .committing { handover.nextReport = .zero }
        _ = volumes.leases.update(id) { $0.handover = handover }
        advanceLease(of: id, &volumes, &node)
    }
}
