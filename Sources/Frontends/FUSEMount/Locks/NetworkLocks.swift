import FileAPI
import Primitives
import Synchronization

/// Locks that hold between hosts. The session's lock owners are handles, so each owner here has a handle of its own.
final class NetworkLocks: FileLocks {
    private struct Owner {
        let handle: HandleID
        /// The open file of its last request.
        var open: UInt64
    }

    /// The owners whose open file has ended, while their locks are released.
    private struct Ending: Sendable {
        var owners: [(node: UInt64, handle: HandleID)] = []
        let isOver = Flight()
    }

    let memory: SharedMemory
    private let handles: LockHandles
    private let inodes: Inodes
    private let kernel: KernelCache
    private let owners = Mutex<[LockKey: Owner]>([:])
    /// By open file. This lock is taken after that of `owners`.
    private let endings = Mutex<[UInt64: Ending]>([:])

    init(_ calls: SessionCalls, _ inodes: Inodes, _ kernel: KernelCache, _ writer: FileWriter) {
        (self.inodes, self.kernel, handles) = (inodes, kernel, LockHandles(calls: calls, writer: writer))
        memory = SharedMemory(handles, inodes)
    }

    private var calls: SessionCalls { handles.calls }

    /// When it returns, the kernel has the size that the lock's last holder left, and none of the older pages.
    func lock(_ request: LockRequest, waitsUntil interruption: Flight?) async throws(FileFailure) {
        var mayConvert = owners.withLock { $0[request.key] != nil }
        let (number, handle) = (request.key.node, try await handle(for: request))
        if mayConvert, !request.exclusive { try await storeWrites(to: number) }
        let range = memory.lockable(request.range, of: number)
        var pause = LockHandles.firstPause
        while true {
            let (asked, began) = (inodes.tick(), ContinuousClock.now)
            let granted: FileValue
            do throws(FileFailure) {
                granted = try await calls.ask(.lock(handle: handle, range: range, exclusive: request.exclusive, wait: false))
            } catch {
                guard error.code == .wouldBlock, let interruption else { throw error }
                // flock(2) gives up a shared lock before it waits, so two conversions cannot deadlock.
                if request.key.kind == .file, exchange(&mayConvert, with: false) { try await unlock(request.key, request.range) }
                await interruption.wait(atMost: pause)
                guard !interruption.isOver, !Task.isCancelled else { throw error }
                pause = min(pause * 2, LockHandles.longestPause)
                continue
            }
            // A task of its own: an interrupted caller still has the lock, and may share it with other processes.
            let refreshing = Task { () async -> FileFailure? in
                if !memory.isHeld(number), let failure = await refresh(number, granted, asked: asked, at: began) { return failure }
                return await refreshDatabase(of: number)
            }
            guard let failure = await refreshing.value else { return }
            try? await unlock(request.key, request.range)
            throw failure
        }
    }

    /// Not at the claim of the `-shm` file, because the kernel holds its directory's lock while it creates that.
    private func refreshDatabase(of number: UInt64) async -> FileFailure? {
        let wasHeld = memory.isHeld(number)
        for file in memory.outdatedFiles(of: number) {
            if let failure = await refresh(file, .done, asked: inodes.tick(), at: .now) { return failure }
        }
        if wasHeld { memory.didRefresh(number) }
        return nil
    }

    private func refresh(_ number: UInt64, _ granted: FileValue, asked: UInt64, at time: ContinuousClock.Instant) async -> FileFailure? {
        do throws(FileFailure) {
            try await handles.writer.flush(number)
            var (attributes, asked) = (try? granted.attributes(), asked)
            // A flush outdates the grant's attributes.
            if attributes == nil || inodes[number]?.changedHere ?? 0 > asked {
                asked = inodes.tick()
                attributes = try await calls.stat(number)
            }
            if let attributes { inodes.with { $0.didLock(number, attributes, asked: asked, now: time) } }
        } catch {
            // No host can change a file that has been removed.
            guard error.code == .stale else { return error }
        }
        do throws(FileFailure) { try await kernel.reconcile(number) } catch { return error }
        return nil
    }

    /// It goes on if the caller is interrupted: other processes may have the same open file, and would keep its lock. If the flush times
    /// out, the lock stays, because the writes could otherwise arrive after those of its next holder.
    func unlock(_ key: LockKey, _ range: LockRange) async throws(FileFailure) {
        guard let handle = owners.withLock({ $0[key]?.handle }) else { return }
        let flight = Flight()
        let work = Task { () async -> FileFailure? in
            defer { flight.end() }
            do throws(FileFailure) {
                try await storeWrites(to: key.node)
                try await calls.ask(.unlock(handle: handle, range: range))
            } catch { return error }
            return nil
        }
        try await flight.wait(to: "unlock")
        if let failure = await work.value { throw failure }
    }

