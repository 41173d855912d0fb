import Catalog
import FileAPI
import Primitives
import Testing

@testable import NodeCore

/// A node refuses to create files beyond `fileLimit`.
@Suite struct FileLimitTests {
    private func cluster(limit: UInt64) throws -> TestCluster {
        let cluster = TestCluster(
            [.init(name: "us", nodes: 1), .init(name: "eu", nodes: 1), .init(name: "ap", nodes: 1)], roundTrip: ClusterTests.roundTrip,
            seed: 3, settings: { $0.fileLimit = limit })
        try #require(cluster.settle())
        return cluster
    }

    private func path(_ text: String) -> FilePath { FilePath(text)! }

    private func expectRefusal(sourceLocation: SourceLocation = #_sourceLocation, _ body: () throws -> Void) {
        let failure = #expect(throws: FileFailure.self, sourceLocation: sourceLocation) { try body() }
        #expect(failure?.code == .noSpace, sourceLocation: sourceLocation)
        #expect(failure?.cause.hasPrefix("the limit of 4 files") == true, sourceLocation: sourceLocation)
        #expect(failure?.hint.split(separator: " ").contains("limits.files") == true, sourceLocation: sourceLocation)
    }

    /// The client of the network file system is on a node without a replica.
    @Test(arguments: [FilesystemKind.volume, .nfs]) func atTheLimitOnlyCreatingFails(kind: FilesystemKind) throws {
        let cluster = try cluster(limit: 4)
        let id = try cluster.create(kind, "f", region: "us", on: 0)
        cluster.run(for: .seconds(10))
        let session = try cluster.open(id, on: 1)
        func perform(_ operation: FileOperation) throws { _ = try cluster.perform(operation, session, on: 1) }
        try perform(.makeDirectory(path: path("d"), mode: 0o755, parents: false))
        for name in ["d/a", "d/b"] { try cluster.put([1], as: name, session, on: 1) }
        expectRefusal { try perform(.copy(from: path("d"), to: path("e"), recursive: true)) }
        try perform(.copy(from: path("d/a"), to: path("c"), recursive: false))

        expectRefusal { try cluster.put([1], as: "new", session, on: 1) }
        expectRefusal { try perform(.makeDirectory(path: path("new"), mode: 0o755, parents: true)) }
        expectRefusal { try perform(.symlink(target: [97], path: path("new"))) }
        expectRefusal { try perform(.make(path: path("new"), NewObject(.file, mode: 0o644, owner: 0, group: 0))) }
        expectRefusal { try perform(.open(path: path("new"), mode: .create(mode: 0o644, exclusive: false, truncate: false))) }

        try cluster.put([2], as: "d/a", session, on: 1)
        try perform(.copy(from: path("d/a"), to: path("c"), recursive: false))
        try perform(.rename(from: path("c"), to: path("z"), noReplace: true))
        try perform(.remove(path: path("z"), recursive: false))
        try cluster.put([1], as: "new", session, on: 1)
    }

    @Test func replicasAndSessionsCountTogetherAndOnce() throws {
        let cluster = try cluster(limit: 4)
        let first = try cluster.create(.volume, "a", region: "us", on: 0)
        let second = try cluster.create(.volume, "b", region: "us", on: 0)
        cluster.run(for: .seconds(10))
        let one = try cluster.open(first, on: 0)
        let other = try cluster.open(second, on: 0)
        for name in ["a", "b", "c"] { try cluster.put([1], as: name, one, on: 0) }
        #expect(cluster.hosts[0].state.filesLeft == 1)
        _ = try cluster.commit(one, on: 0)
        #expect(cluster.hosts[0].state.fileCount == 3)
        expectRefusal { _ = try cluster.perform(.clone(into: second, version: nil), one, on: 0) }

        let changes = ["x", "y"].map { ChangeBatch.Change(.operation(.makeDirectory(path: path($0), mode: 0o755, parents: false))) }
        expectRefusal { _ = try cluster.perform(.batch(ChangeBatch(id: 1, changes: changes)), other, on: 0) }
        try cluster.put([1], as: "x", other, on: 0)
        #expect(cluster.hosts[0].state.filesLeft == 0)
        cluster.handle(.closeSession(other), on: 0)
        #expect(cluster.hosts[0].state.filesLeft == 1)
    }

    @Test func zeroMeansNoLimit() throws { #expect(try cluster(limit: 0).hosts[0].state.filesLeft == UInt64.max) }
}

extension NodeState {
    fileprivate var filesLeft: UInt64 { volumes.filesLeft(node) }
}
