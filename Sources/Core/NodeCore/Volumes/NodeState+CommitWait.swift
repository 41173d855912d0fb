import Catalog
import FileAPI
import Membership
import Namespace
import Placement
import Primitives

// Waiting, after a commit is published, until the regions that its client named have it.

extension NodeState {
    func requireRegions(_ wait: CommitWait, _ session: SessionContext) throws(Interrupt) {
        guard case .regions(let named) = wait, let record = catalogRecord(session.filesystem) else { return }
        for region in named where !record.storingRegions.contains(region) {
            throw .failure(
                FileFailure(
                    .notFound, operation: "commit", object: label(session.filesystem),
                    cause: record.plan.regions.contains(region)
                        ? "\(region) gets content only on demand" : "it has no replica in \(region)",
                    hint: "nothing was published; its regions are \(record.storingRegions.map(\.name).joined(separator: ", "))"))
        }
    }

    /// The nodes of replicated regions that have no replica, because none of them was up when the plan was made.
    func unplannedNodes(of record: FilesystemRecord) -> [NodeRecord] {
        let planned = record.plan.regions
        return catalog.nodes.values.filter { $0.state == .active && record.policy.scope.stores($0.region) && !planned.contains($0.region) }
    }

    private func replicatedRegions(of record: FilesystemRecord) -> [RegionID] {
        record.storingRegions + Set(unplannedNodes(of: record).map(\.region)).sorted()
    }

    /// Gives the catalog ten seconds to place a replica in a region that has just joined or returned, if the commit must reach it.
    mutating func awaitPlan(_ wait: CommitWait, _ session: SessionContext, _ progress: inout RequestProgress) throws(Interrupt) {
        guard let record = catalogRecord(session.filesystem), wait == .all || record.policy.durability == .all,
            unplannedNodes(of: record).contains(where: { swim.isPresent($0.id) })
        else { return }
        for round in 0..<40 { try backOff(Step(.wait, round, in: .region), for: .milliseconds(250), &progress) }
    }

    /// A region that is down and has no replica has missed everything since the volume was created.
    func requireBoundedLag(ofUnplannedRegionsOf record: FilesystemRecord) throws(Interrupt) {
        let (nodes, age) = (unplannedNodes(of: record), Duration.nanoseconds(civil.nanoseconds - record.created.nanoseconds))
        guard let away = nodes.first(where: { node in !nodes.contains { $0.region == node.region && swim.isPresent($0.id) } }),
            let state = groups[record.group]?.machine.files?.namespace, state.version > VersionID(0),
            !record.policy.durability.allows(lag: age, bytes: state.statistics.bytes)
        else { return }
        throw .failure(
            FileFailure(
                .unavailable, operation: "commit", object: label(record.id),
                cause: "\(away.region) has no replica yet, and lags by more than the volume allows (\(record.policy.durability))",
                hint: "nothing was published; commit again when the region is back; see `atoll status`"))
    }

    /// Refuses a commit that every region must hold while one of them is not there: it would be published and
    /// then wait for that region.
    func requireAllRegions(_ session: SessionContext) throws(Interrupt) {
        guard let record = catalogRecord(session.filesystem), record.policy.durability == .all else { return }
        // One that is only suspected may answer yet.
        let away = replicatedRegions(of: record).filter { region in
            !record.plan.replicas.contains { $0.region == region && swim.isPresent($0.node) }
        }.map(\.name)
        guard away.isEmpty else {
            throw .failure(
                FileFailure(
                    .unavailable, operation: "commit", object: label(session.filesystem),
                    cause:
                        "durability all requires every region, and no replica is reachable in \(away.joined(separator: ", "))",
                    hint: "nothing was published; commit again when the region is back; see `atoll volume status`"))
        }
    }

    /// What to do about a commit for which too few regions hold the data.
    func placementAdvice(_ session: SessionContext) -> String {
        guard let scope = catalogRecord(session.filesystem)?.policy.scope, !regionTable().regions.contains(where: scope.stores) else {
            return "commit again when more regions are up"
        }
        return "none of its replicated regions has a node, so choose another with `atoll volume regions --replicate-to`"
    }

