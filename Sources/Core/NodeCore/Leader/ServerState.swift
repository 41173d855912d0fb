import Primitives

/// The state that the leader of a network file system keeps in memory. It is not replicated.
struct ServerState {
    var stages = ServerStages()
    var leases = SessionLeases()
    var openFiles = OpenFileLeases()
    var recalls = DelegationRecalls()

    mutating func lostLeadership(of group: GroupID, _ requests: inout RequestScheduler, into effects: inout [Effect]) {
        leases.forgetRevocations(of: group)
        recalls.drop(group, &requests)
        stages.drop(group, into: &effects)
    }
}
