import Catalog
import FileAPI
import Namespace
import Primitives

/// A session's side of its exclusive writer's lease.
struct HeldLease {
    /// The commit of a session whose lease is revoked.
    struct Handover {
        let began: Instant
        var state = WriterLease.Handover.committing
        var isRunning = false
        var nextAttempt = Instant.zero
        var nextReport: Instant
    }

    let group: GroupID
    let claim: UInt64
    let holder: WriterLease.Holder
    /// Syncs are acknowledged before this time.
    var expiry = Instant.zero
    var isRenewing = false
    var nextRenewal = Instant.zero
    var handover: Handover?
}

// The lease under which a node acknowledges an exclusive writer's syncs.
//
// Invariant: a sync is acknowledged only by the session that the log names as the holder, and only for `WriterLease.duration` from the
// start of a linearizable read that showed the lease as not revoked. Every such read began before the revocation was committed. So no sync
// is acknowledged once the holder has reported a handover, or once any node has known of the revocation for `WriterLease.takeoverWait`.
//
// Renewals run in the background and write no log entry, so a sync waits for no other node while the lease is valid.
extension VolumeCommitter {
    private static var renewalInterval: Duration { WriterLease.duration / 4 }
    /// The client then checks its node, and asks again.
    private static var confirmationWait: Duration { .seconds(2) }

    /// Returns once the session may acknowledge the syncs of all changes that it has.
    static func confirmWriter(
        _ generation: UInt64, _ session: SessionContext, _ volumes: inout VolumeSessions, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) {
        let operation = FileOperation.resume(.confirmWriter(generation: generation))
        guard session.options.claim != 0, !session.options.readOnly, session.options.version == nil, generation > 0,
            let version = volumes.clients.with(session.id, { $0.volume.version })
        else { throw .refusal(.invalid, operation, "a lease needs a writable session with a claim, and a generation above 0") }
        if !volumes.leases.contains(session.id) {
            let holder = WriterLease.Holder(generation: generation, node: node.settings.id, session: session.id.rawValue)
            volumes.leases[session.id] = HeldLease(group: session.group, claim: session.options.claim, holder: holder)
            advanceLease(of: session.id, &volumes, &node)
        }
        if let refusal = writeRefusal(session, on: version, node) {
            throw .refusal(.readOnly, operation, refusal.cause, hint: refusal.hint)
        }
        if let held = volumes.leases[session.id], node.now < held.expiry { return }
        if node.settings.mutant == .syncWithoutLease { return }
        guard node.now < progress.session.beginLeaderQuery(now: node.now) + confirmationWait else {
            throw .refusal(
                .unavailable, operation, "the exclusive writer's lease cannot be renewed without a majority of the volume's replicas",
                hint: "see `atoll status`")
        }
        try node.requests.wait(for: .writer(session.group))
    }

    /// Runs every second, and for one `group` after it has applied entries.
    static func followWriters(of group: GroupID? = nil, _ volumes: inout VolumeSessions, _ node: inout NodeServices) {
        guard !volumes.leases.isEmpty || !volumes.takeovers.isEmpty else { return }
        for id in volumes.leases.keys(where: { group == nil || $0.group == group }) { advanceLease(of: id, &volumes, &node) }
        for (watched, watch) in volumes.takeovers where group == nil || watched == group {
            node.requests.signal(.writer(watched), now: node.now)
            if writers(of: watched, node)?.current?.claim != watch.claim { _ = volumes.takeovers.remove(watched) }
        }
    }

    static func writers(of group: GroupID, _ node: NodeServices) -> WriterTable? {
        node.groups.with(group) { $0.machine.files?.namespace.writers } ?? nil
    }

    /// Begins whatever the log's state asks of the session, and wakes its syncs.
    static func advanceLease(of id: SessionID, _ volumes: inout VolumeSessions, _ node: inout NodeServices) {
        guard let held = volumes.leases[id] else { return }
        node.requests.signal(.writer(held.group), now: node.now)
        guard !node.isDeleted(id), let table = writers(of: held.group, node), table.current?.claim == held.claim else { return }
        let isHolder = table.lease.holder == held.holder
        if isHolder, table.lease.isRevoked { return advanceHandover(of: id, table.lease, &volumes, &node) }
        let acquires = (table.lease.holder?.generation ?? 0) < held.holder.generation
        guard isHolder || acquires, !held.isRenewing, held.nextRenewal <= node.now else { return }
        let later = node.now + renewalInterval
        _ = volumes.leases.update(id) { ($0.isRenewing, $0.nextRenewal) = (true, later) }
        volumes.start(.renewLease(id, acquires: acquires), within: WriterLease.duration / 2, &node)
    }

    static func renewLease(
        of id: SessionID, acquires: Bool, _ volumes: inout VolumeSessions, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard let held = volumes.leases[id] else { return }
        if acquires {
            let command = leaseCommand(.acquire(held.holder), held, node)
            try node.proposeUnstamped(command, to: held.group, &progress)
        }
        let began = progress.session.beginLeaderQuery(now: node.now)
        try NamespaceProposer.followLeader(held.group, &node, &progress)
        guard writers(of: held.group, node)?.isLeased(to: held.holder, claim: held.claim) == true, held.handover == nil else { return }
        _ = volumes.leases.update(id) { $0.expiry = began + WriterLease.duration }
    }

    static func finishRenewal(of id: SessionID, failed: Bool, _ volumes: inout VolumeSessions, _ node: inout NodeServices) {
        guard let group = volumes.leases[id]?.group else { return }
        _ = volumes.leases.update(id) { held in
            held.isRenewing = false
            if failed { held.nextRenewal = .zero }
        }
        node.requests.signal(.writer(group), now: node.now)
    }

    /// Call when a session ends. If it leaves nothing unpublished, a later takeover need not wait for it.
    static func endLease(of client: VolumeClient, _ volumes: inout VolumeSessions, _ node: inout NodeServices) {
        guard let held = volumes.leases.remove(client.id) else { return }
        node.requests.signal(.writer(held.group), now: node.now)
        guard client.volume.changes == 0, client.volume.pending == nil, writers(of: held.group, node)?.current?.claim == held.claim,
            !isSetAside(client.volume.version, in: held.group, node)
        else { return }
        report(.committed, held, &node)
    }

    static func report(_ state: WriterLease.Handover, _ held: HeldLease, _ node: inout NodeServices) {
        let command = leaseCommand(.report(held.holder, state), held, node)
        node.proposeInBackground(command, to: held.group, onlyAsLeader: false, within: WriterLease.takeoverWait)
    }

    static func isSetAside(_ version: VersionID, in group: GroupID, _ node: NodeServices) -> Bool {
        node.groups.with(group) { $0.machine.files?.namespace.history.isSetAside(version) == true } == true
    }

    private static func leaseCommand(_ change: LeaseChange, _ held: HeldLease, _ node: NodeServices) -> FilesCommand.Body {
        .namespace(NamespaceCommand(.changeWriter(.lease(claim: held.claim, change)), context: CommandContext(time: node.wallTime)))
    }
}
