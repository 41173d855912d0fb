package import Primitives

/// Something that happened to the cluster, as one node saw it.
package struct TimelineEntry: Hashable, Sendable {
    /// The raw values appear in JSON.
    package enum Kind: String, Sendable {
        case fault, recovery, election, move

        /// Whether the message may name a file system.
        package var isOfGroups: Bool { self == .election || self == .move }
    }

    package let time: WallTime
    package let kind: Kind
    package let message: String

    package init(time: WallTime, kind: Kind, message: String) { (self.time, self.kind, self.message) = (time, kind, message) }
}

extension [TimelineEntry] {
    /// The cluster's timeline, newest first, from that of each node. What several nodes saw within 30 s appears once. Elections and moves
    /// have a limit of their own, so that they cannot displace the faults that caused them.
    package init(merging timelines: [[TimelineEntry]]) {
        let all = timelines.enumerated().flatMap { node, entries in entries.map { (entry: $0, nodes: [node]) } }
        var merged: [(entry: TimelineEntry, nodes: [Int])] = []
        for next in all.sorted(by: { $0.entry.time < $1.entry.time }) {
            let same = merged.indices.reversed().prefix { next.entry.time.seconds - merged[$0].entry.time.seconds <= 30 }.first {
                merged[$0].entry.message == next.entry.message && !merged[$0].nodes.contains(next.nodes[0])
            }
            if let same { merged[same].nodes += next.nodes } else { merged.append(next) }
        }
        var room = (faults: 30, groups: 20)
        self = merged.reversed().map(\.entry).filter { entry in
            if entry.kind.isOfGroups { room.groups -= 1 } else { room.faults -= 1 }
            return (entry.kind.isOfGroups ? room.groups : room.faults) >= 0
        }
    }
}
