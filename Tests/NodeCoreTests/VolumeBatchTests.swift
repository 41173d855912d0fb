import FileAPI
import Primitives
import Testing

@testable import NodeCore

/// `batch` and `readFiles` in a volume session.
@Suite struct VolumeBatchTests {
    private let cluster: TestCluster
    private let volume: FilesystemID
    private let session: SessionID

    private struct Unexpected: Error {}

    init() throws {
        cluster = TestCluster(ClusterTests.world, roundTrip: ClusterTests.roundTrip, seed: 12)
        try #require(cluster.settle())
        volume = try cluster.create(.volume, "v", region: "us", on: 0)
        var options = SessionOptions()
        options.keepsNumbers = true
        session = try cluster.open(volume, on: 0, options: options)
    }

    private func number(_ index: UInt64) -> InodeID { InodeID(InodeID.chosenNumbers.upperBound - 100 + index) }
    private func bytes(_ count: Int, _ seed: UInt64 = 1) -> [UInt8] { ClusterDriver.bytes(count, seed: seed) }

    private func put(_ name: String, _ length: Int, refuseExisting: Bool = false) -> ChangeBatch.Action {
        .put(FilePath(name)!, length: UInt32(length), mode: 0o644, modified: nil, refuseExisting: refuseExisting)
    }

    private func make(_ name: String, _ inode: InodeID, staysOpen: Bool = false) -> ChangeBatch.Action {
        .make(FilePath(name)!, NewObject(.file, mode: 0o640, owner: 7, group: 8), inode: inode, staysOpen: staysOpen)
    }

    private func begin(_ id: UInt64, _ actions: [ChangeBatch.Action], _ content: [UInt8] = [], time: WallTime? = nil) -> RequestID {
        let batch = ChangeBatch(id: id, changes: actions.map { ChangeBatch.Change($0, time: time) })
        let (payload, end) = (cluster.hosts[0].insert(content), cluster.now + .seconds(60))
        return cluster.begin(on: 0) { .operation($0, session, .batch(batch), payload: payload, deadline: end) }
    }

    private func result(_ request: RequestID) throws -> BatchResult {
        let reply = cluster.wait(request, on: 0)
        if case .failed(let failure)? = reply { throw failure }
        guard case .outcome(let outcome, _)? = reply, case .batch(let result) = outcome.value else { throw Unexpected() }
        return result
    }

    @discardableResult
    private func send(_ id: UInt64, _ actions: [ChangeBatch.Action], _ content: [UInt8] = [], time: WallTime? = nil) throws -> BatchResult {
        try result(begin(id, actions, content, time: time))
    }

    private func read(_ paths: [FilePath], in reader: SessionID, on node: Int) throws -> [[UInt8]?] {
        let (outcome, data) = try cluster.perform(.readFiles(paths), reader, on: node)
        guard case .slices(let slices) = outcome.value else { throw Unexpected() }
        return slices.map { slice in slice.map { Array((data ?? []).dropFirst(Int($0.offset)).prefix(Int($0.length))) } }
    }

    private func read(_ names: String...) throws -> [[UInt8]?] { try read(names.map { FilePath($0)! }, in: session, on: 0) }

    private func ask(_ operation: FileOperation, bytes: [UInt8]? = nil) throws -> FileValue {
        try cluster.perform(operation, session, on: 0, bytes: bytes).outcome.value
    }

    private func stat(_ name: String) throws -> FileAttributes {
        guard case .attributes(let found) = try ask(.stat(path: FilePath(name)!, followLinks: false)) else { throw Unexpected() }
        return found
    }

    private func chunks(_ name: String) throws -> [ChunkReference] {
        guard case .extents(let found) = try ask(.extents(path: FilePath(name)!, offset: 0, limit: 16)) else { throw Unexpected() }
        return found.extents.map(\.chunk)
    }

    private func status() throws -> SessionStatus {
        guard case .session(let status) = try ask(.sessionStatus) else { throw Unexpected() }
        return status
    }

