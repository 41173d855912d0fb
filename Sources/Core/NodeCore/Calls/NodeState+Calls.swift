import Catalog
import Consensus
import FileAPI
import FileServer
import Membership
import Primitives

// Requests to the leader of a group, wherever it is: found, followed when it moves, sent again
// when its node is lost; and answers to those of others.

extension NodeState {
    /// Sends a call and resolves `token` with its answer. `fixed` names the one node to be asked.
    mutating func call(_ group: GroupID, _ body: OutgoingCall.Body, fixed: NodeID? = nil, token: WaitToken) {
        let entry = OutgoingCall(
            group: group, body: body, token: token, deadline: requests.current.deadline, fixed: fixed, isTold: requests.current.isTimed,
            due: now)
        guard calls.add(entry) else {
            let failure = FileFailure(
                .overloaded, operation: "call", object: "group \(group)", cause: "too many calls in flight", hint: "try again")
            requests.resolveLater(token, .failed(failure))
            return
        }
    }

    /// Sends the calls that were just made; kept apart because a step has no effects at hand.
    mutating func flushCalls(into effects: inout [Effect]) {
        while calls.hasUnsent {
            for id in calls.takeUnsent() { transmit(id, into: &effects) }
        }
    }

    /// Whom to ask: the leader as far as known, else the voters in turn.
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

    private mutating func transmit(_ id: CallID, into effects: inout [Effect]) {
        // The sweep that removes an overdue call may not have run yet.
        guard var call = calls.pending[id], now < call.deadline else { return }
        call.attempts += 1
        guard let destination = destination(of: call) else {
            call.due = now + .milliseconds(50)
            calls.recordAttempt(id, call)
            return
        }
        if call.attempts > 1 { counters.callRetries += 1 }
        call.destination = destination
        call.sentAt = now
        call.due = now + answerPatience(destination, call)
        if destination == settings.id {
            calls.recordAttempt(id, call)
            serveLocally(id, call, into: &effects)
            return
        }
        let body: Call
        var attachment: Payload?
        var isTold = call.isTold
        switch call.body {
        case .propose(let envelope): body = .propose(call.group, envelope: envelope)
        case .awaitApplied(let index): (body, isTold) = (.awaitApplied(call.group, index: index), false)
        case .bring(let chunks): (body, isTold) = (.bring(call.group, chunks), false)
        case .content(let request): (body, isTold) = (.content(call.group, request), false)
        case .clone(let order): (body, isTold) = (.clone(order), false)
        case .compound(let compound, let stamp, let payload):
            body = .compound(compound, stamp)
            attachment = payload
        }
        isTold = isTold && tellsTimes(destination)
        var message: Message = isTold ? .tellingCall(id, body) : .call(id, body)
        if call.isChange, speaks(Message.expiryVersion, with: destination) {
            message = .expiringCall(id, body, expiry: call.expiry(at: destination, now: now, civil: civil), isTimed: isTold)
        }
        if isWideArea(destination) {
            call.sentBytes += UInt64(message.xdrBytes.count) + UInt64(attachment?.length ?? 0)
        }
        calls.recordAttempt(id, call)
        effects.append(.send(to: destination, attachment == nil ? .control : .bulk, message, attachment: attachment?.buffer))
    }

    /// Whether that node and this one know the messages that ask where the time went and tell it. An older program could not read them.
    private func tellsTimes(_ peer: NodeID) -> Bool { speaks(Message.tellingVersion, with: peer) }

    /// Whether that node is known to speak that version of the wire, and this one does.
    func speaks(_ version: UInt32, with peer: NodeID) -> Bool {
        [settings.id, peer].allSatisfy { swim.member($0).map { $0.facts.wireVersion >= version } ?? false }
    }

