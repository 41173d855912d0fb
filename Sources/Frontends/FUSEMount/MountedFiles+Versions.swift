import FileAPI
import FileService
import Primitives
import Synchronization

// What the kernel believes of a volume: a snapshot, in which names come and go by programs of this mount alone, until its session moves on
// to another version.

/// Names that the kernel was told are missing, for at least as long as it believes that.
struct MissingNames {
    /// Of each span of time. Others are looked for each time.
    static let limit = 65_536

    private var (recent, earlier): (Set<Place>, Set<Place>) = ([], [])
    private var began = ContinuousClock.now

    /// False where there are too many.
    mutating func insert(_ place: Place, for seconds: Double) -> Bool {
        if .now - began >= .seconds(seconds) { (recent, earlier, began) = ([], recent, .now) }
        guard recent.count < Self.limit else { return false }
        recent.insert(place)
        return true
    }

    mutating func removeAll() -> Set<Place> {
        defer { (recent, earlier) = ([], []) }
        return recent.union(earlier)
    }
}

extension MountedFiles {
    /// Attributes of any file, read in this order around a commit or a reload that somebody asks of the node itself: they have `settleAll`,
    /// `pauseWrites` and `renewAll` done. The first is empty, or says why not, in `refusalLimit` bytes at most.
    package static let (settlingAttribute, lendingAttribute, renewingAttribute) = ("atoll.settled", "atoll.lent", "atoll.renewed")
    package static let refusalLimit = 1_024
    private static let checkedAtOnce = 16

    /// What was written so far is staged, of files that stay open too.
    func settleAll() async -> [UInt8] {
        do throws(FileFailure) {
            let dirty = state.withLock { $0.nodes.nodes.values.filter { $0.pending != nil }.map(\.number) }
            for number in dirty { try await settle(number, waits: false) { .flush(handle: $0) } }
            try await endpoint.confirm()
            return []
        } catch { return Array([error.cause, error.hint].filter { !$0.isEmpty }.joined(separator: "; ").utf8.prefix(Self.refusalLimit)) }
    }

    /// How long the kernel may believe that there is no such name (seconds); nil where it has to ask each time, as on a network file system:
    /// others may be about to make what a program waits for.
    func believesMissing(_ place: Place) -> Double? {
        guard options.kind == .volume, options.attributeSeconds > 0 else { return nil }
        return state.withLock { $0.missing.insert(place, for: options.attributeSeconds) } ? options.attributeSeconds : nil
    }

    /// The kernel asks anew for all attributes, for names that were missing, and for those that are no longer the same object's. Other names
    /// stay: it would drop pages and working directories with them.
    func renewAll() async {
        let isServed = await endpoint.resumeWrites()
        guard let tell = notify.function else { return }
        let now = ContinuousClock.now
        let (numbers, missing, believed) = state.withLock { state in
            let believed = state.nodes.nodes.values.filter { $0.lists.map { now < $0.until } ?? false }
            return (Array(state.nodes.nodes.keys), state.missing.removeAll(), believed)
        }
        for place in missing { await tell(place.parent, .name(place.name)) }
        await withTaskGroup(of: Void.self) { group in
            for (index, node) in believed.enumerated() where isServed {
                if index >= Self.checkedAtOnce { await group.next() }
                // Many take longer than they are believed.
                guard let until = node.lists?.until, .now < until else { continue }
                group.addTask { [places = node.places, inode = node.inode] in
                    for place in places where await self.isNoLonger(inode, at: place) { await tell(place.parent, .name(place.name)) }
                }
            }
        }
        for number in numbers { await tell(number, .attributes) }
    }

    private func isNoLonger(_ inode: InodeID, at place: Place) async -> Bool {
        do throws(FileFailure) {
            return try await attributes(.stat(path: try path(place.parent, place.name), followLinks: false)).inode != inode
        } catch { return error.code == .notFound }
    }
}