    @Test func filesShareAChunkAndAreReadInAnotherRegion() throws {
        let files = [bytes(5_000, 1), bytes(10, 2), [], bytes(6_000, 3)]
        let actions = files.enumerated().map { put("d/\($0.offset)", $0.element.count) }
        #expect(try send(1, actions, files.flatMap { $0 }) == BatchResult(applied: 4, hasRoom: true))
        #expect(try chunks("d/0").count == 1)
        #expect(try chunks("d/0") == chunks("d/3"))
        #expect(try chunks("d/1").isEmpty)
        #expect(cluster.hosts[0].state.volumes.clients[session]?.volume.placements.count == 1)
        var options = SessionOptions()
        options.version = try cluster.commit(session, on: 0).version
        try send(2, [put("d/0", 1)], [9])
        _ = try cluster.commit(session, on: 0)
        cluster.run(for: .seconds(2))
        let pinned = try cluster.open(volume, on: 2, options: options)
        let paths = ["d/3", "d/1", "d/2", "d/0", "d", "missing"].map { FilePath($0)! }
        #expect(try read(paths, in: pinned, on: 2) == [files[3], files[1], files[2], files[0], nil, nil])
        #expect(cluster.buffersHeld() == 0 && cluster.stagesHeld() == 0)
    }

    @Test func makeUsesTheClientsNumberOwnerAndTime() throws {
        let (inode, time) = (number(1), WallTime(nanoseconds: 123))
        let made = try send(1, [make("a", inode, staysOpen: true), .fill(inode, length: 3)], [1, 2, 3], time: time)
        let file = try stat("a")
        #expect(file.inode == inode && file.owner == 7 && file.group == 8 && file.size == 3)
        #expect(file.modified == time && file.changed == time)
        let handle = try #require(made.handles.first)
        _ = try ask(.write(handle: handle, offset: .max), bytes: [4])
        _ = try ask(.close(handle: handle, abandon: false))
        #expect(try send(2, [make("b", inode)]).failure?.code == .invalid)
        #expect(try send(3, [.fill(inode, length: 1)], [5]).failure?.code == .invalid)
        try send(4, [make("empty", number(2)), put("counted", 0)])
        #expect(try stat("counted").inode.rawValue < number(0).rawValue)
        // The commit renumbers the files, and the session keeps showing the chosen numbers.
        _ = try cluster.commit(session, on: 0)
        #expect(try send(5, [make("b", inode)]).failure?.code == .invalid)
        #expect(try send(6, [.fill(number(2), length: 1)], [6]).applied == 1)
        #expect(try read([inode, number(2)].map { FilePath(base: $0, components: []) }, in: session, on: 0) == [[1, 2, 3, 4], [6]])
    }

    @Test func stopsAtTheFirstFailure() throws {
        let result = try send(1, [put("a", 1), put("a", 1, refuseExisting: true), put("b", 1)], [1, 2, 3])
        #expect(result.applied == 1 && result.failure?.code == .exists && result.failure?.object == "/a")
        #expect(try read("a", "b") == [[1], nil])
    }

    @Test func invalidBatchesChangeNothing() throws {
        let invalid: [(ChangeBatch.Action, [UInt8], FileFailure.Code)] = [
            (put("b", 2), [1], .invalid), (put("b", 0), [1], .invalid), (make("b", InodeID(5)), [], .invalid),
            (.operation(.commit(CommitOptions())), [], .invalid), (put(String(repeating: "n", count: 256), 0), [], .nameTooLong),
            (put("b", ChangeBatch.fileLimit + 1), [UInt8](repeating: 0, count: ChangeBatch.fileLimit + 1), .tooLarge),
        ]
        for (action, content, code) in invalid {
            #expect(#expect(throws: FileFailure.self) { try send(1, [put("a", 0), action], content) }?.code == code)
        }
        #expect(try status().staged == 0)
        var options = SessionOptions()
        options.readOnly = true
        let reader = try cluster.open(volume, on: 0, options: options)
        let batch = FileOperation.batch(ChangeBatch(id: 1, changes: [ChangeBatch.Change(put("a", 0))]))
        #expect(#expect(throws: FileFailure.self) { try cluster.perform(batch, reader, on: 0) }?.code == .readOnly)
    }

