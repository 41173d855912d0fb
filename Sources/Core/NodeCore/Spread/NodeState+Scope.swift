import Catalog
import FileAPI
import Placement
import Primitives

// Keeping a volume within its regions.

extension NodeState {
    func refusalOfRegion(_ group: GroupID, _ operation: String) -> FileFailure {
        .outsideRegions(
            operation, volume: withRecord(of: group) { $0.label } ?? "\(group)", allowed: scope(of: group).names, from: settings.region)
    }

    /// Whether the volume's replicas have left the node's region. No fill would copy the chunks of a later commit from there.
    func hasLeft(_ node: NodeID, _ group: GroupID) -> Bool {
        guard let region = region(of: node) else { return false }
        let isOutside = withRecord(of: group) { !$0.policy.scope.admits(region) && ($0.isSettled || !$0.policy.scope.mayHold(region)) }
        guard isOutside == true else { return false }
        // A clone gets its tree from the source's leader, which may be in any of the source's regions.
        return withRecord(of: group) { $0.options.origin == nil } == true || progress(of: group)?.applied != VersionID(0)
    }

    /// Whether this node's packs may hold freed chunks of a volume that has left its region. The catalog does not record earlier
    /// regions, so every volume counts that excludes this one and has had another plan.
    package var mayHaveBeenExcluded: Bool {
        catalog.filesystems.values.contains { $0.planRevision > 1 && !$0.policy.scope.admits(settings.region) }
    }

    /// Stops the pushes to regions that a volume has left. If it has left this one, refuses pushes and ends its sessions, which would keep
    /// its chunks.
    mutating func followScope(_ record: FilesystemRecord, into effects: inout [Effect]) {
        let isExcluded = record.isStored && !record.policy.scope.mayHold(settings.region)
        if pusher.refused.contains(record.group) != isExcluded {
            pusher.refused[record.group] = isExcluded ? true : nil
            effects.append(.chunks(.refusePushes(record.group, isExcluded)))
            if isExcluded { cancelFetches(of: record.group) }
        }
        guard !record.policy.scope.stored.isEmpty else { return }
        pusher.restrict(record.group, to: record.policy.scope)
        guard !record.policy.scope.admits(settings.region), !groups.contains(record.group) else { return }
        for id in sessions.keys(where: { $0.group == record.group }) { closeSession(id, into: &effects) }
    }
}
