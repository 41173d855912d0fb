import Catalog
import FileAPI
import Placement
import Primitives

// The second half of a round of upkeep: what is stored and nobody names goes. And the end of deleted
// file systems, whose names are the first that nobody names any more.

extension NodeState {
    /// One turn: the next page of stored names, or the next batch of those to be deleted.
    mutating func sweepTurn(into effects: inout [Effect]) {
        if awaitsAdoption { upkeep.touches.noteUnrecorded(at: now) }
        guard upkeep.prepareSweepTurn() else { return }
        if hasHaltedGroup {
            // Entries that a halted replica has not applied may reference any of the candidates.
            counters.sweepsHeldBack += 1
            upkeep.skipRestOfSweep()
        }
        if upkeep.endSweepIfFinished(interval: settings.upkeep.interval, now: now) {
            counters.sweeps += 1
        } else {
            effects.append(.chunks(upkeep.nextSweepRequest(token: requests.makeToken(), now: now)))
        }
    }

    mutating func chunkReport(_ report: ChunkReport, into effects: inout [Effect]) {
        switch report {
        case .arrived(let token, let chunks): chunksArrived(token, chunks)
        case .audited(let token, let missing): audited(token, missing, into: &effects)
        case .idle(let token, let ids, let next): upkeep.listed(ids, next: next, token: token)
        case .swept(let token, let chunks, let bytes):
            counters.chunksSwept += chunks
            counters.bytesSwept += bytes
            upkeep.deleted(token)
        case .failed(let token):
            // The store cannot be asked now: the round ends here, the next one begins anew.
            upkeep.storeFailed(token)
            if upkeep.adoptions.endAudit(token) != nil { hastenUpkeep() }
            resolve(
                token, .failed(FileFailure(.ioError, operation: "look for", object: "chunks", cause: "the chunk store cannot be queried")))
        case .touched(let chunks, let group): upkeep.touches.record(chunks, for: group, now: now)
        case .decayed:
            // A round in progress may have audited the chunk already.
            upkeep.noteMissing()
            hastenUpkeep()
            announceCorruption(into: &effects)
        case .adopted(let node): packsAdopted(of: node, into: &effects)
        case .storeFailed(let reason): effects.append(.publish(.fault(reason)))
        case .survey(let group): requestSurvey(of: group, into: &effects)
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
            if let isStored = state.with(id, { $0.isStored }) {
                if isStored { continue }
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
