package import Catalog
import FileAPI
import Membership
import Primitives

// Chunks that a node with a bucket may yet gain, by adopting packs that its index does not know.

extension NodeState {
    /// In gossip, marks a node that has listed its prefix. Without it, an older node of the region adopts too, which is safe.
    static var bucketLabel: String { "bucket" }

    /// The nodes whose packs this one adopts: itself, and the removed nodes of its region if it is the newest there with a bucket.
    /// A draining node is the newest only if no such node is active.
    package var adoptedNodes: [NodeRecord] {
        guard knowsCatalog, let own = catalog.nodes[settings.id], own.state != .removed else { return [] }
        let region = catalog.nodes.values.filter { $0.region == own.region }
        let adopters = region.filter { $0.id == own.id || swim.member($0.id)?.facts.labels.contains { $0.key == Self.bucketLabel } == true }
        let state: NodeRecord.State = adopters.contains { $0.state == .active } ? .active : .draining
        let newest = adopters.filter { $0.state == state }.max { ($0.joined, $0.id) < ($1.joined, $1.id) }
        return [own] + (newest?.id == own.id ? region.filter { $0.state == .removed } : [])
    }

    var awaitsAdoption: Bool { settings.hasBucket && adoptedNodes.contains { !rebalancer.surveys.adopted.contains($0.id) } }

    mutating func packsAdopted(of node: NodeID, into effects: inout [Effect]) {
        let isNew = rebalancer.surveys.adopted.insert(node).inserted
        if isNew, node == settings.id, let facts = swim.member(node)?.facts { publish(facts, into: &effects) }
        upkeep.touches.noteUnrecorded(at: now)
    }

    /// Fails unless the index has every chunk that this node is to adopt. The surveying node may know of a removal first.
    mutating func requireAdoption(_ progress: inout RequestProgress, into effects: inout [Effect]) throws(Interrupt) {
        guard settings.hasBucket else { return }
        try waitApplied(.catalog, try patientReadIndex(.catalog, &progress, into: &effects), Step(.applied), &progress)
        guard awaitsAdoption else { return }
        throw .failure(FileFailure(.ioError, operation: "look for", object: "chunks", cause: "packs in the bucket are not adopted yet"))
    }
}