    /// Whom to ask, and whether these regions are enough.
    private func goal(_ wait: CommitWait, _ record: FilesystemRecord) -> (asked: [RegionID], isReached: ([RegionID]) -> Bool)? {
        let wanted: [RegionID]
        switch wait {
        case .policy: return nil
        case .local: wanted = [settings.region].filter(record.policy.scope.stores)
        case .majority:
            let rule = CommitRule(durability: .majority, plan: record.plan)
            return (record.storingRegions, { rule.isSatisfied(regionsHolding: $0) })
        case .all: wanted = replicatedRegions(of: record)
        case .regions(let named): wanted = named
        }
        return (wanted, { held in wanted.allSatisfy { held.contains($0) } })
    }

    /// One replica in each region that is asked, and this one, says when it has applied the commit and synced it; the
    /// copies of its chunks are this node's own pushes.
    mutating func waitForRegions(
        _ wait: CommitWait, _ session: SessionContext, _ placed: [UInt64], _ index: UInt64, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard let record = catalogRecord(session.filesystem),
            let (asked, isReached) = goal(record.policy.durability == .all ? .all : wait, record)
        else { return }
        var applied: [RegionID] = []
        var isWaiting = false
        for region in record.plan.regions where asked.contains(region) || region == settings.region {
            guard let replica = region == settings.region ? settings.id : nearestReplica(record, in: region) else { continue }
            do throws(Interrupt) {
                // All are asked at the same time.
                let place = progress.commit.beginConfirmation(by: region)
                _ = try step(place, &progress) { node, token in
                    node.call(session.group, .awaitApplied(index: index), fixed: replica, token: token)
                }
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
        try waitForPlacement(placed, &progress, until: isComplete)
        for id in placed where pusher.placements[id].map({ !isComplete($0) }) ?? false {
            if isWaiting { throw .waiting }
            throw .failure(.notEverywhere(session.filesystem))
        }
        // They were asked side by side: one wait for the farthest.
        let far = UInt32(applied.count { $0 != settings.region })
        if far > 1, progress.chargeOnce(.parallelRegions) { progress.cost.wideAreaRoundTrips -= far - 1 }
    }

    /// Nothing was staged: waits until the regions that the client named have the newest version whole, as they told last.
    mutating func waitForWhole(
        _ version: VersionID, _ wait: CommitWait, _ session: SessionContext, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard let record = catalogRecord(session.filesystem), let (_, isReached) = goal(wait, record) else { return }
        var round = 0
        while !isReached(regionsWhole(version, session.group)) {
            // What has been waited for is over; each run begins one wait more.
            while progress.hasEnded(Step(.wait, round)) { round += 1 }
            try backOff(Step(.wait, round), for: .milliseconds(200), &progress)
        }
    }

    /// Regions that hold this version and its content, as they told last; this one as it is.
    func regionsWhole(_ version: VersionID, _ group: GroupID) -> [RegionID] {
        let filling = fillingRegions(of: group, before: version)
        return lag(of: group).filter { $0.version >= version }.map(\.region).filter { scope(of: group).stores($0) && !filling.contains($0) }
    }

    /// The regions that may still be receiving the content of versions before `version`. The replicas of a first plan have missed none.
    /// The catalog does not say which regions a change adds, so all but the home count.
    func fillingRegions(of group: GroupID, before version: VersionID) -> [RegionID] {
        guard let record = catalog.filesystem(of: group), !record.isSettled, record.planRevision > 1 || record.policy.scope.isChanging
        else { return [] }
        return record.storingRegions.filter { region in
            let replicas = record.plan.replicas.filter { $0.region == region }
            let hasEarlier = replicas.contains { heardProgress(of: $0.node, group).complete.rawValue + 1 >= version.rawValue }
            return !hasEarlier || record.policy.scope.isChanging && region != record.plan.home
        }
    }

    /// A commit's own chunks do not make its version complete in a region that has just been added.
    mutating func awaitFills(_ wait: CommitWait, before version: VersionID, _ session: SessionContext, _ progress: inout RequestProgress)
        throws(Interrupt)
    {
        guard let record = catalogRecord(session.filesystem), let (_, isReached) = goal(wait, record) else { return }
        let filling = fillingRegions(of: session.group, before: version)
        guard !filling.isEmpty, !isReached(record.storingRegions.filter { !filling.contains($0) }) else { return }
        var round = 0
        while progress.hasEnded(Step(.wait, round, in: .group)) { round += 1 }
        try backOff(Step(.wait, round, in: .group), for: .milliseconds(250), &progress)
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