    @Test func aRepeatedBatchIsAppliedOnce() throws {
        let (actions, content) = ([put("a", 5_000, refuseExisting: true)], bytes(5_000))
        cluster.storeTime = { _ in .milliseconds(10) }
        let first = begin(1, actions, content)
        cluster.run(for: .milliseconds(1))
        cluster.storeTime = { _ in .seconds(5) }
        let slow = begin(1, actions, content)
        let original = try result(first)
        #expect(original.applied == 1)
        #expect(try send(1, actions, content) == original)
        // More batches than the session remembers end while the repetition is still storing.
        for id in 2..<UInt64(BatchLedger.capacity + 4) { try send(id, []) }
        #expect(try result(slow) == original)
        #expect(try status().staged == 1)
    }

    @Test func aBatchWaitsForACommitThatBeganWhileItWasStored() throws {
        try send(1, [put("before", 1)], [1])
        let request = begin(2, [put("a", 5_000), put("b", 0)], bytes(5_000))
        let receipt = try cluster.commit(session, on: 0)
        #expect(try result(request).applied == 2)
        #expect(receipt.changes == 1)
        #expect(try status().staged == 2)
        #expect(try read("before", "a", "b") == [[1], bytes(5_000), []])
    }

    @Test func aLargeVolumeInlinesOnlyTinyFiles() throws {
        try cluster.put(bytes(100), as: "old", session, on: 0)
        for id in 0..<UInt64(4) { try send(id, (0..<1_024).map { put("\(id)-\($0)", 0) }) }
        try send(4, [put("tiny", 32), put("small", 33)], bytes(65))
        try cluster.put(bytes(33), as: "flushed", session, on: 0)
        for name in ["old", "tiny"] {
            let handle = try cluster.openFile(name, .write, session, on: 0).handle
            _ = try ask(.write(handle: handle, offset: .max), bytes: [7])
            _ = try ask(.close(handle: handle, abandon: false))
        }
        #expect(try ["old", "tiny", "small", "flushed"].map { try chunks($0).map(\.length) } == [[], [1], [65], [33]])
        let expected: [[UInt8]?] = [Array(bytes(65)[32...]), Array(bytes(65)[..<32]) + [7], bytes(100) + [7]]
        #expect(try read("small", "tiny", "old") == expected)
    }

    @Test func readFilesSkipsLinksHolesAndLargeFiles() throws {
        try cluster.put(bytes(ChangeBatch.mountFileLimit + 1), as: "large", session, on: 0)
        let link = FileOperation.symlink(target: Array("a".utf8), path: FilePath("link")!)
        let grow = FileOperation.setAttributes(path: FilePath("sparse")!, changes: AttributeChanges(size: 100))
        try send(1, [put("a", 1), put("sparse", 1), .operation(link), .operation(grow)], [1, 2])
        #expect(try read("large", "link", "sparse", "a") == [nil, nil, nil, [1]])
    }

    @Test func onlyAMountFillsAndReadsLargerFiles() throws {
        let (content, limit) = (bytes(ChangeBatch.mountFileLimit), UInt32(ChangeBatch.mountFileLimit))
        let tooLarge = [make("a", number(1)), .fill(number(1), length: limit + 1)]
        #expect(#expect(throws: FileFailure.self) { try send(1, tooLarge, content + [0]) }?.code == .tooLarge)
        try send(2, [put("small", 5_000), make("a", number(1)), .fill(number(1), length: limit)], bytes(5_000, 2) + content)
        #expect(try read("a", "small") == [content, bytes(5_000, 2)])
        _ = try ask(.commit(CommitOptions()))
        #expect(try read([FilePath("a")!], in: cluster.open(volume, on: 0, options: SessionOptions()), on: 0) == [nil])
    }

    @Test func statusReportsReloadsAndRoom() throws {
        let first = try status()
        #expect(first.acceptsBatches && first.hasRoom && first.reloads == 0)
        _ = try ask(.reload(.latest, discard: true))
        #expect(try status().reloads == 1)
        _ = try ask(.configureQuota(QuotaChange(bytes: 200 << 20)))
        #expect(try !status().hasRoom)
        #expect(try send(1, [put("a", 0)]) == BatchResult(applied: 1, hasRoom: false))
    }
}
