import Catalog
import Consensus
import Membership
import Primitives

// Founders whose directory holds nothing. At the beginning of a cluster that is all of them, and nobody can
// let them in; later it is one that has lost its disk, and with it its votes and what it acknowledged. If
// that one voted again, it could elect a leader, together with those who had missed an entry, that lacks
// what was committed (docs/internals/cluster.md#a-node-is-its-disk). So a new founder takes part only when
//
// - somebody who knows the cluster has registered its directory with the catalog's leader, which refuses
//   another directory than the first; or
// - so many of the first voters were new themselves, since this node started, that each majority of them
//   has one of those in it: then nothing can have been agreed with the help of what this node has lost.
extension Admission {
    /// Who votes first in the catalog.
    private func firstVoters(_ node: NodeServices) -> [NodeID] { node.catalogPlan().voters.map(\.node) }

    /// How many of the other first voters must be new too.
    func foundersWanted(_ node: NodeServices) -> Int {
        let voters = firstVoters(node)
        return min(voters.count(where: { $0 != node.settings.id }), voters.count - Quorum.majority(of: voters.count) + 1)
    }

    /// Asks the other founders, and one seed more: a joiner may know the cluster when founders do not.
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

    /// A question to a node that is new itself: from a founder that is new too, it is an answer.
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
        let position = Int(clamping: request.node.rawValue) - 1
        guard node.cluster.founders.indices.contains(position) else { return false }
        return node.cluster.founders[position].name == request.introduction.name
    }

    mutating func beginIfFounded(_ node: inout NodeServices) {
        guard isJoining, !isRefused, !node.cluster.founders.isEmpty else { return }
        func isNew(_ peer: NodeID) -> Bool { peer != node.settings.id && store(ofNewFounder: peer) != nil }
        guard firstVoters(node).count(where: isNew) >= foundersWanted(node) else { return }
        // All first voters may have lost their disks, while another founder still has the cluster.
        let areAllNew = (1...UInt64(node.cluster.founders.count)).count { isNew(NodeID($0)) } == node.cluster.founders.count - 1
        if areAllNew || hasAskedRepeatedly || !firstVoters(node).contains(node.settings.id) { joined(&node) }
    }

    /// What a node that has begun, and knows no cluster yet, tells one that asks. Whom it knew as new when it
    /// was new itself still is, as far as this node is concerned, if it comes with the same directory.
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
        guard node.isUnbound, let introduction = node.settings.introduction, node.raft.leader(of: .catalog) != nil,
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
