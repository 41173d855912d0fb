import Catalog
import FileAPI
import Membership
import Primitives

// The join protocol (for founders, see `Admission+Founding`). A seed registers the new node in the catalog, and the catalog's leader then
// makes it a learner (`Rebalancer.planMoves`, `Rebalancer.reconcileGroups`).
extension Admission {
    func mustJoin(_ node: NodeServices) -> Bool {
        node.settings.introduction != nil && node.groups[.catalog] == nil && (node.cluster.founders.isEmpty || newFoundersNeeded(node) > 0)
    }

    /// Sends a join request to the next seed. A founder queries the other founders instead.
    mutating func requestJoin(_ node: inout NodeServices) {
        guard node.cluster.founders.isEmpty else { return queryFounders(&node) }
        guard let introduction = node.settings.introduction, let seed = beginRequest(to: node.swim.seedsToAsk) else { return }
        node.emit(.join(with: seed, JoinRequest(node: node.settings.id, introduction: introduction, isNew: true)))
    }

    /// Handles an event before admission, when the node only sends and answers join requests.
    mutating func whileJoining(_ event: Event, _ node: inout NodeServices) {
        switch event {
        case .joinReply(let reply): joinAnswered(reply, &node)
        case .disowned(let peer): wasDisowned(by: peer, &node)
        case .timer(.housekeeping, _):
            beginIfFounded(&node)
            if isJoining { requestJoin(&node) }
        case .leave: node.emit(.publish(.left))
        case .handOver: node.emit(.publish(.handedOver))
        case .openSession(let request, _, _, _), .operation(let request, _, _, _, _), .changeCatalog(let request, _, _):
            if case .operation(_, _, _, let payload?, _) = event { node.emit(.dropBuffer(payload.buffer)) }
            let failure = FileFailure(
                .unavailable, operation: "request", object: "node \(node.settings.id)", cause: "the node has not joined the cluster yet",
                hint: "use another node, or wait")
            node.emit(.reply(request, .failed(failure)))
        case .joinRequest(let token, let from, let request): serveWhileNew(token, from: from, request, &node)
        case .message(_, _, let attachment?): node.emit(.dropBuffer(attachment.buffer))
        default: break
        }
    }

    private mutating func joinAnswered(_ reply: JoinReply?, _ node: inout NodeServices) {
        endRequest()
        switch reply {
        case .admitted: joined(&node)
        case .beginning(let peer, let store):
            noteNewFounder(peer, store: store)
            beginIfFounded(&node)
        case .refused(let why):
            isRefused = true
            // Several nodes may refuse for the same reason, which is reported once.
            guard shouldReport(why) else { return }
            node.emit(.publish(.fault(why)))
        case .later(let why): delayed(why, &node)
        case nil: delayed("no seed node responds", &node)
        }
    }

    /// This node has lost its first data directory, and must neither found a cluster nor go on with one that it has founded since.
    mutating func wasDisowned(by peer: NodeID, _ node: inout NodeServices) {
        isRefused = true
        // The answer to a join request has a more exact reason, so it gets time to arrive.
        guard !isJoining || isPastFoundingGrace else { return }
        let reason =
            "\(node.settings.id) joined with another data directory, or on another machine, as \(peer) knows; a node without its data "
            + "joins under a new number; if most voters of the catalog are lost, run `atoll node recover` on \(peer)"
        if shouldReport(reason) { node.emit(.publish(.fault(reason))) }
    }

    mutating func joined(_ node: inout NodeServices) {
        guard isJoining else { return }
        endJoining()
        node.emit(.publish(.joined(node.settings.id)))
    }

    /// Reports each reason for a delay once. Founders get a grace period first.
    private mutating func delayed(_ why: String, _ node: inout NodeServices) {
        guard node.cluster.founders.isEmpty || isPastFoundingGrace, shouldReport(why) else { return }
        node.emit(.publish(.joinDelayed(why)))
    }

    // MARK: Serving join requests

