import FileAPI
import Glibc
import NIOCore
import Primitives
import Synchronization
import Testing

@testable import FUSEMount

/// What becomes of open files whose writes are refused, and of those that are removed.
@Suite struct OpenFileTests {
    private let file = FileOfBytes(Array("kept".utf8))
    private let mount: MountedFiles

    init() {
        var options = MountOptions(kind: .nfs, source: "nfs/test")
        // Nothing takes too long on a busy machine.
        options.closingPatience = .seconds(3_600)
        mount = MountedFiles(endpoint: file, options: options)
    }

    private func open() async throws -> (number: UInt64, handle: UInt64) {
        let number = try await mount.lookup(NodeTable.root, Array("f".utf8)).number
        return (number, try await mount.open(number, flags: O_RDWR).handle)
    }

    private func text(_ open: UInt64) async throws -> String {
        String(decoding: try await mount.read(open, offset: 0, length: 100).flatMap { Array($0.readableBytesView) }, as: UTF8.self)
    }

    private func write(_ open: UInt64, _ text: String, at offset: UInt64, appends: Bool = false) async throws {
        _ = try await mount.write(open, offset: offset, ByteBuffer(string: text), appends: appends)
    }

    private var content: String { String(decoding: file.state.withLock { $0.bytes }, as: UTF8.self) }

    private func failure(_ body: () async throws -> Void) async -> FileFailure.Code? {
        do { try await body() } catch { return (error as? FileFailure)?.code }
        return nil
    }

    // MARK: Refused writes

    /// Told once; the file is as it was, and whoever has it open writes on, at its end and not at that of what was lost.
    @Test func aQuotaIsReached() async throws {
        let (number, open) = try await open()
        file.state.withLock { $0.quota = 10 }
        try await write(open, " and far too much", at: 4)
        #expect(try await mount.status(number).size == 21)
        #expect(await failure { try await mount.synchronize(number, through: open) } == .quotaExceeded)
        #expect(try await mount.status(number).size == 4)
        #expect(try await text(open) == "kept")
        try await mount.synchronize(number, through: open)
        try await write(open, ", on", at: 21, appends: true)
        #expect(try await text(open) == "kept, on")
        try await mount.close(open, owner: 0)
        await mount.release(open)
        #expect(content == "kept, on")
    }

    /// A reader gets what there is; the writer is told when it asks.
    @Test func aReaderMeetsTheRefusal() async throws {
        let (number, open) = try await open()
        file.state.withLock { $0.quota = 10 }
        try await write(open, " and far too much", at: 4)
        #expect(try await text(open) == "kept")
        #expect(await failure { try await mount.close(open, owner: 0) } == .quotaExceeded)
        #expect(try await mount.status(number).size == 4)
        #expect(await failure { try await mount.synchronize(number, through: open) } == .quotaExceeded)
        try await mount.close(open, owner: 0)
    }

    /// Others come between the write and its sync, and meet the refusal first: it is neither theirs to hear nor to take away.
    @Test func bystandersLeaveTheRefusal() async throws {
        let (number, writer) = try await open()
        let other = try await mount.open(number, flags: O_RDONLY).handle
        let key = LockKey(node: number, kind: .process, owner: 7)
        let whole = LockRange(start: 0, length: .max)
        file.state.withLock { $0.quota = 10 }
        try await write(writer, " and far too much", at: 4)
        try await mount.allocate(number, mode: 1, offset: 0, length: 4)
        try await mount.lock(key, through: other, whole, exclusive: false)
        try await mount.unlock(key, whole)
        try await mount.close(other, owner: 7)
        // The whole mount hears of it by itself, once.
        #expect(await failure { try await mount.commit(CommitOptions()) } == .quotaExceeded)
        try await mount.commit(CommitOptions())
        #expect(await failure { try await mount.synchronize(number, through: writer) } == .quotaExceeded)
        try await mount.close(writer, owner: 0)
    }

