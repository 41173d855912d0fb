import Catalog
import FileAPI
import FileServer
import Primitives

// Incoming calls: serving them, and sending their answers.
extension NodeServices {
    /// `isTimed`: the answer must carry a breakdown of its time. A change is not proposed from `deadline` on.
    mutating func serve(_ id: CallID, _ call: Call, from: NodeID, attachment: Payload?, isTimed: Bool = false, deadline: Instant? = nil) {
        switch call {
        case .propose(let group, let envelope):
            propose(group, envelope, answering: .call(from, id, since: isTimed ? now : nil), before: deadline)
        case .compound(let compound, let stamp):
            // A call that is sent again while it is being executed is answered when that ends; one that
            // was answered gets the same answer (RFC 8881 §2.10.6.1, the reply cache).
            let key = ServedCall(node: from, call: id)
            if let known = incoming.state(of: key) {
                if let attachment, from != settings.id { emit(.dropBuffer(attachment.buffer)) }
                if case .answered(let results) = known { answer(id, to: from, .compound(results)) }
                return
            }
            counters.compoundsServed += 1
            let deadline = min(deadline ?? .distantFuture, now + .seconds(60))
            if let refusal = redirection(for: compound.filesystem) ?? (now < deadline ? nil : .expired(wallTime)) {
                if let attachment, from != settings.id { emit(.dropBuffer(attachment.buffer)) }
                return answer(id, to: from, refusal)
            }
            incoming.begin(key)
            // Its proposals are calls with this deadline.
            if let refusal = admit(.compound(from: from, id, compound, stamp, attachment), deadline: deadline, isTimed: isTimed) {
                finishCompound(key, stamp, attachment, refusal, RequestProgress())
            }
        case .awaitApplied(let group, let index):
            guard groups.contains(group) || groups.isLoading(group) else {
                let failure = FileFailure(.notFound, operation: "wait", object: "group \(group)", cause: "this node has no replica")
                return answer(id, to: from, .failed(failure))
            }
            if hasDurablyApplied(group, index) {
                answer(id, to: from, .done)
            } else {
                incoming.add(RemoteWait(group: group, index: index, node: from, call: id, deadline: now + .seconds(120)))
            }
        case .bring(let group, let chunks): serve(id, from: from, as: .brought(from: from, id, group, chunks))
        case .content(let group, let request): serve(id, from: from, as: .content(from: from, id, group, request))
        case .digest(let group, let index):
            serveDigest(RemoteWait(group: group, index: index, node: from, call: id, deadline: now + ReplicaCheck.timeout))
        case .renew, .progress, .verdict, .image: preconditionFailure("NodeState dispatches these calls")
        case .leader(let group):
            // See `queryClocks`. The uncorrected time keeps the peers' votes independent.
            if let deadline, deadline <= now { return answer(id, to: from, .expired(clock.localTime(at: now))) }
            answer(id, to: from, .notLeader(groups.with(group) { $0.isLeader ? settings.id : $0.leader } ?? nil))
        case .clone(let order):
            if let refusal = redirection(for: order.source) { return answer(id, to: from, refusal) }
            let key = ServedCall(node: from, call: id)
            guard incoming.state(of: key) == nil else { return }
            incoming.begin(key)
            if let refusal = admit(.clone(from: from, id, order), deadline: now + .seconds(900)) {
                finishClone(key, refusal)
            }
        }
    }

    private mutating func serve(_ id: CallID, from: NodeID, as task: BackgroundWork) {
        if let refusal = startTask(task, within: .seconds(50)) { answer(id, to: from, .failed(refusal)) }
    }

    /// The answer to a call that only the leader of `filesystem` serves; nil at the leader.
    private func redirection(for filesystem: FilesystemID) -> Answer? {
        guard let group = self.group(of: filesystem) else { return .notLeader(nil) }
        return groups.leads(group) ? nil : .notLeader(groups.leader(of: group))
    }

    /// `timing` is the breakdown of the time, for a caller that has requested one.
    mutating func answer(_ id: CallID, to node: NodeID, _ answer: Answer, attachment: Payload? = nil, timing: [TimePart]? = nil) {
        guard node != settings.id else {
            received(answer, to: id, from: node, attachment: attachment, timing: timing)
            return
        }
        let answer = answer.encodingReasons(supports(.failureReasons))
        let message: Message = timing.map { .tellingAnswer(id, answer, $0) } ?? .answer(id, answer)
        var lane: Lane = attachment == nil ? .control : .bulk
        // The result of a large commit must not delay heartbeats.
        if case .applied(_, let result) = answer, isLarge(result: result) { lane = .bulk }
        if let group = routes.takeGroup(of: ServedCall(node: node, call: id)) {
            send(message, to: node, about: group, lane: lane, attachment: attachment?.buffer)
        } else {
            // If the link was cut after the call, the caller sends it again when it learns of the relay.
            emit(.send(to: node, lane, message, attachment: attachment?.buffer))
        }
        if let attachment { emit(.dropBuffer(attachment.buffer)) }
    }

    mutating func finishCompound(
        _ key: ServedCall, _ stamp: ClientStamp?, _ payload: Payload?, _ failure: FileFailure?, _ progress: RequestProgress
    ) {
        // The bytes of a local call stay with the call, which may have to be sent again.
        if let payload, key.node != settings.id { emit(.dropBuffer(payload.buffer)) }
        if failure?.code == .unavailable {
            if let attachment = progress.attachment { emit(.dropBuffer(attachment.buffer)) }
            incoming.forget(key)
            return answer(key.call, to: key.node, .notLeader(nil))
        }
        var results = progress.compound.results
        if let failure { results.append(.failed(failure)) }
        // Writes to a stage count too: a second one would be counted twice.
        incoming.finish(key, results, isChange: stamp != nil || payload != nil)
        if stamp != nil, failure?.code == .timedOut {
            // The caller's own timeout is due as well. If it is not, the caller resends the call and gets these results.
            if let attachment = progress.attachment { emit(.dropBuffer(attachment.buffer)) }
            return
        }
        answer(key.call, to: key.node, .compound(results), attachment: progress.attachment, timing: progress.account?.parts)
    }

    mutating func finishClone(_ key: ServedCall, _ failure: FileFailure?) {
        incoming.forget(key)
        answer(key.call, to: key.node, failure.map { .failed($0) } ?? .done)
    }
}
