import Catalog
import FileAPI
import Membership
import Primitives

// Chunks that a node with a bucket may yet gain, by adopting packs that its index does not know.
extension ChunkMaintenance {
    /// In gossip, marks a node that has listed its prefix. Until then another node of the region adopts too, which is safe.
    private static var bucketLabel: String { "bucket" }

    /// The nodes whose packs this one adopts: itself, and the removed nodes of its region if it is the newest there with a bucket.
    /// A draining node is the newest only if no such node is active.
    func adoptedNodes(_ node: NodeServices) -> [NodeRecord] {
        guard node.knowsCatalog, let own = node.catalog.nodes[node.settings.id], own.state != .removed else { return [] }
        let region = node.catalog.nodes.values.filter { $0.region == own.region }
        let adopters = region.filter {
            $0.id == own.id || node.swim.member($0.id)?.facts.labels.contains { $0.key == Self.bucketLabel } == true
        }
        let state: NodeRecord.State = adopters.contains { $0.state == .active } ? .active : .draining
        let newest = adopters.filter { $0.state == state }.max { ($0.joined, $0.id) < ($1.joined, $1.id) }
        return [own] + (newest?.id == own.id ? region.filter { $0.state == .removed } : [])
    }

    func awaitsAdoption(_ node: NodeServices) -> Bool {
        node.settings.hasBucket && adoptedNodes(node).contains { !adoptedStores.contains($0.id) }
    }

    /// Returns true the first time that it is called for `peer`.
    mutating func packsAdopted(of peer: NodeID, _ node: inout NodeServices) -> Bool {
        node.touches.noteUnrecorded(at: node.now)
        return adoptedStores.insert(peer).inserted
    }

    /// For this node's gossip.
    func gossipLabels(_ node: NodeServices) -> [MemberLabel] {
        adoptedStores.contains(node.settings.id) ? [MemberLabel(Self.bucketLabel, "1")] : []
    }

    /// Fails unless the index has every chunk that this node is to adopt. The surveying node may know of a removal first.
    func requireAdoption(_ node: inout NodeServices, _ progress: inout RequestProgress) throws(Interrupt) {
        guard node.settings.hasBucket else { return }
        try node.catchUp(with: .catalog, &progress)
        guard awaitsAdoption(node) else { return }
        throw .failure(FileFailure(.ioError, operation: "look for", object: "chunks", cause: "packs in the bucket are not adopted yet"))
    }
}