    /// Whose bytes they were is not known: all who had the file open are told, and nobody who came later.
    @Test func eachWriterIsToldOnce() async throws {
        let (number, one) = try await open()
        let other = try await open().handle
        file.state.withLock { $0.quota = 10 }
        try await write(one, " and far too much", at: 4)
        try await mount.flush(number)
        let later = try await open().handle
        try await mount.synchronize(number, through: later)
        #expect(await failure { try await mount.close(other, owner: 0) } == .quotaExceeded)
        #expect(await failure { try await mount.synchronize(number, through: one) } == .quotaExceeded)
        // That close may have been of a child's copy of the descriptor.
        #expect(await failure { try await mount.synchronize(number, through: other) } == .quotaExceeded)
        for handle in [one, other, later] { try await mount.close(handle, owner: 0) }
    }

    /// A service that never syncs goes on to write its log when there is room again.
    @Test(.timeLimit(.minutes(1))) func aLogThatStaysOpen() async throws {
        let (number, open) = try await open()
        let task = Task { await mount.flushInBackground(after: .milliseconds(10)) }
        defer { task.cancel() }
        file.state.withLock { $0.quota = 10 }
        try await write(open, " and far too much", at: 4, appends: true)
        while file.state.withLock({ $0.failed.isEmpty }) { await Task.yield() }
        while try await mount.status(number).size != 4 { await Task.yield() }
        try await write(open, ", on", at: 21, appends: true)
        while content != "kept, on" { await Task.yield() }
        #expect(await failure { try await mount.synchronize(number, through: open) } == .quotaExceeded)
        try await mount.synchronize(number, through: open)
    }

    /// Under a lock the write itself is refused. What was taken before it is lost as well, which the next sync says.
    @Test func aWriteUnderALock() async throws {
        let (number, open) = try await open()
        let key = LockKey(node: number, kind: .process, owner: 7)
        try await mount.lock(key, through: open, LockRange(start: 0, length: .max), exclusive: true)
        try await write(open, "one", at: 0)
        file.state.withLock { $0.refusal = .noSpace }
        #expect(await failure { try await write(open, "two", at: 3) } == .noSpace)
        file.state.withLock { $0.refusal = nil }
        #expect(await failure { try await mount.synchronize(number, through: open) } == .noSpace)
        #expect(try await text(open) == "kept")
        try await write(open, "three", at: 0)
        try await mount.synchronize(number, through: open)
        #expect(content == "three")
    }

    /// Its time was over before the node answered: what was written after it does not leave a hole in its place.
    @Test func aWriteThatWasNotAnswered() async throws {
        let (number, open) = try await open()
        file.state.withLock { $0.refusal = .timedOut }
        try await write(open, "lost", at: 4)
        try await mount.settleWrites(number)
        file.state.withLock { $0.refusal = nil }
        #expect(await failure { try await mount.synchronize(number, through: open) } == .timedOut)
        #expect(content == "kept")
        try await write(open, ", on", at: 4)
        try await mount.synchronize(number, through: open)
        #expect(content == "kept, on")
    }

    // MARK: Removal

    /// Closed and removed at once, as databases do it with their journals: gone when that returns, and never under another name.
    @Test func removedRightAfterTheClose() async throws {
        let (_, open) = try await open()
        mount.willRelease(open)
        let removal = Task { try await mount.remove(NodeTable.root, Array("f".utf8)) }
        for _ in 0..<100 { await Task.yield() }
        #expect(file.state.withLock { $0.names } == ["a", "f", "z"])
        await mount.release(open)
        try await removal.value
        #expect(file.state.withLock { $0.names } == ["a", "z"] && file.state.withLock { $0.renames } == 0)
    }

    @Test func aRenameOnAVolumeWaitsForTheCloseBeforeIt() async throws {
        var options = MountOptions(kind: .volume, source: "volume/test")
        options.closingPatience = .seconds(3_600)
        let mount = MountedFiles(endpoint: file, options: options)
        let (from, to) = (Place(parent: NodeTable.root, name: Array("f".utf8)), Place(parent: NodeTable.root, name: Array("g".utf8)))
        let open = try await mount.open(try await mount.lookup(from.parent, from.name).number, flags: O_RDWR).handle
        mount.willRelease(open)
        let rename = Task.immediate { try await mount.rename(from, to: to, flags: 0) }
        for _ in 0..<1_000 { await Task.yield() }
        #expect(file.state.withLock { $0.renames } == 0)
        await mount.release(open)
        try await rename.value
        #expect(file.state.withLock { $0.renames } == 1)
    }

