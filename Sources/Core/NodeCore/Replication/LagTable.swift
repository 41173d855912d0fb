package import Primitives

/// What a node has of a volume.
package struct VolumeProgress: Hashable, Sendable, XDRCodable {
    package var group: GroupID
    package var applied: VersionID
    /// The newest version of which, and of all before, this node has every chunk that it should have.
    package var complete: VersionID
    /// Bytes of chunks of applied versions that are still to come.
    package var missingBytes: UInt64

    package func encode(to writer: inout XDRWriter) {
        writer.write(group)
        writer.write(applied)
        writer.write(complete)
        writer.write(missingBytes)
    }
    package init(from reader: inout XDRReader) throws(XDRError) {
        group = try reader.value()
        applied = try reader.value()
        complete = try reader.value()
        missingBytes = try reader.uint64()
    }
    init(group: GroupID, applied: VersionID, complete: VersionID, missingBytes: UInt64) {
        self.group = group
        self.applied = applied
        self.complete = complete
        self.missingBytes = missingBytes
    }
}

/// Of one replica: what is still to come here, and what the others said last.
struct LagTable {
    /// Versions whose chunks are not all here, and bytes that each awaits.
    var incoming = OrderedTable<VersionID, UInt64>()
    /// Their chunks. One version after the other is looked for, the oldest first: nothing behind it counts
    /// as whole before it is.
    var awaited = OrderedTable<VersionID, [ChunkReference]>()
    var isLooking = false
    /// The last search ended early, after it removed the chunks that had arrived from `awaited`.
    var isNarrowed = false
    /// A request waits for `RequestScheduler.Condition.progress`.
    var isWatched = false
    /// The last complete version that this region's other replicas were sent at once.
    var announced = VersionID(0)
    var reports = OrderedTable<NodeID, VolumeProgress>()
    /// The members as of the applied log, each with the version at which it became one, or with that of the snapshot that lists it.
    var joinedAt = OrderedTable<NodeID, VersionID>()
    /// The nodes that the applied log has removed from `joinedAt`.
    var formerMembers: [NodeID] = []
    /// The replica began empty in a group that has moved, and has not reached the leader's commit index yet. `joinedAt` cannot show that:
    /// the old entries may list this node from an earlier membership.
    var isReplaying = false
    /// No reader is given an older version: this one has been complete in the region, or was applied before the node restarted.
    var floor = VersionID(0)
    /// The commit index that the disk had when the node started.
    var restoredCommit: UInt64 = 0
    /// When a survey was last requested for chunks that do not arrive, and the newest version at that time.
    var surveyRequest: (time: Instant, version: VersionID)?
    /// What was told last, and when.
    var told: VolumeProgress?
    var toldAt = Instant.zero
    /// When the told progress last changed.
    var changedAt = Instant.zero
}

extension LagTable {
    /// Whether the node is or was a member, as far as the applied log and its snapshot show.
    func hasListed(_ node: NodeID) -> Bool { joinedAt.contains(node) || formerMembers.contains(node) }

    func progress(of group: GroupID, applied: VersionID) -> VolumeProgress {
        var complete = applied
        if let first = incoming.first?.key { complete = VersionID(first.rawValue - min(1, first.rawValue)) }
        var missing: UInt64 = 0
        if !incoming.isEmpty { for (_, bytes) in incoming { missing += bytes } }
        return VolumeProgress(group: group, applied: applied, complete: complete, missingBytes: missing)
    }
}
