import Catalog
import Consensus
import FileServer
import Membership
import Placement
import Primitives

// Gossip, connections and messages from peers. Gossip is advisory: Raft uses it for reachability, and the planner for distances.
extension NodeState {
    mutating func startGossip() { driveSWIM(.start) }

    mutating func gossip(_ event: Event) {
        switch event {
        case .disk(let capacity, let free):
            maintenance.noteDisk(capacity: capacity, free: free)
            expiry.noteDisk(capacity: capacity, free: free, at: node.wallTime)
            let published = node.swim.member(node.settings.id)?.facts
            if let facts = published?.withDisk(capacityBytes: capacity, freeBytes: free) { publish(facts) }
        case .gossip(let from, let packet): driveSWIM(.packet(from: from, packet.value))
        case .syncRequest(let token, let payload): driveSWIM(.syncRequest(token, payload))
        case .syncReply(let id, let payload): driveSWIM(.syncReply(id, payload))
        case .syncFailed(let id): driveSWIM(.syncFailed(id))
        case .leave:
            driveSWIM(.leave)
        default: preconditionFailure("no event of gossip: \(event)")
        }
    }

    mutating func driveSWIM(_ event: SWIMEvent) {
        var out: [SWIMEffect] = []
        node.deferred.swapSpare(&out)
        node.handleGossip(event, into: &out)
        out.drain { effect in
            switch effect {
            case .send(let to, let packet): node.emit(.gossip(to: to, Boxed(packet)))
            case .startTimer(let timer, let generation, let at): node.emit(.startTimer(.swim(timer), generation: generation, at: at))
            case .cancelTimer(let timer): node.emit(.cancelTimer(.swim(timer)))
            case .sync(let id, let endpoint, let peer, let payload): node.emit(.sync(id, with: endpoint, node: peer, payload))
            case .syncReply(let token, let payload): node.emit(.answerSync(token, payload))
            case .memberChanged(let record, let previous, _): memberChanged(record, previous)
            case .factsChanged(let record):
                // A node that restarts before it is suspected may have another address.
                node.emit(.peer(record))
                noteDisk(of: record.id)
            case .memberForgotten: break
            case .regionUnreachable(let region, _): node.emit(.publish(.region(region, reachable: false)))
            case .regionReachable(let region): node.emit(.publish(.region(region, reachable: true)))
            case .identityConflict(let peer, let a, let b):
                let places = [a, b].compactMap { $0?.description }.joined(separator: " and ")
                node.emit(.publish(.fault("node id \(peer) is claimed twice\(places.isEmpty ? "" : ", by \(places)")")))
            case .leaveFinished: node.emit(.publish(.left))
            }
        }
        node.deferred.swapSpare(&out)
    }

    private mutating func memberChanged(_ record: MemberRecord, _ previous: MemberStatus?) {
        node.emit(.publish(.member(record.id, status: record.status.description)))
        node.emit(.peer(record))
        noteDisk(of: record.id)
        switch record.status {
        case .alive:
            guard previous == .dead || previous == .left else { break }
            driveRaft(.reachable(record.id))
            checker.hastenRound(now: node.now)
        case .dead, .left:
            driveRaft(.unreachable(record.id))
            node.failTransfers(to: record.id)
        case .suspect: break
        }
    }

    /// Passes the measured round-trip times to Raft, which derives its timeouts from them.
    mutating func shareRoundTrips() {
        let measured = node.swim.roundTripsForTimeouts
        if !measured.isEmpty { driveRaft(.roundTrips(measured)) }
    }

    /// Keeps the routes current while the node joins. The host reports a new connection only once.
    mutating func followConnection(_ event: Event) {
        if case .peerConnected(let peer) = event { node.routes.connect(peer, now: node.now) }
        if case .peerLost(let peer) = event { _ = node.noteLostConnection(to: peer) }
    }

    mutating func peerConnected(_ peer: NodeID) {
        node.routes.connect(peer, now: node.now)
        mover.followRoutes(node)
        peerReachable(peer)
    }

    /// The host reports every failed attempt to connect, also while a relay serves.
    mutating func peerLost(_ peer: NodeID) {
        if !node.routes.relayed.contains(peer) { peerUnreachable(peer) }
        if node.noteLostConnection(to: peer) { node.probeRelays(to: peer) }
        mover.driveFetches(.nodeLost(peer), &node)
    }

