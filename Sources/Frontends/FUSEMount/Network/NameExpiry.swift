import FileAPI
import FileService
import Primitives
import Synchronization

/// Expires the kernel's names of a directory that another host has changed (docs/internals/mount.md#changed-directories).
///
/// The kernel needs the directory's lock for that, which the request that noticed the change usually holds. That request therefore only
/// invalidates the directory's attributes. The next path that leads through the directory requests them for its permission check, before
/// it uses a name, and that GETATTR waits.
final class NameExpiry: Sendable {
    private struct Round: Sendable {
        let isOver = Flight()
        let thread = InvalidatingThread()
    }

    private struct Directory: Sendable {
        var rounds: [Round] = []
        /// The threads that have changed it and not requested its attributes since. Their next GETATTR is that of a path walk, which
        /// holds no lock.
        var changers: Set<Int32> = []
    }

    /// A GETATTR waits this long at most, and checks the lock at that interval.
    private static let (timeout, interval) = (Duration.seconds(2), Duration.milliseconds(1))
    /// An invalidation that has not begun by then is taken to wait for a lock.
    private static let startLimit = Duration.milliseconds(100)
    /// The kernel's lifetime of a name begins a little later than the mount's.
    private static let margin = Duration.seconds(1)
    /// Before Linux 6.2: the most names to verify for one change, and the largest file whose pages may be dropped with its name.
    private static let verifiedNames = 64
    private static let smallFile: UInt64 = 1 << 20

    /// Whether the kernel can expire a name without dropping it (`FUSE_EXPIRE_ONLY`). Set at INIT.
    let isSupportedByKernel = Atomic(true)
    private let calls: SessionCalls
    private let inodes: Inodes
    private let kernel: KernelCache
    /// Only the directories with a round in progress.
    private let directories = Mutex<[UInt64: Directory]>([:])

    init(_ calls: SessionCalls, _ inodes: Inodes, _ kernel: KernelCache) {
        (self.calls, self.inodes, self.kernel) = (calls, inodes, kernel)
    }

    /// The kernel must not cache the attributes of such a directory, or a path walk would not wait.
    func isPending(_ number: UInt64) -> Bool { directories.withLock { $0[number] != nil } }

    func begin(_ names: Set<[UInt8]>, in number: UInt64) {
        let past = ContinuousClock.now - Self.margin
        let cached = inodes.with { table in
            names.filter { name in
                guard let node = table.node(at: Place(parent: number, name: name)) else { return false }
                return node.lists.map { past < $0.until } ?? true
            }
        }
        guard !cached.isEmpty else { return }
        let round = Round()
        directories.withLock { $0[number, default: Directory()].rounds.append(round) }
        Task.immediate {
            await InvalidatingThread.$current.withValue(round.thread) { await self.expire(cached, in: number) }
            self.directories.withLock { directories in
                directories[number]?.rounds.removeAll { $0.isOver === round.isOver }
                if directories[number]?.rounds.isEmpty == true { directories[number] = nil }
            }
            round.isOver.end()
        }
    }

    /// Call before the reply to a change of names in this directory. It waits for no lock.
    func didChange(_ number: UInt64, by thread: Int32) async {
        let isPending = directories.withLock { directories -> Bool in
            // 0 stands for every thread outside the mount's PID namespace.
            if thread != 0 { _ = directories[number]?.changers.insert(thread) }
            return directories[number] != nil
        }
        if isPending { await kernel.invalidate(number, .attributes) }
    }

    /// Call before the reply to a GETATTR. A caller that may hold the directory's lock waits only until the kernel blocks on that lock.
    func wait(for number: UInt64, thread: Int32) async {
        let (rounds, holdsNoLock) = directories.withLock { directories -> ([Round], Bool) in
            let isChanger = directories[number]?.changers.remove(thread) != nil
            return (directories[number]?.rounds ?? [], isChanger)
        }
        let began = ContinuousClock.now
        for round in rounds {
            while !round.isOver.isOver {
                let waited = ContinuousClock.now - began
                guard !Task.isCancelled, waited < Self.timeout else { return }
                if !holdsNoLock, round.thread.isBlocked.function?() ?? (waited > Self.startLimit) { return }
                await round.isOver.wait(atMost: holdsNoLock ? Self.timeout - waited : Self.interval)
            }
        }
    }

    private func expire(_ names: Set<[UInt8]>, in number: UInt64) async {
        if isSupportedByKernel.load(ordering: .relaxed) { return await kernel.invalidate(number, .expired(names)) }
        // An older kernel drops the name. That would break a process in a directory, and cost a large file its pages.
        var kept: [(place: Place, node: Node)] = []
        for name in names {
            let place = Place(parent: number, name: name)
            guard let node = inodes.with({ $0.node(at: place) }) else { continue }
            if node.isDirectory || node.opens > 0 || node.size > Self.smallFile {
                kept.append((place, node))
            } else {
                await kernel.invalidate(place)
            }
        }
        let newest = kept.sorted { $0.node.known > $1.node.known }.prefix(Self.verifiedNames).map { $0.place }
        await newest.concurrently(width: Self.verifiedNames) { [self] place in await dropIfStale(place) }
    }

    private func dropIfStale(_ place: Place) async {
        guard let node = inodes.with({ $0.node(at: place) }) else { return }
        let asked = inodes.tick()
        let isStale: Bool
        do throws(FileFailure) { isStale = try await calls.stat(place.parent, place.name).inode != node.inode } catch {
            isStale = error.code == .notFound
        }
        if isStale { return await kernel.expire([place], of: node.number, asked: asked) }
        inodes.with { table in
            if table.number(at: place) != nil { _ = table.cachedNames[place.parent]?.names.insert(place.name) }
        }
    }
}