    /// How long an answer may take before the call is sent again though nobody knows of another leader (`queryLeaders`):
    /// generous, because sending bytes again over a slow link makes it slower.
    private func answerPatience(_ destination: NodeID, _ call: OutgoingCall) -> Duration {
        let roundTrip = swim.roundTrip(to: destination)?.median ?? .milliseconds(300)
        switch call.body {
        case .propose: return .milliseconds(1_500) + roundTrip * 4
        // A commit may wait for a relayed push. A duplicate joins the transfers of the first call.
        case .bring where supports(.spreadContent): return .seconds(1 << min(call.attempts, 6)) + roundTrip * 4
        case .awaitApplied, .bring, .content: return .seconds(60)
        case .clone: return .seconds(600)
        case .compound: return .seconds(5) + roundTrip * 8
        }
    }

    /// Sends what is due again, and gives up what nobody waits for any more.
    mutating func resendDueCalls(into effects: inout [Effect]) {
        for (id, call) in calls.pending {
            if call.deadline <= now {
                calls.remove(id)
            } else if call.due <= now {
                if call.fixed == nil, let asked = call.destination { calls.doubtLeader(asked, of: call.group) }
                transmit(id, into: &effects)
            }
        }
        queryLeaders(into: &effects)
        incoming.expireWaits(now: now)
    }

    mutating func fail(_ failure: FileFailure, callsWhere isChosen: (OutgoingCall) -> Bool) {
        for (id, call) in calls.pending where isChosen(call) {
            calls.remove(id)
            resolve(call.token, .failed(failure))
        }
    }

    mutating func peerConnected(_ peer: NodeID, into effects: inout [Effect]) {
        driveRaft(.reachable(peer), into: &effects)
        rebalancer.hastenFills(now: now)
        resendCalls(to: peer)
        tellProgress(to: peer, into: &effects)
    }

    /// Call when a connection to or from the peer opens: until then, calls or their answers were dropped.
    mutating func resendCalls(to peer: NodeID) { calls.resend(to: peer, withTransfers: supports(.spreadContent)) }

    /// Calls to a lost peer go elsewhere at once, or to it again when it is back.
    mutating func peerLost(_ peer: NodeID, into effects: inout [Effect]) {
        driveRaft(.unreachable(peer), into: &effects)
        driveSWIM(.doubt(peer), into: &effects)
        failBrings(to: peer)
        calls.peerLost(peer, now: now)
    }

    // MARK: Answers to our calls

    /// `told` is where its time went, where the node that answers was asked for that and knows the question.
    mutating func received(
        _ answer: Answer, to id: CallID, from: NodeID, attachment: Payload?, told: [TimePart]? = nil, into effects: inout [Effect]
    ) {
        if calls.acceptQueryAnswer(id, answer, now: now) { return }
        guard let call = calls.pending[id], call.destination == from || call.fixed == nil else {
            if let attachment { effects.append(.dropBuffer(attachment.buffer)) }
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
            if calls.refused(id, by: from, leader: leader, now: now) { transmit(id, into: &effects) }
            return
        case .expired(let time): return calls.expired(id, at: from, time: time, now: now)
        case .compound, .applied, .done, .lacking, .gathered, .references, .failed: break
        }
        calls.remove(id)
        if !groups.contains(call.group), from != settings.id { calls.noteLeader(from, of: call.group) }
        var cost = OperationCost()
        if isWideArea(from) {
            cost.wideAreaRoundTrips = 1
            cost.wideAreaBytes = call.sentBytes + UInt64(Message.answer(id, answer).xdrBytes.count) + UInt64(attachment?.length ?? 0)
        }
        let wait = call.isTold ? endedWait(call, told: told, by: from) : nil
        switch answer {
        case .compound(let results):
            if !resolve(call.token, .results(results, attachment), cost: cost, wait: wait), let attachment {
                effects.append(.dropBuffer(attachment.buffer))
            }
        case .applied(let index, let result): resolve(call.token, .applied(index: index, result: result), cost: cost, wait: wait)
        case .done: resolve(call.token, .done, cost: cost, wait: wait)
        case .gathered(let bytes): resolve(call.token, .computed(bytes), cost: cost, wait: wait)
        case .references(let page): resolve(call.token, .computed(page), cost: cost, wait: wait)
        case .lacking(let chunks): resolve(call.token, .missing(chunks), cost: cost, wait: wait)
        case .failed(let failure): resolve(call.token, .failed(failure), cost: cost, wait: wait)
        case .notLeader, .expired: break
        }
    }

