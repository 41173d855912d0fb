import Catalog
import FileAPI
import Primitives

// Running requests: begin, interrupt, resume, end, and the sweep that ends those whose time is over.

extension NodeState {
    /// Takes a request in, runs it as far as it goes. `client`: that of this node's NFS server for which it is. `isTold`: a peer wants to
    /// know where its time goes.
    mutating func begin(
        _ kind: RequestKind, for client: UInt64? = nil, mark: SequenceMark? = nil, deadline: Instant, isTold: Bool = false,
        into effects: inout [Effect]
    ) {
        guard !requests.isFull else {
            let failure = FileFailure(
                .overloaded, operation: "request", object: "node \(settings.id)",
                cause: "\(RequestScheduler.capacity) requests are in flight",
                hint: "try again")
            finish(kind, progress: RequestProgress(), with: .failure(failure), into: &effects)
            return
        }
        if case .operation = kind { counters.operations += 1 }
        if let failure = refusalByHalt(of: kind) {
            finish(kind, progress: RequestProgress(), with: .failure(failure), into: &effects)
            return
        }
        var record = RequestRecord(kind: kind, began: now, deadline: deadline)
        record.progress.remote = RemoteFileScratch(client: client)
        record.progress.session.mark = mark
        if isTold || self.isTold(kind) { record.progress.account = TimeAccount(from: now) }
        requests.admit(record)
    }

    /// Runs what became runnable, and what that makes runnable, until nothing is.
    mutating func runPending(into effects: inout [Effect]) {
        repeat {
            while let relay = pusher.relays.popLast() { begin(.background(.relay(relay)), deadline: now + .seconds(55), into: &effects) }
            flushCalls(into: &effects)
            // Most events leave nothing to run, and an array that is emptied while its copy lives is allocated anew.
            if requests.hasRunnable {
                let batch = requests.takeRunnable()
                // Several waits of one request that end together run it once.
                for (place, key) in batch.enumerated() where place == 0 || batch[place - 1] != key { run(key, into: &effects) }
            }
            if requests.hasDeferredResults {
                for end in requests.takeDeferredResults() { resolve(end.token, end.value) }
            }
        } while requests.hasRunnable || calls.hasUnsent || !pusher.relays.isEmpty
        deferred.flush(into: &effects)
    }

    private mutating func run(_ key: RequestScheduler.Key, into effects: inout [Effect]) {
        guard var record = requests.resume(key, now: now) else { return }
        do throws(Interrupt) {
            let outcome = try execute(record.kind, &record.progress, into: &effects)
            requests.retire(record)
            finish(record.kind, progress: record.progress, with: .success(outcome), into: &effects)
        } catch {
            switch error {
            case .waiting: requests.suspend(key, record)
            case .failure(let failure):
                requests.retire(record)
                finish(record.kind, progress: record.progress, with: .failure(failure), into: &effects)
            }
        }
    }

    private mutating func execute(_ kind: RequestKind, _ progress: inout RequestProgress, into effects: inout [Effect])
        throws(Interrupt) -> RequestOutcome
    {
        switch kind {
        case .open(_, let filesystem, let options):
            return .session(try performOpen(filesystem, options, &progress, into: &effects))
        case .operation(_, let session, let operation, let payload):
            return .value(try performOnce(operation, session: session, payload: payload, &progress, into: &effects))
        case .catalog(_, let envelope, let operation):
            return .catalog(try performCatalog(envelope, operation: operation, &progress, into: &effects))
        case .compound(let from, _, let compound, let stamp, let payload):
            try performCompound(compound, stamp: stamp, from: from, payload: payload, &progress, into: &effects)
            return .compound
        case .background(let task):
            try performBackground(task, &progress, into: &effects)
            return .value(.done)
        case .clone(let from, let call, let order):
            try serveClone(order, call: ServedCall(node: from, call: call), &progress, into: &effects)
            return .value(.done)
        }
    }

