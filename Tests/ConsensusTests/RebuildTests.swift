import Primitives
import Testing

@testable import Consensus

/// The choice of the replica from which a group without a majority is rebuilt.
@Suite struct RebuildTests {
    private func replica(_ node: UInt64, of voters: ClosedRange<UInt64> = 1...5, committed: (UInt64, UInt64), tail: [(UInt64, UInt64)] = [])
        -> (node: NodeID, position: ReplicaPosition)
    {
        let position = ReplicaPosition(
            term: 5 + node, configuration: RaftConfiguration(voters: voters.map { NodeID($0) }), mayCampaign: voters.contains(node),
            committed: .init(index: committed.0, term: committed.1), tail: tail.map { .init(index: $0.0, term: $0.1) })
        return (NodeID(node), position)
    }

    private func rebuild(_ replicas: (node: NodeID, position: ReplicaPosition)...) -> GroupRebuild? {
        GroupRebuild(replicas: replicas, survivors: replicas.map(\.node))
    }

    @Test(arguments: [(10, false), (11, true)] as [(UInt64, Bool)])
    func aLaggingVoterCountsForALogThatReachesItsFloor(announced: UInt64, isRebuilt: Bool) {
        var lagging = replica(2, of: 1...3, committed: (4, 2))
        lagging.position.floor = ElectionFloor(announcedCommit: announced)
        #expect((rebuild(replica(1, of: 1...3, committed: (10, 2)), lagging) != nil) == isRebuilt)
    }

    /// The group has moved to a node that is now lost, while the first replica was down.
    @Test(arguments: [(10, false), (11, true)] as [(UInt64, Bool)])
    func aDeletedVoterCountsOnlyForALogThatReachesItsOwn(end: UInt64, isRebuilt: Bool) {
        var tombstone = HardState(term: 4)
        tombstone.floor = ReplicaPosition.Mark(index: end, term: 2)
        let deleted = (node: NodeID(2), position: ReplicaPosition(tombstone: tombstone))
        #expect((rebuild(replica(1, of: 1...3, committed: (10, 2)), deleted) != nil) == isRebuilt)
    }

    @Test func theLongestLogIsTheSource() throws {
        let order = try #require(rebuild(replica(1, committed: (8, 2), tail: [(12, 2)]), replica(2, committed: (10, 2))))
        #expect(order == GroupRebuild(source: NodeID(1), last: .init(index: 12, term: 2), term: 7, learners: [NodeID(2)]))
    }

    @Test func aLaterTermDoesNotWinOverACommittedEntry() {
        #expect(rebuild(replica(1, committed: (1, 1), tail: [(2, 3)]), replica(2, committed: (2, 2)))?.source == NodeID(2))
    }

    @Test func aLearnerCanBeTheSource() {
        #expect(rebuild(replica(1, committed: (3, 1)), replica(6, committed: (4, 1)))?.source == NodeID(6))
    }

    @Test func aGroupThatCanElectIsLeftAlone() {
        #expect(rebuild(replica(1, of: 1...3, committed: (3, 1)), replica(2, of: 1...3, committed: (4, 1))) == nil)
        // A voter that has yet to start its replica will vote.
        #expect(GroupRebuild(replicas: [replica(1, of: 1...3, committed: (3, 1))], survivors: [NodeID(1), NodeID(2)]) == nil)
    }

    @Test func anOldConfigurationDoesNotHideTheLoss() {
        #expect(rebuild(replica(1, of: 1...3, committed: (3, 1)), replica(2, of: 2...6, committed: (9, 1)))?.source == NodeID(2))
    }

    @Test func anEmptyReplicaIsNoSource() { #expect(rebuild(replica(1, committed: (0, 0))) == nil) }
}
