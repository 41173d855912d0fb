import FileAPI
import Glibc
import NIOCore
import Primitives
import Synchronization
import Testing

@testable import FUSEMount

/// What becomes of open files whose writes are refused, and of those that are removed.
@Suite struct OpenFileTests {
    private final class Flag: Sendable { let isSet = Mutex(false) }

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

    /// The kernel looks a name up before it renames it.
    private func lookUpOther() async throws {
        file.state.withLock { $0.separatesNames = true }
        _ = try await mount.lookup(NodeTable.root, Array("a".utf8))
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

    /// Near the quota, a write is refused before it is acknowledged, and the file stays usable.
    @Test func aWriteBeyondTheQuotaIsRefusedAtOnce() async throws {
        file.state.withLock { ($0.quota, $0.reportsQuota) = (10, true) }
        let (number, open) = try await open()
        #expect(await failure { try await write(open, " and far too much", at: 4) } == .quotaExceeded)
        #expect(try await mount.status(number).size == 4)
        try await write(open, ", on", at: 4)
        #expect(try await text(open) == "kept, on")
        try await mount.synchronize(number)
        try await mount.close(open, owner: 0)
        #expect(content == "kept, on")
    }

    /// Whichever call gets the error first, every descriptor fails until it is reopened. No later write can leave a gap.
    @Test(arguments: ["sync", "read", "close", "allocate", "commit"]) func droppedBytesFailTheFile(first: String) async throws {
        let (number, writer) = try await open()
        let reader = try await mount.open(number, flags: O_RDONLY).handle
        file.state.withLock { $0.quota = 10 }
        try await write(writer, " and far too much", at: 4)
        let refusal = await failure {
            switch first {
            case "sync": try await mount.synchronize(number)
            case "read": _ = try await text(reader)
            case "close": try await mount.close(writer, owner: 0)
            case "allocate": try await mount.ranges.allocate(number, mode: 1, offset: 0, length: 4)
            default: try await mount.commits.commit(CommitOptions())
            }
        }
        let code: FileFailure.Code = first == "read" ? .ioError : .quotaExceeded
        #expect(refusal == code)
        file.state.withLock { $0.quota = nil }
        for handle in [writer, reader] { #expect(await failure { _ = try await text(handle) } == .ioError) }
        #expect(await failure { try await write(writer, "behind the gap", at: 21) } == code)
        for _ in 0..<2 { #expect(await failure { try await mount.synchronize(number) } == code) }
        #expect(await failure { try await mount.close(writer, owner: 0) } == code)

        let (fresh, reopened) = try await open()
        #expect(fresh != number)
        try await write(reopened, ", on", at: 4)
        try await mount.synchronize(fresh)
        for handle in [writer, reader, reopened] { await mount.release(handle) }
        #expect(content == "kept, on")
    }

    /// The kernel would serve the next read from its pages, without asking the mount.
    @Test(.timeLimit(.minutes(1)), arguments: [true, false]) func thePagesAreGoneWhenTheErrorIsReturned(bySync: Bool) async throws {
        let (number, writer) = try await open()
        file.state.withLock { $0.quota = 10 }
        try await write(writer, " and far too much", at: 4)
        let invalidated = Flag()
        mount.kernel.notify.set { _, what in
            try? await Task.sleep(for: .milliseconds(200))
            if what == .content { invalidated.isSet.withLock { $0 = true } }
        }
        let refusal = await failure { if bySync { try await mount.synchronize(number) } else { try await mount.close(writer, owner: 0) } }
        #expect(refusal == .quotaExceeded)
        #expect(invalidated.isSet.withLock { $0 })
    }

    /// The kernel still knows the failed node by its name, with the size of the refused write.
    @Test(arguments: [false, true]) func aFailedNodeIsNotOpenedAgain(isMapped: Bool) async throws {
        let (number, writer) = try await open()
        if isMapped { mount.inodes.with { $0.didWriteBack(number) } }
        file.state.withLock { $0.quota = 10 }
        try await write(writer, " and far too much", at: 4)
        #expect(await failure { try await mount.synchronize(number) } == .quotaExceeded)
        await mount.release(writer)
        #expect(await failure { _ = try await mount.open(number, flags: O_RDONLY) } == .stale)
        #expect(try await text(try await open().handle) == "kept")
    }

    @Test(arguments: ["never", "before the loss", "after the loss"]) func aRemovedMappedFileHasNoLossToReport(removed: String) async throws
    {
        let (number, open) = try await open()
        if removed == "before the loss" { try await mount.remove(NodeTable.root, Array("f".utf8)) }
        mount.inodes.with { table in
            table.didWriteBack(number)
            table.fail(number, .refused(.noSpace, "write", "the disk is full"))
        }
        if removed == "after the loss" { try await mount.remove(NodeTable.root, Array("f".utf8)) }
        await mount.release(open)
        let hasLoss: Bool = mount.inodes.with { $0.takeLoss() != nil }
        #expect(hasLoss == (removed == "never"))
    }

    /// A service that never syncs learns of the loss from its next write.
    @Test(.timeLimit(.minutes(1))) func aLogThatStaysOpen() async throws {
        let (number, open) = try await open()
        let task = Task { await mount.opens.writer.flushInBackground(after: .milliseconds(10)) }
        defer { task.cancel() }
        file.state.withLock { $0.quota = 10 }
        try await write(open, " and far too much", at: 4, appends: true)
        while mount.inodes[number]?.failure == nil { await Task.yield() }
        #expect(await failure { try await write(open, ", on", at: 21, appends: true) } == .quotaExceeded)
        #expect(content == "kept")
    }

    /// The refused write takes the handle's earlier one with it.
    @Test func aWriteUnderALock() async throws {
        let (number, open) = try await open()
        let key = LockKey(node: number, kind: .process, owner: 7)
        try await mount.lock(key, through: open, LockRange(start: 0, length: .max), exclusive: true)
        try await write(open, "one", at: 0)
        file.state.withLock { $0.refusal = .noSpace }
        #expect(await failure { try await write(open, "two", at: 3) } == .noSpace)
        file.state.withLock { $0.refusal = nil }
        #expect(await failure { try await mount.synchronize(number) } == .noSpace)
        #expect(await failure { _ = try await text(open) } == .ioError)
        #expect(content == "kept")
    }

    @Test func aWriteThatWasNotAnswered() async throws {
        let (number, open) = try await open()
        file.state.withLock { $0.refusal = .timedOut }
        try await write(open, "lost", at: 4)
        try await mount.opens.writer.drain(number)
        file.state.withLock { $0.refusal = nil }
        #expect(await failure { try await write(open, "later", at: 8) } == .timedOut)
        #expect(await failure { try await mount.synchronize(number) } == .timedOut)
        #expect(content == "kept")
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
        try await lookUpOther()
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
        #expect(mount.commits.hasWork)
        _ = try await mount.commits.end()
        #expect(file.state.withLock { $0.names } == ["a", "z"] && !mount.commits.hasWork)
    }

    /// A program has ended, and the mount with it, before what it had removed is gone.
    @Test func closingWhenTheMountEnds() async throws {
        let (_, open) = try await open()
        try await mount.remove(NodeTable.root, Array("f".utf8))
        file.state.withLock { $0.holdsRemovals = true }
        mount.willRelease(open)
        let closing = Task { await mount.release(open) }
        while file.state.withLock({ $0.removals }) == 0 { await Task.yield() }
        #expect(mount.commits.hasWork)
        let ending = Task {
            _ = try await mount.commits.end()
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
        try await lookUpOther()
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
