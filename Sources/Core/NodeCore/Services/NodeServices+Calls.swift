import Catalog
import FileAPI
import Membership
import Primitives

// Outgoing calls: finding a group's leader, following it when it changes, resending, and handling the answers.
extension NodeServices {
    /// Sends a call and resolves `token` with its answer. With `fixed`, the call goes to that node instead of the leader.
    mutating func call(_ group: GroupID, _ body: OutgoingCall.Body, fixed: NodeID? = nil, appendBy: Instant? = nil, token: WaitToken) {
        let deadline = requests.current.deadline
        let entry = OutgoingCall(
            group: group, body: body, token: token, deadline: deadline, appendBy: min(deadline, appendBy ?? deadline), fixed: fixed,
            isTimed: requests.current.isTimed,
            due: now)
        guard calls.add(entry) else {
            let failure = FileFailure(
                .overloaded, operation: "call", object: "group \(group)", cause: "too many calls in flight", hint: "try again")
            requests.resolveLater(token, .failed(failure))
            return
        }
    }

    /// Sends the calls that `call` has queued, once their requests are no longer running.
    mutating func flushCalls() {
        while calls.hasUnsent {
            for id in calls.takeUnsent() { transmit(id) }
        }
    }

    /// The fixed node, else the presumed leader, else the voters in turn.
    private func destination(of call: OutgoingCall) -> NodeID? {
        if let fixed = call.fixed { return fixed }
        if let known = groups.with(call.group, { $0.leader }) {
            if let known { return known }
        } else if let hint = calls.leaderHint(call.group) {
            return hint
        }
        let voters = knownVoters(of: call.group)
        guard !voters.isEmpty else { return nil }
        return voters[call.attempts % voters.count]
    }

    private mutating func transmit(_ id: CallID) {
        // The sweep that removes an overdue call may not have run yet.
        guard var call = calls.pending[id], now < call.deadline else { return }
        guard now < call.appendBy else {
            calls.remove(id)
            resolve(call.token, .done)
            return
        }
        call.attempts += 1
        guard let destination = self.destination(of: call) else {
            call.due = now + .milliseconds(50)
            calls.recordAttempt(id, call)
            return
        }
        if call.attempts > 1 { counters.callRetries += 1 }
        call.destination = destination
        call.sentAt = now
        call.due = now + answerTimeout(destination, call)
        let (body, attachment) = call.request
        if destination == settings.id {
            calls.recordAttempt(id, call)
            let deadline = call.isChange ? call.appendBy : nil
            return serve(id, body, from: destination, attachment: attachment, isTimed: call.isTimed, deadline: deadline)
        }
        let isTimed: Bool =
            switch body {
            case .propose, .compound: call.isTimed
            default: false
            }
        var message: Message = isTimed ? .tellingCall(id, body) : .call(id, body)
        if call.isChange {
            message = .expiringCall(id, body, expiry: call.expiry(at: destination, now: now, civil: wallTime), isTimed: isTimed)
        }
        if isWideArea(destination) {
            call.sentBytes += UInt64(message.xdrBytes.count) + UInt64(attachment?.length ?? 0)
        }
        calls.recordAttempt(id, call)
        send(message, to: destination, about: call.group, lane: attachment == nil ? .control : .bulk, attachment: attachment?.buffer)
    }

    /// The time after which a call is resent although no other leader is known (`queryLeaders`). It is generous, because resending bytes
    /// makes a slow link slower.
    private func answerTimeout(_ destination: NodeID, _ call: OutgoingCall) -> Duration {
        let roundTrip = swim.roundTrip(to: destination)?.median ?? .milliseconds(300)
        switch call.body {
        case .propose: return .milliseconds(1_500) + roundTrip * 4
        // A commit may wait for a relayed push. A duplicate joins the transfers of the first call.
        case .bring: return .seconds(1 << min(call.attempts, 6)) + roundTrip * 4
        case .awaitApplied, .content, .digest: return .seconds(60)
        case .clone: return .seconds(600)
        case .compound, .verdict: return .seconds(5) + roundTrip * 8
        }
    }

    /// Resends the calls that are due, and drops those past their deadline.
    mutating func resendDueCalls() {
        for (id, call) in calls.pending {
            if call.deadline <= now {
                calls.remove(id)
            } else if call.due <= now {
                if call.fixed == nil, let asked = call.destination { calls.doubtLeader(asked, of: call.group) }
                transmit(id)
            }
        }
        queryLeaders()
        incoming.expireWaits(now: now)
    }

    mutating func fail(_ failure: FileFailure, callsWhere isChosen: (OutgoingCall) -> Bool) {
        for (id, call) in calls.pending where isChosen(call) {
            calls.remove(id)
            resolve(call.token, .failed(failure))
        }
    }

    /// Call when a connection to or from the peer opens: until then, calls or their answers were dropped.
    mutating func resendCalls(to peer: NodeID) {
        calls.resend(to: peer)
        if !clock.hasAnswer { queryClocks(connected: peer) }
    }

