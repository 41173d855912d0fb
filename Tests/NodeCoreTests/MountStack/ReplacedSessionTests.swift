import FileAPI
import Primitives
import Testing

@testable import NodeCore

@Suite struct ReplacedSessionTests {
    @Test func aReplacedSessionChangesNothingAndEnds() throws {
        let cluster = TestCluster(ClusterTests.world, roundTrip: ClusterTests.roundTrip, seed: 5)
        try #require(cluster.settle())
        let id = try cluster.create(.nfs, "f", region: "us", on: 0)
        let first = try cluster.open(id, on: 0)
        var options = SessionOptions()
        options.succeeds = SessionPredecessor(node: cluster.hosts[0].state.settings.id, session: first)
        let second = try cluster.open(id, on: 1, options: options)
        let change = FileOperation.makeDirectory(path: FilePath("made")!, mode: 0o755, parents: false)
        for operation in [change, .sessionStatus] {
            let failure = #expect(throws: FileFailure.self) { try cluster.perform(operation, first, on: 0) }
            #expect(failure?.code == .badHandle)
        }
        _ = try cluster.perform(change, second, on: 1)

        var bytes: [UInt8] = []
        try #require(cluster.hosts.lazy.compactMap { $0.state.machine(of: id) }.first).encodeSnapshot { bytes += $0 }
        let restored = try #require(try GroupMachine(snapshot: bytes, group: GroupID(1)).files)
        #expect(restored.replaced.contains(LoggedSession(node: cluster.hosts[0].state.settings.id, session: first)))
    }

    @Test func onlyTheOldestAreForgotten() {
        var replaced = ReplacedSessions()
        let sessions = (0...UInt64(ReplacedSessions.capacity)).map { LoggedSession(node: NodeID(1), session: SessionID($0)) }
        for session in sessions + [sessions[1]] { replaced.insert(session) }
        #expect(sessions.filter { !replaced.contains($0) } == [sessions[0]])
    }
}
