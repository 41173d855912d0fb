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

extension NodeState {
    /// Who votes first in the catalog.
    private var firstVoters: [NodeID] { catalogPlan().voters.map(\.node) }

    /// How many of the other first voters must be new too.
    var foundersWanted: Int {
        let voters = firstVoters
        return min(voters.count(where: { $0 != settings.id }), voters.count - Quorum.majority(of: voters.count) + 1)
    }

    /// Asks the other founders, and one seed more: a joiner may know the cluster when founders do not.
    mutating func askFounders(into effects: inout [Effect]) {
        guard let introduction = settings.introduction, admission.isJoining else { return }
        var asked: [Endpoint] = []
        for (position, founder) in cluster.founders.enumerated() where NodeID(UInt64(position) + 1) != settings.id {
            guard let peer = founder.endpoints.first(where: { $0.key == "peer" }) else { continue }
            asked.append(Endpoint(host: peer.host, port: peer.port))
        }
        if let seed = admission.nextSeed(of: swim.seedsToAsk), !asked.contains(seed) { asked.append(seed) }
        let request = JoinRequest(node: settings.id, introduction: introduction, isNew: true)
        for endpoint in asked { effects.append(.join(with: endpoint, request)) }
    }

    /// A question to a node that is new itself: from a founder that is new too, it is an answer.
    mutating func serveWhileNew(_ token: SyncToken, from: NodeID, _ request: JoinRequest, into effects: inout [Effect]) {
        guard request.isNew, from == request.node, isFounder(request), let store = settings.introduction?.store else {
            effects.append(.answerJoin(token, .later("\(settings.id) has not joined the cluster yet")))
            return
        }
        admission.noteNewFounder(from, store: request.introduction.store)
        effects.append(.answerJoin(token, .beginning(settings.id, store: store)))
        beginIfFounded(into: &effects)
    }

    private func isFounder(_ request: JoinRequest) -> Bool {
        let position = Int(clamping: request.node.rawValue) - 1
        guard cluster.founders.indices.contains(position) else { return false }
        return cluster.founders[position].name == request.introduction.name
    }

    mutating func beginIfFounded(into effects: inout [Effect]) {
        guard admission.isJoining, !admission.isRefused, !cluster.founders.isEmpty else { return }
        func isNew(_ node: NodeID) -> Bool { node != settings.id && admission.store(ofNewFounder: node) != nil }
        guard firstVoters.count(where: isNew) >= foundersWanted else { return }
        // All first voters may have lost their disks, while another founder still has the cluster.
        let areAllNew = (1...UInt64(cluster.founders.count)).count { isNew(NodeID($0)) } == cluster.founders.count - 1
        if areAllNew || admission.hasAskedRepeatedly || !firstVoters.contains(settings.id) { joined(into: &effects) }
    }

    /// What a node that has begun, and knows no cluster yet, tells one that asks. Whom it knew as new when it
    /// was new itself still is, as far as this node is concerned, if it comes with the same directory.
    func replyBeforeTheCluster(_ request: JoinRequest) -> JoinReply {
        if request.isNew, let store = settings.introduction?.store,
            admission.store(ofNewFounder: request.node) == request.introduction.store
        {
            return .beginning(settings.id, store: store)
        }
        return .later(
            "the cluster is not bootstrapped, or \(settings.id) has not discovered it yet; if \(request.node) has lost its data, "
                + "start the nodes that still have their data")
    }

    /// Whether the catalog lists this founder without a directory, because its first leader had not heard from it. The catalog would then
    /// admit an empty directory in this one's place, so no replica of a file system may vote or acknowledge here yet.
    var isUnbound: Bool { (settings.introduction?.store ?? 0) != 0 && directory.with(settings.id) { $0.store == 0 } == true }

    mutating func bindDirectory(into effects: inout [Effect]) {
        guard isUnbound, let introduction = settings.introduction, raft.leader(of: .catalog) != nil,
            admission.shouldBindDirectory(now: now)
        else { return }
        tellCatalog(.registerNode(introduction, number: settings.id), into: &effects)
    }

    /// The founders with the data directories that are known here, for the catalog.
    var foundersWithStores: [NodeIntroduction] {
        cluster.founders.enumerated().map { position, founder in
            let id = NodeID(UInt64(position) + 1)
            var copy = founder
            copy.store = (id == settings.id ? settings.introduction?.store : admission.store(ofNewFounder: id)) ?? 0
            return copy
        }
    }
}
