import FileAPI
import FileService
import NIOCore
import Primitives
import Synchronization
import Testing

@testable import FUSEMount

/// A volume whose root holds `file-1` to `file-N`, each containing its number. It records requests and does not apply changes.
private final class RecordingVolume: MountableSession {
    struct State {
        var requests: [String] = []
        var actions: [ChangeBatch.Action] = []
        var payload: [UInt8] = []
        var snapshot = SessionSnapshot()
        var hasRoom = true
        /// The number of batched changes after which one is refused.
        var refusesAfter = Int.max
        var batchIDs: [UInt64] = []
        var timeouts = 0
        /// Listings wait for it.
        var gate: Flight?
    }

    let state = Mutex(State())
    private let count: UInt64

    init(files: UInt64) {
        count = files
        state.withLock { $0.snapshot.acceptsBatches = true }
    }

    var snapshot: SessionSnapshot { state.withLock { $0.snapshot } }
    func requests(_ name: String) -> Int { state.withLock { $0.requests.count { $0 == name } } }

    private func attributes(_ inode: InodeID) -> FileAttributes {
        let (time, isRoot) = (WallTime(nanoseconds: 0), inode == .root)
        return FileAttributes(
            inode: inode, type: isRoot ? .directory : .file, mode: 0o755, links: isRoot ? 2 : 1, owner: 0, group: 0,
            size: isRoot ? count : 8, accessed: time, modified: time, changed: time, changeID: 1)
    }

    func perform(_ operation: FileOperation, payload: ByteBuffer?) async throws(FileFailure) -> FileReply {
        state.withLock { $0.requests.append(operation.name) }
        switch operation {
        case .stat(let path, _) where path.name == nil: return CachingSession.reply(.attributes(attributes(path.base)))
        case .stat: throw .refused(.notFound, "stat", "missing")
        case .list:
            await state.withLock { $0.gate }?.wait()
            let entries = (0..<count).map { FileEntry(name: Array("file-\($0 + 1)".utf8), attributes: attributes(InodeID(101 + $0))) }
            return CachingSession.reply(.entries(entries, nextCookie: nil))
        case .readFiles where state.withLock({ $0.timeouts > 0 }): throw .refused(.timedOut, "read", "no reply")
        case .readFiles(let paths):
            var data = ByteBuffer()
            for path in paths { data.writeInteger(path.base.rawValue - 100) }
            return CachingSession.reply(.slices(paths.indices.map { FileSlice(offset: UInt32($0 * 8), length: 8) }), data: data)
        case .open(let path, _): return CachingSession.reply(.opened(HandleID(7), attributes(path.base)))
        case .make: return CachingSession.reply(.opened(HandleID(8), attributes(InodeID(99))))
        case .sessionStatus:
            var status = SessionStatus(
                session: SessionID(1), filesystem: FilesystemID(kind: .volume, high: 1, low: 1), version: VersionID(0),
                latest: VersionID(0), staged: 0, openFiles: 0, readOnly: false)
            status.hasRoom = state.withLock { $0.hasRoom }
            return CachingSession.reply(.session(status))
        case .batch(let batch): return CachingSession.reply(.batch(try apply(batch, payload ?? ByteBuffer())))
        default: return CachingSession.reply(.done)
        }
    }

    private func apply(_ batch: ChangeBatch, _ payload: ByteBuffer) throws(FileFailure) -> BatchResult {
        try state.withLock { state throws(FileFailure) in
            state.batchIDs.append(batch.id)
            guard state.timeouts == 0 else {
                state.timeouts -= 1
                throw .refused(.timedOut, "batch", "no reply")
            }
            let applied = batch.changes.prefix(state.refusesAfter - state.actions.count).map(\.action)
            state.actions += applied
            state.payload += payload.readableBytesView
            let open = applied.filter { if case .make(_, _, _, true) = $0 { true } else { false } }
            return BatchResult(
                applied: UInt32(applied.count), failure: applied.count < batch.changes.count ? .refused(.noSpace, "batch", "full") : nil,
                handles: open.map { _ in HandleID(9) }, hasRoom: true)
        }
    }
}

@Suite struct CachingSessionTests {
    private let node = RecordingVolume(files: 100)
    private let session: CachingSession

    init() async throws {
        session = CachingSession(node, burstThreshold: 1) { _ in }
        session.state.withLock { $0.burst.gap = .seconds(3_600) }
        _ = try await session.stat(.root)
    }

    private func path(_ name: String) -> FilePath { FilePath(name)! }

    private func stat(_ name: String) async -> FileAttributes? {
        guard case .attributes(let found)? = try? await session.perform(.stat(path: path(name), followLinks: false)).value else {
            return nil
        }
        return found
    }

