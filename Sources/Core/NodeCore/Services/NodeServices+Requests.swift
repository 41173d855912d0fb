import FileAPI
import Placement
import Primitives

// Admitting requests, their steps, and accounting for the time that they wait.
extension NodeServices {
    /// Whether the client behind a request wants a breakdown of its time.
    private func isTimed(_ kind: RequestKind) -> Bool {
        switch kind {
        case .operation(_, let session, _, _), .background(.remoteFiles(.flush(let session, _, _, _, _))):
            sessions.with(session) { $0.options.tellsWaits } ?? false
        default: false
        }
    }

    /// Accounts for an answered call. `timing` is the peer's breakdown of its own time, if it sent one.
    func endedWait(_ call: OutgoingCall, timing: [TimePart]?, by node: NodeID) -> EndedWait {
        let region = self.region(of: node) ?? settings.region
        switch call.body {
        case .awaitApplied, .digest, .verdict: return EndedWait(rest: .replica, region: region)
        case .content: return EndedWait(rest: .chunks, region: region)
        case .bring, .clone: return EndedWait(rest: .answer, region: region)
        case .compound, .propose: break
        }
        // The remaining time, before the last attempt was sent, was spent finding the leader.
        var wait = EndedWait(known: timing ?? [], rest: .leader, region: region)
        guard node != settings.id else { return wait }
        let answered = UInt64(clamping: (now - call.sentAt).inNanoseconds / 1_000)
        let there = wait.known.reduce(UInt64(0)) { $0 + UInt64($1.microseconds) }
        let way = answered > there ? answered - there : 0
        wait.known.append(TimePart(timing == nil ? .answer : .link, in: region, count: 1, microseconds: UInt32(clamping: way)))
        return wait
    }

    /// Accounts for a read index: a leader waits for a quorum, other replicas for the leader.
    func endedWait(readOf group: GroupID) -> EndedWait {
        let leader = groups.leader(of: group)
        guard let leader, leader != settings.id else { return EndedWait(rest: .quorum, region: settings.region) }
        return EndedWait(rest: .link, region: region(of: leader) ?? settings.region, count: 1)
    }

    func endedWait(_ costs: FetchCosts) -> EndedWait {
        EndedWait(
            rest: .chunks, region: costs.last.flatMap { region(of: $0) } ?? settings.region,
            count: UInt32(clamping: costs.chunksFromRegion + costs.chunksFromAfar))
    }

    /// Queues a request, which runs before the current event ends. Returns the refusal otherwise; the caller must then finish the request.
    ///
    /// `client` is the client of this node's NFS server for which the request is made. `isTimed`: a peer wants a breakdown of its time.
    mutating func admit(_ kind: RequestKind, for client: UInt64? = nil, mark: SequenceMark? = nil, deadline: Instant, isTimed: Bool = false)
        -> FileFailure?
    {
        guard !requests.isFull else {
            return FileFailure(
                .overloaded, operation: "request", object: "node \(settings.id)",
                cause: "\(RequestScheduler.capacity) requests are in flight", hint: "try again")
        }
        if case .operation = kind { counters.operations += 1 }
        if let failure = refusalByHalt(of: kind) { return failure }
        var record = RequestRecord(kind: kind, began: now, deadline: deadline)
        record.progress.remote = RemoteFileScratch(client: client)
        record.progress.session.mark = mark
        if isTimed || self.isTimed(kind) { record.progress.account = TimeAccount(from: now) }
        requests.admit(record)
        return nil
    }

    /// Queues a background task. Returns the refusal otherwise, like `admit`.
    mutating func startTask(_ task: BackgroundWork, within limit: Duration) -> FileFailure? {
        admit(.background(task), deadline: now + limit)
    }

    /// Begins a step on the first run. On later runs it returns the step's result, or keeps waiting.
    mutating func step(_ step: Step, _ progress: inout RequestProgress, begin: (inout NodeServices, WaitToken) -> Void) throws(Interrupt)
        -> StepValue
    {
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

    /// A step that calls `peer`, and ends with its answer.
    mutating func callPeer(_ peer: NodeID, _ group: GroupID, _ body: OutgoingCall.Body, at place: Step, _ progress: inout RequestProgress)
        throws(Interrupt) -> StepValue
    {
        try step(place, &progress) { node, token in node.call(group, body, fixed: peer, token: token) }
    }

    /// A step that waits for `duration`.
    mutating func backOff(_ step: Step, for duration: Duration, _ progress: inout RequestProgress) throws(Interrupt) {
        requests.startTimer(step, until: now + duration, &progress)
        guard progress.hasEnded(step) else { throw .waiting }
    }

    /// Ends a step, and makes its request runnable. Returns false if no request waits for it any more.
    @discardableResult
    mutating func resolve(_ token: WaitToken, _ value: StepValue, cost: OperationCost = OperationCost(), wait: EndedWait? = nil) -> Bool {
        proposers.end(token, wasApplied: value.wasApplied)
        return requests.resolve(token, value, cost: cost, wait: wait, now: now)
    }
}
