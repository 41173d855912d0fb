import Catalog
import Membership
import Primitives

// The periodic work of all parts.
extension NodeState {
    mutating func beginRoundIfDue() {
        guard !node.isBelowFloor else { return }
        if let limit = maintenance.beginRoundIfDue(node) { begin(.background(.confirmReplicas), deadline: node.now + limit) }
    }

    /// One turn of each walk over chunks.
    mutating func maintenanceTurn() {
        node.maintenanceTimerFired()
        maintenance.turn(&node)
        mover.continuePinning(&node)
        rebalancer.continueFills(&surveyor, &node)
        surveyor.continueSurveys(&node)
        if maintenance.needsTurn { node.armMaintenanceTimer() }
    }

    /// Runs every second.
    mutating func housekeeping() {
        let seconds = node.now.nanoseconds / 1_000_000_000
        // Medians of many samples move slowly, but Raft's timers need the first ones soon.
        if seconds % 5 == 0 || node.clock.startedAt + .seconds(30) > node.now { shareRoundTrips() }
        if node.settings.mutant != .commitNotSaved { saveCommits() }
        node.queryClocks()
        checkMembership()
        superviseFaults()
        admission.bindDirectory(&node)
        if node.isBelowFloor { return }
        rebalancer.followWriters(&node)
        rebalancer.planMoves(&node)
        // A halted catalog has outdated plans, which must not change any group's membership.
        if node.halt(of: .catalog) == nil {
            rebalancer.undoFailedMoves(&node)
            rebalancer.reconcileGroups(&surveyor, &node)
        }
        checker.tick(&node)
        continueDepartures()
        beginCatalogCheck()
        expireIdleSessions()
        let localLeases = remoteFiles.renewLocks(&node)
        fileLeader.renewSessions(localLeases, of: node.settings.id, node)
        fileLeader.tick(&node)
        mover.forgetPlacements(node) { volumes.placements }
        Expiry.expireUploads(&node)
        ProgressReporter.tick(&node)
        VolumeCommitter.beginBackgroundCommits(&volumes, &node)
        if node.groups.leads(.catalog), node.catalog.hasRunningApps {
            Expiry.expireApps(&node)
            if seconds % 60 == 0 { Expiry.forgetOldTokens(&node) }
        }
        volumes.refreshFileCount(&node)
        if let files = volumes.lastFileCount { spreadVolumes(files: files, seconds: seconds) }
        if mover.arePinsDue(node) { mover.beginPinning(volumes.pinnedTrees(node) + fileLeader.removedFileTrees, &node) }
        Expiry.purgeDeleted(&node)
        expiry.emptyTrashIfDue(filesLeft: volumes.filesBelowLimit(node), &node)
        maintenance.tick(&node)
        surveyor.scheduleSurveys(&node)
        beginRoundIfDue()
        expiry.expireVersions(&node)
        remoteFiles.renewSnapshotLeases(&node)
        volumes.tick(&node)
    }

    /// Runs every second. Announces this node's files, and every ten seconds considers moving a volume away.
    private mutating func spreadVolumes(files: UInt64, seconds: Int64) {
        let load = FileLoad(files: files, limit: node.settings.fileLimit)
        if !node.groups.isLoading, rebalancer.noteLoad(load), let facts = node.swim.member(node.settings.id)?.facts { publish(facts) }
        guard seconds % 10 == 0, let move = VolumeSpreader.move(from: load, node, isPinned: volumes.hasUnsharedChanges) else { return }
        node.changeCatalog(move)
    }

    /// Runs every second, and checks every five seconds that this node is still a member.
    private mutating func checkMembership() {
        guard let introduction = node.settings.introduction else { return }
        if !node.groups.catalogWasKnown, node.knowsCatalog {
            node.groups.noteCatalogKnown()
            catalogApplied(whole: true)
        }
        guard admission.isCheckDue(now: node.now), !admission.reportRemoval(&node) else { return }
        let unknown = admission.nodesUnknownToGossip(node)
        if !unknown.isEmpty { driveSWIM(.join(unknown)) }
        admission.checkRegistration(introduction, &node)
    }
}
