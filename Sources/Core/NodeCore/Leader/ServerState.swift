import Primitives

/// The state that the leader of a network file system keeps in memory only. A new leader starts without it.
struct ServerState {
    var stages = ServerStages()
    var leases = SessionLeases()
    var openFiles = OpenFileLeases()
    var recalls = DelegationRecalls()

    mutating func lostLeadership(of group: GroupID, _ requests: inout RequestScheduler, into effects: inout [Effect]) {
        leases.forgetEnding(of: group)
        recalls.drop(group, &requests)
        stages.drop(group, into: &effects)
    }
}
