import Catalog
import FileAPI
import Membership
import Placement
import Primitives

// Adopting and repairing missing chunks, and serving peers' requests about content.
extension ChunkMaintenance {
    /// Fails a background fetch that would fill the disk; the caller tries again later. The repair of a settled group may use all space,
    /// unless that would empty the trash. With a bucket the disk is a cache, and only a change of regions is limited.
    private mutating func requireSpaceToMove(
        _ chunks: [ChunkReference], of group: GroupID, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard !progress.background.hasSpace else { return }
        // The node measured its disk when it started.
        if !moveBudget.isMeasured, let facts = node.swim.member(node.settings.id)?.facts, facts.capacityBytes > 0 {
            moveBudget.measured(capacity: facts.capacityBytes, free: facts.freeBytes)
        }
        let isAutomatic = !node.scope(of: group).isChanging
        let isMove = node.catalog.filesystem(of: group).map { node.catalog.isUnsettled($0) } ?? false
        let isLimited = !isAutomatic || !node.settings.hasBucket && (isMove || Expiry.storesTrash(node))
        guard !isLimited || moveBudget.take(chunks.reduce(0) { $0 + UInt64($1.length) }, isAutomatic: isAutomatic) else {
            let name = node.withRecord(of: group) { $0.label } ?? "\(group)"
            if moveBudget.noteRefusal(now: node.now) { node.deferred.append(.publish(.movePaused(name: name))) }
            throw .failure(
                FileFailure(.noSpace, operation: "move", object: "'\(name)'", cause: "the disk is nearly full", reason: .diskFull))
        }
        progress.background.hasSpace = true
    }

    /// Queues the chunks that an entry references and that belong here. Those that no push has delivered after a delay are fetched.
    mutating func adopt(_ chunks: [ChunkReference], of group: GroupID, by wanted: ChunkTargets, _ node: NodeServices) {
        adoptOwn(chunks.filter { wanted.contains($0.id) }, of: group, node)
    }

    /// Like `adopt`, for chunks that are known to belong here.
    mutating func adoptOwn(_ chunks: [ChunkReference], of group: GroupID, _ node: NodeServices) {
        if !chunks.isEmpty, !rounds.adoptions.add(chunks, of: group, now: node.now) { expedite(node) }
    }

    mutating func performRepair(
        _ group: GroupID, _ chunks: [ChunkReference], _ node: inout NodeServices, _ mover: inout ContentMover,
        _ progress: inout RequestProgress
    ) throws(Interrupt) {
        // The only copy may be in the read cache, from a time when the chunk belonged elsewhere.
        let value = try node.step(Step(.read), &progress) { node, token in node.deferred.append(.chunks(.claim(chunks, token))) }
        guard case .missing(let ids) = value else { return }
        let absent = Set(ids)
        let wanted = chunks.filter { absent.contains($0.id) }
        try requireSpaceToMove(wanted, of: group, &node, &progress)
        try mover.fetch(wanted, of: group, number: 0, isBackground: true, &node, &progress)
    }

    /// Audits the chunks that entries referenced a few seconds ago.
    mutating func beginAdoptions(_ node: inout NodeServices) {
        while let adoption = rounds.adoptions.takeDue(now: node.now) {
            rounds.adoptions.beginAudit(adoption, token: node.requests.makeToken(), into: &node.effects)
        }
    }

    /// Handles the audit of an adoption's first chunks. It waits for missing ones while pushes make progress, and fetches them otherwise.
    private mutating func adoptionAudited(_ adoption: AdoptionQueue.Adoption, _ missing: [ChunkReference], _ node: inout NodeServices) {
        // The missing chunks of a file system that was deleted meanwhile have been swept.
        guard
            node.groups.contains(adoption.group)
                || node.isSpread(adoption.group) && node.withRecord(of: adoption.group, { $0.isStored }) == true
        else {
            return
        }
        var rest = adoption
        rest.chunks = Array(adoption.chunks.dropFirst(AdoptionQueue.auditSize))
        if missing.count < adoption.chunks.count - rest.chunks.count { rounds.adoptions.noteArrival(for: adoption, now: node.now) }
        if !missing.isEmpty, rounds.adoptions.isAdvancing(adoption) {
            (rest.since, rest.chunks) = (node.now, missing + rest.chunks)
            // What does not fit is left to the next round.
            if !rounds.adoptions.requeue(rest) { expedite(node) }
            return
        }
        repairLater(missing, of: adoption.group, &node)
        if !rest.chunks.isEmpty { rounds.adoptions.beginAudit(rest, token: node.requests.makeToken(), into: &node.effects) }
    }

    /// Handles the result of an audit: the chunks that the store lacks.
    mutating func audited(_ token: WaitToken, _ missing: [ChunkReference], _ node: inout NodeServices) {
        if let adoption = rounds.adoptions.endAudit(token) { return adoptionAudited(adoption, missing, &node) }
        guard let group = rounds.endAudit(token) else {
            // The audit is a step of a request.
            node.resolve(token, missing.isEmpty ? .done : .missing(missing.map(\.id)))
            return
        }
        repairLater(missing, of: group, &node)
    }

