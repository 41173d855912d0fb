package import Catalog
import Consensus
import FileAPI
import Membership
import Placement
package import Primitives

// The catalog: which file systems exist and where. Every node is a learner (or voter) of its group,
// so that looking something up costs no round trip.

extension CatalogState {
    /// What `body` makes of the file system of a group where its record lies, which is not copied for it. It is here to be inlined: for a call
    /// the catalog would be copied.
    @inline(__always) func with<Result>(_ group: GroupID, _ body: (FilesystemRecord) -> Result) -> Result? {
        groups[group].flatMap { filesystems.with($0, body) }
    }
}

extension NodeState {
    /// By one reference: whoever asks it copies neither the group nor the catalog, which have dozens of tables.
    private var catalogMachine: Boxed<GroupMachine>? { groups.with(.catalog) { $0.boxedMachine } }

    package var catalog: CatalogState {
        _read { if let machine = catalogMachine { yield machine.value.catalog } else { yield CatalogState() } }
    }

    /// Whether the cluster has its identity.
    var knowsCluster: Bool { groups.with(.catalog) { $0.knowsCluster } ?? false }

    package func catalogRecord(_ id: FilesystemID) -> FilesystemRecord? { catalogMachine?.value.catalog.filesystems[id] }
    /// Of which plan this node knows; it counts from 1.
    package func planRevision(of id: FilesystemID) -> UInt64? {
        catalogMachine?.value.catalog.filesystems.with(id) { $0.planRevision }
    }
    func group(of filesystem: FilesystemID) -> GroupID? { catalogMachine?.value.catalog.filesystems.with(filesystem) { $0.group } }

    /// It was made from another one, and has nothing until that is copied.
    func isClone(_ filesystem: FilesystemID) -> Bool {
        catalogMachine?.value.catalog.filesystems.with(filesystem) { $0.options.origin != nil } ?? false
    }

    /// What `body` makes of a group's record in the catalog where it lies; nil where there is none.
    func withRecord<Result>(of group: GroupID, _ body: (FilesystemRecord) -> Result) -> Result? {
        guard let machine = catalogMachine else { return nil }
        return machine.value.catalog.with(group, body)
    }

    func knownVoters(of group: GroupID) -> [NodeID] {
        let planned = withRecord(of: group) { $0.plan.voters.map(\.node) } ?? []
        let known = (groups.with(group) { $0.configuration.voters } ?? []).filter { !planned.contains($0) }
        guard planned.isEmpty, known.isEmpty, group == .catalog else { return planned + known }
        // A node that has just joined: any member knows who leads the catalog.
        return swim.members.filter { $0.status.isPresent && $0.id != settings.id }.map(\.id)
    }

    /// Who there is, and who answers.
    private func nodeTable() -> Catalog.RegionTable {
        var table =
            knowsCluster
            ? catalog.regionTable
            : Catalog.RegionTable(
                nodes: cluster.founders.enumerated().map {
                    Catalog.RegionTable.Node(id: NodeID(UInt64($0.offset) + 1), region: $0.element.region)
                })
        for member in swim.absentMembers { table.setAlive(member, false) }
        return table
    }

    /// The same with round trips as measured; until measured, as unknown. With `home` only those from there: placement goes by no others.
    func regionTable(from home: RegionID? = nil) -> Catalog.RegionTable {
        var table = nodeTable()
        for (position, a) in table.regions.enumerated() {
            for b in table.regions[position...] where home == nil || a == home || b == home {
                if let measured = swim.rtt(from: a, to: b) { table.setLink(a, b, Catalog.RegionLink(roundTrip: measured)) }
            }
        }
        return table
    }

    /// The chunks of a group's file system that placement wants on this node.
    func targets(of group: GroupID) -> ChunkTargets? {
        withRecord(of: group) { ChunkTargets(of: settings.id, plan: $0.plan, policy: $0.policy, table: nodeTable()) }
    }

