import Catalog
import Membership
import Placement
import Primitives

// Which disks are stalled or slow. A stalled node counts as down. A slow one still answers, so only writes avoid it.
extension NodeServices {
    private static var stalledLabel: MemberLabel { MemberLabel("disk", "stalled") }

    var diskLabels: [MemberLabel] { (isDiskStalled ? [Self.stalledLabel] : []) + disks.labels(of: settings.id) }

    var isDiskStalled: Bool { disks.stalled.contains(settings.id) }
    func isSlow(_ peer: NodeID) -> Bool { disks.slow.contains(peer) }

    /// Whether a peer would serve better than this node, whose disk is stalled or slow.
    func isBetterOff(_ peer: NodeID) -> Bool { isResponsive(peer) && (isDiskStalled || !isSlow(peer)) }

    /// Returns whether the state has changed.
    mutating func setStalled(_ peer: NodeID, _ isStalled: Bool) -> Bool {
        guard disks.setStalled(peer, isStalled) else { return false }
        emit(.publish(.disk(of: peer, isStalled: isStalled)))
        return true
    }

    private mutating func setSlow(_ peer: NodeID, _ isSlow: Bool, milliseconds: Int) -> Bool {
        guard disks.setSlow(peer, isSlow) else { return false }
        emit(.publish(.slowDisk(of: peer, isSlow: isSlow, syncMilliseconds: milliseconds)))
        return true
    }

    /// Returns whether the state of the peer's disk has changed.
    mutating func followDiskLabels(of peer: NodeID) -> Bool {
        let facts = swim.member(peer).flatMap { $0.status.isPresent ? $0.facts : nil } ?? MemberFacts()
        let hasChanged = setStalled(peer, facts.labels.contains(Self.stalledLabel))
        return setSlow(peer, facts.labels.contains(DiskHealth.label), milliseconds: DiskHealth.milliseconds(in: facts)) || hasChanged
    }

    /// Runs every second. Returns whether the verdict has changed.
    mutating func judgeOwnDisk() -> Bool {
        let verdict = disks.judge(settings.id, among: swim)
        return setSlow(settings.id, verdict, milliseconds: disks.ownTime.milliseconds)
    }

    /// The placement of new chunks. It passes over slow peers unless a commit would then wait for fewer copies. They fetch their copies
    /// in the background, like a node that was down.
    func placementForWrites(of group: GroupID) -> ChunkPlacement? {
        let usual = placement(of: group)
        guard !disks.slow.isEmpty else { return usual }
        let avoiding: ChunkPlacement? = withRecord(of: group) { record in
            var table = regionTable(from: record.plan.home)
            for peer in disks.slow where peer != settings.id { table.setAlive(peer, false) }
            return ChunkPlacement(plan: record.plan, policy: record.policy, table: table)
        }
        return avoiding?.rule == usual?.rule ? avoiding : usual
    }
}