    private mutating func repairLater(_ missing: [ChunkReference], of group: GroupID, _ node: inout NodeServices) {
        node.counters.chunksMissing += UInt64(missing.count)
        if !missing.isEmpty { rounds.noteMissing() }
        rounds.repairs.add(missing, of: group)
        node.armMaintenanceTimer()
    }

    /// Fetches the next missing chunks: one batch of one group at a time, within the configured repair bandwidth.
    mutating func repair(_ node: inout NodeServices) {
        let rate = node.settings.upkeep.repairBytesPerSecond
        guard let batch = rounds.repairs.beginBatch(bytesPerSecond: rate, now: node.now) else { return }
        start(.repair(batch.group, batch.chunks), within: .seconds(120), &node)
    }

    mutating func finishRepair(_ chunks: [ChunkReference], _ failure: FileFailure?, _ node: inout NodeServices) {
        rounds.repairs.endBatch()
        if failure == nil {
            node.counters.chunksRepaired += UInt64(chunks.count)
        } else {
            node.counters.adoptionsFailed += 1
            rounds.hasten(to: node.now + node.settings.upkeep.interval / 10)
        }
        if rounds.repairs.hasWaiting { node.armMaintenanceTimer() }
    }

    private mutating func awaitRepairBandwidth(for chunks: [ChunkReference], _ node: inout NodeServices, _ progress: inout RequestProgress)
        throws(Interrupt)
    {
        if !progress.hasBegun(Step(.wait)) {
            let (bytes, rate) = (chunks.reduce(0) { $0 + UInt64($1.length) }, node.settings.upkeep.repairBytesPerSecond)
            guard let start = rounds.repairs.reserve(bytes, bytesPerSecond: rate, now: node.now, latest: node.now + .seconds(30)) else {
                node.requests.startTimer(Step(.wait, 1), until: node.now + .seconds(5), &progress)
                // The refusal follows a pause, because the leader repeats the request at once.
                throw progress.hasEnded(Step(.wait, 1)) ? .failure(.throttled) : .waiting
            }
            node.requests.startTimer(Step(.wait), until: start, &progress)
        }
        guard progress.hasEnded(Step(.wait)) else { throw .waiting }
    }

    mutating func serveContent(
        _ request: ContentRequest, of group: GroupID, for peer: NodeID, _ node: inout NodeServices, _ mover: inout ContentMover,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> Answer {
        switch request {
        case .references(let scan, let page): return .references(try referencePage(page, ofScan: scan, group, for: peer, &node, &progress))
        case .chunks(let purpose, let chunks) where purpose == .confirm || purpose == .verify:
            node.touches.record(chunks, for: group, now: node.now)
            let value = try node.step(Step(.read), &progress) { node, token in
                node.deferred.append(.chunks(purpose == .verify ? .verify(chunks, token) : .claim(chunks, token)))
            }
            guard case .missing(let absent) = value else { return .done }
            // Without a replica, this is how the node learns of a push that was lost.
            if !node.groups.contains(group), let wanted = node.targets(of: group), rounds.adoptions.acceptsPrompt(for: group, now: node.now)
            {
                let gone = Set(absent)
                adopt(chunks.filter { gone.contains($0.id) }, of: group, by: wanted, node)
            }
            return .lacking(absent)
        case .chunks(let purpose, let chunks) where purpose == .audit || purpose == .probe:
            if purpose == .probe { try requireAdoption(&node, &progress) }
            let value = try node.step(Step(.read), &progress) { node, token in
                node.deferred.append(.chunks(purpose == .audit ? .audit(chunks, token) : .probe(chunks, token)))
            }
            return if case .missing(let absent) = value { .lacking(absent) } else { .done }
        case .chunks(let purpose, let chunks) where purpose == .move || purpose == .verifiedMove:
            if let wanted = try mover.claim(chunks, of: group, verifies: purpose == .verifiedMove, &node, &progress) {
                try awaitRepairBandwidth(for: wanted, &node, &progress)
                try requireSpaceToMove(wanted, of: group, &node, &progress)
                try mover.fetchDurably(wanted, of: group, &node, &progress)
            }
            return progress.background.unavailableChunks.isEmpty ? .done : .lacking(progress.background.unavailableChunks)
        case .chunks(let purpose, let chunks):
            progress.background.isGateway = true
            try mover.performReadahead(group, chunks, isBackground: purpose == .prefetch, &node, &progress)
            if purpose == .read, node.scope(of: group).onDemand.contains(node.settings.region) {
                _ = try node.step(Step(.store), &progress) { node, token in
                    node.deferred.append(.chunks(.cacheStored(chunks, group, token)))
                }
            }
            return .gathered(wideAreaBytes: progress.cost.wideAreaBytes)
        }
    }
}
