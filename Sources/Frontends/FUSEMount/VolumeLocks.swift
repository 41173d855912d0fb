import FileAPI
import Primitives
import Synchronization

/// The `flock` and `fcntl` locks of a mounted volume. They hold among the programs of this mount and never reach a node.
///
/// The kernel could keep them, but then it reports none, and the mount could not warn about the first. As on a local file system, the
/// two kinds do not conflict with each other.
final class VolumeLocks: Sendable {
    /// The locks on one file.
    private struct File {
        var ranges = LockTable()
        var wholeFile = LockTable()
        /// The open file through which each owner last locked. The owner's locks end with it at the latest.
        var owners: [LockKey: UInt64] = [:]
        /// Ends with the next change of the locks; nil while no request waits.
        var change: Flight?

        subscript(kind: LockKey.Kind) -> LockTable {
            get { kind == .process ? ranges : wholeFile }
            set { if kind == .process { ranges = newValue } else { wholeFile = newValue } }
        }

        func conflict(_ key: LockKey, _ range: LockRange, exclusive: Bool) -> HeldLock? {
            self[key.kind].conflict(.root, range, exclusive: exclusive, owner: VolumeLocks.owner(key))
        }

        mutating func release(_ key: LockKey) {
            guard owners.removeValue(forKey: key) != nil else { return }
            _ = self[key.kind].release(.root, LockRange(start: 0, length: .max), owner: VolumeLocks.owner(key))
            wakeWaiters()
        }

        mutating func wakeWaiters() {
            change?.end()
            change = nil
        }
    }

    private enum Attempt {
        case granted
        case full
        case blocked(until: Flight)
    }

    /// Called once, with the id of the first process that requests a lock.
    let firstUse = Hook<@Sendable (Int32) -> Void>()
    private let isUsed = Atomic(false)
    /// By the kernel's number of the file. Each file has its own tables, in which it goes by `InodeID.root`.
    private let files = Mutex<[UInt64: File]>([:])

    func noteUse(by process: Int32) {
        guard !isUsed.exchange(true, ordering: .relaxed), let report = firstUse.function else { return }
        report(process)
    }

    /// With `interruption`, waits until the lock is free or the interruption ends.
    func lock(_ key: LockKey, through open: UInt64, _ range: LockRange, exclusive: Bool, waitsUntil interruption: Flight?)
        async throws(FileFailure)
    {
        guard !range.isEmpty else { throw .refused(.invalid, "lock", "the range is empty") }
        while true {
            switch attempt(key, through: open, range, exclusive: exclusive) {
            case .granted: return
            case .full: throw Self.tooMany
            case .blocked(let change):
                guard let interruption else { throw Self.held }
                await Self.wait(for: change, or: interruption)
                guard !interruption.isOver, !Task.isCancelled else { throw Self.held }
            }
        }
    }

    func unlock(_ key: LockKey, _ range: LockRange) throws(FileFailure) {
        let isDone = update(key.node) { (file: inout File) -> Bool in
            file.wakeWaiters()
            return file[key.kind].release(.root, range, owner: Self.owner(key))
        }
        guard isDone else { throw Self.tooMany }
    }

    /// Another owner's lock that conflicts with the request.
    func conflict(_ key: LockKey, _ range: LockRange, exclusive: Bool) -> RangeLock? {
        let found: HeldLock? = files.withLock { $0[key.node]?.conflict(key, range, exclusive: exclusive) }
        return found.map { RangeLock(range: $0.range, exclusive: $0.exclusive) }
    }

    /// Releases all locks of one owner on a file.
    func release(_ key: LockKey) { update(key.node) { (file: inout File) -> Void in file.release(key) } }

    /// Releases the locks that end with an open file.
    func release(_ number: UInt64, through open: UInt64) {
        update(number) { (file: inout File) -> Void in
            let ending: [LockKey] = file.owners.filter { $0.value == open }.map(\.key)
            for key in ending { file.release(key) }
        }
    }

    private func attempt(_ key: LockKey, through open: UInt64, _ range: LockRange, exclusive: Bool) -> Attempt {
        update(key.node) { (file: inout File) -> Attempt in
            guard file.conflict(key, range, exclusive: exclusive) == nil else {
                // flock(2) drops the old lock before it converts it. Otherwise two readers that both upgrade would deadlock.
                if key.kind == .file { file.release(key) }
                let change = file.change ?? Flight()
                file.change = change
                return .blocked(until: change)
            }
            guard file[key.kind].grant(.root, range, exclusive: exclusive, owner: Self.owner(key)) else { return .full }
            file.owners[key] = open
            // A shared lock may have replaced an exclusive one.
            if !exclusive { file.wakeWaiters() }
            return .granted
        }
    }

    private func update<Value: Sendable>(_ number: UInt64, _ body: (inout File) -> Value) -> Value {
        files.withLock { files in
            var file = files.removeValue(forKey: number) ?? File()
            let value = body(&file)
            if !file.owners.isEmpty { files[number] = file }
            return value
        }
    }

    private static func wait(for change: Flight, or interruption: Flight) async {
        await withTaskGroup(of: Void.self) { group in
            group.addTask { await change.wait() }
            group.addTask { await interruption.wait() }
            await group.next()
            group.cancelAll()
        }
    }

    private static func owner(_ key: LockKey) -> LockOwner { LockOwner(node: NodeID(1), session: SessionID(1), owner: key.owner) }

    private static var held: FileFailure { .refused(.wouldBlock, "lock", "another process on this mount holds a conflicting lock") }
    private static var tooMany: FileFailure { .refused(.noSpace, "lock", "the file has \(LockTable.capacity) locked ranges") }
}
