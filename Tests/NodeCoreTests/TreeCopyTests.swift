import FileAPI
import Namespace
import NodeCore
import Primitives
import Testing

@Suite struct TreeCopyTests {
    private let cluster = TestCluster([.init(name: "us", nodes: 3)], roundTrip: ClusterTests.roundTrip, seed: 3) {
        $0.largeChangeRecords = 16
    }

    private func start(_ kind: FilesystemKind) throws -> (FilesystemID, SessionID) {
        try #require(cluster.settle())
        let id = try cluster.create(kind, "data", region: "us", on: 0)
        cluster.run(for: .seconds(10))
        return (id, try cluster.open(id, on: 0))
    }

    private func copy(_ from: String, _ to: String, _ session: SessionID) throws {
        _ = try cluster.perform(.copy(from: FilePath(from)!, to: FilePath(to)!, recursive: true), session, on: 0)
    }

    /// After the copy, the same paths would mean `b/a`, which is a file.
    @Test(arguments: FilesystemKind.allCases) func aDirectoryWithAFileOfItsOwnNameIsCopied(kind: FilesystemKind) throws {
        let (_, session) = try start(kind)
        try cluster.put([1], as: "a/a", session, on: 0)
        try copy("a", "b", session)
        #expect(try cluster.openFile("b/a", .read, session, on: 0).1.size == 1)
    }

    @Test(arguments: FilesystemKind.allCases) func aLargeTreeIsCopiedOnceWithItsHardLinks(kind: FilesystemKind) throws {
        let (id, session) = try start(kind)
        for number in 0..<40 { try cluster.put([1], as: "a/\(number % 4)/\(number)", session, on: 0) }
        _ = try cluster.perform(.link(existing: FilePath("a/0/0")!, new: FilePath("a/3/link")!), session, on: 0)
        try copy("a", "b", session)
        #expect(throws: FileFailure.self) { try copy("a", "a/0", session) }
        try cluster.put([2], as: "later", session, on: 0)
        if kind == .volume { _ = try cluster.commit(session, on: 0) }
        cluster.run(for: .seconds(5))
        #expect(cluster.hosts.map { $0.state.namespace(of: id)?.statistics.files } == [81, 81, 81])
        #expect(try cluster.openFile("b/3/link", .read, session, on: 0).1.links == 2)
    }
}
