import Catalog
import Consensus
import FileAPI
import Primitives

// Proposals: making and stamping them, and admitting them to the log of a group that this node leads.
extension NodeServices {
    /// Submits a command to Raft if this node leads. The proposer is answered when it is applied.
    mutating func propose(_ group: GroupID, _ envelope: [UInt8], answering who: ProposalTable.Proposer, before deadline: Instant? = nil) {
        guard groups.leads(group) else { return answerProposer(who, .notLeader(groups.leader(of: group))) }
        if let deadline, deadline <= now { return answerProposer(who, .expired(wallTime)) }
        if let answer = CloneImageExchange.postpone(envelope, for: group, by: who, &self) { return answerProposer(who, answer) }
        if isLarge(envelope, for: group) { return beginInspection(of: envelope, for: group, by: who, before: deadline) }
        if let refusal = screen(envelope, for: group) { return answerProposer(who, refusal) }
        appendProposal(envelope, to: group, answering: who)
    }

    private mutating func appendProposal(_ envelope: [UInt8], to group: GroupID, answering who: ProposalTable.Proposer) {
        // Not a failure, which the writer would take as proof that no earlier attempt was applied.
        if case .call(let node, _, _) = who, hasLeft(node, group), !FilesCommand.maintainsHold(envelope) {
            return answerProposer(who, .notLeader(nil))
        }
        counters.proposals += 1
        if case .call(let node, _, _) = who, !FilesCommand.maintainsHold(envelope) { noteWriter(node, of: group) }
        let id = identifiers.makeProposal()
        _ = groups.update(group) { $0.proposals.add(id, by: who) }
        submit(.propose(id, payload: envelope), to: group)
    }

