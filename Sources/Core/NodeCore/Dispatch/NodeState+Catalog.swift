import Catalog
import Consensus
import FileAPI
import Primitives

// Begins changes of the catalog, and keeps this node's replicas and sessions in line with the applied catalog.
extension NodeState {
    mutating func beginCatalogCheck() {
        if node.groups.catalogChecks.begin() { begin(.background(.checkCatalog), deadline: node.now + .seconds(10)) }
    }

    mutating func endCatalogCheck(hasSucceeded: Bool) {
        node.groups.catalogChecks.end(hasSucceeded: hasSucceeded)
        if hasSucceeded { continueDepartures() }
    }

    /// Runs every second, and after each check of the catalog.
    mutating func continueDepartures() {
        guard !node.groups.departing.isEmpty, node.halt(of: .catalog) == nil else { return }
        for group in node.groups.departing.groups { if let record = node.catalog.filesystem(of: group) { follow(record) } }
    }

    mutating func endSuccessorQuery(of group: GroupID, heldThrough index: UInt64?) {
        node.groups.departing.endQuery(group, heldThrough: index)
        if index != nil, node.halt(of: .catalog) == nil, let record = node.catalog.filesystem(of: group) { follow(record) }
    }

    /// Removes the replicas of deleted file systems. A group that the catalog does not list was purged if its id has been allocated,
    /// because ids are never reused.
    private mutating func removeDeletedGroups(among ids: [GroupID], _ state: CatalogState) {
        for id in ids where id != .catalog && (node.groups.contains(id) || node.groups.tombstones.contains(id)) {
            if state.with(id, { !$0.isStored }) ?? (id.rawValue < state.nextGroup) { removeDestroyedGroup(id) }
        }
    }

    mutating func beginCatalogChange(_ request: RequestID, _ asked: CatalogCommand, deadline: Instant) {
        let operation = asked.action.operation
        let removesNode = if case .removeNode = asked.action { true } else { false }
        let refusal =
            node.tooManyProposals(.catalog, operation, "catalog") ?? (removesNode ? nil : node.refusalBelowFloor(operation))
            ?? node.halt(of: .catalog)?.failure(operation: operation, object: "catalog", node: node.settings.id)
        if let refusal { return node.emit(.reply(request, .failed(refusal))) }
        var command = asked
        command.at = node.wallTime
        if case .trashFilesystem(let id, _) = asked.action {
            let seconds = node.settings.upkeep.trashSeconds
            command.action = seconds > 0 ? .trashFilesystem(id, seconds: seconds) : .deleteFilesystem(.id(id), allowMissing: false)
        }
        // A heartbeat is idempotent. With a stamp it would fail whenever a wall-clock step expires this node's client session.
        if case .heartbeatApp = command.action { command.stamp = nil } else { command.stamp = node.makeStamp(.catalog) }
        begin(.catalog(request, command.xdrBytes, operation: command.action.operation), deadline: deadline)
    }

    /// Brings this node's groups in line with the applied catalog: those that commands have touched since the last call, or all of them if
    /// the individual changes are unknown.
    mutating func catalogApplied(whole isWhole: Bool = false) {
        guard node.knowsCluster, !node.isRebuildingCatalog,
            let touches = node.groups.update(.catalog, { $0.machine.catalog.takeTouches() })
        else { return }
        var isWhole = isWhole || touches.isOverfull
        let state = node.catalog
        if isWhole || touches.hasNodes {
            let (wasUnbound, wasBelowFloor) = (node.isUnbound, node.isBelowFloor)
            node.copyNodes(of: state)
            if wasUnbound && !node.isUnbound || wasBelowFloor && !node.isBelowFloor { isWhole = true }
            admission.bindDirectory(&node)
            if node.isBelowFloor { return }
            maintenance.keepLastCopies(&node)
        }
        if node.isBelowFloor { return }
        if isWhole || touches.hasNodes || !touches.groups.isEmpty { mover.wakeOutdatedPlacements(&node) }
        if isWhole {
            for (_, record) in state.filesystems { follow(record) }
            // A group that the catalog does not know yet is kept: after a restart the tail of the catalog's log is applied only once a
            // leader is known. A group is removed only when the catalog shows that it is deleted.
            removeDeletedGroups(among: node.groups.keys + node.groups.tombstones.keys, state)
            node.sessions.followDeletions(in: state)
        } else if !touches.groups.isEmpty {
            let touched = Set(touches.groups).sorted()
            // In the order of a full pass, so that the result does not depend on which path was taken.
            let records = touched.compactMap { state.filesystem(of: $0) }.sorted { $0.id < $1.id }
            for record in records { follow(record) }
            let hasDeleted = records.count < touched.count || !records.allSatisfy(\.isActive)
            if hasDeleted { removeDeletedGroups(among: touched, state) }
            if hasDeleted || !node.sessions.keys(where: { $0.isSuspended }).isEmpty { node.sessions.followDeletions(in: state) }
            expiry.collectIfLow(after: records, &node)
        }
    }

    /// Follows the catalog for groups whose state the host has loaded after the start.
    mutating func startLoadedGroups(_ restored: Restored) {
        node.groups.restore(restored)
        let ids = restored.groups.map { $0.0 }
        if node.knowsCluster, !node.isBelowFloor, !node.isRebuildingCatalog, node.halt(of: .catalog)?.hasDiverged != true {
            for id in ids { if let record = node.catalog.filesystem(of: id) { follow(record) } }
            removeDeletedGroups(among: ids, node.catalog)
        }
        for id in ids { node.requests.signal(.progress(id), now: node.now) }
    }

    /// For a node without a replica: whether it is one of the group's first voters, and was down until the plan had changed. Only such a
    /// node can be a voter without ever having stored an entry. Tombstones distinguish it from a node that has deleted its replica.
    private func hasMissedFounding(_ record: FilesystemRecord) -> Bool {
        record.settledPlan <= 1 && record.foundingPlan.isVoter(node.settings.id) && !node.groups.tombstones.contains(record.group)
    }

    /// Starts, removes or updates this node's replica of one file system.
    mutating func follow(_ record: FilesystemRecord) {
        guard !node.groups.isLoading(record.group) else { return mover.followScope(record, &node) }
        // A halted replica has left Raft, and must not be started again.
        let running = node.groups.raft.contains(record.group) || node.halt(of: record.group) != nil
        let planned = record.isStored && record.plan.contains(node.settings.id)
        // A replica that the plan has dropped stays until the group has settled: its vote and its chunks may be needed until then.
        let leaving =
            record.isStored && !record.isSettled && (running || node.groups.hasRestored(record.group) || hasMissedFounding(record))
        // A diverged replica starts only to halt again, which reports it and keeps it from being deleted.
        let isWanted = planned || leaving || record.isStored && node.groups.hasRestoredDiverged(record.group)
        if isWanted, !running, !node.isUnbound || node.groups.hasRestored(record.group) { startGroup(record) }
        // A replica that was restored from disk and never started is removed too; nothing else would remove it.
        if planned || leaving {
            node.groups.departing.end(record.group)
        } else if !record.isStored {
            removeDestroyedGroup(record.group)
        } else if node.groups.contains(record.group), node.depart(record.group) {
            removeMovedGroup(record.group)
        }
        mover.followScope(record, &node)
        // Sessions would keep the chunks of a volume that has left this region.
        if !record.policy.scope.stored.isEmpty, !record.policy.scope.admits(node.settings.region), !node.groups.contains(record.group) {
            for id in node.sessions.keys(where: { $0.group == record.group }) { closeSession(id) }
        }
        if running { followPlan(record) }
    }
}
