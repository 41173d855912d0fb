import FileAPI
import FileService
import Primitives
import Synchronization

/// Makes the kernel's pages, sizes and names agree with the `NodeTable`.
final class KernelCache: Sendable {
    enum Staleness: Equatable {
        case attributes, content
        /// The attributes, and the pages of this byte range.
        case pages(Range<UInt64>)
        /// An entry of this directory.
        case name([UInt8])
        /// Entries of this directory that the kernel keeps, and looks up again before their next use.
        case expired(Set<[UInt8]>)
    }

    /// The kernel ignores a new size while a write extends the file, and when a concurrent request has overtaken the reply.
    private static let probeAttempts = 32

    /// Both are set while the mount is served. `probe` sends the kernel a file's attributes and returns the size that it has afterwards,
    /// or nil if it cannot reach the mount.
    let notify = Hook<@Sendable (UInt64, Staleness) async -> Void>()
    let probe = Hook<@Sendable (UInt64) async -> UInt64?>()
    private let inodes: Inodes
    private let turns = TurnQueue()
    /// The latest invalidation of outgrown pages, by node.
    private let outgrown = Mutex<[UInt64: Flight]>([:])
    /// The names that `expireInBackground` has yet to begin, by directory. A directory has an entry for as long as its task runs.
    private let expiring = Mutex<[UInt64: [Place: (number: UInt64, asked: UInt64)]]>([:])

    init(_ inodes: Inodes) { self.inodes = inodes }

    func invalidate(_ number: UInt64, _ what: Staleness) async { await notify.function?(number, what) }

    /// The kernel locks the directory for this, so the caller's request must not hold that lock.
    func invalidate(_ place: Place) async { await invalidate(place.parent, .name(place.name)) }

    /// Returns when the kernel has the file's size, and no page of an older state. Concurrent callers wait for the same work.
    ///
    /// An invalidation leaves the kernel's size as it is, and `sendfile`, `splice`, `copy_file_range` and appends use that size without
    /// asking. The caller's request must hold no lock in the kernel.
    func reconcile(_ number: UInt64) async throws(FileFailure) {
        let isBehind = inodes.with { $0[number].map { $0.staleness != .none || $0.isSizeBehind } == true || $0.hasOutgrownPages(number) }
        guard isBehind || turns.isTaken(number) else { return await invalidateOutgrownPages(number) }
        try await turns.take(number) { () async throws(FileFailure) in
            switch inodes.with({ $0.takeStaleness(number) }) {
            case .none: break
            case .attributes: await invalidate(number, .attributes)
            case .content: await invalidate(number, .content)
            }
            await invalidateOutgrownPages(number)
            try await deliverSize(number)
        }
    }

    private func deliverSize(_ number: UInt64) async throws(FileFailure) {
        for _ in 0..<Self.probeAttempts {
            guard let before = inodes[number], before.isSizeBehind, before.failure == nil else { return }
            guard let probe = probe.function else { return inodes.with { $0.didVerifySize(number, before.size) } }
            guard let size = await probe(number) else {
                // The mount has been detached. After ESTALE the kernel looks an opened name up again, which brings it the size.
                guard inodes[number]?.isSizeSent == true else { throw Self.undelivered }
                return
            }
            inodes.with { $0.didVerifySize(number, size) }
            if size == before.size { return }
        }
        // A program of this mount keeps extending the file, and the kernel's size follows its writes.
        guard inodes[number]?.writer != nil || inodes[number]?.isSizeBehind == false else { throw Self.undelivered }
    }

    private static var undelivered: FileFailure { .refused(.stale, "open", "the kernel has not taken the file's new size") }

    // MARK: Files that another host extends

    /// Whether a reply with the file's size would have to wait for `invalidateOutgrownPages`.
    func hasOutgrownPages(_ number: UInt64) -> Bool {
        outgrown.withLock { $0[number] != nil || inodes.with { $0.hasOutgrownPages(number) } }
    }

    /// Call before a reply that can raise the kernel's size. The caller's request must not hold a page lock or block writeback.
    ///
    /// A cached page holds zeros beyond the size that the file had when it was read. The kernel raises its size first and invalidates
    /// its pages afterwards (`fuse_change_attributes` in fs/fuse/inode.c), so a concurrent reader would get those zeros.
    ///
    /// The kernel discards an attribute reply that follows an invalidation, so a program that follows the file can read the old end of file
    /// once more. Opens and locks invalidate in advance, and are not affected.
    func invalidateOutgrownPages(_ number: UInt64) async {
        let (own, earlier) = outgrown.withLock { flights -> (Flight?, Flight?) in
            guard inodes.with({ $0.takeOutgrownPages(number) }) else { return (nil, flights[number]) }
            let own = Flight()
            return (own, flights.updateValue(own, forKey: number))
        }
        if own != nil { await invalidate(number, .content) }
        await earlier?.wait()
        guard let own else { return }
        outgrown.withLock { if $0[number] === own { $0[number] = nil } }
        own.end()
    }

    // MARK: Effects

    /// Makes reads of a failed file reach the mount, and its names lead to a new node.
    func withdraw(_ number: UInt64) async {
        await invalidate(number, .content)
        for place in inodes[number]?.places ?? [] {
            await invalidate(place)
            inodes.with { if $0.number(at: place) == number { $0.drop(place) } }
        }
    }

    func expire(_ places: [Place], of number: UInt64, asked: UInt64) async {
        for place in places {
            let began = inodes.tick()
            await invalidate(place)
            inodes.with { $0.didExpire(place, of: number, asked: asked, began: began) }
        }
    }

    /// As `expire`, for a request that holds the directory's lock. Each name is queued once, and each directory has one task.
    func expireInBackground(_ places: [Place], of number: UInt64, asked: UInt64) {
        for place in places {
            let isFirst = expiring.withLock { expiring -> Bool in
                let isFirst = expiring[place.parent] == nil
                expiring[place.parent, default: [:]][place] = (number: number, asked: asked)
                return isFirst
            }
            if isFirst { Task.immediate { await self.expireQueuedNames(in: place.parent) } }
        }
    }

    private func expireQueuedNames(in directory: UInt64) async {
        while true {
            let names = expiring.withLock { expiring -> [Place: (number: UInt64, asked: UInt64)] in
                let names = expiring.removeValue(forKey: directory) ?? [:]
                if !names.isEmpty { expiring[directory] = [:] }
                return names
            }
            if names.isEmpty { return }
            for (place, stale) in names { await expire([place], of: stale.number, asked: stale.asked) }
        }
    }

    /// The kernel keeps inodes until its own memory is short, and the mount must track them all. So it invalidates the oldest names.
    func evict() async {
        for (number, known) in inodes.with({ $0.evictionCandidates() }) {
            // It may have been used since.
            guard let node = inodes[number], node.opens == 0, node.known == known else { continue }
            for place in node.places { await invalidate(place) }
        }
        inodes.with { $0.didEvict() }
    }
}
