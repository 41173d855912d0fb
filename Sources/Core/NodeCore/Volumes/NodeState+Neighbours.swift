import Catalog
import Consensus
import Membership
package import Primitives

// A replica that has missed commits cannot catch up while its region is cut off. Its neighbours may have served those versions, so it
// leaves new readers to them.

extension NodeState {
    /// How long after its start a node waits for its neighbours' first reports.
    private static var reportPatience: Duration { .seconds(3) }

    private func neighbours(in group: GroupID) -> [NodeID] {
        withRecord(of: group) { $0.plan.replicas.filter { $0.region == settings.region && $0.node != settings.id }.map(\.node) } ?? []
    }

    /// The live replicas of this region that have applied a newer version than this one.
    func neighbours(aheadIn group: GroupID) -> [NodeID] {
        neighbours(in: group).filter { node in
            swim.member(node)?.status == .alive
                && groups.with(group) { $0.lag.reports[node]?.applied ?? VersionID(0) > $0.version ?? VersionID(0) } == true
        }
    }

    /// The nodes to which this one forwards requests for a volume, although it has a replica.
    package func substitutes(for volume: FilesystemID) -> [NodeID] {
        guard let group = group(of: volume), raft.leader(of: group) == nil else { return [] }
        return neighbours(aheadIn: group)
    }

    mutating func awaitNeighbours(in group: GroupID, _ progress: inout RequestProgress) throws(Interrupt) {
        let (end, timer) = (clock.startedAt + Self.reportPatience, Step(.wait, 1, in: .catchUp))
        guard now < end, neighbours(in: group).contains(where: { node in groups.with(group) { $0.lag.reports[node] == nil } == true })
        else { return }
        requests.startTimer(timer, until: end, &progress)
        if !progress.hasEnded(timer) { throw .waiting }
    }
}
