import Catalog
import Consensus
import FileAPI
import Membership
import Namespace
import Placement
import Primitives

/// Enforces a volume's durability rule and a commit's `wait` option. Before the proposal it refuses a commit that could not meet them. After
/// it, it waits until the regions have the version and its chunks.
enum CommitDurability {
    static func requireRegions(_ wait: CommitWait, _ session: SessionContext, _ node: NodeServices) throws(Interrupt) {
        guard case .regions(let named) = wait, let record = node.catalogRecord(session.filesystem) else { return }
        for region in named where !record.storingRegions.contains(region) {
            throw .failure(
                FileFailure(
                    .notFound, operation: "commit", object: node.label(session.filesystem),
                    cause: record.plan.regions.contains(region)
                        ? "\(region) gets content only on demand" : "it has no replica in \(region)",
                    hint: "nothing was published; its regions are \(record.storingRegions.map(\.name).joined(separator: ", "))"))
        }
    }

    /// The nodes of replicated regions that have no replica, because none of them was up when the plan was made.
    static func unplannedNodes(of record: FilesystemRecord, _ node: NodeServices) -> [NodeRecord] {
        let planned = record.plan.regions
        return node.catalog.nodes.values.filter {
            $0.state == .active && record.policy.scope.stores($0.region) && !planned.contains($0.region)
        }
    }

    private static func replicatedRegions(of record: FilesystemRecord, _ node: NodeServices) -> [RegionID] {
        record.storingRegions + Set(unplannedNodes(of: record, node).map(\.region)).sorted()
    }

    /// Gives the catalog ten seconds to place a replica in a region that has just joined or returned, if the commit must reach it.
    static func awaitPlan(_ wait: CommitWait, _ session: SessionContext, _ node: inout NodeServices, _ progress: inout RequestProgress)
        throws(Interrupt)
    {
        guard let record = node.catalogRecord(session.filesystem), wait == .all || record.policy.durability == .all,
            unplannedNodes(of: record, node).contains(where: { node.swim.isPresent($0.id) })
        else { return }
        for round in 0..<40 { try node.backOff(Step(.wait, round, in: .region), for: .milliseconds(250), &progress) }
    }

    /// A region that is down and has no replica has missed everything since the volume was created.
    private static func requireBoundedLag(ofUnplannedRegionsOf record: FilesystemRecord, _ node: NodeServices) throws(Interrupt) {
        let (nodes, age) = (unplannedNodes(of: record, node), Duration.nanoseconds(node.wallTime.nanoseconds - record.created.nanoseconds))
        guard let away = nodes.first(where: { peer in !nodes.contains { $0.region == peer.region && node.swim.isPresent($0.id) } }),
            let state = node.groups[record.group]?.machine.files?.namespace, state.version > VersionID(0),
            !record.policy.durability.allows(lag: age, bytes: state.statistics.bytes)
        else { return }
        throw .failure(
            FileFailure(
                .unavailable, operation: "commit", object: node.label(record.id),
                cause: "\(away.region) has no replica yet, and lags by more than the volume allows (\(record.policy.durability))",
                hint: "nothing was published; commit again when the region is back; see `atoll status`"))
    }

    /// Under durability `all`, refuses a commit while a region is down: it would be published, and then wait for that region.
    static func requireAllRegions(_ session: SessionContext, _ node: NodeServices) throws(Interrupt) {
        guard let record = node.catalogRecord(session.filesystem), record.policy.durability == .all else { return }
        // A suspected node may still answer.
        let away = replicatedRegions(of: record, node).filter { region in
            !record.plan.replicas.contains { $0.region == region && node.swim.isPresent($0.node) }
        }.map(\.name)
        guard away.isEmpty else {
            throw .failure(
                FileFailure(
                    .unavailable, operation: "commit", object: node.label(session.filesystem),
                    cause: "durability all requires every region, and no replica is reachable in \(away.joined(separator: ", "))",
                    hint: "nothing was published; commit again when the region is back; see `atoll volume status`"))
        }
    }

    /// What to do about a commit for which too few regions hold the data.
    static func placementAdvice(_ session: SessionContext, _ node: NodeServices) -> String {
        guard let scope = node.catalogRecord(session.filesystem)?.policy.scope, !node.regionTable().regions.contains(where: scope.stores)
        else {
            return "commit again when more regions are up"
        }
        return "none of its replicated regions has a node, so choose another with `atoll volume regions --replicate-to`"
    }

