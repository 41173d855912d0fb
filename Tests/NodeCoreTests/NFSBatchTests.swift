import Catalog
import FileAPI
import FileServer
import Namespace
import Primitives
import Testing

@testable import NodeCore

/// Batches of changes and of reads on a network file system, in whole nodes under virtual time.
@Suite struct NFSBatchTests {
    private struct Unexpected: Error {}

    /// A batch and its payload.
    private struct Draft {
        var batch = ChangeBatch(id: 1, changes: [])
        var payload: [UInt8] = []

        mutating func put(_ path: String, _ bytes: [UInt8], refuseExisting: Bool = false) {
            let action = ChangeBatch.Action.put(
                FilePath(path)!, length: UInt32(bytes.count), mode: 0o640, modified: WallTime(nanoseconds: 7),
                refuseExisting: refuseExisting)
            batch.changes.append(ChangeBatch.Change(action))
            payload += bytes
        }

        mutating func add(_ operation: FileOperation) { batch.changes.append(ChangeBatch.Change(.operation(operation))) }

        mutating func makeDirectory(_ path: String, parents: Bool = false) {
            add(.makeDirectory(path: FilePath(path)!, mode: 0o750, parents: parents))
        }
    }

    /// A session on a node that does not lead the file system.
    private struct Client {
        let cluster: TestCluster
        let id: FilesystemID
        let leader: Int
        let node: Int
        let session: SessionID

        init(isFar: Bool = false, quota: UInt64 = 0) throws {
            let regions: [TestCluster.Region] = [.init(name: "us", nodes: 3)] + (isFar ? [.init(name: "eu", nodes: 1)] : [])
            let cluster = TestCluster(regions, roundTrip: ClusterTests.roundTrip, seed: 5)
            try #require(cluster.settle())
            var options = FilesystemOptions()
            options.quotaBytes = quota
            let id = try cluster.create(.nfs, "f", region: "us", on: 0, options: options)
            try #require(cluster.run(for: .seconds(30)) { cluster.leader(of: id) != nil })
            let leader = try #require(cluster.leader(of: id))
            let node = isFar ? 3 : (leader + 1) % 3
            let session = try cluster.open(id, on: node, options: SessionOptions(userID: 12, groupID: 34))
            _ = try cluster.perform(.statistics, session, on: node)
            self.cluster = cluster
            self.id = id
            self.leader = leader
            self.node = node
            self.session = session
        }

        /// The entries that the first leader has applied.
        var entries: UInt64 {
            let state = cluster.hosts[leader].state
            return state.node.group(of: id).flatMap { state.node.groups[$0]?.applied } ?? 0
        }

        func begin(_ draft: Draft) -> RequestID {
            let payload = draft.payload.isEmpty ? nil : cluster.hosts[node].insert(draft.payload)
            let end = cluster.now + .seconds(60)
            return cluster.begin(on: node) { .operation($0, session, .batch(draft.batch), payload: payload, deadline: end) }
        }

        func finish(_ request: RequestID) throws -> (result: BatchResult, roundTrips: UInt32) {
            let reply = cluster.wait(request, on: node)
            if case .failed(let failure)? = reply { throw failure }
            guard case .outcome(let outcome, _)? = reply, case .batch(let result) = outcome.value else { throw Unexpected() }
            return (result, outcome.cost.wideAreaRoundTrips)
        }

        func send(_ draft: Draft) throws -> BatchResult { try finish(begin(draft)).result }

        func read(_ paths: [String]) throws -> [[UInt8]?] {
            let (outcome, data) = try cluster.perform(.readFiles(paths.map { FilePath($0)! }), session, on: node)
            guard case .slices(let slices) = outcome.value else { throw Unexpected() }
            return slices.map { slice in slice.map { Array((data ?? []).dropFirst(Int($0.offset)).prefix(Int($0.length))) } }
        }

        func stat(_ path: String) -> FileAttributes? {
            let value = try? cluster.perform(.stat(path: FilePath(path)!, followLinks: false), session, on: node).outcome.value
            if case .attributes(let attributes)? = value { return attributes }
            return nil
        }

        func acceptsBatches() throws -> Bool {
            guard case .session(let status) = try cluster.perform(.sessionStatus, session, on: node).outcome.value else {
                throw Unexpected()
            }
            return status.acceptsBatches
        }
    }

    private func content(_ number: Int, _ length: Int = 10) -> [UInt8] { (0..<length).map { UInt8(truncatingIfNeeded: number + $0) } }