    // MARK: Calls of others

    mutating func receive(_ message: Message, from: NodeID, attachment: Payload?, into effects: inout [Effect]) {
        switch message {
        case .raft(var batch):
            if !groupHost.departing.isEmpty { batch.items.removeAll { groupHost.departing.contains($0.group) } }
            driveRaft(.batch(from: from, batch), into: &effects)
        case .answer(let id, let answer): received(answer, to: id, from: from, attachment: attachment, into: &effects)
        case .call(let id, let call): serve(id, call, from: from, attachment: attachment, into: &effects)
        case .tellingAnswer(let id, let answer, let told):
            received(answer, to: id, from: from, attachment: attachment, told: told, into: &effects)
        case .tellingCall(let id, let call): serve(id, call, from: from, attachment: attachment, isTold: true, into: &effects)
        case .expiringCall(let id, let call, let expiry, let isTimed):
            let (left, overflow) = expiry.nanoseconds.subtractingReportingOverflow(civil.nanoseconds)
            let deadline = now + min(.nanoseconds(overflow ? 0 : max(left, 0)), .seconds(86_400))
            serve(id, call, from: from, attachment: attachment, isTold: isTimed, deadline: deadline, into: &effects)
        }
    }

    private mutating func serveLocally(_ id: CallID, _ call: OutgoingCall, into effects: inout [Effect]) {
        let deadline = call.isChange ? call.deadline : nil
        switch call.body {
        case .propose(let envelope):
            serve(
                id, .propose(call.group, envelope: envelope), from: settings.id, attachment: nil, isTold: call.isTold, deadline: deadline,
                into: &effects)
        case .awaitApplied(let index):
            serve(id, .awaitApplied(call.group, index: index), from: settings.id, attachment: nil, into: &effects)
        case .clone(let order): serve(id, .clone(order), from: settings.id, attachment: nil, into: &effects)
        case .compound(let compound, let stamp, let payload):
            serve(
                id, .compound(compound, stamp), from: settings.id, attachment: payload, isTold: call.isTold, deadline: deadline,
                into: &effects)
        case .content(let request): serve(id, .content(call.group, request), from: settings.id, attachment: nil, into: &effects)
        case .bring(let chunks): serve(id, .bring(call.group, chunks), from: settings.id, attachment: nil, into: &effects)
        }
    }