    /// Begins a step once; on later runs gives its end, or waits for it.
    mutating func step(
        _ step: Step, _ progress: inout RequestProgress, begin: (inout NodeState, WaitToken) -> Void
    ) throws(Interrupt) -> StepValue {
        if let value = progress.result(of: step) {
            if case .failed(let failure) = value { throw .failure(failure) }
            return value
        }
        if !progress.hasBegun(step) {
            let token = requests.begin(step, &progress)
            begin(&self, token)
        }
        throw .waiting
    }

    /// A step that waits for `duration`.
    mutating func backOff(_ step: Step, for duration: Duration, _ progress: inout RequestProgress) throws(Interrupt) {
        requests.startTimer(step, until: now + duration, &progress)
        guard progress.hasEnded(step) else { throw .waiting }
    }

    /// The end of a step: its request is run again. False where nobody waits any more.
    @discardableResult
    mutating func resolve(
        _ token: WaitToken, _ value: StepValue, cost: OperationCost = OperationCost(), wait: EndedWait? = nil
    ) -> Bool {
        proposers.end(token, wasApplied: value.wasApplied)
        return requests.resolve(token, value, cost: cost, wait: wait, now: now)
    }

    /// Answers whoever asked, once.
    private mutating func finish(
        _ kind: RequestKind, progress: RequestProgress, with outcome: Result<RequestOutcome, FileFailure>, into effects: inout [Effect]
    ) {
        releaseInlineCopy(progress, into: &effects)
        if progress.commit.hasJobs { discard(progress) }
        switch kind {
        case .open(let request, _, _):
            switch outcome {
            case .success(.session(let id)): effects.append(.reply(request, .session(id)))
            case .success: preconditionFailure("a session was opened with another outcome")
            case .failure(let failure): effects.append(.reply(request, .failed(failure)))
            }
        case .operation(let request, let session, let operation, let payload):
            finishOperation(request, session, operation, payload, progress, outcome, into: &effects)
        case .catalog(let request, _, _):
            switch outcome {
            case .success(.catalog(let reply)): effects.append(.reply(request, .catalog(reply)))
            case .success: preconditionFailure("a change of the catalog ended as something else")
            case .failure(let failure): effects.append(.reply(request, .failed(failure)))
            }
        case .compound(let from, let call, _, let stamp, let payload):
            var results = progress.compound.results
            let key = ServedCall(node: from, call: call)
            // The bytes of our own call stay with the call: it may have to be sent again.
            if let payload, from != settings.id { effects.append(.dropBuffer(payload.buffer)) }
            if case .failure(let failure) = outcome {
                if failure.code == .unavailable {
                    if let attachment = progress.attachment { effects.append(.dropBuffer(attachment.buffer)) }
                    incoming.forget(key)
                    answer(call, to: from, .notLeader(nil), into: &effects)
                    return
                }
                results.append(.failed(failure))
            }
            // Writes to a stage count too: a second one would be counted twice.
            incoming.finish(key, results, isChange: stamp != nil || payload != nil)
            if stamp != nil, case .failure(let failure) = outcome, failure.code == .timedOut {
                // The caller's own timeout is due as well. If it is not, the caller resends the call and gets these results.
                if let attachment = progress.attachment { effects.append(.dropBuffer(attachment.buffer)) }
                return
            }
            answer(call, to: from, .compound(results), attachment: progress.attachment, telling: progress.account?.parts, into: &effects)
        case .clone(let from, let call, _):
            incoming.forget(ServedCall(node: from, call: call))
            if case .failure(let failure) = outcome {
                answer(call, to: from, .failed(failure), into: &effects)
            } else {
                answer(call, to: from, .done, into: &effects)
            }
        case .background(let task):
            finishBackground(task, outcome, progress, into: &effects)
        }
    }