    private func create(_ name: String) async throws -> HandleID {
        let value = try await session.perform(.make(path: path(name), NewObject(.file, mode: 0o644, owner: 5, group: 6))).value
        guard case .opened(let handle, _) = value else { throw FileFailure.refused(.ioError, "make", "\(value)") }
        return handle
    }

    @Test func oneListingAnswersAllLookups() async {
        for number in 1...100 { #expect(await stat("file-\(number)")?.inode == InodeID(100 + UInt64(number))) }
        #expect(await stat("absent") == nil)
        #expect(node.state.withLock { $0.requests } == ["stat", "list"])
    }

    @Test func aDirectoryOfSmallFilesIsReadInTwoRequests() async throws {
        for number in 1...UInt64(100) {
            let file = try #require(await stat("file-\(number)"))
            let handle = try await session.open(FilePath(base: file.inode, components: []), .read).handle
            #expect(try await session.read(handle, offset: 0, length: 4_096).data.getInteger(at: 0) == number)
            try await session.perform(.close(handle: handle, abandon: false))
        }
        #expect(node.state.withLock { $0.requests } == ["stat", "list", "read_files", "read_files"])
    }

    @Test func aReadOfOneFileTimesOutOnce() async throws {
        let file = try #require(await stat("file-1"))
        let handle = try await session.open(FilePath(base: file.inode, components: []), .read).handle
        node.state.withLock { $0.timeouts = 1 }
        let failure = await #expect(throws: FileFailure.self) { try await session.read(handle, offset: 0, length: 4_096) }
        #expect(failure?.code == .timedOut)
        #expect(node.state.withLock { $0.requests } == ["stat", "list", "read_files"])
    }

    @Test func aNewSnapshotEmptiesTheCache() async throws {
        _ = await stat("file-1")
        let before = session.current.epoch
        node.state.withLock { $0.snapshot.epoch += 1 }
        _ = try await session.perform(.stat(path: .root, followLinks: false))
        _ = await stat("file-1")
        #expect(node.requests("list") == 2 && session.current.epoch == before + 1)
    }

    @Test func aSessionInDoubtGetsEveryRequest() async throws {
        node.state.withLock { $0.snapshot.acceptsBatches = false }
        for _ in 0..<3 { _ = await stat("absent") }
        _ = try await create("new")
        #expect(node.state.withLock { $0.requests } == ["stat", "stat", "stat", "stat", "make"])
    }

    @Test func changesAreVisibleAtOnceAndArriveInOrder() async throws {
        _ = await stat("file-1")
        try await session.perform(.rename(from: path("file-1"), to: path("file-2"), noReplace: false))
        try await session.perform(.remove(path: path("file-3"), recursive: false))
        #expect(await stat("file-1") == nil)
        #expect(await stat("file-2")?.inode == InodeID(101))
        #expect(await stat("")?.size == 98)
        try await session.perform(.commit(CommitOptions()))
        #expect(
            node.state.withLock { $0.actions } == [
                .operation(.rename(from: path("file-1"), to: path("file-2"), noReplace: false)),
                .operation(.remove(path: path("file-3"), recursive: false)),
            ])
        #expect(node.state.withLock { $0.requests.last } == "commit" && node.requests("rename") + node.requests("remove") == 0)
    }

    @Test func nearALimitChangesWaitForTheNode() async throws {
        node.state.withLock { $0.hasRoom = false }
        _ = await stat("file-1")
        #expect(try await create("new") == HandleID(8))
        #expect(node.requests("batch") == 0)
    }

    @Test func anOpenFileStaysOpenOnTheNode() async throws {
        _ = await stat("file-1")
        let handle = try await create("new")
        try await session.perform(.sync(handle: handle))
        #expect(try await session.realHandle(handle) == HandleID(9))
        #expect(!session.writeLocally(handle, offset: 0, ByteBuffer(string: "late")))
        try await session.perform(.close(handle: handle, abandon: false))
        #expect(node.state.withLock { $0.requests.suffix(3) } == ["batch", "sync", "close"])
    }

    @Test func aRefusedChangeDropsTheLaterOnesAndIsReportedOnce() async throws {
        node.state.withLock { $0.refusesAfter = 1 }
        _ = await stat("file-1")
        let before = session.current.epoch
        for name in ["file-1", "file-2"] { try await session.perform(.remove(path: path(name), recursive: false)) }
        try await session.drain()
        // Until a caller has received the error, nothing builds on the loss and nothing is published.
        var background = CommitOptions()
        background.leavesOutOpenFiles = true
        for operation in [.commit(background), FileOperation.remove(path: path("file-3"), recursive: false)] {
            await #expect(throws: FileFailure.self) { try await session.perform(operation) }
        }
        let failure = await #expect(throws: FileFailure.self) { try await session.perform(.commit(CommitOptions())) }
        #expect(node.requests("commit") == 0)
        #expect(failure?.code == .noSpace && session.current.epoch == before + 1)
        try await session.perform(.commit(CommitOptions()))
        #expect(node.state.withLock { $0.actions.count } == 1)
    }

