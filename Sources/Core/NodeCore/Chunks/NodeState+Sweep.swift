import Catalog
import FileAPI
import Placement
import Primitives

// The second half of a round of upkeep: what is stored and nobody names goes. And the end of deleted
// file systems, whose names are the first that nobody names any more.

extension NodeState {

    /// One turn: the next page of stored names, or the next batch of those to be deleted.
    mutating func sweepTurn(into effects: inout [Effect]) {
        guard upkeep.sweep.pending == nil, upkeep.marks.isMarking else { return }
        upkeep.coverOverflows(grace: settings.garbage.grace)
        let idle: Duration = now - upkeep.horizon
        upkeep.sweep.spare(upkeep.touches, for: upkeep.staleSince.keys)
        if hasHaltedGroup {
            // Entries that a halted replica has not applied may reference any of the candidates.
            counters.sweepsHeldBack += 1
            upkeep.sweep.abort()
        }
        if upkeep.sweep.isFinished {
            endSweep()
            return
        }
        let token = requests.makeToken()
        // A requested round lists touched chunks too. The sweep keeps them, and the store counts their bytes for the report.
        // So does a round with an unconfirmed group: the store then retains its older touches, which an overflow would need.
        let listsIdleOnly = upkeep.serving == nil && upkeep.staleSince.isEmpty
        let listed: Duration = listsIdleOnly ? idle : Duration.zero - settings.garbage.grace
        effects.append(.chunks(upkeep.sweep.nextRequest(idle: idle, listing: listed, token: token)))
    }

    private mutating func endSweep() {
        counters.sweeps += 1
        let next = now + (upkeep.foundMissing ? settings.upkeep.interval / 10 : settings.upkeep.interval)
        let isComplete = upkeep.maySweep
        upkeep.endRound(hasSwept: isComplete, next: next)
        upkeep.advanceRanges()
    }

    mutating func chunkReport(_ report: ChunkReport, into effects: inout [Effect]) {
        switch report {
        case .arrived(let token, let chunks): chunksArrived(token, chunks)
        case .audited(let token, let missing): audited(token, missing, into: &effects)
        case .idle(let token, let ids, let next):
            guard upkeep.sweep.pending == token else { return }
            let unreferenced = (try? upkeep.marks.sweepable(ids)) ?? []
            upkeep.sweep.listed(unreferenced, next: next)
        case .swept(let token, let chunks, let bytes):
            counters.chunksSwept += chunks
            counters.bytesSwept += bytes
            upkeep.sweep.deleted(token)
        case .failed(let token):
            // The store cannot be asked now: the round ends here, the next one begins anew.
            if upkeep.audits.remove(token) != nil { upkeep.maySweep = false }
            if upkeep.adoptions.endAudit(token) != nil { hastenUpkeep() }
            resolve(
                token, .failed(FileFailure(.ioError, operation: "look for", object: "chunks", cause: "the chunk store cannot be queried")))
            guard upkeep.sweep.pending == token else { return }
            upkeep.sweep.abort()
            upkeep.maySweep = false
        case .touched(let chunks, let group): upkeep.touches.record(chunks, for: group, now: now)
        case .decayed:
            // A round in progress may have audited the chunk already.
            upkeep.foundMissing = true
            hastenUpkeep()
        case .storeFailed(let reason): effects.append(.publish(.fault(reason)))
        case .collect(let request):
            var horizon: Instant?
            if let idle = request.idle { horizon = now - idle }
            upkeep.request(request.id, horizon: horizon)
            beginRoundIfDue(into: &effects)
        }
    }

    // MARK: Deleted file systems

    /// Ends what is left here of file systems that are gone. One that the catalog does not name any more
    /// was purged if its number had been given out: numbers are never given out twice.
    mutating func removeDeletedGroups(among ids: [GroupID], _ state: CatalogState, into effects: inout [Effect]) {
        for id in ids where id != .catalog && groups.contains(id) {
            if let isActive = state.with(id, { $0.isActive }) {
                if isActive { continue }
            } else if id.rawValue >= state.nextGroup {
                continue
            }
            _ = groupHost.takeRestored(id)
            removeGroup(id, into: &effects)
        }
    }

    /// The catalog's leader ends the records of file systems that were deleted a while ago. A node that
    /// was away all the time removes its replica when it hears of it.
    mutating func purgeDeleted(into effects: inout [Effect]) {
        guard now.nanoseconds / 1_000_000_000 % 5 == 0, groups.with(.catalog, { $0.isLeader }) == true else { return }
        let time = civil
        let due = catalog.filesystems.keys { record in
            guard case .deleting(let at, _) = record.state else { return false }
            return time.nanoseconds - at.nanoseconds >= settings.upkeep.purgeDelay.inNanoseconds
        }
        // A bounded number at a time.
        for id in due.prefix(64) {
            let command = CatalogCommand(at: civil, by: "node \(settings.id)", action: .purgeFilesystem(id))
            propose(.catalog, command.xdrBytes, answering: .nobody, into: &effects)
        }
    }
}
