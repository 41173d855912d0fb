package import Catalog
package import Consensus
package import FileAPI
import Membership
package import Namespace
package import Primitives

// Queries that the host may make between two events.
extension NodeState {
    package var settings: NodeSettings { node.settings }
    package var cluster: ClusterConfig { node.cluster }
    package var counters: Counters { node.counters }
    /// The entries that were applied since the last call, in order. Empty without `NodeSettings.revealsAppliedEntries`.
    package mutating func takeAppliedEntries() -> [(group: GroupID, entry: RaftEntry)] { node.groups.takeRevealed() }
    package var catalog: CatalogState { _read { yield node.catalog } }
    package var knowsCatalog: Bool { node.knowsCatalog }
    /// Whether the host has yet to load some replica from the disk.
    package var isLoading: Bool { node.groups.isLoading }
    package func isLoading(_ group: GroupID) -> Bool { node.groups.isLoading(group) }
    package var fileCount: UInt64 { volumes.fileCount(node) }
    package var keptReads: (ranges: Int, buffers: Int, bytes: UInt64) { remoteFiles.keptReads }
    package var adoptedNodes: [NodeRecord] { maintenance.adoptedNodes(node) }
    package var contentAtRisk: [ContentHealth] { surveyor.contentAtRisk(node) }
    package func refusalBelowFloor(_ operation: String) -> FileFailure? { node.refusalBelowFloor(operation) }

    package var undecidedGroups: [GroupID] { checker.undecidedGroups }
    package var uncheckedGroups: (pending: [GroupID], incomplete: [GroupID]) { checker.uncheckedGroups(node) }

    package var partialFaults: [PartialFault] { node.partialFaults(for: nil) + maintenance.spaceFaults(node) + node.clockFaults }
    package var timeline: [TimelineEntry] { node.timeline.entries }
    package var corruptionMark: UInt64 { surveyor.corruptionMark(node) }
    package var lastCollection: CollectionOutcome? { maintenance.lastCollection }
    package var journaledVolumes: [FilesystemID] { volumes.journaledVolumes }
    package static var waitsShown: Int { WaitReport.waitsShown }

    package func region(of peer: NodeID) -> RegionID? { node.region(of: peer) }
    package func catalogRecord(_ id: FilesystemID) -> FilesystemRecord? { node.catalogRecord(id) }
    package func planRevision(of id: FilesystemID) -> UInt64? { node.planRevision(of: id) }
    package func contentFindings(of group: GroupID) -> ContentFindings? { surveyor.contentFindings(of: group, node) }
    package func substitutes(for volume: FilesystemID) -> [NodeID] { ReplicaFreshness.substitutes(for: volume, node) }
    package func versionWithoutLeader(of volume: FilesystemID) -> VersionID? { ReplicaFreshness.versionWithoutLeader(of: volume, node) }
    package func waits(longerThan limit: Duration, now: Instant) -> [RequestWait] {
        WaitReport.waits(longerThan: limit, now: now, node, mover)
    }
    package func journal(of session: SessionID, after place: JournalPart.Place?) -> JournalSource? {
        volumes.journal(of: session, after: place)
    }

    package mutating func journalToWrite(of session: SessionID, after place: JournalPart.Place?) -> JournalSource? {
        volumes.journalToWrite(of: session, after: place)
    }

    /// Whether this node leads the group, and the other voters alone are no majority.
    package func needsOwnDisk(_ group: GroupID) -> Bool {
        guard let hosted = node.groups[group], hosted.isLeader else { return false }
        let voters = hosted.configuration.voters
        return (voters.count - 1) * 2 <= voters.count
    }

    /// `needsOwnDisk` for the group of the session's file system; false if there is no such session.
    package func needsOwnDisk(_ session: SessionID) -> Bool { node.sessions[session].map { needsOwnDisk($0.group) } ?? false }

    /// A group's applied state, for a replica whose snapshot is destroyed. All of it is committed, so it can be installed like a snapshot
    /// from a leader. Nil if this node has no replica or has applied nothing.
    package func snapshot(of id: GroupID) -> (metadata: SnapshotMetadata, machine: GroupMachine)? {
        guard let group = node.groups[id], group.applied > 0, let metadata = node.groups.raft.snapshotMetadata(of: id, at: group.applied)
        else {
            return nil
        }
        // Digests are cached in pages that the copy shares. Computing them here means that the encoding thread only reads them.
        _ = group.machine.digest
        return (metadata, group.machine)
    }