    /// The same on every node, because it is made of the founders alone.
    func catalogPlan() -> ReplicaPlan {
        let table = Catalog.RegionTable(
            nodes: cluster.founders.enumerated().map {
                Catalog.RegionTable.Node(id: NodeID(UInt64($0.offset) + 1), region: $0.element.region)
            })
        let planner = ReplicaPlanner(group: .catalog, purpose: .catalog, policy: .volume, table: table)
        guard let plan = try? planner.plan(home: cluster.founders.first?.region) else {
            preconditionFailure("no replicas of the catalog can be planned with \(cluster.founders.count) founders")
        }
        return plan
    }

    // MARK: Changes

    mutating func beginCatalogChange(_ request: RequestID, _ asked: CatalogCommand, deadline: Instant, into effects: inout [Effect]) {
        if let failure = tooManyProposals(.catalog, asked.action.operation, "catalog") {
            effects.append(.reply(request, .failed(failure)))
            return
        }
        if let failure = refuseUnsupported(asked.action) {
            effects.append(.reply(request, .failed(failure)))
            return
        }
        if let halted = halt(of: .catalog) {
            effects.append(
                .reply(request, .failed(halted.failure(operation: asked.action.operation, object: "catalog", node: settings.id))))
            return
        }
        var command = asked
        command.at = civil
        if case .trashFilesystem(let id, _) = asked.action {
            let seconds = supports(.trash) ? settings.upkeep.trashSeconds : 0
            command.action = seconds > 0 ? .trashFilesystem(id, seconds: seconds) : .deleteFilesystem(.id(id), allowMissing: false)
        }
        // A heartbeat is idempotent. With a stamp it would fail whenever a wall-clock step expires this node's client session.
        if case .heartbeatApp = command.action { command.stamp = nil } else { command.stamp = makeStamp(.catalog) }
        begin(.catalog(request, command.xdrBytes, operation: command.action.operation), deadline: deadline, into: &effects)
    }

    /// Refuses a catalog command that the cluster's feature level does not include.
    private func refuseUnsupported(_ action: CatalogAction) -> FileFailure? {
        switch action {
        case .undeleteFilesystem, .emptyTrash, .scheduleSnapshots:
            return supports(.trash) ? nil : unsupported(.trash, operation: action.operation, object: "catalog")
        default: break
        }
        let usesScope =
            switch action {
            case .setRegions: true
            case .createFilesystem(let wanted): wanted.policy.scope != .everywhere
            default: false
            }
        if usesScope, !supports(.regionScopes) { return unsupported(.regionScopes, operation: action.operation, object: "regions") }
        guard case .createFilesystem(let wanted) = action, wanted.options.root != nil, !supports(.rootDirectory) else { return nil }
        let object = wanted.name.map { "'\($0)'" } ?? wanted.kind.noun
        return unsupported(.rootDirectory, operation: action.operation, object: object, alternative: "use --owner 0:0")
    }

    /// The cluster's feature level as applied here. It may lag behind the leader's, which only delays the use of a feature.
    var featureLevel: FeatureLevel { catalogMachine?.value.catalog.featureLevel ?? FeatureLevel.baseline }

    /// Whether every node can apply the commands of `level`.
    func supports(_ level: FeatureLevel) -> Bool { featureLevel >= level }

    /// The error for an operation that needs a higher feature level than the cluster has. It names the nodes to upgrade.
    func unsupported(_ level: FeatureLevel, operation: String, object: String, alternative: String? = nil) -> FileFailure {
        let older: [String] = catalog.nodes.values.filter { $0.state != .removed && $0.featureLevel < level }.map(\.name)
        var names = older.isEmpty ? "a node" : older.prefix(8).joined(separator: ", ")
        if older.count > 8 { names += " and \(older.count - 8) more" }
        let verb = older.count > 1 ? "run" : "runs"
        let otherwise = alternative.map { ", or \($0)" } ?? ""
        return FileFailure(
            .notSupported, operation: operation, object: object,
            cause: "it needs feature level \(level), and \(names) \(verb) an older version", hint: "upgrade every node\(otherwise)")
    }

