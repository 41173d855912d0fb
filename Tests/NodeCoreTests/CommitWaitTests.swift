import Catalog
import FileAPI
import Primitives
import Testing

@testable import NodeCore

@Suite struct CommitWaitTests {
    @Test func aRegionThatLeavesThePlanAnswersForNoOther() throws {
        let cluster = TestCluster("abcdefg".map { .init(name: String($0), nodes: 1) }, roundTrip: { _, _ in 20 }, seed: 1)
        try #require(cluster.settle())
        let volume = try cluster.create(.volume, "data", region: "a", on: 0)
        try #require(cluster.run(for: .seconds(60)) { cluster.isSettled })
        let session = try cluster.open(volume, on: 0)
        try cluster.put([1], as: "f", session, on: 0)
        cluster.cut = { $0 == 6 || $1 == 6 }
        let deadline = cluster.now + .seconds(120)
        let commit = cluster.begin(on: 0) { .operation($0, session, .commit(CommitOptions(wait: .all)), payload: nil, deadline: deadline) }
        cluster.pause(5)
        cluster.run(for: .seconds(1))
        _ = try cluster.change(.removeNode(cluster.hosts[1].id, force: true), on: 0).get()
        try #require(cluster.run(for: .seconds(30)) { cluster.hosts[0].state.catalog.filesystems[volume]?.plan.regions.count == 6 })
        cluster.resume(5)
        if case .outcome? = cluster.wait(commit, on: 0, limit: .seconds(10)) { Issue.record("the commit returned without region g") }
        #expect(cluster.hosts[6].state.version(of: volume) == VersionID(0))
    }
}