    /// Precedes an unlock or a downgrade: the next holder must find what was written under the lock.
    private func storeWrites(to number: UInt64) async throws(FileFailure) {
        guard !memory.isHeld(number) else { return }
        // The kernel writes dirty mapped pages before it drops them, as Linux's NFS client does at an unlock.
        if inodes[number]?.writer != nil { await kernel.invalidate(number, .content) }
        try await handles.writer.flush(number)
    }

    func test(_ request: LockRequest) async throws(FileFailure) -> (lock: RangeLock, process: Int32)? {
        let range = memory.lockable(request.range, of: request.key.node)
        // The holder may be a process of another machine, so it has no id here.
        return try await handles.test(try await handle(for: request), range, exclusive: request.exclusive).map { ($0, 0) }
    }

    func release(_ key: LockKey) async {
        if let owner = owners.withLock({ $0.removeValue(forKey: key) }) { await handles.release(owner.handle, of: key.node) }
    }

    /// The owners end at once, because the kernel may give the next open file the same owner number.
    func willRelease(_ open: UInt64) {
        owners.withLock { owners in
            for (key, owner) in owners.filter({ $0.value.open == open }) {
                owners[key] = nil
                endings.withLock { $0[open, default: Ending()].owners.append((node: key.node, handle: owner.handle)) }
            }
        }
    }

    func release(through open: UInt64) async {
        willRelease(open)
        guard let ending = endings.withLock({ $0[open] }) else { return }
        for owner in ending.owners { await handles.release(owner.handle, of: owner.node) }
        endings.withLock { $0[open] = nil }
        ending.isOver.end()
    }

    func confirmsWrites(to number: UInt64) -> Bool { owners.withLock { $0.keys.contains { $0.node == number } } }

    /// close(2) returns before the mount has handled RELEASE, so an attempt must not overtake the release of that file's locks.
    private func awaitEndings(of number: UInt64) async throws(FileFailure) {
        let earlier = endings.withLock { $0.values.filter { ending in ending.owners.contains { $0.node == number } } }
        for ending in earlier { try await ending.isOver.wait(to: "lock") }
    }

    private func handle(for request: LockRequest) async throws(FileFailure) -> HandleID {
        try await awaitEndings(of: request.key.node)
        try await memory.share(request.key.node, writes: false)
        func known(_ owners: inout [LockKey: Owner]) -> HandleID? {
            owners[request.key]?.open = request.open
            return owners[request.key]?.handle
        }
        if let known = owners.withLock({ known(&$0) }) { return known }
        let handle = try await handles.open(request.key.node)
        let first = owners.withLock { owners -> HandleID in
            if let known = known(&owners) { return known }
            owners[request.key] = Owner(handle: handle, open: request.open)
            return handle
        }
        if first != handle { _ = try? await calls.ask(.close(handle: handle, abandon: true)) }
        return first
    }
}

/// The handles that own locks at the leader.
struct LockHandles: Sendable {
    /// The pauses between the attempts of a lock that waits.
    static let (firstPause, longestPause) = (Duration.milliseconds(20), Duration.milliseconds(500))

    let calls: SessionCalls
    let writer: FileWriter

    func open(_ number: UInt64) async throws(FileFailure) -> HandleID {
        try await calls.perform(on: number) { .mount(.openLockOwner($0.base)) }.opened().handle
    }

    func test(_ handle: HandleID, _ range: LockRange, exclusive: Bool) async throws(FileFailure) -> RangeLock? {
        guard case .lock(let found) = try await calls.ask(.testLock(handle: handle, range: range, exclusive: exclusive)) else {
            throw FileValue.unexpected
        }
        return found
    }

    /// Flushes the file, and only then releases its locks. It goes on if the caller is interrupted or times out: nothing else would release
    /// them, and other hosts would wait.
    func release(_ handle: HandleID, of number: UInt64) async {
        await calls.persistently([
            { try await writer.flush(number) },
            { try await calls.ask(.unlock(handle: handle, range: LockRange(start: 0, length: .max))) },
            { try await calls.ask(.close(handle: handle, abandon: true)) },
        ])
    }
}