    mutating func performCatalog(_ envelope: [UInt8], operation: String, _ progress: inout RequestProgress, into effects: inout [Effect])
        throws(Interrupt) -> CatalogResult
    {
        let value = try step(Step(.propose), &progress) { node, token in
            if let stamp = (try? CatalogCommand(xdr: envelope))?.stamp { node.proposers.track(stamp, of: .catalog, until: token) }
            node.call(.catalog, .propose(envelope: envelope), token: token)
        }
        guard case .applied(let index, let bytes) = value else { preconditionFailure("a proposal ended as \(value)") }
        try waitApplied(.catalog, index, Step(.applied), &progress)
        guard let result = try? CatalogResult(xdr: bytes) else {
            throw .failure(FileFailure(.ioError, operation: operation, object: "catalog", cause: "the reply cannot be decoded"))
        }
        if case .failure(let error) = result, error.code == .sessionExpired { proposers.forgetClient(of: .catalog) }
        return result
    }

    mutating func makeStamp(_ group: GroupID) -> ClientStamp {
        let time = civil
        if proposers.needsClient(group, at: time) {
            let client = ClientID(high: generator.next(), low: generator.next())
            // A client of a log that is not kept here cannot know its index. It never asks again after the
            // table has forgotten it, because it is renewed long before; so it may claim to be new.
            let opened = groups.with(group) { $0.applied } ?? .max
            proposers.beginClient(client, of: group, opened: opened, at: time)
        }
        return proposers.makeStamp(group, at: time, sparesRecentClients: supports(.clockTolerantStamps))
    }

    /// The log has forgotten this node as a client: a new one begins with its next change.
    mutating func renewIfForgotten(_ group: GroupID, _ failure: FileFailure) {
        if failure.has(.proposerForgotten) { proposers.forgetClient(of: group) }
    }

    /// Refused here rather than by every replica: results of this node's earlier changes are missing.
    func tooManyProposals(_ group: GroupID, _ operation: String, _ object: @autoclosure () -> String) -> FileFailure? {
        guard proposers.isFull(group) else { return nil }
        return FileFailure(
            .overloaded, operation: operation, object: object(), cause: "\(Proposer.window) changes from this node are already in flight",
            hint: "try again")
    }

    mutating func proposeBootstrap(_ progress: inout RequestProgress) throws(Interrupt) {
        _ = try step(Step(.propose), &progress) { node, token in
            let command = CatalogCommand(
                at: node.civil, by: "node \(node.settings.id)",
                action: .bootstrap(
                    high: node.cluster.clusterHigh, low: node.cluster.clusterLow, name: node.cluster.name, format: CatalogLimits.format,
                    nodes: node.foundersWithStores, catalogPlan: node.catalogPlan()))
            node.call(.catalog, .propose(envelope: command.xdrBytes), token: token)
        }
    }

    // MARK: Following it

