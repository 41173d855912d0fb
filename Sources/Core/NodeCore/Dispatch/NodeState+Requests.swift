import Catalog
import FileAPI
import Primitives

/// The result of a successful request.
enum RequestOutcome {
    case session(SessionID)
    case value(FileValue)
    case catalog(CatalogResult)
    /// Its results are in the progress.
    case compound
}

// Running requests: admission, suspension, resumption, replies and deadlines.
extension NodeState {
    /// Admits a request, or finishes it with the refusal.
    mutating func begin(_ kind: RequestKind, for client: UInt64? = nil, mark: SequenceMark? = nil, deadline: Instant) {
        guard let refusal = node.admit(kind, for: client, mark: mark, deadline: deadline) else { return }
        finish(kind, progress: RequestProgress(), with: .failure(refusal))
    }

    /// Runs requests until none is runnable.
    mutating func runPending() {
        repeat {
            interpretPostponed()
            while let relay = mover.takeRelay() { begin(.background(.relay(relay)), deadline: node.now + .seconds(55)) }
            node.flushCalls()
            // Most events leave nothing to run, and emptying an array that has a live copy would reallocate it.
            if node.requests.hasRunnable {
                let batch = node.requests.takeRunnable()
                // Several waits of one request that end together run it once.
                for (place, key) in batch.enumerated() where place == 0 || batch[place - 1] != key { run(key) }
            }
            if node.requests.hasDeferredResults {
                for end in node.requests.takeDeferredResults() { node.resolve(end.token, end.value) }
            }
        } while node.requests.hasRunnable || node.calls.hasUnsent || mover.hasRelays || !node.groups.postponedEffects.isEmpty
        node.deferred.flush(into: &node.effects)
    }

    private mutating func run(_ key: RequestScheduler.Key) {
        guard var record = node.requests.resume(key, now: node.now) else { return }
        do throws(Interrupt) {
            let outcome = try execute(record.kind, &record.progress)
            node.requests.retire(record)
            finish(record.kind, progress: record.progress, with: .success(outcome))
        } catch {
            switch error {
            case .waiting: node.requests.suspend(key, record)
            case .failure(let failure):
                node.requests.retire(record)
                finish(record.kind, progress: record.progress, with: .failure(failure))
            }
        }
    }

    private mutating func execute(_ kind: RequestKind, _ progress: inout RequestProgress) throws(Interrupt) -> RequestOutcome {
        switch kind {
        case .open(_, let filesystem, let options):
            if let refusal = node.refusalBelowFloor(kind.name) { throw .failure(refusal) }
            return .session(try performOpen(filesystem, options, &progress))
        case .operation(_, let session, let operation, let payload):
            return .value(try performOperation(operation, session: session, payload: payload, &progress))
        case .catalog(_, let envelope, let operation): return .catalog(try node.performCatalog(envelope, operation: operation, &progress))
        case .compound(let from, _, let compound, let stamp, let payload):
            // Only a compound with a stamp creates files, and counting them can be slow.
            let filesLeft = stamp == nil ? .max : volumes.filesLeft(node)
            try fileLeader.execute(compound, stamp: stamp, from: from, payload: payload, filesLeft: filesLeft, &node, &mover, &progress)
            return .compound
        case .background(let task):
            try performBackground(task, &progress)
            return .value(.done)
        case .clone(let from, let call, let order):
            try Cloner.serve(order, call: ServedCall(node: from, call: call), &node, &progress)
            return .value(.done)
        }
    }

    /// Sends a request's only reply.
    private mutating func finish(_ kind: RequestKind, progress: RequestProgress, with outcome: Result<RequestOutcome, FileFailure>) {
        mover.releaseInlineCopy(progress, &node)
        if progress.commit.hasJobs { node.discard(progress) }
        let failure: FileFailure? = if case .failure(let failure) = outcome { failure } else { nil }
        switch kind {
        case .open(let request, _, _), .catalog(let request, _, _):
            switch outcome {
            case .success(.session(let id)): node.emit(.reply(request, .session(id)))
            case .success(.catalog(let reply)): node.emit(.reply(request, .catalog(reply)))
            case .success: preconditionFailure("\(kind.name) has the outcome of another request")
            case .failure(let failure): node.emit(.reply(request, .failed(failure)))
            }
        case .operation(let request, let session, let operation, let payload):
            finishOperation(request, session, operation, payload, progress, outcome)
        case .compound(let from, let call, _, let stamp, let payload):
            node.finishCompound(ServedCall(node: from, call: call), stamp, payload, failure, progress)
        case .clone(let from, let call, _): node.finishClone(ServedCall(node: from, call: call), failure)
        case .background(let task): finishBackground(task, failure, progress)
        }
    }

