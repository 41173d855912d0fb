import FileAPI
import Primitives
import Synchronization

/// Whose lock: a process (fcntl) or an open file (flock) on this machine, by the kernel's number.
struct LockKey: Hashable {
    enum Kind: Hashable { case process, file }
    let node: UInt64
    let kind: Kind
    let owner: UInt64
}

/// What stands for an owner of locks.
struct Locker {
    let handle: HandleID
    /// The open file through which it asked last: what it holds ends with that one at the latest. Of locks that belong to an open
    /// file (F_OFD_SETLK, fcntl_locking(2)) the kernel tells no other end.
    var open: UInt64
}

// Locks that hold between hosts, of network file systems. The seam's owner of a lock is an open handle, so that each
// owner here has a handle of its own for as long as it holds something. Locks on a volume go to `VolumeLocks` instead.

extension MountedFiles {
    /// How often a lock that is waited for is asked for.
    private static let (firstPause, longestPause) = (Duration.milliseconds(20), Duration.milliseconds(500))

    private func requireLocks() throws(FileFailure) {
        guard options.kind == .nfs || !options.refusesLocks else {
            throw .refused(.notSupported, "lock", "a volume has no locks that hold between hosts")
        }
    }

    /// `report` is called once, with the id of the first process that requests a lock on a volume.
    package func onFirstLock(_ report: @escaping @Sendable (Int32) -> Void) { volumeLocks.firstUse.set(report) }

    /// A handle to lock by.
    func openToLock(_ number: UInt64) async throws(FileFailure) -> HandleID {
        let operation = FileOperation.open(path: try path(number), mode: .read)
        guard case .opened(let handle, _) = try await ask(operation) else { throw unexpected(operation) }
        return handle
    }

    private func locker(_ key: LockKey, through open: UInt64) async throws(FileFailure) -> HandleID {
        func known(_ state: inout State) -> HandleID? {
            state.lockers[key]?.open = open
            return state.lockers[key]?.handle
        }
        if let known = state.withLock({ known(&$0) }) { return known }
        let handle = try await openToLock(key.node)
        let first = state.withLock { state -> HandleID in
            if let known = known(&state) { return known }
            state.lockers[key] = Locker(handle: handle, open: open)
            return handle
        }
        if first != handle { _ = try? await ask(.close(handle: handle, abandon: true)) }
        return first
    }

    /// Waits, where it shall, until it is free or `interruption` is over. What was granted is told whatever happened meanwhile: a program that hears
    /// of a failure has nothing to give back.
    func lock(
        _ key: LockKey, through open: UInt64, _ range: LockRange, exclusive: Bool, waitsUntil interruption: Flight? = nil,
        by process: Int32 = 0
    ) async throws(FileFailure) {
        try requireLocks()
        if options.kind == .volume {
            volumeLocks.noteUse(by: process)
            return try await volumeLocks.lock(key, through: open, range, exclusive: exclusive, waitsUntil: interruption)
        }
        try await shareMemory(key.node, writes: false)
        let handle = try await locker(key, through: open)
        var pause = Self.firstPause
        while true {
            do throws(FileFailure) {
                try await ask(.lock(handle: handle, range: range, exclusive: exclusive, wait: false))
                break
            } catch {
                guard error.code == .wouldBlock, let interruption else { throw error }
                await interruption.wait(atMost: pause)
                guard !interruption.isOver, !Task.isCancelled else { throw error }
                pause = min(pause * 2, Self.longestPause)
            }
        }
        guard !hasMemory(key.node) else { return }
        // Who takes a lock sees what its last holder has written. What can not be written here is told to whoever syncs or closes.
        try? await settle(key.node, waits: false)
        state.withLock { state in
            // Attributes that were asked for before the lock was had are those of an older file.
            state.nodes.hasChanged(key.node)
            state.nodes.update(key.node) { $0.use.isSizeOld = true }
        }
        // A later invalidation would discard the reply that brings the kernel the new size. So no page may be left that the file has
        // outgrown, and another reader must not cache one before the mount knows that size.
        let hasOtherReaders = state.withLock { state -> Bool in
            guard let node = state.nodes[key.node] else { return false }
            return node.opens > 1 && node.endsInsidePage
        }
        if hasOtherReaders { try? await learnSize(open) }
        if let tell = notify.function { await tell(key.node, .content) }
        await invalidateOutgrownPages(key.node, atAnySize: true)
    }