    mutating func peerReachable(_ peer: NodeID) {
        driveRaft(.reachable(peer))
        rebalancer.hastenFills(now: node.now)
        node.resendCalls(to: peer)
        ProgressReporter.report(to: peer, &node)
    }

    /// Calls to a lost peer are redirected at once, or resent when it reconnects.
    mutating func peerUnreachable(_ peer: NodeID) {
        driveRaft(.unreachable(peer))
        driveSWIM(.doubt(peer))
        node.failTransfers(to: peer)
        node.calls.peerLost(peer, now: node.now)
    }

    /// A group that has moved away and returns finds empty replicas on its former voters. A voter that slept through both moves would
    /// count their votes under its old configuration. No present configuration needs them: a new voter has entries before it is promoted.
    private func asksForForgottenVote(_ item: RaftBatch.Item) -> Bool {
        guard case .vote = item.message, item.group != .catalog, node.groups.raft.lastIndex(of: item.group) == 0 else { return false }
        return node.withRecord(of: item.group) { $0.settledPlan > 1 && !($0.isSettled && $0.plan.isVoter(node.settings.id)) } == true
    }

    mutating func receive(_ message: Message, from: NodeID, attachment: Payload?) {
        switch message {
        case .raft(var batch):
            if !node.groups.departing.isEmpty { batch.items.removeAll { node.groups.departing.contains($0.group) } }
            if batch.items.contains(where: asksForForgottenVote) { batch.items.removeAll(where: asksForForgottenVote) }
            CloneImageExchange.withholdEntriesWithoutImage(in: &batch, from: from, &node)
            driveRaft(.batch(from: from, batch))
        case .answer(let id, let answer): node.received(answer, to: id, from: from, attachment: attachment)
        case .tellingAnswer(let id, let answer, let parts): node.received(answer, to: id, from: from, attachment: attachment, timing: parts)
        case .call(let id, let call): dispatch(id, call, from: from, attachment, isTimed: false, deadline: nil)
        case .tellingCall(let id, let call): dispatch(id, call, from: from, attachment, isTimed: true, deadline: nil)
        case .expiringCall(let id, let call, let expiry, let isTimed):
            let (left, overflow) = expiry.nanoseconds.subtractingReportingOverflow(node.wallTime.nanoseconds)
            let deadline = node.now + min(.nanoseconds(overflow ? 0 : max(left, 0)), .seconds(86_400))
            dispatch(id, call, from: from, attachment, isTimed: isTimed, deadline: deadline)
        case .relayed(let relayed): receive(relayed, from: from, attachment: attachment)
        }
    }

    private mutating func dispatch(_ id: CallID, _ call: Call, from: NodeID, _ attachment: Payload?, isTimed: Bool, deadline: Instant?) {
        if node.routes.detours.contains(from), let group = self.group(of: call) {
            node.routes.noteCall(ServedCall(node: from, call: id), of: group)
        }
        switch call {
        case .renew(let leases):
            fileLeader.renewSessions(leases, of: from, node)
            node.answer(id, to: from, .done)
        case .progress(let reports): ProgressReporter.receive(reports, from: from, &node)
        case .image(let group, let digest): CloneImageExchange.serve(digest, of: group, to: from, &node)
        case .verdict(let group, let index, let digest):
            acceptVerdict(digest, at: index, of: group)
            node.answer(id, to: from, .done)
        default: node.serve(id, call, from: from, attachment: attachment, isTimed: isTimed, deadline: deadline)
        }
    }

    /// Nil if nobody waits for the answer.
    private func group(of call: Call) -> GroupID? {
        switch call {
        case .propose(let group, _), .awaitApplied(let group, _), .leader(let group), .bring(let group, _), .content(let group, _): group
        case .digest(let group, _), .verdict(let group, _, _): group
        case .compound(let compound, _): node.group(of: compound.filesystem)
        case .clone(let order): node.group(of: order.source)
        case .renew, .progress, .image: nil
        }
    }

    /// Facts replace those that still wait to be sent, so each update carries the labels, sorted by key.
    mutating func publish(_ facts: MemberFacts, isUrgent: Bool = false) {
        var facts = facts
        let labels = maintenance.gossipLabels(node) + surveyor.gossipLabels + node.diskLabels + rebalancer.gossipLabels
        if var record = node.swim.member(node.settings.id) {
            record.facts = facts
            record.facts.labels = MemberFacts(labels: labels).labels
            if record.problem == nil { facts = record.facts }
        }
        driveSWIM(.updateFacts(facts, isUrgent: isUrgent))
    }
}