    private mutating func finishOperation(
        _ request: RequestID, _ session: SessionID, _ operation: FileOperation, _ payload: Payload?, _ progress: RequestProgress,
        _ outcome: Result<RequestOutcome, FileFailure>
    ) {
        if let payload, !remoteFiles.payloadIsKept(operation, session, payload) { node.emit(.dropBuffer(payload.buffer)) }
        node.sessions.endOperation(in: session)
        var failed = false
        if case .failure = outcome { failed = true }
        remoteFiles.finish(session, operation, progress, failed: failed, &node)
        volumes.finish(operation, session, progress, failed: failed, &node)
        switch outcome {
        case .success(.value(let value)):
            node.counters.wideAreaRoundTrips += UInt64(progress.cost.wideAreaRoundTrips)
            node.counters.wideAreaBytes += progress.cost.wideAreaBytes
            let outcome = progress.outcome(value)
            node.emit(.reply(request, .outcome(outcome, data: progress.attachment?.buffer)))
        case .success: preconditionFailure("an operation ended as something else")
        case .failure(let failure):
            node.counters.operationFailures += 1
            if let attachment = progress.attachment { node.emit(.dropBuffer(attachment.buffer)) }
            node.emit(.reply(request, .failed(failure)))
        }
    }

    /// The front end no longer waits for this request.
    mutating func abandon(_ request: RequestID) {
        for key in node.requests.order {
            guard let record = node.requests.peek(key) else { continue }
            switch record.kind {
            case .open(request, _, _), .operation(request, _, _, _), .catalog(request, _, _):
                // They would be sent again until their deadline, and could undo what others have done meanwhile.
                record.progress.forEachToken { node.calls.cancelChange(for: $0) }
                expire(key, record)
            default: continue
            }
        }
    }

    private mutating func expire(_ key: RequestScheduler.Key, _ record: RequestRecord) {
        node.requests.cancel(key, record)
        // No request waits for the results any more.
        record.progress.forEachToken { node.proposers.end($0, wasApplied: false) }
        let failure = FileFailure(
            .timedOut, operation: record.kind.name, object: WaitReport.object(of: record.kind, node),
            cause: "timed out waiting for \(WaitReport.waitingFor(record, node, mover))",
            hint: WaitReport.loss(of: record.kind, node)?.advice ?? adviceAfterDeadline(record))
        finish(record.kind, progress: record.progress, with: .failure(failure))
    }

    private func adviceAfterDeadline(_ record: RequestRecord) -> String {
        guard case .operation(_, let session, let operation, _) = record.kind else {
            if case .open = record.kind { return "nothing was changed; try again" }
            return "outcome unknown; check before retrying"
        }
        if operation.changesNothing { return "nothing was changed; try again" }
        let progress = record.progress
        if case .commit = operation, let version = progress.commit.published, let group = node.sessions[session]?.group {
            let whole = CommitDurability.regionsComplete(version, group, node)
            let place = whole.isEmpty ? "" : ", and complete in \(whole.map(\.name).joined(separator: ", "))"
            return "\(version) is published\(place); replication continues, see `atoll volume status`"
        }
        if case .commit = operation, !progress.hasBegun(Step(.propose)), progress.commit.isUnsent,
            !volumes.hasPendingCommit(session)
        {
            return "nothing was published; commit again"
        }
        return "outcome unknown; check before retrying"
    }

    /// Runs every 50 ms while anything waits. Expires overdue requests, and resends calls and pushes that are due.
    mutating func sweep() {
        for key in node.requests.order {
            guard let record = node.requests.peek(key) else { continue }
            if record.deadline <= node.now { expire(key, record) }
        }
        node.requests.sweep(now: node.now)
        node.resendDueCalls()
        mover.retryPushes(&node)
    }

    mutating func armSweep() {
        guard node.requests.needsSweepTimer,
            !node.requests.isEmpty || !node.calls.pending.isEmpty || !node.incoming.waits.isEmpty || mover.isPushing
        else { return }
        node.requests.armSweep(now: node.now, into: &node.effects)
    }

    mutating func jobEnded(_ result: JobResult) {
        switch result.value {
        case .step(let value): if !node.resolve(result.token, .computed(value)) { node.discard(value) }
        case .applied(let group, let applied): finishApplying(applied, to: group, token: result.token)
        case .rehearsed(let group): finishRehearsing(for: group, token: result.token)
        case .inspected(let error): node.finishInspection(result.token, error)
        }
    }
}
