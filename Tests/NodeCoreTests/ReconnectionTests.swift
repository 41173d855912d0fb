import FileAPI
import NodeCore
import Primitives
import Testing

/// A call that was dropped, or whose answer was, is resent as soon as the connection opens and not only after its timeout.
@Suite struct ReconnectionTests {
    enum Dropped: CaseIterable { case call, answer }

    @Test(arguments: Dropped.allCases, [false, true]) func aCallIsResentWhenTheConnectionOpens(dropped: Dropped, isChange: Bool) throws {
        let cluster = TestCluster([.init(name: "us", nodes: 3), .init(name: "eu", nodes: 1)], roundTrip: ClusterTests.roundTrip, seed: 1)
        try #require(cluster.settle())
        let filesystem = try cluster.create(.nfs, "share", region: "us", on: 0)
        cluster.run(for: .seconds(5))
        let leader = try #require(cluster.leader(of: filesystem))
        let client = 3
        let session = try cluster.open(filesystem, on: client)
        try cluster.put([1], as: "/file", session, on: client)

        let (sender, receiver) = dropped == .call ? (client, leader) : (leader, client)
        cluster.cut = { $0 == sender && $1 == receiver }
        // Removing the file twice would fail.
        let operation: FileOperation = isChange ? .remove(path: FilePath("/file")!, recursive: false) : .statistics
        let deadline = cluster.now + .seconds(60)
        let request = cluster.begin(on: client) { .operation($0, session, operation, payload: nil, deadline: deadline) }
        try #require(cluster.wait(request, on: client, limit: .milliseconds(200)) == nil)

        cluster.cut = { _, _ in false }
        cluster.connect(sender, to: receiver, after: .zero)
        let reply = cluster.wait(request, on: client, limit: .milliseconds(500))
        if case .outcome? = reply {} else { Issue.record("expected an outcome, got \(String(describing: reply))") }
        #expect(cluster.faults.isEmpty)
    }
}