    // MARK: Answers to our calls

    /// `timing` is the peer's breakdown of its time, if one was requested.
    mutating func received(_ answer: Answer, to id: CallID, from: NodeID, attachment: Payload?, timing: [TimePart]? = nil) {
        if acceptClockAnswer(answer, to: id, from: from) { return }
        if calls.acceptQueryAnswer(id, answer, now: now) { return }
        guard let call = calls.pending[id], call.destination == from || call.fixed == nil else {
            if let attachment { emit(.dropBuffer(attachment.buffer)) }
            return
        }
        switch answer {
        case .notLeader(let leader):
            guard call.fixed == nil else {
                calls.remove(id)
                resolve(
                    call.token,
                    .failed(FileFailure(.unavailable, operation: "call", object: "group \(call.group)", cause: "\(from) is not the leader"))
                )
                return
            }
            if calls.refused(id, by: from, leader: leader, now: now) { transmit(id) }
            return
        case .expired(let time): return calls.expired(id, at: from, time: time, now: now)
        case .compound, .applied, .done, .lacking, .gathered, .references, .digest, .failed: break
        }
        calls.remove(id)
        if !groups.contains(call.group), from != settings.id { calls.noteLeader(from, of: call.group) }
        var cost = OperationCost()
        if isWideArea(from) {
            cost.wideAreaRoundTrips = 1
            cost.wideAreaBytes = call.sentBytes + UInt64(Message.answer(id, answer).xdrBytes.count) + UInt64(attachment?.length ?? 0)
        }
        let wait = call.isTimed ? endedWait(call, timing: timing, by: from) : nil
        switch answer {
        case .compound(let results):
            if !resolve(call.token, .results(results, attachment), cost: cost, wait: wait), let attachment {
                emit(.dropBuffer(attachment.buffer))
            }
        case .applied(let index, let result): resolve(call.token, .applied(index: index, result: result), cost: cost, wait: wait)
        case .done: resolve(call.token, .done, cost: cost, wait: wait)
        case .gathered(let bytes): resolve(call.token, .computed(bytes), cost: cost, wait: wait)
        case .references(let page): resolve(call.token, .computed(page), cost: cost, wait: wait)
        case .digest(let digest): resolve(call.token, .computed(digest), cost: cost, wait: wait)
        case .lacking(let chunks): resolve(call.token, .missing(chunks), cost: cost, wait: wait)
        case .failed(let failure): resolve(call.token, .failed(failure), cost: cost, wait: wait)
        case .notLeader, .expired: break
        }
    }

    /// A leader is in doubt once it has been silent for this long plus three round trips.
    private static var silenceMin: Duration { .milliseconds(250) }

    /// For each group with an overdue call, queries the voters in turn for the leader.
    private mutating func queryLeaders() {
        var silent = OrderedTable<GroupID, NodeID>()
        for (_, call) in calls.pending where isOverdue(call) {
            if let destination = call.destination { silent[call.group] = destination }
        }
        calls.endQueries(except: silent)
        for (group, node) in silent { query(group, node) }
    }

    /// Only calls to groups without a replica here count: replicas learn of a new leader from Raft (`CallTable.leaderElected`). A call to a
    /// node that gossip suspects is overdue at once.
    private func isOverdue(_ call: OutgoingCall) -> Bool {
        guard call.fixed == nil, let destination = call.destination, destination != settings.id, !groups.contains(call.group) else {
            return false
        }
        guard swim.member(destination)?.status == .alive else { return true }
        // A long poll for recalls is answered only when there are some.
        if call.isPatient { return call.sentAt + .seconds(5) <= now }
        return call.sentAt + Self.silenceMin + (swim.roundTrip(to: destination)?.median ?? .milliseconds(300)) * 3 <= now
    }

    private mutating func query(_ group: GroupID, _ silent: NodeID) {
        guard let attempts = calls.attemptsOfDueQuery(group, now: now) else { return }
        let voters = knownVoters(of: group).filter { $0 != silent && $0 != settings.id }
        let living = voters.filter { swim.member($0)?.status == .alive }
        let asked = living.isEmpty ? voters : living
        guard !asked.isEmpty else { return }
        let voter = asked[attempts % asked.count]
        let roundTrip = swim.roundTrip(to: voter)?.median ?? .milliseconds(300)
        let id = calls.beginQuery(group, silent: silent, roundTrip: roundTrip, now: now)
        counters.leaderQueries += 1
        send(.call(id, .leader(group)), to: voter, about: group)
    }

    /// Fails the chunk transfers to a node that is gone, so that their round continues without it.
    mutating func failTransfers(to node: NodeID) {
        fail(FileFailure(.unavailable, operation: "copy", object: "chunks to \(node)", cause: "the node is gone")) { call in
            switch call.body {
            case .bring, .content: call.fixed == node
            default: false
            }
        }
    }
}
