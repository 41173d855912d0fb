import Catalog
import FileAPI
import FileServer
import Namespace
import Primitives

/// The leader's side of network file systems. It executes compounds in order: each read is linearizable through Raft's read index, and
/// each change is one log entry.
///
/// Locks, delegations and NFS clients are in the replicated state (`FilesMachine`). This type holds only what a new leader can do without:
/// clients resend the writes of a lost stage, every lease starts again in full, and the next conflict recalls a delegation again.
struct FileLeader {
    var stages = ServerStages()
    var leases = SessionLeases()
    var openFiles = OpenFileLeases()
    var recalls = DelegationRecalls()

    func checkInvariants(_ node: NodeServices) {
        // A stage that outlived the leadership would count its writes toward a commit of a later term.
        for group in stages.groups {
            precondition(node.groups.with(group) { $0.isLeader } != false, "a follower has a stage of \(group)")
        }
    }

    private mutating func expireLeases(_ node: inout NodeServices) {
        for key in leases.expire(term: node.settings.sessionLease, now: node.now) {
            guard node.groups.leads(key.group) else { continue }
            node.proposeInBackground(.endSession(key.node, key.session), to: key.group, onlyAsLeader: true, within: .seconds(30))
        }
    }

    /// A proposal to end a session can be lost, as during a transfer of leadership that is then aborted. A holder without a lease
    /// therefore gets a new one, whose expiry repeats the proposal.
    private mutating func leaseRemainingHolders(_ node: NodeServices) {
        for group in node.groups.keys(where: { $0.isLeader && $0.filesystem?.kind == .nfs }) {
            guard let files = node.groups.files(of: group) else { continue }
            for holder in files.locks.holders {
                leases.grant(ServerSessionKey(group: group, node: holder.node, session: holder.session), now: node.now)
            }
            for client in files.nfsClients.entries {
                leases.grant(ServerSessionKey(group: group, node: client.node, session: client.session), now: node.now)
            }
        }
    }

    /// A new leader gives every lock holder a full lease. This is the grace period of RFC 8881 §8.4.2 without the wait, because the locks
    /// are in the replicated state.
    mutating func renewAllLeases(of id: GroupID, _ node: NodeServices) {
        if let locks = node.groups.with(id, { $0.machine.files?.locks }) ?? nil {
            for holder in locks.holders {
                leases.renew(ServerSessionKey(group: id, node: holder.node, session: holder.session), now: node.now)
            }
        }
        leaseClients(of: id, node)
    }

    mutating func lostLeadership(_ group: GroupID, _ node: inout NodeServices) {
        leases.forgetRevocations(of: group)
        recalls.drop(group, &node.requests)
        stages.drop(group, into: &node.effects)
    }

    mutating func entriesApplied(in group: GroupID, _ node: inout NodeServices) { recalls.wakeWaiters(of: group, &node.requests) }

    mutating func renewSessions(_ renewed: [SessionLease], of peer: NodeID, _ node: NodeServices) {
        for lease in renewed {
            for session in lease.sessions {
                leases.renew(ServerSessionKey(group: lease.group, node: peer, session: session), now: node.now)
            }
        }
    }

    /// Runs every second.
    mutating func tick(_ node: inout NodeServices) {
        if node.now.nanoseconds / 1_000_000_000 % 5 == 0 { leaseRemainingHolders(node) }
        takeScheduledSnapshots(&node)
        tickSnapshots(&node)
        expireLeases(&node)
        stages.expire(now: node.now, into: &node.effects)
        if node.now.nanoseconds / 1_000_000_000 % 5 == 0 { openFiles.expire(now: node.now) }
        recalls.tick(now: node.now, &node.requests)
        endHolds(&node)
    }

    /// Runs every second.
    func takeScheduledSnapshots(_ node: inout NodeServices) {
        guard node.now.nanoseconds / 1_000_000_000 % 5 == 0 else { return }
        let time = node.wallTime
        for group in node.groups.keys(where: { $0.isLeader && $0.filesystem?.kind == .nfs }) {
            guard let plan = node.withRecord(of: group, { $0.isActive ? $0.options.snapshots : nil }) ?? nil,
                node.groups.with(group, { $0.machine.files?.namespace.isSnapshotDue(plan, at: time) }) == true,
                node.catalog.filesystem(of: group).map(node.isUnfinishedClone) == false
            else { continue }
            let command = NamespaceCommand(.changeSnapshots(.scheduled(plan)), context: CommandContext(time: time))
            node.propose(group, FilesCommand(stamp: nil, at: time, body: .namespace(command)).xdrBytes, answering: .nobody)
        }
    }
}