    /// `isTold`: the answer is to say where its time went. A change is not proposed from `deadline` on.
    private mutating func serve(
        _ id: CallID, _ call: Call, from: NodeID, attachment: Payload?, isTold: Bool = false, deadline: Instant? = nil,
        into effects: inout [Effect]
    ) {
        switch call {
        case .propose(let group, let envelope):
            propose(group, envelope, answering: .call(from, id, since: isTold ? now : nil), before: deadline, into: &effects)
        case .compound(let compound, let stamp):
            // A call that is sent again while it is being executed is answered when that ends; one that
            // was answered gets the same answer (RFC 8881 §2.10.6.1, the reply cache).
            let key = ServedCall(node: from, call: id)
            if let known = incoming.state(of: key) {
                if let attachment, from != settings.id { effects.append(.dropBuffer(attachment.buffer)) }
                if case .answered(let results) = known { answer(id, to: from, .compound(results), into: &effects) }
                return
            }
            counters.compoundsServed += 1
            guard let group = group(of: compound.filesystem) else {
                if let attachment, from != settings.id { effects.append(.dropBuffer(attachment.buffer)) }
                answer(id, to: from, .notLeader(nil), into: &effects)
                return
            }
            guard groups.with(group, { $0.isLeader }) == true else {
                if let attachment, from != settings.id { effects.append(.dropBuffer(attachment.buffer)) }
                answer(id, to: from, .notLeader(groups.with(group) { $0.leader } ?? nil), into: &effects)
                return
            }
            let deadline = min(deadline ?? .distantFuture, now + .seconds(60))
            guard now < deadline else {
                if let attachment, from != settings.id { effects.append(.dropBuffer(attachment.buffer)) }
                return answer(id, to: from, .expired(civil), into: &effects)
            }
            incoming.begin(key)
            // Its proposals are calls with this deadline.
            begin(.compound(from: from, id, compound, stamp, attachment), deadline: deadline, isTold: isTold, into: &effects)
        case .awaitApplied(let group, let index):
            guard groups.contains(group) else {
                answer(
                    id, to: from,
                    .failed(FileFailure(.notFound, operation: "wait", object: "group \(group)", cause: "this node has no replica")),
                    into: &effects)
                return
            }
            if holds(group, index) {
                answer(id, to: from, .done, into: &effects)
            } else {
                incoming.add(RemoteWait(group: group, index: index, node: from, call: id, deadline: now + .seconds(120)))
            }
        case .bring(let group, let chunks):
            begin(.background(.brought(from: from, id, group, chunks)), deadline: now + .seconds(50), into: &effects)
        case .content(let group, let request):
            begin(.background(.content(from: from, id, group, request)), deadline: now + .seconds(50), into: &effects)
        case .renew(let renewed):
            for lease in renewed {
                for session in lease.sessions {
                    server.leases.renew(ServerSessionKey(group: lease.group, node: from, session: session), now: now)
                }
            }
            answer(id, to: from, .done, into: &effects)
        case .progress(let news): heard(news, from: from)
        case .leader(let group):
            answer(id, to: from, .notLeader(groups.with(group) { $0.isLeader ? settings.id : $0.leader } ?? nil), into: &effects)
        case .clone(let order):
            guard let group = group(of: order.source), groups.with(group, { $0.isLeader }) == true else {
                let leader = group(of: order.source).flatMap { groups.with($0) { $0.leader } ?? nil }
                answer(id, to: from, .notLeader(leader), into: &effects)
                return
            }
            let key = ServedCall(node: from, call: id)
            guard incoming.state(of: key) == nil else { return }
            incoming.begin(key)
            begin(.clone(from: from, id, order), deadline: now + .seconds(900), into: &effects)
        }
    }

    /// `told` is where the time went, for those who have asked for that.
    mutating func answer(
        _ id: CallID, to node: NodeID, _ answer: Answer, attachment: Payload? = nil, telling told: [TimePart]? = nil,
        into effects: inout [Effect]
    ) {
        guard node != settings.id else {
            received(answer, to: id, from: node, attachment: attachment, told: told, into: &effects)
            return
        }
        // Whoever asked may have gone back to an older program.
        var answer = answer
        if case .compound(let results) = answer, !speaks(Message.birthVersion, with: node) {
            answer = .compound(results.map(\.withoutBirth))
        }
        if case .expired = answer, !speaks(Message.expiryVersion, with: node) { answer = .notLeader(nil) }
        let message: Message = told.flatMap { tellsTimes(node) ? .tellingAnswer(id, answer, $0) : nil } ?? .answer(id, answer)
        var lane: Lane = attachment == nil ? .control : .bulk
        // The result of a large commit must not delay heartbeats.
        if case .applied(_, let result) = answer, isLarge(result: result) { lane = .bulk }
        effects.append(.send(to: node, lane, message, attachment: attachment?.buffer))
        if let attachment { effects.append(.dropBuffer(attachment.buffer)) }
    }
}
