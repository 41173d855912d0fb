import Catalog
import Consensus
import FileAPI
import Membership
import Primitives

/// Decides whether this node's replica of a volume is current enough for a new session, and catches it up if a leader can be reached.
///
/// A replica that has missed commits cannot catch up while its region is cut off. Its neighbours in the region may have served those
/// versions, so it leaves new readers to them.
enum ReplicaFreshness {
    /// How long after its start a node waits for its neighbours' first reports.
    private static var reportTimeout: Duration { .seconds(3) }

    private static func neighbours(in group: GroupID, _ node: NodeServices) -> [NodeID] {
        node.withRecord(of: group) {
            $0.plan.replicas.filter { $0.region == node.settings.region && $0.node != node.settings.id }.map(\.node)
        } ?? []
    }

    /// The live replicas of this region that have applied a newer version than this one. While there is one, a session that no leader
    /// confirms and that names no version is refused. A node that returns gets reports from its whole region, even for replicas that were
    /// replaced meanwhile.
    static func neighbours(aheadIn group: GroupID, _ node: NodeServices) -> [NodeID] {
        neighbours(in: group, node).filter { peer in
            node.swim.member(peer)?.status == .alive
                && node.groups.with(group) { $0.lag.reports[peer]?.applied ?? VersionID(0) > $0.version ?? VersionID(0) } == true
        }
    }

    /// The nodes to which the HTTP API and the S3 gateway forward a volume's requests. A node whose disk is stalled, or whose replica has
    /// halted, leaves them to any working replica. A slow one leaves them only to its own region: its reads may be faster than remote ones.
    static func substitutes(for volume: FilesystemID, _ node: NodeServices) -> [NodeID] {
        if node.isDiskStalled || node.group(of: volume).flatMap(node.halt) != nil {
            return node.catalogRecord(volume)?.plan.replicas.map(\.node).filter { $0 != node.settings.id && node.isResponsive($0) } ?? []
        }
        let ahead = betterNeighbours(for: volume, node)
        // Without a leader, the neighbours may be behind this replica.
        guard node.isSlow(node.settings.id), let group = node.group(of: volume), node.groups.raft.leader(of: group) != nil else {
            return ahead
        }
        return neighbours(in: group, node).filter(node.isBetterOff)
    }

    /// The neighbours that are ahead, if no leader is known.
    private static func betterNeighbours(for volume: FilesystemID, _ node: NodeServices) -> [NodeID] {
        guard let group = node.group(of: volume), node.groups.raft.leader(of: group) == nil else { return [] }
        return neighbours(aheadIn: group, node)
    }

    private static func awaitNeighbours(in group: GroupID, _ node: inout NodeServices, _ progress: inout RequestProgress) throws(Interrupt)
    {
        let (end, timer) = (node.clock.startedAt + reportTimeout, Step(.wait, 1, in: .catchUp))
        guard node.now < end,
            neighbours(in: group, node).contains(where: { peer in node.groups.with(group) { $0.lag.reports[peer] == nil } == true })
        else { return }
        node.requests.startTimer(timer, until: end, &progress)
        if !progress.hasEnded(timer) { throw .waiting }
    }

    /// Precedes the opening of a volume session.
    static func catchUpIfNeeded(
        _ volume: FilesystemID, _ options: SessionOptions, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard let group = node.group(of: volume), node.groups.contains(group) else { return }
        // Readers may have seen everything that was committed before the node restarted.
        if node.groups.raft.contains(group), let restored = node.groups.with(group, { $0.lag.restoredCommit }) {
            try node.waitApplied(group, restored, Step(.applied, 2), &progress)
        }
        // The replica of a new clone looks unfinished until it has caught up.
        let wantsLatest =
            options.catchesUp || node.groups.with(group) { $0.version } == VersionID(0) || !betterNeighbours(for: volume, node).isEmpty
        guard options.version == nil && (wantsLatest || isReplacedReplica(of: group, node)) || isNewReplica(of: group, node) else { return }
        let isConfirmed = try catchUp(group, &node, &progress)
        progress.session.endCatchUp(isConfirmed: isConfirmed)
    }

    /// Whether this replica has yet to apply the entry that added it. Until then it has only the beginning of the volume's history.
    private static func isNewReplica(of group: GroupID, _ node: NodeServices) -> Bool {
        node.groups.with(group) { $0.lag.isReplaying || !$0.lag.joinedAt.contains(node.settings.id) } == true
            && node.withRecord(of: group) { $0.plan.contains(node.settings.id) } == true
    }