    /// The regions to query, and the test of whether a set of regions is enough.
    private static func goal(_ wait: CommitWait, _ record: FilesystemRecord, _ node: NodeServices) -> (
        asked: [RegionID], isReached: ([RegionID]) -> Bool
    )? {
        let wanted: [RegionID]
        switch wait {
        case .policy: return nil
        case .local: wanted = [node.settings.region].filter(record.policy.scope.stores)
        case .majority:
            let rule = CommitRule(durability: .majority, plan: record.plan)
            return (record.storingRegions, { rule.isSatisfied(regionsHolding: $0) })
        case .all: wanted = replicatedRegions(of: record, node)
        case .regions(let named): wanted = named
        }
        return (wanted, { held in wanted.allSatisfy { held.contains($0) } })
    }

    /// Waits until one replica in each requested region, and this node, has applied and synced the commit, and until this node's pushes
    /// have delivered its chunks there.
    static func waitForRegions(
        _ wait: CommitWait, _ session: SessionContext, _ placed: [UInt64], _ index: UInt64, _ node: inout NodeServices,
        _ mover: inout ContentMover, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard let record = node.catalogRecord(session.filesystem),
            let (asked, isReached) = goal(record.policy.durability == .all ? .all : wait, record, node)
        else { return }
        var applied: [RegionID] = []
        var isWaiting = false
        for region in record.plan.regions where asked.contains(region) || region == node.settings.region {
            guard let replica = region == node.settings.region ? node.settings.id : nearestReplica(record, in: region, node) else {
                continue
            }
            do throws(Interrupt) {
                // All regions are queried concurrently.
                let place = progress.commit.beginConfirmation(by: region)
                _ = try node.callPeer(replica, session.group, .awaitApplied(index: index), at: place, &progress)
                applied.append(region)
            } catch {
                if case .waiting = error { isWaiting = true } else if wait != .majority { throw error }
            }
        }
        guard isReached(applied) else {
            if isWaiting { throw .waiting }
            throw .failure(.notEverywhere(session.filesystem))
        }
        let have = applied
        func isComplete(_ entry: Placement) -> Bool { isReached(entry.completeRegions(of: have)) }
        try mover.waitForPlacement(placed, &node, &progress, until: isComplete)
        for id in placed where mover.placement(id).map({ !isComplete($0) }) ?? false {
            if isWaiting { throw .waiting }
            throw .failure(.notEverywhere(session.filesystem))
        }
        // The queries were concurrent, so they count as one round trip.
        let far = UInt32(applied.count { $0 != node.settings.region })
        if far > 1, progress.chargeOnce(.parallelRegions) { progress.cost.wideAreaRoundTrips -= far - 1 }
    }

    /// For a commit without changes: waits until the requested regions report the newest version as complete.
    static func awaitComplete(
        _ version: VersionID, _ wait: CommitWait, _ session: SessionContext, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard let record = node.catalogRecord(session.filesystem), let (_, isReached) = goal(wait, record, node) else { return }
        var round = 0
        while !isReached(regionsComplete(version, session.group, node)) {
            // Skips the pauses that have ended; each run begins one more.
            while progress.hasEnded(Step(.wait, round)) { round += 1 }
            try node.backOff(Step(.wait, round), for: .milliseconds(200), &progress)
        }
    }

    /// The regions that have this version and its content, by their last reports and this node's own state.
    static func regionsComplete(_ version: VersionID, _ group: GroupID, _ node: NodeServices) -> [RegionID] {
        let filling = fillingRegions(of: group, before: version, node)
        return ReplicationLag.lag(of: group, node).filter { $0.version >= version }.map(\.region).filter {
            node.scope(of: group).stores($0) && !filling.contains($0)
        }
    }

