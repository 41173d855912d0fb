import APISchema
import CSIDriver
import Primitives
import Testing

/// Nodes 1 to 3 are the release's. Node 4 is in another region.
@Suite struct ReplicaCheckTests {
    private typealias Reports = [NodeID: [GroupReport]]

    private func reports(applied: [UInt64?], voters: [UInt64] = [1, 2, 4], learners: [UInt64] = [3]) -> Reports {
        var reports: Reports = [:]
        for (place, index) in applied.enumerated() {
            reports[NodeID(UInt64(place + 1))] = index.map { index in
                [
                    GroupReport(
                        id: GroupID(7), filesystem: nil, role: "follower", term: 1, leader: NodeID(4), commitIndex: index,
                        appliedIndex: index,
                        digest: nil, voters: voters.map { NodeID($0) }, learners: learners.map { NodeID($0) }, version: VersionID(0))
                ]
            }
        }
        return reports
    }

    private func obstacle(_ now: Reports) -> String? {
        ReplicaCheck.obstacle(own: [NodeID(1), NodeID(2), NodeID(3)], earlier: reports(applied: [5, 5, 5, 10]), now: now)
    }

    @Test func aGroupThatIsBeingWrittenToPasses() { #expect(obstacle(reports(applied: [10, 12, 11, 20])) == nil) }

    @Test(arguments: [[9, 10, 10, 10], [10, 10, 9, 10], [10, nil, 10, 10], [10, 10, 10, nil]] as [[UInt64?]])
    func aReplicaThatLagsOrIsDownBlocks(applied: [UInt64?]) { #expect(obstacle(reports(applied: applied)) != nil) }

    @Test func aReplicaThatIsMissingHaltedOrLeaderlessBlocks() {
        let changes: [(inout [GroupReport]) -> Void] = [{ $0 = [] }, { $0[0].halted = "corrupt" }, { $0[0].leader = nil }]
        for change in changes {
            var now = reports(applied: [10, 10, 10, 10])
            change(&now[NodeID(2), default: []])
            #expect(obstacle(now) != nil)
        }
    }

    @Test func anotherRegionsLearnerDoesNotBlock() {
        #expect(obstacle(reports(applied: [10, 10, 10, nil], voters: [1, 2, 3], learners: [4])) == nil)
    }
}
