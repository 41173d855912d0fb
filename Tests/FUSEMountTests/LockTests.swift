import FileAPI
import Glibc
import NIOCore
import Primitives
import Synchronization
import Testing

@testable import FUSEMount

/// Locks that end without being given back, and what signals have to do with that.
@Suite struct LockTests {
    private let file = FileOfBytes([])
    private let mount: MountedFiles
    private let whole = LockRange(start: 0, length: .max)

    init() { mount = MountedFiles(endpoint: file, options: MountOptions(kind: .nfs, source: "nfs/test")) }

    private var held: Int { file.state.withLock { $0.lockers.count } }

    /// The owner of a lock of F_OFD_SETLK is the open file; close(2) names the process.
    @Test func locksOfAnOpenFileEndWithIt() async throws {
        let number = try await mount.lookup(NodeTable.root, Array("f".utf8)).number
        let (open, other) = (try await mount.open(number, flags: O_RDWR).handle, try await mount.open(number, flags: O_RDWR).handle)
        for (handle, owner) in [(open, UInt64(41)), (other, 42)] {
            let key = LockKey(node: number, kind: .process, owner: owner)
            try await mount.lock(key, through: handle, whole, exclusive: false)
        }
        try await mount.close(open, owner: 7)
        #expect(held == 2)
        await mount.release(open)
        #expect(held == 1)
        await mount.release(other)
        #expect(held == 0)
    }

    /// close(2) returns before RELEASE is handled, and the kernel may give the next open file the same owner number.
    @Test(arguments: [UInt64(41), 42]) func aLockWaitsForTheReleaseBeforeIt(owner: UInt64) async throws {
        let number = try await mount.lookup(NodeTable.root, Array("f".utf8)).number
        let (open, next) = (try await mount.open(number, flags: O_RDWR).handle, try await mount.open(number, flags: O_RDWR).handle)
        try await mount.lock(LockKey(node: number, kind: .file, owner: 41), through: open, whole, exclusive: true)
        let first = file.state.withLock { $0.lockers }
        mount.willRelease(open)
        let locking = Task.immediate { [mount, file, whole] () async throws -> Set<HandleID> in
            try await mount.lock(LockKey(node: number, kind: .file, owner: owner), through: next, whole, exclusive: true)
            return file.state.withLock { $0.lockers }
        }
        await mount.release(open)
        let holders = try await locking.value
        #expect(holders.count == 1 && holders.isDisjoint(with: first) && held == 1)
    }

    /// A program is ended while it closes a file, and the answer to the unlock is lost besides.
    @Test func aCloseThatIsGivenUp() async throws {
        let number = try await mount.lookup(NodeTable.root, Array("f".utf8)).number
        let open = try await mount.open(number, flags: O_RDWR).handle
        try await mount.lock(LockKey(node: number, kind: .process, owner: 7), through: open, whole, exclusive: true)
        file.state.withLock { $0.unlocksLost = 2 }
        let closing = Task { [mount] in
            while !Task.isCancelled { await Task.yield() }
            try? await mount.close(open, owner: 7)
        }
        closing.cancel()
        await closing.value
        let end = ContinuousClock.now + .seconds(20)
        while held > 0, ContinuousClock.now < end { await Task.yield() }
        #expect(held == 0)
    }

    /// Another host appends while it has the lock, and the file stays open here.
    @Test func appendsUnderALock() async throws {
        let number = try await mount.lookup(NodeTable.root, Array("f".utf8)).number
        let open = try await mount.open(number, flags: O_RDWR | O_APPEND).handle
        let key = LockKey(node: number, kind: .file, owner: 7)
        let kernel = KernelSize(0, of: mount)
        for (before, after) in [("one ", "one two three "), ("one two three four ", "one two three four two three ")] {
            file.replace(Array(before.utf8))
            try await mount.lock(key, through: open, whole, exclusive: true)
            _ = try await mount.write(open, offset: kernel.size, ByteBuffer(string: "two three "), appends: true)
            try await mount.unlock(key, whole)
            #expect(file.state.withLock { $0.bytes } == Array(after.utf8))
        }
    }

    /// The kernel has changed pages, which it writes once it shall let go of them.
    @Test func mappingsUnderALock() async throws {
        let number = try await mount.lookup(NodeTable.root, Array("f".utf8)).number
        let open = try await mount.open(number, flags: O_RDWR).handle
        let key = LockKey(node: number, kind: .file, owner: 7)
        try await mount.lock(key, through: open, whole, exclusive: true)
        mount.kernel.notify.set { [mount, file] _, _ in
            // The lock is still had.
            #expect(file.state.withLock { $0.lockers.count } == 1)
            _ = try? await mount.write(open, offset: 0, ByteBuffer(string: "mapped"))
        }
        try await mount.unlock(key, whole)
        #expect(held == 0 && file.state.withLock { $0.bytes } == Array("mapped".utf8))
    }