    /// To be called before something is appended: what the last holder of a lock has appended is not written over.
    func learnSize(_ open: UInt64) async throws(FileFailure) {
        func old(_ state: borrowing State) -> UInt64? {
            guard let number = state.files[open]?.node, state.nodes[number]?.isSizeOld ?? false else { return nil }
            return number
        }
        // Again where this mount has changed the file meanwhile.
        while let number = state.withLock({ old($0) }) {
            let asked = moment()
            let found = try await attributes(.stat(path: try path(number), followLinks: false))
            state.withLock { $0.nodes.learn(number, found, asked: asked) }
        }
    }

    /// Goes on though whoever asks is to end and does not wait for it: others may have the same open file, and would have its lock.
    func unlock(_ key: LockKey, _ range: LockRange) async throws(FileFailure) {
        try requireLocks()
        if options.kind == .volume { return try volumeLocks.unlock(key, range) }
        guard let handle = state.withLock({ $0.lockers[key]?.handle }) else { return }
        let flight = Flight()
        let work = Task { () async -> FileFailure? in
            defer { flight.end() }
            // Who gives it back leaves nothing behind that its next holder would miss.
            var failure: FileFailure?
            if !hasMemory(key.node) {
                await writeMappings(key.node)
                do throws(FileFailure) { try await flush(key.node) } catch { failure = error }
            }
            do throws(FileFailure) { try await ask(.unlock(handle: handle, range: range)) } catch { return error }
            return failure
        }
        await flight.wait()
        guard !Task.isCancelled else { throw .refused(.wouldBlock, "unlock", "interrupted") }
        if let failure = await work.value { throw failure }
    }

    /// What programs have changed in mappings reaches the mount, as with Linux's NFS client (`do_unlk` in fs/nfs/file.c): the kernel writes changed
    /// pages before it lets go of them (`invalidate_inode_pages2_range` in mm/truncate.c). Only those who may write have any.
    private func writeMappings(_ number: UInt64) async {
        guard let tell = notify.function, state.withLock({ $0.nodes[number]?.writer }) != nil else { return }
        await tell(number, .content)
    }

    func test(_ key: LockKey, through open: UInt64, _ range: LockRange, exclusive: Bool) async throws(FileFailure) -> RangeLock? {
        try requireLocks()
        if options.kind == .volume { return volumeLocks.conflict(key, range, exclusive: exclusive) }
        try await shareMemory(key.node, writes: false)
        let operation = FileOperation.testLock(handle: try await locker(key, through: open), range: range, exclusive: exclusive)
        guard case .lock(let found) = try await ask(operation) else { throw unexpected(operation) }
        return found
    }

    /// All that a process holds of an object, when it closes the file.
    func releaseLocks(_ number: UInt64, ofProcess owner: UInt64) async {
        volumeLocks.release(LockKey(node: number, kind: .process, owner: owner))
        await release(state.withLock { $0.lockers.removeValue(forKey: LockKey(node: number, kind: .process, owner: owner)) }, of: number)
    }

    /// All that is left when an open file ends.
    func releaseLocks(_ number: UInt64, through open: UInt64) async {
        volumeLocks.release(number, through: open)
        while true {
            let locker = state.withLock { state -> Locker? in
                // In any order: each has a handle of its own.
                guard let found = state.lockers.first(where: { $0.value.open == open }) else { return nil }
                return state.lockers.removeValue(forKey: found.key)
            }
            guard let locker else { return }
            await release(locker, of: number)
        }
    }

    /// Goes on though whoever closes is interrupted, or its time is over: nobody would give these locks back later, and all others would wait.
    func release(_ locker: Locker?, of number: UInt64) async {
        guard let locker else { return }
        let flight = Flight()
        Task {
            try? await flush(number)
            var pause = Self.firstPause
            while true {
                do throws(FileFailure) {
                    try await ask(.unlock(handle: locker.handle, range: LockRange(start: 0, length: .max)))
                    break
                } catch {
                    // Refused for good: its session has ended, or the file system is gone, and the lock with it.
                    guard [.timedOut, .unavailable, .overloaded].contains(error.code) else { break }
                }
                try? await Task.sleep(for: pause)
                pause = min(pause * 2, Self.longestPause)
            }
            _ = try? await ask(.close(handle: locker.handle, abandon: true))
            flight.end()
        }
        await flight.wait()
    }
}
