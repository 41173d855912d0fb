import FileAPI
import FileService
import Primitives
import Synchronization

/// The `flock` and `fcntl` locks of a mounted volume. They hold among the programs of this mount and never reach a node.
///
/// The kernel could keep them, but it would tie them to a node id, and a reload can give a file another. Here they belong to the file's
/// number in the volume. As on a local file system, the two kinds do not conflict with each other.
final class VolumeLocks: FileLocks {
    private struct Owner: Hashable {
        let file: InodeID
        let kind: LockKey.Kind
        let id: UInt64

        var holder: LockOwner { LockOwner(node: NodeID(1), session: SessionID(1), owner: id) }
    }

    private struct State {
        var tables: [LockKey.Kind: LockTable] = [:]
        /// The last request that each owner was granted.
        var owners: [Owner: LockRequest] = [:]
        /// What each process waits for.
        var waiting: [UInt64: (owner: Owner, request: LockRequest)] = [:]
        /// Each ends with the next change of a file's locks.
        var changes: [InodeID: Flight] = [:]

        func conflict(_ owner: Owner, _ request: LockRequest) -> HeldLock? {
            tables[owner.kind]?.conflict(owner.file, request.range, exclusive: request.exclusive, owner: owner.holder)
        }

        /// Returns false if that would split a lock, and the table is full.
        @discardableResult
        mutating func release(_ owner: Owner, _ range: LockRange? = nil) -> Bool {
            guard owners[owner] != nil else { return true }
            if range == nil { owners[owner] = nil }
            changes.removeValue(forKey: owner.file)?.end()
            return tables[owner.kind]?.release(owner.file, range ?? LockRange(start: 0, length: .max), owner: owner.holder) ?? true
        }

        /// Follows the chain of waiting processes, as far as Linux does.
        func wouldDeadlock(_ owner: Owner, _ request: LockRequest) -> Bool {
            var next: (owner: Owner, request: LockRequest)? = (owner, request)
            for _ in 0..<10 {
                guard let blocker = next.flatMap({ conflict($0.owner, $0.request) })?.owner.owner else { return false }
                if blocker == owner.id { return true }
                next = waiting[blocker]
            }
            return false
        }
    }

    /// Called once, with the id of the first process that requests a lock.
    let firstUse = Hook<@Sendable (Int32) -> Void>()
    private let isUsed = Atomic(false)
    /// Called once, with the id of the first process whose lock file is refused.
    let firstLockFile = Hook<@Sendable (Int32) -> Void>()
    private let hasRefusedLockFile = Atomic(false)
    private let calls: SessionCalls
    private let inodes: Inodes
    private let options: MountOptions
    private let state = Mutex(State())

    init(_ calls: SessionCalls, _ inodes: Inodes, options: MountOptions) {
        (self.calls, self.inodes, self.options) = (calls, inodes, options)
    }

    /// The program sees only EOPNOTSUPP, so the mount must explain the refusal.
    func didRefuseLockFile(of process: Int32) {
        if !hasRefusedLockFile.exchange(true, ordering: .relaxed) { firstLockFile.function?(process) }
    }

    func lock(_ request: LockRequest, waitsUntil interruption: Flight?) async throws(FileFailure) {
        let owner = try await owner(request.key)
        if !isUsed.exchange(true, ordering: .relaxed), !options.localLocks { firstUse.function?(request.process) }
        var request = request
        request.place = inodes[request.key.node]?.place ?? state.withLock { $0.owners[owner]?.place }
        if owner.kind == .process, request.exclusive, try await preparesStaleWrite(request) {
            guard interruption != nil || state.withLock({ $0.conflict(owner, request) == nil }) else { throw Self.held }
            throw .refused(.stale, "lock", "another client has changed the file; open it again")
        }
        guard !request.range.isEmpty else { throw .refused(.invalid, "lock", "the range is empty") }
        defer { if interruption != nil { state.withLock { $0.waiting[owner.id] = nil } } }
        while let change = try state.withLock({ state throws(FileFailure) in try attempt(owner, request, waits: interruption != nil, &state)
        }) {
            guard let interruption else { throw Self.held }
            await withTaskGroup(of: Void.self) { group in
                for flight in [change, interruption] { group.addTask { await flight.wait() } }
                await group.next()
                group.cancelAll()
            }
            guard !interruption.isOver, !Task.isCancelled else { throw Self.held }
        }
    }

