import FileAPI
import FileService
import Primitives
import Synchronization

/// Brings the kernel's names and attributes up to a volume's new snapshot, and releases the views that no node needs any more.
final class SnapshotRenewal: Sendable {
    private struct State {
        /// The kernel has no name or attribute of a snapshot before this one.
        var epoch: UInt32
        var flight: Flight?
        var missing = MissingNames()
        /// What the node was last asked to keep.
        var kept: MountStep?
    }

    private static let checkedAtOnce = 16

    private let calls: SessionCalls
    private let volume: CachingSession
    private let inodes: Inodes
    private let kernel: KernelCache
    private let directories: Directories
    private let state: Mutex<State>

    init(_ volume: CachingSession, _ calls: SessionCalls, _ inodes: Inodes, _ kernel: KernelCache, _ directories: Directories) {
        (self.volume, self.calls, self.inodes, self.kernel, self.directories) = (volume, calls, inodes, kernel, directories)
        state = Mutex(State(epoch: volume.current.epoch))
        calls.undecided?.forget.set { places in
            for place in places {
                // The next path through the directory then waits for the node, and the name goes meanwhile.
                inodes.with { $0.expireAttributes(place.parent) }
                await kernel.invalidate(place.parent, .attributes)
            }
            for place in places { Task { await kernel.invalidate(place) } }
        }
    }

    /// Returns how many seconds the kernel may cache that a name is missing; nil if it may not.
    func cacheMissing(_ place: Place, _ freshness: NodeTable.Freshness, span: Double) -> Double? {
        state.withLock { state in
            guard freshness.asked > inodes.with({ $0.advanced }), state.missing.insert(place, span: span) else { return nil }
            return freshness.lasts ? NodeTable.longLifetime : freshness.seconds
        }
    }

    func didCreate(_ place: Place) { state.withLock { $0.missing.remove(place) } }

    /// Returns when the kernel has nothing older than `epoch`, by default that of the present snapshot.
    func renew(upTo epoch: UInt32? = nil) async {
        let wanted = epoch ?? volume.current.epoch
        while !Task.isCancelled {
            let next = state.withLock { state -> (flight: Flight, isOwn: Bool)? in
                guard state.epoch < wanted else { return nil }
                if let flight = state.flight { return (flight, false) }
                state.flight = Flight()
                return state.flight.map { ($0, true) }
            }
            guard let next else { return }
            // A task of its own: an interrupted command must not leave stale entries behind.
            if next.isOwn { Task { await invalidateChanges() } }
            await next.flight.wait()
        }
    }

    /// Returns whether a removal or rename had timed out. The kernel's names then show its outcome.
    func settleNames() async throws(FileFailure) -> Bool { try await calls.undecided?.settle { await renew() } ?? false }

    /// Notices the moves that no request of this mount has made, as when a failover loses changes. Runs until it is cancelled.
    func run() async {
        while (try? await Task.sleep(for: .milliseconds(100))) != nil {
            _ = try? await settleNames()
            await renew()
            await keepViews(always: false)
        }
    }

    /// A successor session keeps no views until it is asked to, so call this with `always` before a reload.
    func keepViews(always: Bool) async {
        let (present, used) = inodes.with { ($0.snapshot, Array($0.snapshots.keys)) }
        let views = Set((used + directories.snapshots).filter { $0.losses == present.losses && $0.view < present.view }.map(\.view))
        let kept = views.sorted().suffix(MountStep.listLimit).map { UInt64($0) }
        let step = MountStep.keepViews(kept, from: UInt64(present.view), followsAppends: inodes.followsAppends)
        guard always || state.withLock({ $0.kept != step }), (try? await volume.inner.perform(.mount(step), within: .seconds(5))) != nil
        else { return }
        state.withLock { $0.kept = step }
    }

    /// Invalidates the names that were missing, the names that now belong to another node, and the attributes that differ. Other names
    /// stay: the kernel would drop pages and working directories with them.
    private func invalidateChanges() async {
        let current = volume.current
        let (epoch, numbers) = inodes.with { table in
            table.beginMove(to: current)
            return (table.snapshot.epoch, table.nodes.keys.sorted())
        }
        for place in state.withLock({ $0.missing.removeAll() }) { await kernel.invalidate(place) }
        for start in stride(from: 0, to: numbers.count, by: MountStep.listLimit) {
            let batch = Array(numbers[start...].prefix(MountStep.listLimit))
            // A node that stays unresolved loses its names, and its next request reports the error.
            try? await calls.resolver?.resolve(batch)
            await batch.concurrently(width: Self.checkedAtOnce) { await self.check($0, epoch: epoch) }
        }
        // Last, so that a program that reads the new end of a file finds the files that it names.
        let behind = inodes.with { table in
            numbers.filter { number in table[number].map { $0.opens > 0 || $0.staleness != .none || $0.isSizeBehind } ?? false }
        }
        await behind.concurrently(width: Self.checkedAtOnce) { _ = try? await self.kernel.reconcile($0) }
        state.withLock { state in
            state.epoch = epoch
            return state.flight.take()
        }?.end()
    }

    private func check(_ number: UInt64, epoch: UInt32) async {
        guard let node = inodes[number] else { return }
        let isOld = node.isRetired || node.snapshot.epoch < epoch
        var isCurrent = node.isRetired
        for place in node.places where inodes[place.parent]?.isRetired != true {
            let found = isOld ? nil : try? await calls.stat(place.parent, place.name)
            if found?.inode != node.inode { await kernel.invalidate(place) }
            isCurrent = isCurrent || found.map { node.attributes?.looksLike($0) == true } ?? false
        }
        if node.isRetired, node.place.map({ inodes[$0.parent]?.isRetired }) != true {
            inodes.with { table in for place in table[number]?.places ?? [] { table.drop(place) } }
        }
        if !isCurrent {
            inodes.with { $0.expireAttributes(number) }
            await kernel.invalidate(number, .attributes)
        }
    }
}

/// Names that the kernel caches as missing, for at least as long as it does.
struct MissingNames {
    /// In each span of time. Others are looked up each time.
    static let limit = 65_536

    private var (recent, earlier): (Set<Place>, Set<Place>) = ([], [])
    private var began = ContinuousClock.now

    /// False if there are too many. `span` is the longest time for which the kernel caches any of them, in seconds.
    mutating func insert(_ place: Place, span: Double) -> Bool {
        if .now - began >= .seconds(span) { (recent, earlier, began) = ([], recent, .now) }
        guard recent.count < Self.limit else { return false }
        recent.insert(place)
        return true
    }

    mutating func remove(_ place: Place) { recent.remove(place) }

    mutating func removeAll() -> Set<Place> {
        defer { (recent, earlier) = ([], []) }
        return recent.union(earlier)
    }
}