    /// Brings this node's groups in line with the catalog as applied here: those that commands have touched since the
    /// last time, or all of them, where what is known was not learnt command by command.
    mutating func catalogApplied(whole isWhole: Bool = false, into effects: inout [Effect]) {
        guard knowsCluster,
            let touches = groups.update(.catalog, { $0.machine.catalog.takeTouches() })
        else { return }
        var isWhole = isWhole || touches.isOverfull
        let state = catalog
        if isWhole || touches.hasNodes {
            let wasUnbound = isUnbound
            for (id, record) in state.nodes where directory[id] != record { directory[id] = record }
            if wasUnbound, !isUnbound { isWhole = true }
            bindDirectory(into: &effects)
            keepLastCopies(into: &effects)
        }
        if isWhole || touches.hasNodes || !touches.groups.isEmpty { wakeOutdatedPlacements() }
        if isWhole {
            for (_, record) in state.filesystems { follow(record, into: &effects) }
            // A group of which the catalog has not spoken is kept: after a restart the end of the catalog's log is
            // applied only when a leader is known. A group goes when the catalog says that it is deleted.
            removeDeletedGroups(among: groups.keys, state, into: &effects)
            endSessionsOfDeleted(state)
        } else if !touches.groups.isEmpty {
            let touched = Set(touches.groups).sorted()
            // In the order of a whole walk, so that what is known does not depend on how it was learnt.
            let records = touched.compactMap { state.filesystem(of: $0) }.sorted { $0.id < $1.id }
            for record in records { follow(record, into: &effects) }
            let hasDeleted = records.count < touched.count || !records.allSatisfy(\.isActive)
            if hasDeleted { removeDeletedGroups(among: touched, state, into: &effects) }
            if hasDeleted || !sessions.keys(where: { $0.isSuspended }).isEmpty { endSessionsOfDeleted(state) }
            collectIfLow(after: records, into: &effects)
        }
    }

    /// Starts, removes or steers this node's replica of one file system.
    mutating func follow(_ record: FilesystemRecord, into effects: inout [Effect]) {
        // A halted replica has left Raft, and must not be started again.
        let running = raft.contains(record.group) || halt(of: record.group) != nil
        let planned = record.isStored && record.plan.contains(settings.id)
        // A replica that the plan no longer names stays until the group does without it: its vote, and what
        // only it holds, may be needed until then.
        let leaving = record.isStored && !record.isSettled && (running || groupHost.hasRestored(record.group))
        if planned || leaving, !running, !isUnbound || groupHost.hasRestored(record.group) { startGroup(record, into: &effects) }
        // One that was found on the disk and never began goes too: nobody would hear of it otherwise.
        if planned || leaving {
            groupHost.endDeparture(record.group)
        } else if running || groups.contains(record.group), !record.isStored || groupHost.depart(record.group) {
            _ = groupHost.takeRestored(record.group)
            removeGroup(record.group, into: &effects)
        }
        followScope(record, into: &effects)
        if running { followPlan(record, into: &effects) }
    }

    private mutating func endSessionsOfDeleted(_ state: CatalogState) {
        for (id, session) in sessions {
            let (isActive, isStored) = state.filesystems.with(session.filesystem) { ($0.isActive, $0.isStored) } ?? (false, false)
            guard !isActive || session.isSuspended else { continue }
            _ = sessions.update(id) { ($0.isSuspended, $0.isDeleted) = (!isActive, $0.isDeleted || !isStored) }
        }
    }

    // MARK: Housekeeping

    mutating func housekeeping(into effects: inout [Effect]) {
        let seconds = now.nanoseconds / 1_000_000_000
        // Medians of many samples move slowly; the first ones are what timers wait for.
        if seconds % 5 == 0 || clock.startedAt + .seconds(30) > now { shareRoundTrips(into: &effects) }
        if settings.mutant != .commitNotSaved { saveCommits(into: &effects) }
        presentMyself(into: &effects)
        bindDirectory(into: &effects)
        followWriters(into: &effects)
        planMoves(into: &effects)
        // A halted catalog has outdated plans, which must not change any group's membership.
        if halt(of: .catalog) == nil { reconcileGroups(into: &effects) }
        beginCatalogCheck(into: &effects)
        expireIdleSessions(into: &effects)
        renewLocks(into: &effects)
        expireLeases(into: &effects)
        server.stages.expire(now: now, into: &effects)
        if seconds % 5 == 0 { server.openFiles.expire(now: now) }
        forgetPlacements()
        server.recalls.tick(now: now, &requests)
        endHolds(into: &effects)
        expireUploads(into: &effects)
        tellAllProgress(into: &effects)
        beginBackgroundCommits(into: &effects)
        guard groups.with(.catalog, { $0.isLeader }) == true, catalog.hasRunningApps else { return }
        expireApps(into: &effects)
        if seconds % 60 == 0 { forgetOldTokens(into: &effects) }
    }