    func serveJoin(_ token: SyncToken, from: NodeID, _ request: JoinRequest, _ node: inout NodeServices) {
        guard from == request.node else {
            node.emit(.answerJoin(token, .refused("node join: the node claims to be \(request.node), but its certificate is for \(from)")))
            return
        }
        guard node.knowsCluster else {
            node.emit(.answerJoin(token, replyBeforeBootstrap(request, node)))
            return
        }
        // Needs no leader: a node's directory never changes once it is registered.
        if let refusal = node.catalog.refusal(ofDirectory: request.introduction, of: request.node) {
            node.emit(.answerJoin(token, .refused("\(refusal)")))
            return
        }
        if request.isNew, isRegistered(request, node) {
            node.emit(.answerJoin(token, .admitted))
            return
        }
        let command = CatalogCommand(
            at: node.wallTime, by: "node \(from)", action: .registerNode(request.introduction, number: request.node))
        if let refusal = node.startTask(.admission(.admit(token, envelope: command.xdrBytes)), within: .seconds(4)) {
            node.emit(.answerJoin(token, .later(refusal.cause)))
        }
    }

    /// Whether the catalog has this node with this directory. A registered directory that is still empty has never voted or acknowledged,
    /// so it has forgotten nothing. The node updates the rest of its record once it knows the catalog.
    private func isRegistered(_ request: JoinRequest, _ node: NodeServices) -> Bool {
        guard let record = node.catalog.nodes[request.node], record.state != .removed, record.store != 0 else { return false }
        guard request.introduction.featureLevel >= node.catalog.featureLevel else { return false }
        return record.store == request.introduction.store && record.name == request.introduction.name
            && record.region == request.introduction.region
    }

    func performAdmission(_ token: SyncToken, _ envelope: [UInt8], _ node: inout NodeServices, _ progress: inout RequestProgress)
        throws(Interrupt)
    {
        switch try node.performCatalog(envelope, operation: "node join", &progress) {
        case .success: node.emit(.answerJoin(token, .admitted))
        case .failure(let error): node.emit(.answerJoin(token, error.isRetryable ? .later("\(error)") : .refused("\(error)")))
        }
    }

    /// Returns true if this node has been removed from the cluster.
    mutating func reportRemoval(_ node: inout NodeServices) -> Bool {
        guard node.directory.with(node.settings.id, { $0.state == .removed }) == true else { return false }
        noteCheck(now: node.now)
        node.emit(.publish(.fault("node \(node.settings.id) was removed from the cluster; its data directory may be deleted")))
        return true
    }

    /// Updates this node's record in the catalog if it is out of date. Without a leader of the catalog it queries a seed instead, because
    /// the node may have been removed, or its id reused, while it was down.
    mutating func checkRegistration(_ introduction: NodeIntroduction, _ node: inout NodeServices) {
        guard node.knowsCatalog else {
            if let seed = node.swim.seedsToAsk.isEmpty
                ? nil : node.swim.seedsToAsk[Int(node.now.nanoseconds / 5_000_000_000) % node.swim.seedsToAsk.count]
            {
                noteCheck(now: node.now)
                node.emit(.join(with: seed, JoinRequest(node: node.settings.id, introduction: introduction, isNew: false)))
            }
            return
        }
        let isKnown = node.directory.with(node.settings.id) {
            $0.store == introduction.store && $0.weight == introduction.weight && $0.name == introduction.name
                && $0.endpoints == introduction.endpoints.sorted()
        }
        noteCheck(now: node.now)
        guard isKnown != true else { return }
        node.changeCatalog(.registerNode(introduction, number: node.settings.id))
    }

    /// The catalog's nodes that gossip does not know. They serve as seeds, because the configured ones may all be gone after a restart.
    func nodesUnknownToGossip(_ node: NodeServices) -> [Endpoint] {
        var unknown: [Endpoint] = []
        for (id, record) in node.catalog.nodes where record.state != .removed && node.swim.member(id) == nil && !fenced.contains(id) {
            guard let peer = record.endpoints.first(where: { $0.key == "peer" }) else { continue }
            let endpoint = Endpoint(host: peer.host, port: peer.port)
            if !node.swim.seedsToAsk.contains(endpoint) { unknown.append(endpoint) }
        }
        return unknown
    }
}