    @Test func aFarBatchIsOneRoundTripOneEntryAndOneChunk() throws {
        let client = try Client(isFar: true)
        #expect(try client.acceptsBatches())
        let paths = (0..<40).map { "d\($0 % 4)/e/f\($0)" }
        let contents = (0..<40).map { content($0, $0 % 10 == 7 ? 5_000 : $0 * 3) }
        var draft = Draft()
        for (path, bytes) in zip(paths, contents) { draft.put(path, bytes) }
        let before = client.entries
        let (result, roundTrips) = try client.finish(client.begin(draft))
        #expect(result == BatchResult(applied: 40))
        #expect(roundTrips == 1)
        #expect(client.entries == before + 1)
        #expect(client.cluster.hosts[client.leader].chunks.count == 1)
        let read = try client.cluster.perform(.readFiles(paths.map { FilePath($0)! }), client.session, on: client.node)
        #expect(read.outcome.cost.wideAreaRoundTrips == 1)
        #expect(try client.read(paths) == contents.map { Optional($0) })
        let file = try #require(client.stat(paths[1]))
        #expect(file.owner == 12 && file.group == 34 && file.mode == 0o640 && file.modified == WallTime(nanoseconds: 7))
        #expect(client.cluster.buffersHeld() == 0 && client.cluster.stagesHeld() == 0 && client.cluster.faults.isEmpty)
    }

    @Test func readsMixInlineAndChunkedFilesAndLeaveOutTheRest() throws {
        let client = try Client()
        var draft = Draft()
        draft.put("inline", content(1))
        draft.put("empty", [])
        draft.put("sparse", content(2))
        draft.add(.setAttributes(path: FilePath("sparse")!, changes: AttributeChanges(size: 9_000)))
        draft.add(.symlink(target: Array("inline".utf8), path: FilePath("link")!))
        #expect(try client.send(draft) == BatchResult(applied: 5))
        #expect(client.cluster.hosts[client.leader].chunks.isEmpty)
        try client.cluster.put(content(3, 5_000), as: "d/chunked", client.session, on: client.node)
        try client.cluster.put(content(4, ChangeBatch.fileLimit + 1), as: "large", client.session, on: client.node)
        let expected: [[UInt8]?] = [content(3, 5_000), nil, content(1), [], nil, nil, nil, nil, content(1)]
        #expect(try client.read(["d/chunked", "missing", "inline", "empty", "sparse", "link", "d", "large", "inline"]) == expected)
    }

    @Test func changesSeeEarlierOnesAndCachesAreInvalidated() throws {
        let client = try Client()
        try client.cluster.put(content(0, 3), as: "old", client.session, on: client.node)
        let held = try client.cluster.openFile("old", .read, client.session, on: client.node).handle
        #expect(client.stat("old")?.size == 3)
        var draft = Draft()
        draft.makeDirectory("a")
        draft.makeDirectory("a/b/c", parents: true)
        draft.put("a/b/x", content(1))
        draft.put("old", content(2))
        draft.add(.link(existing: FilePath("a/b/x")!, new: FilePath("a/y")!))
        draft.add(.setAttributes(path: FilePath("old")!, changes: AttributeChanges(mode: 0o600)))
        draft.add(.rename(from: FilePath("a/b")!, to: FilePath("moved")!, noReplace: true))
        draft.add(.symlink(target: Array("moved".utf8), path: FilePath("alias")!))
        draft.put("alias/z", content(3))
        draft.put("alias/w", content(4))
        // Only the leader can see that this names a new file.
        draft.add(.setAttributes(path: FilePath("moved/z")!, changes: AttributeChanges(mode: 0o400)))
        draft.add(.remove(path: FilePath("moved/c")!, recursive: true))
        #expect(try client.send(draft) == BatchResult(applied: 12))
        #expect(client.stat("old")?.size == 10 && client.stat("old")?.mode == 0o600)
        #expect(client.stat("moved/x")?.links == 2 && client.stat("a/b") == nil && client.stat("moved/c") == nil)
        #expect(client.stat("moved/z")?.mode == 0o400 && client.stat("moved/w")?.mode == 0o640)
        let old = try client.cluster.perform(.read(handle: held, offset: 0, length: 10), client.session, on: client.node)
        #expect(old.data == content(0, 3), "a replaced file stays readable while it is open")
    }

    @Test(arguments: [0, 13, 31]) func stopsAtTheFirstFailure(position: Int) throws {
        let client = try Client()
        try client.cluster.put(content(99), as: "f\(position)", client.session, on: client.node)
        var draft = Draft()
        for number in 0..<32 { draft.put("f\(number)", content(number), refuseExisting: true) }
        let before = client.entries
        let result = try client.send(draft)
        #expect(result.applied == UInt32(position) && result.failure?.code == .exists && result.failure?.object == "/f\(position)")
        #expect(client.entries <= before + 11)
        let expected: [[UInt8]?] = (0..<32).map { $0 < position ? content($0) : $0 == position ? content(99) : nil }
        #expect(try client.read((0..<32).map { "f\($0)" }) == expected)
    }

