import Catalog
import FileAPI
import Membership
import Primitives

/// The last faults, elections and moves that this node has seen. It is in memory only, and no decision reads it.
struct Timeline {
    /// A fault that lasts. Its beginning and its end are entries.
    enum Condition: Hashable {
        case stalledDisk(NodeID)
        case slowDisk(NodeID)
        case cutLink(to: NodeID)
        case flappingLink(to: NodeID)
        case absent(NodeID)
        case noMajority
    }

    /// A sentence about one subject, or about several at nearly the same time.
    private struct Line {
        let time: WallTime
        let kind: TimelineEntry.Kind
        let before: String
        let subject: String
        let after: String
        var others = 0
    }

    /// For faults and recoveries, and again for elections and moves.
    private static let limit = 30

    private var lines: [Line] = []
    private(set) var conditions: [Condition] = []
    /// For how many seconds in a row the catalog has had no leader.
    fileprivate var secondsWithoutLeader = 0

    /// Oldest first.
    var entries: [TimelineEntry] {
        lines.map {
            let others = $0.others > 0 ? " and \($0.others) more" : ""
            return TimelineEntry(time: $0.time, kind: $0.kind, message: $0.before + $0.subject + others + $0.after + ".")
        }
    }

    /// With `isCounted`, sentences within 5 s that differ only in their subject share an entry.
    mutating func add(
        _ kind: TimelineEntry.Kind, _ before: String, _ subject: String, _ after: String = "", isCounted: Bool = false, at time: WallTime
    ) {
        if isCounted, let last = lines.lastIndex(where: { $0.before == before && $0.after == after }),
            time.seconds - lines[last].time.seconds <= 5, lines[last].subject != subject || lines[last].others > 0
        {
            return lines[last].others += 1
        }
        lines.append(Line(time: time, kind: kind, before: before, subject: subject, after: after))
        let alike = lines.indices.filter { lines[$0].kind.isOfGroups == kind.isOfGroups }
        if alike.count > Self.limit { lines.remove(at: alike[0]) }
    }

    /// Returns the conditions that have begun or ended.
    mutating func replaceConditions(with current: [Condition]) -> [(condition: Condition, holds: Bool)] {
        defer { conditions = current }
        return conditions.filter { !current.contains($0) }.map { ($0, false) }
            + current.filter { !conditions.contains($0) }.map { ($0, true) }
    }
}

extension NodeServices {
    /// Runs every second.
    mutating func recordFaults() {
        guard knowsCatalog else { return }
        for (condition, holds) in timeline.replaceConditions(with: currentConditions()) {
            let (kind, own, time) = (holds ? TimelineEntry.Kind.fault : .recovery, nodeName(settings.id), wallTime)
            switch condition {
            case .stalledDisk(let peer):
                // Gossip forgets the disk of a node that is gone.
                guard holds || swim.isPresent(peer) else { continue }
                timeline.add(kind, "The disk of ", nodeName(peer), holds ? " stalled" : " recovered", at: time)
            case .slowDisk(let peer):
                guard holds || swim.isPresent(peer) else { continue }
                timeline.add(kind, "The disk of ", nodeName(peer), holds ? " became slow" : " no longer counts as slow", at: time)
            case .cutLink(let peer):
                guard swim.isPresent(peer) else { continue }
                let verb = holds ? " lost its connection to " : " regained its connection to "
                timeline.add(kind, own + verb, nodeName(peer), isCounted: true, at: time)
            case .flappingLink(let peer):
                guard swim.isPresent(peer) else { continue }
                emit(.publish(.flappingLink(to: peer, isFlapping: holds)))
                let verb = holds ? " began to flap" : " stopped flapping"
                timeline.add(kind, "The link from \(own) to ", nodeName(peer), verb, isCounted: true, at: time)
            case .absent(let peer):
                guard directory[peer]?.state != .removed else { continue }
                let how = swim.member(peer)?.status == .left ? " stopped" : " went down or was cut off"
                timeline.add(kind, "", nodeName(peer), holds ? how : " returned", at: time)
            case .noMajority: timeline.add(kind, "", own, " \(holds ? "lost" : "regained") contact with the catalog's majority", at: time)
            }
        }
    }

    /// A node without a majority cannot tell whether it is cut off or its peers are down, so it blames none of them.
    private mutating func currentConditions() -> [Timeline.Condition] {
        let leader = groups.leader(of: .catalog)
        let hasLeader = leader.map { swim.isPresent($0) } ?? false
        timeline.secondsWithoutLeader = hasLeader ? 0 : timeline.secondsWithoutLeader + 1
        var current = disks.stalled.map(Timeline.Condition.stalledDisk) + disks.slow.map(Timeline.Condition.slowDisk)
        for (peer, route) in routes.detours {
            let (cut, flapping) = (Timeline.Condition.cutLink(to: peer), Timeline.Condition.flappingLink(to: peer))
            if route.isCut || !route.isConnected && timeline.conditions.contains(cut) { current.append(cut) }
            if route.isFlapping, swim.isPresent(peer) || timeline.conditions.contains(flapping) { current.append(flapping) }
        }
        for peer in swim.absentMembers where hasLeader || timeline.conditions.contains(.absent(peer)) {
            if directory.with(peer, { $0.state != .removed }) == true { current.append(.absent(peer)) }
        }
        return current + (timeline.secondsWithoutLeader >= 10 ? [.noMajority] : [])
    }

    mutating func recordElection(in group: GroupID) {
        timeline.add(.election, "\(nodeName(settings.id)) became the leader of ", subject(of: group), isCounted: true, at: wallTime)
    }

    mutating func recordMove(of group: GroupID, from old: [NodeID], to new: [NodeID]) {
        func names(_ nodes: [NodeID], besides others: [NodeID]) -> String {
            nodes.filter { !others.contains($0) }.map(nodeName).joined(separator: ", ")
        }
        let (from, to) = (names(old, besides: new), names(new, besides: old))
        let way = from.isEmpty ? " extended to \(to)" : " moved from \(from)" + (to.isEmpty ? "" : " to \(to)")
        timeline.add(.move, "The votes of ", subject(of: group), way, isCounted: true, at: wallTime)
    }

    private func subject(of group: GroupID) -> String {
        group == .catalog ? "the catalog" : catalog.filesystem(of: group).map { subject(of: $0) } ?? "\(group)"
    }
}