    @Test func anUnansweredBatchIsRepeatedUnderItsID() async throws {
        node.state.withLock { $0.timeouts = 1 }
        _ = await stat("file-1")
        try await session.perform(.remove(path: path("file-1"), recursive: false))
        do { try await session.drain() } catch { try await session.drain() }
        let (ids, actions) = node.state.withLock { ($0.batchIDs, $0.actions) }
        #expect(ids.count == 2 && ids[0] == ids[1] && actions.count == 1)
    }

    @Test func aListingThatCrossesAChangeIsNotCached() async throws {
        _ = await stat("file-1")
        let gate = Flight()
        node.state.withLock { $0.gate = gate }
        let listing = Task { try await session.perform(.list(path: .root, cookie: 0, limit: 512)) }
        while node.requests("list") < 2 { await Task.yield() }
        try await session.perform(.remove(path: path("file-1"), recursive: false))
        gate.end()
        _ = try await listing.value
        #expect(await stat("file-1") == nil)
    }

    @Test func readersAreOpenedOnTheNodeBeforeAReload() async throws {
        let file = try #require(await stat("file-1"))
        _ = try await session.open(FilePath(base: file.inode, components: []), .read)
        #expect(node.requests("open") == 0)
        try await session.perform(.reload(.latest, discard: false))
        #expect(node.requests("open") == 1 && session.isCaching)
    }
}

@Suite struct ChangeQueueTests {
    private let inode = InodeID(InodeID.chosenNumbers.lowerBound)
    private let time = WallTime(nanoseconds: 5)
    private let object = NewObject(.file, mode: 0o644, owner: 0, group: 0)
    private let start = ContinuousClock.now

    private func queueWithFile() -> ChangeQueue {
        var queue = ChangeQueue()
        queue.append(.make(FilePath("a")!, object, inode: inode, staysOpen: false), at: time)
        _ = queue.write(ByteBuffer(string: "hello"), at: 0, to: inode, time: time)
        _ = queue.write(ByteBuffer(string: "p, all"), at: 3, to: inode, time: time)
        return queue
    }

    @Test func aFileWaitsForItsCloseAndIsSentWhole() throws {
        var queue = queueWithFile()
        let early = queue.cut(id: 1, now: start)
        let wasQueued = queue.close(inode)
        let cut = queue.cut(id: 1, now: start)
        let outgoing = try #require(cut)
        #expect(early == nil && wasQueued && String(buffer: outgoing.payload) == "help, all")
        #expect(
            outgoing.batch.changes.map(\.action) == [
                .make(FilePath("a")!, object, inode: inode, staysOpen: false), .fill(inode, length: 9),
            ])
    }

    @Test func anOpenFileIsSentWhenItIsNeededOrOld() {
        var (needed, old) = (queueWithFile(), queueWithFile())
        _ = needed.demand()
        let cuts = [needed.cut(id: 1, now: start), old.cut(id: 1, now: .now + ChangeQueue.openFileWait)]
        #expect(cuts.map { $0?.open } == [[inode], [inode]])
    }

    @Test func writesThatWouldBeOutOfOrderOrLeaveAHoleAreRefused() {
        var (changed, sparse) = (queueWithFile(), queueWithFile())
        changed.append(.operation(.remove(path: FilePath("a")!, recursive: false)), at: time, affecting: [inode])
        let sizes = [
            changed.write(ByteBuffer(string: "x"), at: 0, to: inode, time: time),
            sparse.write(ByteBuffer(string: "x"), at: 100, to: inode, time: time),
            sparse.write(ByteBuffer(string: "x"), at: 0, to: inode, time: time),
        ]
        #expect(sizes == [nil, nil, nil])
    }

    @Test func batchesStayWithinTheirLimits() {
        var queue = ChangeQueue()
        for number in 0..<UInt64(1_000) {
            let inode = InodeID(inode.rawValue + number)
            queue.append(.make(FilePath("f\(number)")!, object, inode: inode, staysOpen: false), at: time)
            _ = queue.write(ByteBuffer(repeating: 1, count: number < 100 ? ChangeBatch.fileLimit : 1), at: 0, to: inode, time: time)
            _ = queue.close(inode)
        }
        while let outgoing = queue.cut(id: 1, now: start) {
            #expect(outgoing.batch.changes.count <= ChangeBatch.changeLimit)
            #expect(outgoing.batch.length == outgoing.payload.readableBytes && outgoing.batch.length <= ChangeBatch.contentLimit)
            queue.finish(outgoing)
        }
        #expect(queue.isEmpty && queue.answered == 1_000)
    }
}