    @Test func theQuotaAndAMissingPathStopABatch() throws {
        let client = try Client(quota: 55)
        var draft = Draft()
        for number in 0..<8 { draft.put("f\(number)", content(number)) }
        let full = try client.send(draft)
        #expect(full.applied == 5 && full.failure?.code == .quotaExceeded)
        draft = Draft()
        draft.makeDirectory("a")
        draft.makeDirectory("missing/b")
        draft.makeDirectory("c")
        let missing = try client.send(draft)
        #expect(missing.applied == 1 && missing.failure?.code == .notFound)
        #expect(client.stat("a") != nil && client.stat("c") == nil)
    }

    @Test func aBatchWithMoreEntriesThanStampsContinuesInAnotherCompound() throws {
        let client = try Client(isFar: true)
        var draft = Draft()
        for number in 0..<60 {
            draft.put("d/x", content(number))
            draft.add(.remove(path: FilePath("d")!, recursive: true))
        }
        draft.put("last", content(77))
        let (result, roundTrips) = try client.finish(client.begin(draft))
        #expect(result == BatchResult(applied: 121) && roundTrips == 2)
        #expect(try client.read(["d/x", "last"]) == [nil, content(77)])
    }

    /// None of the changes can succeed twice, and the paths of the first ones are gone once the rename has been applied.
    @Test(arguments: [0, 1, 2, 3, 5] as [UInt64]) func aResentBatchIsAppliedOnce(entriesBeforeLoss: UInt64) throws {
        let client = try Client()
        var draft = Draft()
        draft.makeDirectory("a")
        draft.put("a/x", content(1, 5_000), refuseExisting: true)
        draft.makeDirectory("a/b")
        draft.add(.rename(from: FilePath("a")!, to: FilePath("z")!, noReplace: true))
        for number in 0..<4 { draft.put("z/f\(number)", content(number), refuseExisting: true) }
        draft.put("z/x", content(2), refuseExisting: true)
        draft.put("never", content(3))
        let before = client.entries
        let request = client.begin(draft)
        let leader = client.cluster.hosts[client.leader]
        try #require(client.cluster.run(for: .seconds(5)) { !leader.chunks.isEmpty && client.entries >= before + entriesBeforeLoss })
        try #require(client.cluster.hosts[client.node].replies[request] == nil)
        client.cluster.fail(client.leader)
        let result = try client.finish(request).result
        #expect(result.applied == 8 && result.failure?.code == .exists)
        #expect(try client.read(["z/x", "z/f0", "z/f3", "never"]) == [content(1, 5_000), content(0), content(3), nil])
        #expect(client.stat("a") == nil && client.stat("z/b") != nil)
    }

    @Test func batchesWaitForADelegation() throws {
        let client = try Client()
        let (cluster, node) = (client.cluster, client.leader)
        try cluster.put(content(1), as: "x", client.session, on: client.node)
        let inode = try #require(client.stat("x")).inode
        let server = try cluster.open(client.id, on: node)
        let identity = NFSClientIdentity(
            owner: [1], verifier: 1, flavor: 1, user: 0, minor: 1, address: "192.0.2.1", clientID: 1 << 32 | 1, mayReclaim: true)
        guard case .client(.registered(let holder)) = try cluster.perform(.client(.register(identity)), server, on: node).outcome.value
        else { throw Unexpected() }
        let name = NFSDelegationName(client: holder.number, number: 1)
        _ = try cluster.perform(.client(.delegate(inode, name, writes: true)), server, on: node)
        var draft = Draft()
        draft.put("w", content(2))
        draft.put("x", content(3))
        let change = client.begin(draft)
        let end = cluster.now + .seconds(60)
        let read = cluster.begin(on: client.node) {
            .operation($0, client.session, .readFiles([FilePath("x")!]), payload: nil, deadline: end)
        }
        cluster.run(for: .seconds(3))
        #expect(cluster.hosts[client.node].replies[change] == nil && cluster.hosts[client.node].replies[read] == nil)
        _ = try cluster.perform(.client(.giveBack(inode, name)), server, on: node)
        #expect(try client.finish(change).result == BatchResult(applied: 2))
        guard case .outcome? = cluster.wait(read, on: client.node) else { throw Unexpected() }
        #expect(try client.read(["x"]) == [content(3)])
    }

    @Test func refusesVolumeChanges() throws {
        var draft = Draft()
        draft.makeDirectory("a")
        let client = try Client()
        draft.batch.changes.append(ChangeBatch.Change(.fill(.root, length: 0)))
        let refused = #expect(throws: FileFailure.self) { try client.send(draft) }
        #expect(refused?.code == .notSupported)
        #expect(client.stat("a") == nil)
    }
}