    /// The regions that may still be receiving the content of versions before `version`. The replicas of a first plan have missed none.
    /// The catalog does not say which regions a change adds, so all but the home count.
    private static func fillingRegions(of group: GroupID, before version: VersionID, _ node: NodeServices) -> [RegionID] {
        guard let record = node.catalog.filesystem(of: group), !record.isSettled, record.planRevision > 1 || record.policy.scope.isChanging
        else { return [] }
        return record.storingRegions.filter { region in
            let replicas = record.plan.replicas.filter { $0.region == region }
            let hasEarlier = replicas.contains {
                ReplicationLag.reportedProgress(of: $0.node, group, node).complete.rawValue + 1 >= version.rawValue
            }
            return !hasEarlier || record.policy.scope.isChanging && region != record.plan.home
        }
    }

    /// A commit's own chunks do not make its version complete in a region that has just been added.
    static func awaitFills(
        _ wait: CommitWait, before version: VersionID, _ session: SessionContext, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard let record = node.catalogRecord(session.filesystem), let (_, isReached) = goal(wait, record, node) else { return }
        let filling = fillingRegions(of: session.group, before: version, node)
        guard !filling.isEmpty, !isReached(record.storingRegions.filter { !filling.contains($0) }) else { return }
        var round = 0
        while progress.hasEnded(Step(.wait, round, in: .group)) { round += 1 }
        try node.backOff(Step(.wait, round, in: .group), for: .milliseconds(250), &progress)
    }

    /// Refuses a commit while a region lags by more than the volume allows.
    static func requireBoundedLag(_ session: SessionContext, _ node: NodeServices) throws(Interrupt) {
        guard let record = node.catalogRecord(session.filesystem), record.policy.durability.isBounded else { return }
        let (durability, scope) = (record.policy.durability, record.policy.scope)
        try requireBoundedLag(ofUnplannedRegionsOf: record, node)
        for region in ReplicationLag.lag(of: session.group, node)
        where scope.stores(region.region) && !durability.allows(lag: region.time, bytes: region.bytes) {
            throw .failure(
                FileFailure(
                    .unavailable, operation: "commit", object: session.filesystem.description,
                    cause: "\(region.region) lags by \(region.words), more than the volume allows (\(durability))",
                    hint: "nothing was published; commit again when the region has caught up; see `atoll volume status`"))
        }
    }

    private static func nearestReplica(_ record: FilesystemRecord, in region: RegionID, _ node: NodeServices) -> NodeID? {
        let nodes = record.plan.replicas.filter { $0.region == region }.map(\.node)
        return nodes.first(where: node.isResponsive) ?? nodes.first
    }

    /// Regions that are known to hold the commit and its chunks now.
    static func completeRegions(
        _ version: VersionID, _ session: SessionContext, _ placed: [UInt64], _ index: UInt64, _ progress: RequestProgress,
        _ node: NodeServices, _ mover: ContentMover
    ) -> [RegionID] {
        guard let record = node.catalogRecord(session.filesystem) else { return [node.settings.region] }
        let matched = node.groups.raft.status(session.group)?.peers ?? []
        let filling = fillingRegions(of: session.group, before: version, node)
        var out: [RegionID] = []
        for region in record.storingRegions where !filling.contains(region) {
            let hasMetadata =
                region == node.settings.region || node.groups[session.group]?.leader.flatMap { node.region(of: $0) } == region
                || progress.commit.confirmation(by: region).map(progress.hasSucceeded) == true
                || matched.contains { node.region(of: $0.id) == region && $0.match >= index }
            let hasChunks = placed.allSatisfy { id in mover.placement(id).map { $0.completeRegions(of: [region]) == [region] } ?? true }
            if hasMetadata && hasChunks { out.append(region) }
        }
        return out
    }

    /// Counts a wide-area round trip if the leader's region has no majority of the voters.
    static func countMajority(_ group: GroupID, _ node: inout NodeServices, _ progress: inout RequestProgress) {
        guard progress.chargeOnce(.majority), let hosted = node.groups[group], let leader = hosted.leader else { return }
        let voters = hosted.configuration.voters
        let atHome = voters.filter { node.region(of: $0) == node.region(of: leader) }.count
        if atHome <= voters.count / 2 { progress.cost.wideAreaRoundTrips += 1 }
    }
}

extension FileFailure {
    static func notEverywhere(_ volume: FilesystemID) -> FileFailure {
        FileFailure(
            .unavailable, operation: "commit", object: volume.description,
            cause: "it is published, but not every requested region has its data yet",
            hint: "see `atoll volume status`; replication continues")
    }
}