    /// Once a second at the catalog's leader: stops apps whose heartbeats have ceased, which deletes their ephemeral file systems.
    private mutating func expireApps(into effects: inout [Effect]) {
        var running: [(key: AppID, seconds: UInt32)] = []
        for (id, app) in catalog.apps where app.isRunning { running.append((key: id, seconds: app.leaseSeconds)) }
        let expired = groups.update(.catalog) { $0.appLeases.advance(by: 1, leases: running) }
        for id in expired ?? [] {
            let command = CatalogCommand(at: civil, by: "node \(settings.id)", action: .stopApp(.id(id), .expired))
            propose(.catalog, command.xdrBytes, answering: .nobody, into: &effects)
        }
    }

    /// Forgets tokens whose retention has ended. The command `expire` also stops every app whose wall-clock lease ends by the command's
    /// time. It is therefore dated before all of those, and proposed only while no unapplied entry could add an app.
    private mutating func forgetOldTokens(into effects: inout [Effect]) {
        guard knowsCatalog else { return }
        var time = civil.nanoseconds
        for (_, app) in catalog.apps where app.isRunning { time = min(time, app.leaseExpiry.nanoseconds - 1) }
        let cutoff = WallTime(nanoseconds: time)
        guard catalog.hasTokensToForget(at: cutoff) else { return }
        let command = CatalogCommand(at: cutoff, by: "node \(settings.id)", action: .expire)
        propose(.catalog, command.xdrBytes, answering: .nobody, into: &effects)
    }

    /// Tells the leaders that the sessions with locks are alive.
    private mutating func renewLocks(into effects: inout [Effect]) {
        guard now.nanoseconds / 1_000_000_000 % 5 == 0 else { return }
        var byGroup = OrderedTable<GroupID, [SessionID]>()
        for (id, session) in sessions where session.nfs?.holdsLocks == true {
            byGroup[session.group] = (byGroup[session.group] ?? []) + [id]
        }
        for (group, ids) in byGroup {
            // An idle node without a replica does not learn of a new leader, so it renews at every voter.
            for node in groups[group]?.leader.map({ [$0] }) ?? knownVoters(of: group) {
                if node == settings.id {
                    for id in ids { server.leases.renew(ServerSessionKey(group: group, node: node, session: id), now: now) }
                } else {
                    effects.append(
                        .send(to: node, .control, .call(CallID(0), .renew([SessionLease(group: group, sessions: ids)])), attachment: nil))
                }
            }
        }
    }

    private mutating func expireLeases(into effects: inout [Effect]) {
        for key in server.leases.expire(term: settings.sessionLease, now: now) {
            guard groups.with(key.group, { $0.isLeader }) == true else { continue }
            begin(.background(.expireSession(key.group, key.node, key.session)), deadline: now + .seconds(30), into: &effects)
        }
    }

    /// Parts of commits that will never be published: their age is counted in ticks of the group's leader.
    private mutating func expireUploads(into effects: inout [Effect]) {
        for id in groups.keys(where: { $0.tickAt != nil || $0.isLeader && $0.hasUploads }) {
            guard groups.with(id, { $0.isLeader && $0.hasUploads }) == true else {
                _ = groups.update(id) { $0.tickAt = nil }
                continue
            }
            let tickAt = groups.with(id) { $0.tickAt } ?? nil
            let isDue = tickAt.map { $0 <= now } ?? false
            guard isDue || tickAt == nil else { continue }
            let next = now + CommitUploads.tickPause
            _ = groups.update(id) { $0.tickAt = next }
            if isDue { propose(id, FilesCommand(stamp: nil, at: civil, body: .tick).xdrBytes, answering: .nobody, into: &effects) }
        }
    }
}
