package import Catalog
import Consensus
import Namespace
import Placement
package import Primitives

/// The machines of a node that does not run, rebuilt from what its disk holds: the newest snapshot of
/// each group, and the entries behind it that the node knew to be committed. Entries after those may
/// not be in force, and are left out.
package struct StoredMachines: Sendable {
    package struct Group: Sendable {
        package let id: GroupID
        /// Nil where the catalog on this disk does not name the group.
        package let record: FilesystemRecord?
        package let machine: GroupMachine
        /// What the machine has applied, and the last entry on the disk.
        package let applied: UInt64
        package let last: UInt64
        /// Set if the replay stopped at a committed entry that cannot be decoded.
        package let halt: GroupHalt?
    }

    package private(set) var catalog = CatalogState()
    /// File systems, by group.
    package private(set) var groups: [Group] = []
    /// Groups that have entries and neither a snapshot nor a name in the catalog: nothing can be made of them.
    package private(set) var unknown: [GroupID] = []

    package init(_ restored: NodeState.Restored) {
        if let (_, raft, machine) = restored.groups.first(where: { $0.0 == .catalog }) {
            catalog = Self.replay(.catalog, machine ?? GroupMachine(), raft, images: []).machine.catalog
        }
        for (id, raft, machine) in restored.groups where id != .catalog && !raft.isTombstone {
            let record = catalog.filesystem(of: id)
            guard let first = machine ?? record.map({ GroupMachine(files: $0) }) else {
                unknown.append(id)
                continue
            }
            let (end, applied, halt) = Self.replay(id, first, raft, images: restored.images(of: id))
            let last = raft.entries.last?.index ?? raft.snapshot?.index ?? 0
            groups.append(Group(id: id, record: record, machine: end, applied: applied, last: max(last, applied), halt: halt))
        }
    }

    private static func replay(_ id: GroupID, _ machine: GroupMachine, _ raft: RaftRestored, images: [GroupMachine]) -> (
        machine: GroupMachine, applied: UInt64, halt: GroupHalt?
    ) {
        var machine = machine
        var applied = raft.snapshot?.index ?? 0
        var adopted: [ChunkReference] = []
        for entry in raft.entries where entry.index > applied && entry.index <= raft.hardState.commit {
            if entry.kind == .command {
                do throws(UndecodableEntry) {
                    _ = try machine.apply(entry.payload, index: entry.index, images: images, adopting: &adopted)
                } catch {
                    return (machine, applied, GroupHalt(group: id, index: entry.index, cause: .undecodable(error)))
                }
                adopted.removeAll(keepingCapacity: true)
            }
            applied = entry.index
        }
        return (machine, applied, nil)
    }

    /// Whether placement wants a chunk of this file system on a node, whoever is away.
    package func wants(_ chunk: ChunkID, on node: NodeID, in record: FilesystemRecord, region: RegionID) -> Bool {
        ChunkPlacement(plan: record.plan, policy: record.policy, table: catalog.regionTable)
            .targets(of: chunk, in: region, ignoringLiveness: true).contains(node)
    }
}
