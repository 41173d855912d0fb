import Catalog
import Consensus
import Membership
import Primitives

/// Schedules a `ReplicaCheck` for each group that this node leads: periodically, after an election, when a peer has returned, and on
/// request.
struct ReplicaChecker {
    private static let interval = Duration.seconds(300)
    /// A flapping peer causes rounds at most this often.
    private static let intervalMin = Duration.seconds(30)
    private static let concurrentChecks = 16

    private var lastRound: Instant?
    private var nextRound = Instant.zero
    private var queued = OrderedTable<GroupID, Void>()
    private var running: [GroupID] = []
    /// The groups whose last check has missed a replica.
    private var incomplete = OrderedTable<GroupID, ReplicaCheck.Result>()

    /// The groups that are led here, and whose last check is unfinished or has missed a replica.
    func uncheckedGroups(_ node: NodeServices) -> (pending: [GroupID], incomplete: [GroupID]) {
        let pending = Set(queued.keys + running)
        return (pending.sorted(), incomplete.keys.filter { !pending.contains($0) && node.groups.raft.leader(of: $0) == node.settings.id })
    }

    var undecidedGroups: [GroupID] { incomplete.keys(where: { $0.isUndecided }) }

    mutating func hastenRound(now: Instant) {
        if let lastRound { nextRound = min(nextRound, max(now + .seconds(5), lastRound + Self.intervalMin)) }
    }

    /// The check begins with the next tick.
    mutating func request(_ group: GroupID) { queued[group] = () }

    mutating func beginRound(_ node: inout NodeServices) {
        (lastRound, nextRound, incomplete) = (node.now, node.now + Self.interval, OrderedTable())
        for group in node.groups.keys(where: { $0.isLeader }) { queued[group] = () }
        beginChecks(&node)
    }

    /// Runs every second.
    mutating func tick(_ node: inout NodeServices) {
        if nextRound <= node.now { beginRound(&node) } else { beginChecks(&node) }
    }

    mutating func finish(_ group: GroupID, _ result: ReplicaCheck.Result, _ node: inout NodeServices) {
        running.removeAll { $0 == group }
        incomplete[group] = result.isComplete ? nil : result
        beginChecks(&node)
    }

    private mutating func beginChecks(_ node: inout NodeServices) {
        guard !queued.isEmpty else { return }
        for group in queued.keys where !running.contains(group) {
            guard running.count < Self.concurrentChecks else { return }
            if let check = check(of: group, node) {
                guard node.startTask(.checkReplicas(check), within: ReplicaCheck.timeout) == nil else { return }
                running.append(group)
            }
            _ = queued.remove(group)
        }
    }

    /// Nil if another node leads the group, or there is nothing to compare.
    private func check(of group: GroupID, _ node: NodeServices) -> ReplicaCheck? {
        guard node.groups.raft.leader(of: group) == node.settings.id, let index = node.groups.raft.lastIndex(of: group),
            let configuration = node.groups.raft.configuration(of: group), configuration.members.count > 1
        else { return nil }
        let asked = configuration.members.filter { node.swim.isPresent($0) }
        return ReplicaCheck(group: group, index: index, voters: configuration.voters, members: configuration.members, asked: asked)
    }

    func checkInvariants() {
        precondition(running.count <= Self.concurrentChecks && Set(running).count == running.count, "checks of replicas are miscounted")
    }
}