    /// The file systems that have a replica on this node. The copies are cheap, and may be read off the node's loop.
    package var localNamespaces: [(id: FilesystemID, state: NamespaceState)] {
        var replicas: [(id: FilesystemID, state: NamespaceState)] = []
        for group in node.groups.keys {
            guard let files = node.groups.files(of: group) else { continue }
            replicas.append((id: files.filesystem, state: files.namespace))
        }
        return replicas
    }

    /// `SessionStatus.mayBeStale`; false for an unknown session, and for one of a network file system.
    package func mayBeStale(session: SessionID) -> Bool { volumes.mayBeStale(session, node) }

    /// The file system of an open session.
    package func catalogRecord(ofSession session: SessionID) -> FilesystemRecord? {
        guard let id = node.sessions[session]?.filesystem else { return nil }
        return node.catalogRecord(id)
    }

    /// Covers the groups without a replica here too. Takes time in proportion to the number of file systems, and sends nothing.
    package var outages: [Outage] {
        guard node.knowsCluster else { return [outageWithoutCatalog] }
        // No replica runs yet, and an outage would advise a recovery. The status reports `refusalBelowFloor` instead.
        guard !node.isBelowFloor else { return [] }
        let filesystems: [Outage] = node.catalog.filesystems.values.compactMap { node.outage(of: $0) }
        let all = [node.outage(of: .catalog, planned: [], isSettled: false, nil) { "the catalog" }].compactMap { $0 } + filesystems
        let ordered = Outage.State.allCases.reversed().flatMap { state in all.filter { $0.state == state } }
        return Array(ordered.prefix(Outage.limit))
    }

    /// A node that has applied no entry of the catalog.
    private var outageWithoutCatalog: Outage {
        let founders = node.cluster.founders.isEmpty ? [] : node.catalogPlan().voters.map(\.node).filter { $0 != node.settings.id }
        let missing = founders.filter { admission.isJoining ? !admission.isNewFounder($0) : !node.swim.isPresent($0) }
        let state: Outage.State = missing.isEmpty && !admission.isJoining ? .election : .founding
        return Outage(group: .catalog, filesystem: nil, subject: "the catalog", state: state, nodes: missing.map { node.nodeName($0) })
    }

    /// Whether this node's packs may hold freed chunks of a volume that has left its region. The catalog does not record earlier
    /// regions, so every volume counts that excludes this one and has had another plan.
    package var mayHaveBeenExcluded: Bool {
        node.catalog.filesystems.values.contains { $0.planRevision > 1 && !$0.policy.scope.admits(node.settings.region) }
    }

    /// Nil unless this node's replica is that of a clone without its content.
    package func refusalOfUnfinishedClone(_ filesystem: FilesystemID) -> FileFailure? {
        node.catalogRecord(filesystem).flatMap { node.isUnfinishedClone($0) ? node.refuseUnfinished($0) : nil }
    }

    /// The uploads of large changes in progress; nil without a replica here.
    package func uploads(of filesystem: FilesystemID) -> CommitUploads? {
        machine(of: filesystem)?.files?.uploads
    }

    package func machine(of filesystem: FilesystemID) -> GroupMachine? { node.group(of: filesystem).flatMap { node.groups[$0]?.machine } }

    /// The newest version that this node has applied.
    package func version(of filesystem: FilesystemID) -> VersionID? {
        node.group(of: filesystem).flatMap { node.groups.with($0) { $0.version } ?? nil }
    }

    /// The members of a volume's group and its version, both as of the log that this node has applied.
    package func members(of volume: FilesystemID) -> (nodes: [NodeID], version: VersionID)? {
        node.group(of: volume).flatMap { node.groups.with($0) { ($0.lag.joinedAt.keys, $0.version ?? VersionID(0)) } }
    }

    /// The applied index of the file system's log.
    package func applied(of filesystem: FilesystemID) -> UInt64 {
        node.group(of: filesystem).flatMap { node.groups.with($0) { $0.applied } } ?? 0
    }
}
