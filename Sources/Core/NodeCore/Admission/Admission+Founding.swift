import Catalog
import Consensus
import Membership
import Primitives

// Admission of founders with an empty data directory. In a new cluster all founders are empty, and no member exists to admit them. Later,
// an empty founder has lost its disk, and with it its votes and acknowledgements. If it voted again, it and the voters that missed a
// committed entry could elect a leader that lacks the entry (docs/internals/cluster.md#a-node-is-its-disk). So it takes part only if:
//
// - a member has registered its directory with the catalog's leader, which accepts only a node's first directory; or
// - since it started, so many initial voters were new too that every majority includes one of them. Then nothing can have been committed
//   with the help of the state that this node has lost.
extension Admission {
    /// The initial voters of the catalog.
    private func firstVoters(_ node: NodeServices) -> [NodeID] { node.catalogPlan().voters.map(\.node) }

    /// The number of other initial voters that must be new too.
    func newFoundersNeeded(_ node: NodeServices) -> Int {
        let voters = firstVoters(node)
        return min(voters.count(where: { $0 != node.settings.id }), voters.count - Quorum.majority(of: voters.count) + 1)
    }

    /// Queries the other founders and one seed: a node that joined later may know the cluster when no founder does.
    mutating func queryFounders(_ node: inout NodeServices) {
        guard let introduction = node.settings.introduction, isJoining else { return }
        var asked: [Endpoint] = []
        for (position, founder) in node.cluster.founders.enumerated() where NodeID(UInt64(position) + 1) != node.settings.id {
            guard let peer = founder.endpoints.first(where: { $0.key == "peer" }) else { continue }
            asked.append(Endpoint(host: peer.host, port: peer.port))
        }
        if let seed = nextSeed(of: node.swim.seedsToAsk), !asked.contains(seed) { asked.append(seed) }
        let request = JoinRequest(node: node.settings.id, introduction: introduction, isNew: true)
        for endpoint in asked { node.emit(.join(with: endpoint, request)) }
    }

    /// Serves a join request while this node is new itself. A request from another new founder counts as that founder's reply.
    mutating func serveWhileNew(_ token: SyncToken, from: NodeID, _ request: JoinRequest, _ node: inout NodeServices) {
        guard request.isNew, from == request.node, isFounder(request, node), let store = node.settings.introduction?.store else {
            node.emit(.answerJoin(token, .later("\(node.settings.id) has not joined the cluster yet")))
            return
        }
        noteNewFounder(from, store: request.introduction.store)
        node.emit(.answerJoin(token, .beginning(node.settings.id, store: store)))
        beginIfFounded(&node)
    }

    private func isFounder(_ request: JoinRequest, _ node: NodeServices) -> Bool {
        node.founder(request.node)?.name == request.introduction.name
    }

    /// Admits this founder once enough others are new. Any node that knows the cluster refuses a founder that has lost its disk, even
    /// without a leader. An initial voter therefore waits for three rounds of queries, unless every other founder is new. A founder that
    /// has never started, in a cluster that has lost its majority, waits until the catalog has a leader again.
    ///
    /// A founder that stops between its first vote and the replication of the catalog's first entry forgets the others' directory ids. If
    /// the founders then wait for each other, nothing has been stored yet, and fresh directories resolve it.
    mutating func beginIfFounded(_ node: inout NodeServices) {
        guard isJoining, !isRefused, !node.cluster.founders.isEmpty else { return }
        func isNew(_ peer: NodeID) -> Bool { peer != node.settings.id && store(ofNewFounder: peer) != nil }
        guard firstVoters(node).count(where: isNew) >= newFoundersNeeded(node) else { return }
        // All first voters may have lost their disks, while another founder still has the cluster.
        let areAllNew = (1...UInt64(node.cluster.founders.count)).count { isNew(NodeID($0)) } == node.cluster.founders.count - 1
        if areAllNew || hasAskedRepeatedly || !firstVoters(node).contains(node.settings.id) { joined(&node) }
    }

    /// The reply of an admitted node that does not know the cluster yet. A founder that it saw as new while it was new itself still counts
    /// as new, if it presents the same directory.
    func replyBeforeBootstrap(_ request: JoinRequest, _ node: NodeServices) -> JoinReply {
        if request.isNew, let store = node.settings.introduction?.store,
            self.store(ofNewFounder: request.node) == request.introduction.store
        {
            return .beginning(node.settings.id, store: store)
        }
        return .later(
            "the cluster is not bootstrapped, or \(node.settings.id) has not discovered it yet; if \(request.node) has lost its data, "
                + "start the nodes that still have their data")
    }

    mutating func bindDirectory(_ node: inout NodeServices) {
        guard node.isUnbound, let introduction = node.settings.introduction, node.groups.raft.leader(of: .catalog) != nil,
            shouldBindDirectory(now: node.now)
        else { return }
        node.changeCatalog(.registerNode(introduction, number: node.settings.id))
    }

    /// The founders with the data directories that are known here, for the catalog.
    private func foundersWithStores(_ node: NodeServices) -> [NodeIntroduction] {
        node.cluster.founders.enumerated().map { position, founder in
            let id = NodeID(UInt64(position) + 1)
            var copy = founder
            copy.store = (id == node.settings.id ? node.settings.introduction?.store : store(ofNewFounder: id)) ?? 0
            return copy
        }
    }

    func proposeBootstrap(_ node: inout NodeServices, _ progress: inout RequestProgress) throws(Interrupt) {
        _ = try node.step(Step(.propose), &progress) { node, token in
            let command = CatalogCommand(
                at: node.wallTime, by: "node \(node.settings.id)",
                action: .bootstrap(
                    high: node.cluster.clusterHigh, low: node.cluster.clusterLow, name: node.cluster.name, format: CatalogLimits.format,
                    nodes: foundersWithStores(node), catalogPlan: node.catalogPlan()))
            node.call(.catalog, .propose(envelope: command.xdrBytes), token: token)
        }
    }

    /// Whether a founder is known to have started without data.
    func isNewFounder(_ peer: NodeID) -> Bool { store(ofNewFounder: peer) != nil }

    /// Call on the catalog's leader. This one request is exempt from the limit: all others may be waiting for it.
    func bootstrapIfNeeded(_ node: inout NodeServices) {
        if !node.knowsCluster {
            node.requests.admit(
                RequestRecord(kind: .background(.admission(.bootstrap)), began: node.now, deadline: node.now + .seconds(30)))
        }
    }
}