    /// A signal ends the wait, and neither takes a lock that is free from who asked for it nor leaves one with who gives it back.
    @Test func signalsAndLocks() async throws {
        let number = try await mount.lookup(NodeTable.root, Array("f".utf8)).number
        let open = try await mount.open(number, flags: O_RDWR).handle
        let key = LockKey(node: number, kind: .file, owner: 7)
        let interruption = Flight()
        file.state.withLock { $0.isLockedElsewhere = true }
        let waiting = Task { [mount, whole] () async -> FileFailure.Code? in
            do throws(FileFailure) { try await mount.lock(key, through: open, whole, exclusive: true, waitsUntil: interruption) } catch {
                return error.code
            }
            return nil
        }
        interruption.end()
        #expect(await waiting.value == .wouldBlock)
        #expect(held == 0)

        file.state.withLock { $0.isLockedElsewhere = false }
        try await mount.lock(key, through: open, whole, exclusive: true, waitsUntil: interruption)
        #expect(held == 1)
        let leaving = Task { [mount, whole] in
            while !Task.isCancelled { await Task.yield() }
            try? await mount.unlock(key, whole)
        }
        leaving.cancel()
        await leaving.value
        let end = ContinuousClock.now + .seconds(20)
        while held > 0, ContinuousClock.now < end { await Task.yield() }
        #expect(held == 0)
    }

    /// SQLite's index in WAL mode: one lock of the mount for as long as anybody here has it open.
    @Test func sharedMemoryIsOfOneHost() async throws {
        let number = try await mount.lookup(NodeTable.root, Array("data.db-shm".utf8)).number
        let opens = try await [mount.open(number, flags: O_RDWR).handle, mount.open(number, flags: O_RDWR).handle]
        #expect(held == 1)
        await mount.release(opens[0])
        #expect(held == 1)
        // Within the mount it is as any other.
        let (key, byte) = (LockKey(node: number, kind: .process, owner: 7), LockRange(start: 128, length: 1))
        try await mount.lock(key, through: opens[1], byte, exclusive: false)
        #expect(held == 2)
        await mount.release(opens[1])
        #expect(held == 0)

        file.state.withLock { $0.isLockedElsewhere = true }
        for flags in [O_RDWR, O_RDONLY] {
            do throws(FileFailure) {
                _ = try await mount.open(number, flags: flags)
                Issue.record("it is open")
            } catch { #expect(error.number == EBUSY && error.cause.contains("WAL mode")) }
        }
        // And is free again.
        file.state.withLock { $0.isLockedElsewhere = false }
        await mount.release(try await mount.open(number, flags: O_RDWR).handle)
        #expect(held == 0)
    }

    /// Its first ones come at the same moment: one asks, and all have it.
    @Test func sharedMemoryIsAskedForOnce() async throws {
        let number = try await mount.lookup(NodeTable.root, Array("data.db-shm".utf8)).number
        let opens = try await withThrowingTaskGroup(of: UInt64.self) { group in
            for _ in 0..<20 { group.addTask { [mount] in try await mount.open(number, flags: O_RDWR).handle } }
            var opens: [UInt64] = []
            for try await open in group { opens.append(open) }
            return opens
        }
        #expect(held == 1)
        for open in opens { await mount.release(open) }
        #expect(held == 0)
    }

    @Test(arguments: [
        ("SigPnd:\t0000000000000000\nShdPnd:\t0000000000002000\nSigBlk:\t0000000000000000\n", false),  // SIGALRM
        ("SigPnd:\t0000000000000100\nShdPnd:\t0000000000002000\nSigBlk:\t0000000000000000\n", true),  // SIGKILL too
        ("SigPnd:\t0000000000000000\nShdPnd:\t0000000000004000\nSigBlk:\t0000000000000000\n", true),  // SIGTERM
        ("SigPnd:\t0000000000000000\nShdPnd:\t0000000000004000\nSigBlk:\t0000000000004000\n", false),  // for another thread
    ]) func signalsThatEndAProcess(status: String, ends: Bool) {
        #expect(EndingSignals.arePending(in: "Name:\tx\n" + status) == ends)
    }
}
