package import Catalog
import Consensus
package import FileAPI
package import Membership
package import Namespace
import Placement
package import Primitives

/// The state of a node for status reports, copied between two events.
package struct NodeView: Sendable {
    package struct Member: Sendable {
        package let record: MemberRecord
        package let roundTrip: Duration?
        /// Nil while it is alive.
        package let downFor: Duration?
    }
    package struct Group: Sendable {
        package let id: GroupID
        package let filesystem: FilesystemID?
        package let role: String
        package let term: UInt64
        package let leader: NodeID?
        package let commitIndex: UInt64
        package let appliedIndex: UInt64
        /// Zero in a view without digests.
        package let digest: Digest
        package let voters: [NodeID]
        package let learners: [NodeID]
        package let version: VersionID
        package let halt: GroupHalt?
        /// The name of a halted replica's file system.
        package let subject: String?
    }
    package struct Pair: Sendable {
        package let from: RegionID
        package let to: RegionID
        package let median: Duration
        package let p90: Duration
        /// The shortest recorded round trip: the latency of the idle link.
        package let least: Duration
        package let samples: UInt64
    }
    package let members: [Member]
    package let groups: [Group]
    package let regions: [Pair]
    package let counters: Counters
    package let featureLevel: FeatureLevel
    package let pendingUpgrade: FileFailure?
}

extension NodeState {
    /// The state of the local replica; nil if there is none.
    package func namespace(of filesystem: FilesystemID) -> NamespaceState? {
        node.group(of: filesystem).flatMap { node.groups[$0]?.machine.files?.namespace }
    }

    /// Where this node's clients may hold unpublished changes: the files of a network file system that are open for writing, or the root
    /// of a volume once for each writable session.
    package func writers(of filesystem: FilesystemID) -> [InodeID] {
        let sessions = node.sessions.keys { $0.filesystem == filesystem && !$0.options.readOnly && $0.options.version == nil }
        return sessions.flatMap { filesystem.kind == .nfs ? remoteFiles.filesOpenForWriting(in: $0) : [.root] }
    }

    /// The targets of a chunk, whether or not they are alive.
    package func holders(of chunk: ChunkID, in filesystem: FilesystemID) -> [NodeID] {
        guard let record = node.catalogRecord(filesystem) else { return [] }
        let placement = ChunkPlacement(plan: record.plan, policy: record.policy, table: node.regionTable())
        return placement.regions.flatMap { placement.targets(of: chunk, in: $0, ignoringLiveness: true) }
    }

    package var view: NodeView { makeView(withDigests: true) }

    /// Digests are expensive: they hash the whole catalog, and everything that has changed in each file system.
    package func makeView(withDigests: Bool) -> NodeView {
        NodeView(
            members: node.swim.members.map {
                NodeView.Member(
                    record: $0, roundTrip: node.swim.roundTrip(to: $0.id)?.median, downFor: node.swim.downSince($0.id).map { node.now - $0 }
                )
            },
            groups: node.groups.map { id, group in
                NodeView.Group(
                    id: id, filesystem: group.filesystem, role: group.role.word, term: group.term, leader: group.leader,
                    commitIndex: node.groups.raft.status(id)?.commitIndex ?? group.applied, appliedIndex: group.applied,
                    digest: withDigests ? group.machine.digest : Digest.zero, voters: group.configuration.voters,
                    learners: group.configuration.learners, version: group.machine.files?.namespace.version ?? VersionID(0),
                    halt: group.halt, subject: group.halt == nil ? nil : node.withRecord(of: id, node.subject))
            },
            regions: node.swim.regionTable.links.map {
                NodeView.Pair(from: $0.from, to: $0.to, median: $0.median, p90: $0.p90, least: $0.minimum, samples: $0.samples)
            },
            counters: node.counters, featureLevel: node.featureLevel, pendingUpgrade: node.refusalBelowFloor("use"))
    }
}
