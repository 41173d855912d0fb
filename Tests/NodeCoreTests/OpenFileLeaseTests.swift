import FileAPI
import Primitives
import Testing

@testable import NodeCore

/// Files of a network file system that another client removes or replaces while they are open.
@Suite struct OpenFileLeaseTests {
    private let cluster: TestCluster
    private let (near, far): (SessionID, SessionID)
    private let name = FilePath("f")!
    private let old = [UInt8](repeating: 7, count: 200_000)

    init() throws {
        cluster = TestCluster(ClusterTests.world, roundTrip: ClusterTests.roundTrip, seed: 12)
        try #require(cluster.settle())
        let id = try cluster.create(.nfs, "f", region: "us", on: 0)
        let options = SessionOptions(attributeCache: .zero)
        (near, far) = (try cluster.open(id, on: 0, options: options), try cluster.open(id, on: 1, options: options))
    }

    private func open(_ path: FilePath, _ mode: OpenMode, _ session: SessionID, on node: Int) throws -> HandleID {
        guard case .opened(let handle, _) = try cluster.perform(.open(path: path, mode: mode), session, on: node).outcome.value else {
            throw FileFailure(.ioError, operation: "open", object: "test", cause: "no handle")
        }
        return handle
    }

    private func put(_ path: FilePath, _ bytes: [UInt8]) throws {
        let handle = try open(path, .replace(mode: 0o644, refuseExisting: false), near, on: 0)
        _ = try cluster.perform(.write(handle: handle, offset: 0), near, on: 0, bytes: bytes)
        _ = try cluster.perform(.close(handle: handle, abandon: false), near, on: 0)
    }

    private func read(_ handle: HandleID, length: UInt32 = 1 << 20) throws -> [UInt8] {
        try cluster.perform(.read(handle: handle, offset: 0, length: length), far, on: 1).data ?? []
    }

    @Test(arguments: ["remove", "rename", "put"]) func anOpenFileStaysReadable(how: String) throws {
        try put(name, old)
        let handle = try open(name, .read, far, on: 1)
        switch how {
        case "remove": _ = try cluster.perform(.remove(path: name, recursive: false), near, on: 0)
        case "rename":
            try put(FilePath("next")!, [1])
            _ = try cluster.perform(.rename(from: FilePath("next")!, to: name, noReplace: false), near, on: 0)
        default: try put(name, [1])
        }
        #expect(try read(handle) == old)
    }

    /// Empty reads renew the lease, and garbage collection keeps the content for as long. Without them both end.
    @Test func theCopyLastsAsLongAsItsLease() throws {
        try put(name, old)
        let handle = try open(name, .read, far, on: 1)
        _ = try cluster.perform(.remove(path: name, recursive: false), near, on: 0)
        while cluster.hosts[0].state.counters.sweeps < 6 {
            try #require(try read(handle, length: 0) == [] && cluster.now < Instant.zero + .seconds(20_000))
            cluster.run(for: .seconds(30))
        }
        #expect(try read(handle) == old)
        cluster.run(for: .seconds(70))
        #expect { try read(handle) } throws: { ($0 as? FileFailure)?.code == .stale }
        #expect(cluster.hosts[0].state.fileLeader.openFiles.trees.isEmpty)
    }
}