    private mutating func finishOperation(
        _ request: RequestID, _ session: SessionID, _ operation: FileOperation, _ payload: Payload?, _ progress: RequestProgress,
        _ outcome: Result<RequestOutcome, FileFailure>, into effects: inout [Effect]
    ) {
        if let payload, !payloadIsKept(operation, session, payload) { effects.append(.dropBuffer(payload.buffer)) }
        _ = sessions.update(session) { $0.active -= $0.active > 0 ? 1 : 0 }
        var failed = false
        if case .failure = outcome { failed = true }
        releaseHandle(session, operation, progress, failed: failed, into: &effects)
        releaseBatch(operation, session, progress)
        if failed, progress.session.holdsVersion, updateVolume(session, { $0.hasUpload }) == true, let group = sessions[session]?.group {
            _ = updateVolume(session) { $0.hasUpload = false }
            dropUploads(of: session, group, into: &effects)
        }
        if progress.session.holdsVersion {
            _ = updateVolume(session) { $0.isChangingVersion = false }
            requests.signal(.version(session), after: progress.account, now: now)
        }
        switch outcome {
        case .success(.value(let value)):
            counters.wideAreaRoundTrips += UInt64(progress.cost.wideAreaRoundTrips)
            counters.wideAreaBytes += progress.cost.wideAreaBytes
            let outcome = FileOutcome(value: value, cost: progress.cost, waits: progress.account?.parts ?? [])
            effects.append(.reply(request, .outcome(outcome, data: progress.attachment?.buffer)))
        case .success: preconditionFailure("an operation ended as something else")
        case .failure(let failure):
            counters.operationFailures += 1
            if let attachment = progress.attachment { effects.append(.dropBuffer(attachment.buffer)) }
            effects.append(.reply(request, .failed(failure)))
        }
    }

    /// The front end no longer waits for this request.
    mutating func abandon(_ request: RequestID, into effects: inout [Effect]) {
        for key in requests.order {
            guard let record = requests.peek(key) else { continue }
            switch record.kind {
            case .open(request, _, _), .operation(request, _, _, _), .catalog(request, _, _):
                // They would be sent again until their deadline, and could undo what others have done meanwhile.
                record.progress.forEachToken { calls.cancelChange(for: $0) }
                expire(key, record, into: &effects)
            default: continue
            }
        }
    }

    private mutating func expire(_ key: RequestScheduler.Key, _ record: RequestRecord, into effects: inout [Effect]) {
        requests.cancel(key, record)
        // No request waits for the results any more.
        record.progress.forEachToken { proposers.end($0, wasApplied: false) }
        let failure = FileFailure(
            .timedOut, operation: record.kind.name, object: object(of: record.kind),
            cause: "timed out waiting for \(waitingFor(record))",
            hint: loss(of: record.kind)?.advice ?? adviceAfterDeadline(record))
        finish(record.kind, progress: record.progress, with: .failure(failure), into: &effects)
    }

    private func adviceAfterDeadline(_ record: RequestRecord) -> String {
        guard case .operation(_, let session, let operation, _) = record.kind else {
            if case .open = record.kind { return "nothing was changed; try again" }
            return "outcome unknown; check before retrying"
        }
        if operation.changesNothing { return "nothing was changed; try again" }
        let progress = record.progress
        if case .commit = operation, let version = progress.commit.published, let group = sessions[session]?.group {
            let whole = regionsWhole(version, group)
            let place = whole.isEmpty ? "" : ", and complete in \(whole.map(\.name).joined(separator: ", "))"
            return "\(version) is published\(place); replication continues, see `atoll volume status`"
        }
        if case .commit = operation, !progress.hasBegun(Step(.propose)), progress.commit.isUnsent,
            sessions[session]?.volume?.pending == nil
        {
            return "nothing was published; commit again"
        }
        return "outcome unknown; check before retrying"
    }

    /// Every 50 ms while anything waits: deadlines, and calls that are due again.
    mutating func sweep(into effects: inout [Effect]) {
        for key in requests.order {
            guard let record = requests.peek(key) else { continue }
            if record.deadline <= now { expire(key, record, into: &effects) }
        }
        requests.sweep(now: now)
        resendDueCalls(into: &effects)
        retryPushes(into: &effects)
    }

    mutating func armSweep(into effects: inout [Effect]) {
        guard requests.needsSweepTimer, !requests.isEmpty || !calls.pending.isEmpty || !incoming.waits.isEmpty || pusher.isBusy
        else { return }
        requests.armSweep(now: now, into: &effects)
    }
}

/// What a request's program ended with.
enum RequestOutcome {
    case session(SessionID)
    case value(FileValue)
    case catalog(CatalogResult)
    /// Its results are in the progress.
    case compound
}