    mutating func performCatalog(_ envelope: [UInt8], operation: String, _ progress: inout RequestProgress) throws(Interrupt)
        -> CatalogResult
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
        let time = wallTime
        if proposers.needsClient(group, at: time) {
            let client = ClientID(high: nextRandom(), low: nextRandom())
            // Without a replica the node cannot know the log's index, and claims to be new. That is safe: a client id is replaced long
            // before the table forgets it, and is never used again.
            let opened = groups.with(group) { $0.applied } ?? .max
            proposers.beginClient(client, of: group, opened: opened, at: time)
        }
        return proposers.makeStamp(group, at: time)
    }

    /// If the log has forgotten this node's client id, the next change begins a new one.
    mutating func renewIfForgotten(_ group: GroupID, _ failure: FileFailure) {
        if failure.has(.proposerForgotten) { proposers.forgetClient(of: group) }
    }

    /// The error if too many of this node's changes await their results. Refusing here saves a log entry that every replica would refuse.
    func tooManyProposals(_ group: GroupID, _ operation: String, _ object: @autoclosure () -> String) -> FileFailure? {
        guard proposers.isFull(group) else { return nil }
        return FileFailure(
            .overloaded, operation: operation, object: object(), cause: "\(Proposer.window) changes from this node are already in flight",
            hint: "try again")
    }

    mutating func changeCatalog(_ action: CatalogAction) {
        _ = startTask(.changeCatalog(action), within: .seconds(10))
    }

    mutating func performCatalogChange(_ action: CatalogAction, _ progress: inout RequestProgress) throws(Interrupt) {
        let value = try step(Step(.propose), &progress) { node, token in
            let command = CatalogCommand(at: node.wallTime, by: "node \(node.settings.id)", action: action)
            node.call(.catalog, .propose(envelope: command.xdrBytes), token: token)
        }
        // Other refusals only mean that the change was outdated. A refusal of this node's own registration is fatal.
        guard case .registerNode = action, case .applied(_, let bytes) = value, let result = try? CatalogResult(xdr: bytes),
            case .failure(let error) = result, !error.isRetryable
        else { return }
        emit(.publish(.fault("\(error)")))
    }

    /// Counts a change for the writer's region. Only volumes count: network file systems stay in their primary region.
    private mutating func noteWriter(_ node: NodeID, of group: GroupID) {
        guard (groups.with(group) { $0.filesystem?.kind } ?? nil) == .volume,
            let region = self.region(of: node), scope(of: group).stores(region)
        else { return }
        writerTallies.noteWrite(to: group, from: region, now: now)
    }

    /// The timing of a committed entry: until it was durable here, and from then until a majority had it.
    func timing(_ entry: ProposalTable.Appended, _ index: UInt64, of group: GroupID) -> [TimePart]? {
        guard case .call(_, _, let since?) = entry.who else { return nil }
        // A sync that has completed in this event is not recorded yet. A majority may also have the entry before this node does.
        let synced = entry.synced ?? (groups.raft.durableIndex(of: group) >= index ? now : since)
        func part(_ cause: TimePart.Cause, _ time: Duration) -> TimePart {
            TimePart(cause, in: settings.region, microseconds: UInt32(clamping: time.inNanoseconds / 1_000))
        }
        return [part(.log, synced - since), part(.quorum, now - synced)]
    }

    mutating func dropped(_ group: GroupID, _ proposal: ProposalID, _ reason: ProposalRefusal, leader: NodeID?) {
        guard let who = groups.update(group, { $0.proposals.takeDropped(proposal) }) ?? nil else { return }
        guard reason == .tooLarge else { return answerProposer(who, .notLeader(leader)) }
        let failure = FileFailure(
            .tooLarge, operation: "change", object: "group \(group)", cause: "the change exceeds the log entry size limit (8 MiB)",
            hint: "commit in smaller parts")
        answerProposer(who, .failed(failure))
    }

    mutating func answerProposer(_ who: ProposalTable.Proposer, _ reply: Answer, timing: [TimePart]? = nil) {
        if case .call(let node, let call, _) = who { answer(call, to: node, reply, timing: timing) }
    }

    /// Decodes a proposal at the leader before it is appended, so that a malformed one cannot halt every replica. Returns the answer
    /// for the proposer, or nil if the proposal may be appended.
    private mutating func screen(_ envelope: [UInt8], for id: GroupID) -> Answer? {
        guard let machine = groups.with(id, { $0.boxedMachine }) else { return .notLeader(nil) }
        let kind: GroupMachine.ProposalKind
        do throws(UndecodableEntry) {
            kind = try machine.value.inspect(envelope)
        } catch {
            return refusal(of: error, for: id)
        }
        switch kind {
        case .other: break
        case .heartbeat(let app): _ = groups.update(id) { $0.appLeases.renew(app) }
        case .undoDrop: if let failure = Expiry.refusalOfUndoDrop(in: id, self) { return .failed(failure) }
        case .uploadPart:
            let last = groups.raft.lastIndex(of: id) ?? 0
            _ = groups.update(id) { $0.uploadPartsThrough = last + 1 }
        case .incompleteUpload:
            // The missing parts may be in the log and not yet applied. The proposer retries until they can be inspected.
            if groups.with(id, { $0.applied < $0.uploadPartsThrough }) == true { return .notLeader(nil) }
        }
        return nil
    }

    private func refusal(of undecodable: UndecodableEntry, for id: GroupID) -> Answer {
        .failed(
            FileFailure(
                .notSupported, operation: "change", object: "group \(id)",
                cause: "the leader \(settings.id) cannot decode the request (\(undecodable))",
                hint: "nothing was changed; run the same version of atoll on every node"))
    }

    private mutating func beginInspection(of envelope: [UInt8], for id: GroupID, by who: ProposalTable.Proposer, before deadline: Instant?)
    {
        // A call is resent while its answer is outstanding. Each copy in the log would be decoded and answered again.
        let waiting = groups.inspections.values.map(\.who) + (groups.with(id) { $0.proposals.proposers } ?? [])
        guard !waiting.contains(where: who.isSameCall) else { return }
        guard groups.inspections.count < PendingInspection.limit, let machine = groups.with(id, { $0.boxedMachine }) else {
            return answerProposer(who, .notLeader(nil))
        }
        let token = requests.makeToken()
        groups.beginInspection(PendingInspection(group: id, envelope: envelope, who: who, deadline: deadline), token)
        emit(
            .job(token) {
                do throws(UndecodableEntry) { _ = try machine.value.inspect(envelope) } catch { return .inspected(error) }
                return .inspected(nil)
            })
    }

    mutating func finishInspection(_ token: WaitToken, _ error: UndecodableEntry?) {
        guard let pending = groups.endInspection(token) else { return }
        let id = pending.group
        guard groups.leads(id) else { return answerProposer(pending.who, .notLeader(groups.leader(of: id))) }
        if let deadline = pending.deadline, deadline <= now { return answerProposer(pending.who, .expired(wallTime)) }
        if let error { return answerProposer(pending.who, refusal(of: error, for: id)) }
        appendProposal(pending.envelope, to: id, answering: pending.who)
    }

    /// Proposes an idempotent command. It is dropped if the node is overloaded.
    mutating func proposeInBackground(_ body: FilesCommand.Body, to group: GroupID, onlyAsLeader: Bool, within limit: Duration) {
        _ = startTask(.propose(group, body, onlyAsLeader: onlyAsLeader), within: limit)
    }

    /// A step that proposes an idempotent command, and ends once the leader has applied it.
    @discardableResult
    mutating func proposeUnstamped(
        _ body: FilesCommand.Body, to group: GroupID, onlyAsLeader: Bool = false, at place: Step = Step(.propose),
        appendBy: Instant? = nil,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> StepValue {
        try step(place, &progress) { node, token in
            let envelope = FilesCommand(stamp: nil, at: node.wallTime, body: body).xdrBytes
            node.call(group, .propose(envelope: envelope), fixed: onlyAsLeader ? node.settings.id : nil, appendBy: appendBy, token: token)
        }
    }
}

extension ProposalTable.Proposer {
    fileprivate func isSameCall(_ other: Self) -> Bool {
        guard case .call(let node, let call, _) = self, case .call(node, call, _) = other else { return false }
        return true
    }
}