    /// Call when the replica has applied something, or has learned of a leader.
    static func endReplayIfCaughtUp(_ group: GroupID, _ node: inout NodeServices) {
        guard node.groups.with(group, { $0.lag.isReplaying }) == true, let commit = node.groups.raft.leaderCommit(of: group) else { return }
        _ = node.groups.update(group) { if $0.applied >= max(commit, 1) { $0.lag.isReplaying = false } }
    }

    /// Whether the plan has dropped this replica, and it may be arbitrarily old: it has heard from no other since the node started, or it
    /// was dropped before it had caught up.
    static func isReplacedReplica(of group: GroupID, _ node: NodeServices) -> Bool {
        node.isLeaving(group)
            && node.groups.with(group) { $0.lag.reports.isEmpty || $0.lag.isReplaying || !$0.lag.hasListed(node.settings.id) } == true
    }

    /// Whether a session can begin without a leader: the replica is not new, has replayed its log, and does not look empty only because
    /// it lags.
    static func servesWithoutLeader(_ group: GroupID, _ node: NodeServices) -> Bool {
        let seemsEmpty = node.groups.with(group) { hosted in
            hosted.version == VersionID(0)
                && (hosted.applied < max(1, node.groups.raft.lastIndex(of: group) ?? 0)
                    || hosted.lag.reports.values.contains { $0.applied > VersionID(0) })
        }
        let hasReplayed = node.groups.with(group) { $0.applied >= $0.lag.restoredCommit } == true
        return seemsEmpty == false && hasReplayed && !isNewReplica(of: group, node) || node.settings.mutant == .newReplicaServed
    }

    /// The version that a session would begin with if no leader answered; nil if it would be refused.
    static func versionWithoutLeader(of volume: FilesystemID, _ node: NodeServices) -> VersionID? {
        guard let record = node.catalogRecord(volume), record.isActive, record.policy.scope.admits(node.settings.region),
            servesWithoutLeader(record.group, node), neighbours(aheadIn: record.group, node).isEmpty,
            !isReplacedReplica(of: record.group, node),
            let version = ReplicationLag.readableVersion(of: record.group, node)
        else { return nil }
        return record.options.origin == nil || version > VersionID(0) ? version : nil
    }

    /// Catches up with the leader, so that a new session sees the latest version. Returns false if no leader answers within five seconds.
    /// The session then begins with the version that is complete in this region, so that a partitioned region stays readable.
    private static func catchUp(_ group: GroupID, _ node: inout NodeServices, _ progress: inout RequestProgress) throws(Interrupt) -> Bool {
        if isCutOff(from: group, node) {
            try awaitNeighbours(in: group, &node, &progress)
            return false
        }
        let limit = Step(.wait, in: .catchUp)
        node.requests.startTimer(limit, until: node.now + .seconds(5), &progress)
        do throws(Interrupt) {
            let index = try node.readIndexWithRetry(group, &progress)
            try node.waitApplied(group, index, Step(.applied, 1), &progress)
            return true
        } catch {
            // A replica that is applying a large commit is busy, not cut off.
            if case .waiting = error, !progress.hasEnded(limit) || node.groups.applying.contains(group) { throw .waiting }
            return false
        }
    }

    /// Whether the group can commit without this replica hearing of it. A quiesced member keeps its leader through a partition, so
    /// gossip decides for it. A mere suspicion is not enough there: a healthy node can be suspected for a moment.
    static func mayMissCommits(of group: GroupID, _ node: NodeServices) -> Bool {
        guard node.groups.raft.leader(of: group) != nil else { return isCutOff(from: group, node) }
        guard node.groups.raft.isQuiesced(group), let voters = node.withRecord(of: group, { $0.plan.voters }) else { return false }
        let reachable = voters.count { voter in
            let status = node.swim.member(voter.node)?.status
            return voter.node == node.settings.id || status == .alive || status == .suspect
        }
        return reachable <= voters.count / 2
    }

    /// Whether no leader is known, and too few voters are alive to elect one. Waiting is then pointless.
    private static func isCutOff(from group: GroupID, _ node: NodeServices) -> Bool {
        guard let status = node.groups.raft.status(group), status.leader == nil,
            let voters = node.catalog.filesystem(of: group)?.plan.voters
        else {
            return false
        }
        let alive = voters.count { $0.node == node.settings.id || node.swim.member($0.node)?.status == .alive }
        return alive <= voters.count / 2
    }
}
