import Membership
import Primitives

/// The disks that are stalled, and those that are much slower than the rest of the cluster's.
///
/// Each node gossips its sync time, compares it with those of its peers, and gossips its own verdict, so that all nodes agree. A disk is
/// slow only if half of the nodes have a much faster one: where all disks are slow, there is nothing to gain by avoiding any.
struct DiskHealth {
    static let (factorToBegin, factorToStay) = (8, 4)
    /// Peers that have become slow at the same moment report it within this time.
    private static let secondsToBegin = 5
    private static let timeKey = "sync_ms"
    static var label: MemberLabel { MemberLabel("slow_disk", "1") }

    /// Both are sorted by id, and may include this node.
    private(set) var stalled: [NodeID] = []
    private(set) var slow: [NodeID] = []
    private(set) var ownTime = SyncTime()
    private var secondsSlow = 0

    static func milliseconds(in facts: MemberFacts) -> Int {
        facts.labels.first { $0.key == timeKey }.flatMap { Int($0.value) } ?? 0
    }

    func labels(of own: NodeID) -> [MemberLabel] {
        (ownTime.milliseconds > 0 ? [MemberLabel(Self.timeKey, String(ownTime.milliseconds))] : [])
            + (slow.contains(own) ? [Self.label] : [])
    }

    /// These three return whether the state has changed.
    mutating func setStalled(_ node: NodeID, _ isStalled: Bool) -> Bool { Self.set(node, in: &stalled, isStalled) }
    mutating func setSlow(_ node: NodeID, _ isSlow: Bool) -> Bool { Self.set(node, in: &slow, isSlow) }
    mutating func setOwnTime(_ time: SyncTime) -> Bool { exchange(&ownTime, with: time).milliseconds != time.milliseconds }

    private static func set(_ node: NodeID, in nodes: inout [NodeID], _ isMember: Bool) -> Bool {
        guard nodes.contains(node) != isMember else { return false }
        nodes = isMember ? (nodes + [node]).sorted() : nodes.filter { $0 != node }
        return true
    }

    /// Runs every second. Returns whether this node's disk is slow. One that is stalled does not become slow as well.
    mutating func judge(_ own: NodeID, among swim: SWIMState) -> Bool {
        let wasSlow = slow.contains(own)
        let limit = ownTime.milliseconds / (wasSlow ? Self.factorToStay : Self.factorToBegin)
        var isSlow = limit >= SyncMeter.resolution && (wasSlow || ownTime.isConfirmed && !stalled.contains(own))
        if isSlow {
            let present = swim.members.filter { $0.status.isPresent }
            let faster = present.count { peer in
                peer.id != own && !stalled.contains(peer.id) && Self.milliseconds(in: peer.facts) <= limit
            }
            isSlow = faster > 0 && faster * 2 >= present.count
        }
        secondsSlow = isSlow ? secondsSlow + 1 : 0
        return secondsSlow >= Self.secondsToBegin
    }
}
