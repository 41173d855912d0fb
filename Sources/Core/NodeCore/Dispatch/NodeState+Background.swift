import FileAPI
import Membership
import Primitives

// Dispatches background tasks and the chunk store's reports. No client waits for a task; the part that started it retries a failure.
extension NodeState {
    mutating func performBackground(_ task: BackgroundWork, _ progress: inout RequestProgress) throws(Interrupt) {
        switch task {
        case .remoteFiles(let task): try remoteFiles.perform(task, &node, &progress)
        case .volumes(let task): try volumes.perform(task, &node, &mover, &progress)
        case .maintenance(let task): try maintenance.perform(task, &node, &mover, &progress)
        case .admission(.bootstrap): try admission.proposeBootstrap(&node, &progress)
        case .admission(.admit(let token, let envelope)): try admission.performAdmission(token, envelope, &node, &progress)
        case .propose(let group, let body, let onlyAsLeader):
            try node.proposeUnstamped(body, to: group, onlyAsLeader: onlyAsLeader, &progress)
        case .changeCatalog(let action): try node.performCatalogChange(action, &progress)
        case .checkCatalog: try node.catchUp(with: .catalog, &progress)
        case .querySuccessors(let group, let index): try node.querySuccessors(of: group, index: index, &progress)
        case .checkReplicas(let check): try check.perform(&node, &progress)
        case .dropUndo(let group): try Expiry.performUndoDrop(of: group, &node, &progress)
        case .confirmReplicas: try maintenance.performConfirmation(&node, &progress)
        case .awaitChunks(let group, let version, let chunks):
            try ProgressReporter.performAwaitChunks(group, version, chunks, &surveyor, &node, mover, &progress)
        case .bring(let group, let peer, let chunks): try rebalancer.performTransfer(chunks, of: group, to: peer, &node, &progress)
        case .brought(_, _, let group, let chunks): try mover.fetchMissing(chunks, of: group, &node, &progress)
        case .content(let peer, _, let group, let request):
            progress.background.answer = try maintenance.serveContent(request, of: group, for: peer, &node, &mover, &progress)
        case .relay(let relay):
            _ = try node.callPeer(relay.node, relay.group, .bring(relay.chunks), at: Step(.fetch), &progress)
        case .survey(let group, _, let chunks): try surveyor.countCopies(chunks, of: group, &node, mover, &progress)
        case .readAhead(let group, let chunks): try mover.performReadahead(group, chunks, &node, &progress)
        }
    }

    mutating func finishBackground(_ task: BackgroundWork, _ failure: FileFailure?, _ progress: RequestProgress) {
        let lacking = progress.background.unavailableChunks
        switch task {
        case .remoteFiles(let task): remoteFiles.finish(task, failure, progress, &node)
        case .volumes(let task): volumes.finish(task, failure, progress, &node)
        case .maintenance(let task): maintenance.finish(task, failure, progress, &node)
        case .admission(.bootstrap):
            if failure != nil, node.groups.leads(.catalog) { admission.bootstrapIfNeeded(&node) }
        case .admission(.admit(let token, _)): if let failure { node.emit(.answerJoin(token, .later(failure.cause))) }
        case .propose, .changeCatalog: break
        case .checkCatalog: endCatalogCheck(hasSucceeded: failure == nil)
        case .querySuccessors(let group, let index): endSuccessorQuery(of: group, heldThrough: failure == nil ? index : nil)
        case .checkReplicas(let check):
            let result = progress.background.check
            if let digest = result.digest { acceptVerdict(digest, at: check.index, of: check.group) }
            checker.finish(check.group, result, &node)
        case .dropUndo(let group): expiry.finishUndoDrop(of: group, failure)
        case .confirmReplicas: maintenance.finishConfirmation(pinned: pinnedChunks(), &node)
        case .awaitChunks(let group, let version, let chunks): ProgressReporter.finishAwaitChunks(group, version, chunks, failure, &node)
        case .bring(let group, let peer, let chunks):
            rebalancer.finishTransfer(group, chunks, to: peer, failure, lacking: lacking, &surveyor, &node)
        case .brought(let peer, let call, _, _):
            node.answer(call, to: peer, failure.map { .failed($0) } ?? (lacking.isEmpty ? .done : .lacking(lacking)))
        case .content(let peer, let call, _, _): node.answer(call, to: peer, failure.map { .failed($0) } ?? progress.background.answer)
        case .relay(let relay):
            let isStored = if case .done? = progress.result(of: Step(.fetch)) { true } else { false }
            mover.pushEnded(relay.token, ok: isStored, &node)
        case .survey(let group, let number, _): surveyor.endSurveyPortion(of: group, number: number, progress.background.tally, &node)
        case .readAhead: mover.endReadahead()
        }
    }

    /// The chunks that are in use although no replica references them.
    private func pinnedChunks() -> PinnedChunks {
        PinnedChunks(sessions: volumes.pinnedTrees(node), removedFiles: fileLeader.removedFileTrees, pushes: mover.chunksBeingPushed(node))
    }

    mutating func chunkReport(_ report: ChunkReport) {
        switch report {
        case .arrived(let token, let chunks): mover.chunksArrived(token, chunks, &node)
        case .touched(let chunks, let group): node.touches.record(chunks, for: group, now: node.now)
        case .storeFailed(let reason): node.emit(.publish(.fault(reason)))
        case .survey(let group): surveyor.requestSurvey(of: group, &node)
        case .audited, .idle, .swept, .failed: maintenance.receive(report, &node)
        case .collected: expiry.endCollection(now: node.now)
        case .decayed:
            maintenance.receive(report, &node)
            surveyor.noteCorruption(node)
            if let facts = node.swim.member(node.settings.id)?.facts { publish(facts) }
        case .adopted(let peer):
            if maintenance.packsAdopted(of: peer, &node), peer == node.settings.id, let facts = node.swim.member(peer)?.facts {
                publish(facts)
            }
        case .collect:
            maintenance.receive(report, &node)
            beginRoundIfDue()
        }
    }
}