    /// Whether a write lock announces changes that build on an earlier version of a file. SQLite would put that version's pages into its
    /// journal or its log, from where they would reach the new version. In WAL mode it locks `NAME-shm`, and keeps a read lock on `NAME`.
    private func preparesStaleWrite(_ request: LockRequest) async throws(FileFailure) -> Bool {
        var nodes = [request.key.node]
        if let place = request.place, place.name.suffix(4).elementsEqual("-shm".utf8) {
            let database = Place(parent: place.parent, name: Array(place.name.dropLast(4)))
            nodes += state.withLock {
                $0.owners.values.filter { $0.key.owner == request.key.owner && $0.place == database }.map(\.key.node)
            }
        }
        for number in nodes where try await calls.resolved(number).isRetired { return true }
        return false
    }

    /// Returns nil if the lock is granted, and otherwise what to wait for.
    private func attempt(_ owner: Owner, _ request: LockRequest, waits: Bool, _ state: inout State) throws(FileFailure) -> Flight? {
        guard state.conflict(owner, request) == nil else {
            // flock(2) drops the old lock before it converts it. Otherwise two readers that both upgrade would deadlock.
            if owner.kind == .file { state.release(owner) }
            guard waits else { throw Self.held }
            if owner.kind == .process, options.localLocks {
                guard !state.wouldDeadlock(owner, request) else { throw .deadlock }
                state.waiting[owner.id] = (owner, request)
            }
            state.changes[owner.file] = state.changes[owner.file] ?? Flight()
            return state.changes[owner.file]
        }
        guard
            state.tables[owner.kind, default: LockTable()].grant(
                owner.file, request.range, exclusive: request.exclusive, owner: owner.holder)
        else { throw Self.tooMany }
        state.owners[owner] = request
        // A shared lock may have replaced an exclusive one.
        if !request.exclusive { state.changes.removeValue(forKey: owner.file)?.end() }
        return nil
    }

    func unlock(_ key: LockKey, _ range: LockRange) async throws(FileFailure) {
        let owner = try await owner(key)
        guard state.withLock({ $0.release(owner, range) }) else { throw Self.tooMany }
    }

    func test(_ request: LockRequest) async throws(FileFailure) -> (lock: RangeLock, process: Int32)? {
        let owner = try await owner(request.key)
        return state.withLock { state in
            guard let found = state.conflict(owner, request) else { return nil }
            let holder = state.owners[Owner(file: owner.file, kind: owner.kind, id: found.owner.owner)]
            return (RangeLock(range: found.range, exclusive: found.exclusive), options.localLocks ? holder?.process ?? 0 : 0)
        }
    }

    func release(_ key: LockKey) async {
        guard state.withLock({ !$0.owners.isEmpty }), let owner = try? await owner(key) else { return }
        state.withLock { _ = $0.release(owner) }
    }

    func willRelease(_ open: UInt64) {
        state.withLock { state in for (owner, request) in state.owners where request.open == open { state.release(owner) } }
    }

    func release(through open: UInt64) { willRelease(open) }
    func confirmsWrites(to number: UInt64) -> Bool { false }

    /// A session shows a file under a fresh number while readers keep its earlier content under the old one.
    private func owner(_ key: LockKey) async throws(FileFailure) -> Owner {
        guard !options.refusesLocks else { throw .refused(.notSupported, "lock", "a volume has no locks that hold between hosts") }
        guard let node = inodes[key.node] else { throw .refused(.stale, "lock", "unknown FUSE node id \(key.node)") }
        var file = node.use.identity ?? node.inode.committed
        if node.inode.rawValue >> 62 == 1, node.use.identity == nil {
            let step = MountStep.identify(node.inode, view: UInt64(try await calls.resolved(key.node).snapshot.view))
            guard case .position(let number) = try await calls.ask(.mount(step)) else { throw FileValue.unexpected }
            file = InodeID(number)
            inodes.with { $0.didIdentify(key.node, as: InodeID(number)) }
        }
        return Owner(file: file, kind: key.kind, id: key.owner)
    }

    private static var held: FileFailure { .refused(.wouldBlock, "lock", "another process on this mount holds a conflicting lock") }
    private static var tooMany: FileFailure { .refused(.noSpace, "lock", "the mount has \(LockTable.capacity) locked ranges") }
}
