import Consensus
import FileAPI
import NodeCore
import Primitives
import Testing

/// A session in a region without a replica holds a lock, and another session wants it.
@Suite struct LostLockTests {
    private static let remote = 3
    private static let range = LockRange(start: 0, length: 10)

    private let cluster: TestCluster
    private let filesystem: FilesystemID
    private let session: SessionID
    private let handle: HandleID

    init() throws {
        cluster = TestCluster([.init(name: "us", nodes: 3), .init(name: "ap", nodes: 1)], roundTrip: ClusterTests.roundTrip, seed: 9)
        try #require(cluster.settle())
        filesystem = try cluster.create(.nfs, "f", region: "us", on: 0)
        cluster.run(for: .seconds(3))
        session = try cluster.open(filesystem, on: Self.remote)
        handle = try cluster.openFile("db", .create(mode: 0o644, exclusive: true, truncate: false), session, on: Self.remote).handle
        _ = try cluster.perform(.lock(handle: handle, range: Self.range, exclusive: true, wait: false), session, on: Self.remote)
    }

    private func failure(_ operation: FileOperation, _ bytes: [UInt8]? = nil) -> FileFailure.Code? {
        do { _ = try cluster.perform(operation, session, on: Self.remote, bytes: bytes) } catch { return (error as? FileFailure)?.code }
        return nil
    }

    private func writeUnderLock(_ bytes: [UInt8], on node: Int) throws {
        let other = try cluster.open(filesystem, on: node)
        let file = try cluster.openFile("db", .write, other, on: node).handle
        _ = try cluster.perform(.lock(handle: file, range: Self.range, exclusive: true, wait: false), other, on: node)
        _ = try cluster.perform(.write(handle: file, offset: 0), other, on: node, bytes: bytes)
        _ = try cluster.perform(.unlock(handle: file, range: Self.range), other, on: node)
    }

    private func content() throws -> [UInt8]? {
        let reader = try cluster.open(filesystem, on: 0)
        let file = try cluster.openFile("db", .read, reader, on: 0).handle
        return try cluster.perform(.read(handle: file, offset: 0, length: 10), reader, on: 0).data
    }

    private func loseTheLock() throws {
        cluster.cut = { ($0 == Self.remote) != ($1 == Self.remote) }
        cluster.run(for: .seconds(40))
        try writeUnderLock([2], on: 0)
        cluster.cut = { _, _ in false }
    }

    @Test func aCommitInFlightDoesNotOverwriteTheNextHolder() throws {
        #expect(failure(.write(handle: handle, offset: 0), [1]) == nil)
        let deadline = cluster.now + .seconds(120)
        let sync = cluster.begin(on: Self.remote) { .operation($0, session, .sync(handle: handle), payload: nil, deadline: deadline) }
        try loseTheLock()
        let reply = cluster.wait(sync, on: Self.remote)
        if case .failed(let failure)? = reply { #expect(failure.code == .ioError) } else { Issue.record("the sync succeeded") }
        #expect(failure(.unlock(handle: handle, range: Self.range)) == nil)
        #expect(failure(.close(handle: handle, abandon: false)) == .ioError)
        #expect(try content() == [2])
    }

    @Test func theFileIsUnusableUntilItIsUnlocked() throws {
        try loseTheLock()
        let read = FileOperation.read(handle: handle, offset: 0, length: 10)
        let lock = FileOperation.lock(handle: handle, range: LockRange(start: 20, length: 1), exclusive: true, wait: false)
        for operation in [read, lock, .setAttributes(path: FilePath("db")!, changes: AttributeChanges(size: 0))] {
            #expect(failure(operation) == .ioError)
        }
        #expect(try content() == [2])
        for operation in [.unlock(handle: handle, range: Self.range), lock, read] { #expect(failure(operation) == nil) }
    }

    /// A leader with a stalled disk keeps trying to transfer its leadership, and drops proposals meanwhile.
    @Test func aDeadHoldersLockEndsAfterAnAbortedTransfer() throws {
        let leader = try #require(cluster.leader(of: filesystem))
        cluster.fail(Self.remote)
        cluster.stalls = { _, message in
            guard case .raft(let batch) = message else { return false }
            return batch.items.contains { if case .timeoutNow = $0.message { true } else { false } }
        }
        cluster.post(.diskStalled(true), to: leader, after: .zero)
        cluster.run(for: .seconds(40))
        cluster.post(.diskStalled(false), to: leader, after: .zero)
        cluster.run(for: .seconds(50))
        try #require(cluster.leader(of: filesystem) == leader && !cluster.stalled.isEmpty)
        try writeUnderLock([2], on: leader)
    }

    @Test func anIdleHolderKeepsItsLockAcrossAChangeOfLeader() throws {
        cluster.fail(try #require(cluster.leader(of: filesystem)))
        cluster.run(for: .seconds(60))
        let node = try #require((0..<3).first { cluster.hosts[$0].isUp })
        let refusal = #expect(throws: FileFailure.self) { try writeUnderLock([2], on: node) }
        #expect(refusal?.code == .wouldBlock)
    }
}
