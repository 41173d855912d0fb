import FileAPI
import FileServer
import Membership
import Primitives

// Work of the node's own: nobody is answered, and a failure is tried again by whoever began it.

extension NodeState {
    mutating func performBackground(_ task: BackgroundWork, _ progress: inout RequestProgress, into effects: inout [Effect])
        throws(Interrupt)
    {
        switch task {
        case .flush(let session, let handle, let offset, let overwrites, let payload):
            try performFlush(session, handle, offset: offset, overwrites: overwrites, payload, &progress)
        case .commitFile(let session, let handle): try performFileCommit(session, handle, &progress)
        case .endSession(let session, let filesystem, let group):
            let context = SessionContext(id: session, filesystem: filesystem, group: group, options: SessionOptions())
            _ = try compound(Step(.call), [.endSession], context, change: true, &progress)
        case .repairChunks(let group, let chunks): try performRepair(group, chunks, &progress)
        case .confirmNames: try performConfirmation(&progress, into: &effects)
        case .expireSession(let group, let node, let session):
            _ = try step(Step(.propose), &progress) { state, token in
                let envelope = FilesCommand(stamp: nil, at: state.civil, body: .endSession(node, session)).xdrBytes
                state.call(group, .propose(envelope: envelope), fixed: state.settings.id, token: token)
            }
        case .endHolds(let group, let holder): try performEndOfHolds(group, holder, &progress)
        case .expireVersions(let group): try performVersionExpiry(group, &progress)
        case .awaitChunks(let group, let version, let chunks): try performAwaitChunks(group, version, chunks, &progress)
        case .commitSession(let id): try performBackgroundCommit(id, &progress, into: &effects)
        case .commitForSilentClient(let id): try commitForSilentClient(id, &progress, into: &effects)
        case .dropUploads(let group, let session):
            _ = try step(Step(.propose), &progress) { state, token in
                let envelope = FilesCommand(stamp: nil, at: state.civil, body: .dropUploads(state.settings.id, session)).xdrBytes
                state.call(group, .propose(envelope: envelope), token: token)
            }
        case .hold(_, let group, let request, let action):
            _ = try step(Step(.propose), &progress) { state, token in
                let envelope = FilesCommand(stamp: nil, at: state.civil, body: .hold(request, action)).xdrBytes
                state.call(group, .propose(envelope: envelope), token: token)
            }
        case .bootstrap: try proposeBootstrap(&progress)
        case .admit(let token, let envelope): try performAdmission(token, envelope, &progress, into: &effects)
        case .tellCatalog(let action): try performTelling(action, &progress, into: &effects)
        case .bring(let group, let node, let chunks):
            let value = try step(Step(.fetch), &progress) { state, token in
                state.call(group, state.fillCall(chunks, of: group, to: node), fixed: node, token: token)
            }
            if case .missing(let ids) = value { progress.background.endFetch(unavailable: ids) }
        case .brought(_, _, let group, let chunks): try fetchMissing(chunks, of: group, &progress)
        case .content(let node, _, let group, let request):
            progress.background.answer = try serveContent(request, of: group, for: node, &progress, into: &effects)
        case .relay(let relay):
            _ = try step(Step(.fetch), &progress) { state, token in
                state.call(relay.group, .bring(relay.chunks), fixed: relay.node, token: token)
            }
        case .checkSurplus(let check): try checkSurplus(check, &progress)
        case .listReferences(let scan):
            let request = ContentRequest.references(scan: scan.id, page: scan.page)
            _ = try step(Step(.call), &progress) { state, token in
                state.call(scan.group, .content(request), fixed: scan.replica, token: token)
            }
        case .survey(let group, _, let chunks): try countCopies(chunks, of: group, &progress)
        case .checkCatalog:
            try waitApplied(.catalog, try patientReadIndex(.catalog, &progress, into: &effects), Step(.applied), &progress)
        case .readAhead(let group, let chunks): try performReadahead(group, chunks, &progress)
        }
    }

    mutating func finishBackground(
        _ task: BackgroundWork, _ outcome: Result<RequestOutcome, FileFailure>, _ progress: RequestProgress, into effects: inout [Effect]
    ) {
        var failure: FileFailure?
        if case .failure(let reason) = outcome { failure = reason }
        switch task {
        case .flush(let session, let handle, _, _, let payload):
            finishFlush(session, handle, payload, failure, progress, into: &effects)
        case .commitFile(let session, let handle): finishFileCommit(session, handle, failure, progress, into: &effects)
        case .bootstrap:
            if failure != nil, groups.with(.catalog, { $0.isLeader && !$0.knowsCluster }) == true {
                begin(.background(.bootstrap), deadline: now + .seconds(30), into: &effects)
            }
        case .repairChunks(_, let chunks): finishRepair(chunks, failure, into: &effects)
        case .confirmNames: finishConfirmation(into: &effects)
        case .commitSession(let id): finishBackgroundCommit(id, failure, into: &effects)
        case .commitForSilentClient(let id): finishSilentCommit(id, failure, progress, into: &effects)
        case .awaitChunks(let group, let version, let chunks): finishAwaitChunks(group, version, chunks, failure, into: &effects)
        case .admit(let token, _):
            if let failure { effects.append(.answerJoin(token, .later(failure.cause))) }
        case .bring(let group, let node, let chunks):
            bringEnded(group, chunks, to: node, failure, lacking: progress.background.unavailableChunks, into: &effects)
        case .brought(let node, let call, _, _):
            let done = progress.background.unavailableChunks.isEmpty ? Answer.done : .lacking(progress.background.unavailableChunks)
            answer(call, to: node, failure.map { .failed($0) } ?? done, into: &effects)
        case .hold(let session, _, _, _): _ = sessions.update(session) { $0.resume?.isRenewing = false }
        case .content(let node, let call, _, _):
            answer(call, to: node, failure.map { .failed($0) } ?? progress.background.answer, into: &effects)
        case .relay(let relay):
            let isStored = if case .done? = progress.result(of: Step(.fetch)) { true } else { false }
            pusher.pushed(relay.token, ok: isStored, now: now, &requests, into: &effects)
        case .checkSurplus(let check): endSurplusCheck(check, failure == nil ? progress.background.surplus : nil, into: &effects)
        case .listReferences(let scan): endListing(scan, progress.result(of: Step(.call)), into: &effects)
        case .survey(let group, let number, _): endSurveyPortion(of: group, number: number, progress.background.tally, into: &effects)
        case .checkCatalog: endCatalogCheck(hasSucceeded: failure == nil, into: &effects)
        case .readAhead: fetcher.endReadahead()
        case .endSession, .expireSession, .endHolds, .dropUploads, .tellCatalog, .expireVersions: break
        }
    }
}