    /// As `rm -rf` meets it: refused while the file is open, and done as soon as it is closed, whichever of the two takes the name away.
    @Test func aHiddenNameIsKept() async throws {
        let (_, open) = try await open()
        let root = NodeTable.root
        try await mount.remove(root, Array("f".utf8))
        let names = file.state.withLock { $0.names }
        let name = try #require(names.last)
        let (hidden, other) = (Place(parent: root, name: Array(name.utf8)), Place(parent: root, name: Array("a".utf8)))
        _ = try await mount.lookup(root, hidden.name)
        #expect(await failure { try await mount.remove(root, hidden.name) } == .busy)
        #expect(await failure { try await mount.rename(hidden, to: other, flags: 0) } == .busy)
        #expect(await failure { try await mount.rename(other, to: hidden, flags: 0) } == .busy)
        #expect(file.state.withLock { $0.names } == names)
        mount.willRelease(open)
        let removal = Task { try await mount.remove(root, hidden.name) }
        await mount.release(open)
        try await removal.value
        #expect(file.state.withLock { $0.names } == ["a", "z"])
    }

    /// Of files that are closed with the mount the kernel tells nothing.
    @Test func openWhenTheMountEnds() async throws {
        let (_, open) = try await open()
        try await mount.remove(NodeTable.root, Array("f".utf8))
        try await write(open, "more", at: 0)
        #expect(file.state.withLock { $0.names.count } == 3 && file.state.withLock { $0.renames } == 1)
        #expect(mount.hasWork)
        _ = try await mount.end()
        #expect(file.state.withLock { $0.names } == ["a", "z"] && !mount.hasWork)
    }

    /// A program has ended, and the mount with it, before what it had removed is gone.
    @Test func closingWhenTheMountEnds() async throws {
        let (_, open) = try await open()
        try await mount.remove(NodeTable.root, Array("f".utf8))
        file.state.withLock { $0.holdsRemovals = true }
        mount.willRelease(open)
        let closing = Task { await mount.release(open) }
        while file.state.withLock({ $0.removals }) == 0 { await Task.yield() }
        #expect(mount.hasWork)
        let ending = Task {
            _ = try await mount.end()
            return file.state.withLock { $0.names }
        }
        for _ in 0..<100 { await Task.yield() }
        file.state.withLock { $0.holdsRemovals = false }
        #expect(try await ending.value == ["a", "z"])
        await closing.value
    }

    /// Closed while it gets the name that it was to have until then: nobody else would take that away.
    @Test func closedWhileItIsRemoved() async throws {
        let (_, open) = try await open()
        file.state.withLock { $0.holdsRenames = true }
        let removal = Task { try await mount.remove(NodeTable.root, Array("f".utf8)) }
        while file.state.withLock({ $0.renames }) == 0 { await Task.yield() }
        mount.willRelease(open)
        await mount.release(open)
        file.state.withLock { $0.holdsRenames = false }
        try await removal.value
        #expect(file.state.withLock { $0.names } == ["a", "z"])
    }

    /// A program opens the file while another one replaces it: what it gets would be gone before it is read.
    @Test func openedWhileItIsReplaced() async throws {
        let number = try await mount.lookup(NodeTable.root, Array("f".utf8)).number
        file.state.withLock { $0.holdsRenames = true }
        let root = NodeTable.root
        let renaming = Task {
            try await mount.rename(Place(parent: root, name: Array("a".utf8)), to: Place(parent: root, name: Array("f".utf8)), flags: 0)
        }
        while file.state.withLock({ $0.renames }) == 0 { await Task.yield() }
        let opening = Task { try await mount.open(number, flags: O_RDONLY) }
        for _ in 0..<100 { await Task.yield() }
        #expect(file.state.withLock { $0.handles } == 0)
        file.state.withLock { $0.holdsRenames = false }
        try await renaming.value
        _ = try await opening.value
        #expect(file.state.withLock { $0.handles } == 1)
    }
}
