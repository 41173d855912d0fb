import Catalog
import FileAPI
import Primitives

/// Keeps this node's chunk store in line with its replicas: it fetches what is missing, and deletes what nothing references.
///
/// A periodic round (`ChunkUpkeep`) has three phases. It *confirms* that the replicas are current, *scans* their references to mark and
/// audit chunks, and *sweeps* the unmarked ones that were not touched within the grace period. Between rounds it *adopts* the chunks that
/// each applied entry references. See docs/internals/storage.md.
struct ChunkMaintenance {
    var rounds: ChunkUpkeep
    var moveBudget = MoveBudget()
    /// The nodes whose packs in the bucket have been adopted since this node started.
    var adoptedStores: Set<NodeID> = []

    init(_ settings: NodeSettings) { rounds = ChunkUpkeep(settings.garbage) }

    func checkInvariants(_ node: NodeServices) {
        precondition(!needsTurn || node.isMaintenanceTimerArmed, "a round has stalled")
        precondition(rounds.phase != .confirming || !node.requests.isEmpty, "no request confirms the replicas")
        precondition(rounds.phase != .sweeping || rounds.hasConfirmedCatalog, "a sweep without a current catalog")
    }

    var lastCollection: CollectionOutcome? { rounds.lastOutcome }

    /// The log index of each listing from another node.
    var listingPositions: [LogPosition] { rounds.remote.positions.map { LogPosition(group: $0.key, index: $0.value) } }

    mutating func receive(_ report: ChunkReport, _ node: inout NodeServices) {
        switch report {
        case .audited(let token, let missing): audited(token, missing, &node)
        case .idle(let token, let ids, let next): rounds.listed(ids, next: next, token: token)
        case .swept(let token, let chunks, let bytes):
            node.counters.chunksSwept += chunks
            node.counters.bytesSwept += bytes
            rounds.deleted(token)
        case .failed(let token):
            // This round deletes nothing more, and the next one starts again.
            rounds.storeFailed(token)
            if rounds.adoptions.endAudit(token) != nil { expedite(node) }
            node.resolve(
                token, .failed(FileFailure(.ioError, operation: "look for", object: "chunks", cause: "the chunk store cannot be queried")))
        case .decayed:
            // A round in progress may have audited the chunk already.
            rounds.noteMissing()
            expedite(node)
        case .collect(let request): rounds.request(request.id, horizon: request.idle.map { node.now - $0 })
        case .arrived, .touched, .storeFailed, .survey, .adopted, .collected: break
        }
    }

    mutating func noteDisk(capacity: UInt64, free: UInt64) { moveBudget.measured(capacity: capacity, free: free) }

    /// A move retries at least every five minutes.
    func spaceFaults(_ node: NodeServices) -> [PartialFault] {
        guard let time = moveBudget.refusedAt, node.now < time + .seconds(330), !node.catalog.unsettled.isEmpty else { return [] }
        return [PartialFault(kind: .lowDisk, node: node.nodeName(node.settings.id))]
    }

    /// Runs every second.
    mutating func tick(_ node: inout NodeServices) {
        rounds.noteAbsences(node.swim, now: node.now)
        rounds.remote.served.expire(now: node.now)
        beginAdoptions(&node)
        if rounds.due == nil, node.knowsCatalog { rounds.scheduleFirstRound(at: node.now + node.settings.upkeep.firstRound) }
    }

    /// Returns the time limit for `confirmReplicas`, which the caller must begin; nil if no round is due.
    mutating func beginRoundIfDue(_ node: NodeServices) -> Duration? {
        // A replica that is still loading references chunks that no round would mark.
        guard !node.groups.isLoading, rounds.beginRoundIfDue(now: node.now) else { return nil }
        return rounds.isRequested ? .seconds(10) : .seconds(60)
    }

    /// Schedules the next round within a second. Call when a chunk may be missing.
    mutating func expedite(_ node: NodeServices) { rounds.hasten(to: node.now + .seconds(1)) }

    var needsTurn: Bool { rounds.phase == .scanning || rounds.phase == .sweeping || rounds.repairs.hasWaiting }

    mutating func turn(_ node: inout NodeServices) {
        switch rounds.phase {
        case .idle, .confirming: break
        case .scanning: if rounds.mayAudit { scan(&node) }
        case .sweeping: sweepTurn(&node)
        }
        repair(&node)
    }

    mutating func replicaRemoved(_ group: GroupID, _ node: NodeServices) {
        if node.isSpread(group) { rounds.remote.noteUnreplicated(group) }
    }

    mutating func perform(
        _ task: MaintenanceWork, _ node: inout NodeServices, _ mover: inout ContentMover, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        switch task {
        case .repair(let group, let chunks): try performRepair(group, chunks, &node, &mover, &progress)
        case .checkSurplus(let check): try checkSurplus(check, &node, mover, &progress)
        case .listReferences(let scan):
            let request = ContentRequest.references(scan: scan.id, page: scan.page)
            _ = try node.callPeer(scan.replica, scan.group, .content(request), at: Step(.call), &progress)
        }
    }

    mutating func finish(_ task: MaintenanceWork, _ failure: FileFailure?, _ progress: RequestProgress, _ node: inout NodeServices) {
        switch task {
        case .repair(_, let chunks): finishRepair(chunks, failure, &node)
        case .checkSurplus(let check): endSurplusCheck(check, failure == nil ? progress.background.surplus : nil, &node)
        case .listReferences(let scan): endListing(scan, progress.result(of: Step(.call)), &node)
        }
    }

    mutating func start(_ task: MaintenanceWork, within limit: Duration, _ node: inout NodeServices) {
        if let refusal = node.startTask(.maintenance(task), within: limit) {
            finish(task, refusal, RequestProgress(), &node)
        }
    }
}
