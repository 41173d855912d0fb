import Catalog
import Consensus
import FileAPI
import Primitives

/// The replicas that their plans no longer name, and what each waits for before it may be deleted:
///
/// 1. A check of the catalog that began after the replica stopped receiving (`CatalogChecks`).
/// 2. A majority of the planned voters that durably hold all that the replica has committed. The catalog's word is not enough, because
///    it only repeats what some leader has reported.
struct Departures {
    private struct Departure {
        let catalogCheck: UInt64
        /// The successors are known to hold the log through this index.
        var heldThrough: UInt64 = 0
    }

    private static let queryLimit = 64

    private var table = OrderedTable<GroupID, Departure>()
    /// The groups whose successors are being queried.
    private var queried: [GroupID] = []

    var isEmpty: Bool { table.isEmpty }
    var groups: [GroupID] { table.keys }
    func contains(_ group: GroupID) -> Bool { table.contains(group) }

    /// Begins the departure if necessary. Returns the check of the catalog that it waits for.
    mutating func begin(_ group: GroupID, nextCheck: UInt64) -> UInt64 {
        if let known = table[group] { return known.catalogCheck }
        table[group] = Departure(catalogCheck: nextCheck)
        return nextCheck
    }

    mutating func end(_ group: GroupID) { if !table.isEmpty { table[group] = nil } }

    func isHeld(_ group: GroupID, through index: UInt64) -> Bool { table[group].map { $0.heldThrough >= index } ?? false }

    /// Returns false if a query is in flight for the group, or too many are for others.
    mutating func beginQuery(_ group: GroupID) -> Bool {
        guard queried.count < Self.queryLimit, !queried.contains(group) else { return false }
        queried.append(group)
        return true
    }

    /// `index` is nil if the query has failed.
    mutating func endQuery(_ group: GroupID, heldThrough index: UInt64?) {
        queried.removeAll { $0 == group }
        if let index { _ = table.update(group) { $0.heldThrough = max($0.heldThrough, index) } }
    }
}

extension NodeServices {
    /// Cuts a replica off from its group. Returns true once it may be deleted; until then, call it again every second.
    mutating func depart(_ group: GroupID) -> Bool {
        let check = groups.departing.begin(group, nextCheck: groups.catalogChecks.next)
        // No successor can hold what a diverged replica has committed.
        guard halt(of: group)?.hasDiverged != true, groups.catalogChecks.hasPassed(check) else { return false }
        let known = groups.with(group) { max($0.applied, $0.lag.restoredCommit, $0.halt?.index ?? 0) } ?? 0
        let committed = max(known, groups.raft.status(group)?.commitIndex ?? 0)
        if groups.departing.isHeld(group, through: committed) || settings.raft.mutant == .returningReplicaForgets { return true }
        if groups.departing.beginQuery(group), startTask(.querySuccessors(group, index: committed), within: .seconds(10)) != nil {
            groups.departing.endQuery(group, heldThrough: nil)
        }
        return false
    }

    /// Waits until a majority of the planned voters have durably applied `index`.
    mutating func querySuccessors(of group: GroupID, index: UInt64, _ progress: inout RequestProgress) throws(Interrupt) {
        let voters = withRecord(of: group) { $0.plan.voters.map(\.node) } ?? []
        var (holders, isWaiting) = (0, false)
        for voter in voters where voter != settings.id {
            do throws(Interrupt) {
                _ = try callPeer(
                    voter, group, .awaitApplied(index: index), at: Step(.call, Int(clamping: voter.rawValue), in: .holder), &progress)
                holders += 1
            } catch {
                if case .waiting = error { isWaiting = true }
            }
        }
        guard holders * 2 <= voters.count else { return }
        if isWaiting { throw .waiting }
        throw .failure(FileFailure(.unavailable, operation: "delete", object: "group \(group)", cause: "its successors lack entries"))
    }
}
