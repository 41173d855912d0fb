package import Primitives

package struct GarbageSettings: Hashable, Sendable {
    /// Least time for which nobody must have stored a chunk or vouched for it before it is collected:
    /// longer than a commit can take from its last copy to its entry in the log. Default 30 minutes,
    /// range 1 s...30 days; under 10 minutes for tests only.
    package var grace: Duration = .seconds(1_800)
    /// Names marked in one pass; default 8,388,608 (64 MiB of memory). With more, use more passes
    /// over fewer ranges each; a pass that would exceed it ends without sweeping.
    package var maximumMarks = 8 << 20
    package init() {}

    /// A command that names a chunk must enter the log within this time of the chunk's last touch. The rest of the grace is for its commit.
    package var trustedFor: Duration { grace * 3 / 4 }
}

/// Decides which stored chunks nobody can need any more: mark and sweep, in passes over part of the
/// name space.
///
/// Marked is what any version of any file system names whose chunks this node may hold, what the
/// sessions here see, and what is on its way from here. A chunk may be swept only if both hold:
/// 1. it is not marked, by a pass to which *every* group contributed to the end, each in a state that
///    held all that had been committed when the pass began;
/// 2. nobody has stored it here or vouched for it within `idle`: since `grace` before the pass began.
///
/// Why that is safe for a chunk that a commit is about to name: the commit first has every chunk
/// acknowledged by its holders, which is a touch there, and has them asked again where that was long
/// ago compared with the grace. So either the commit is part of a marked state (1), or the touch is too
/// young (2). Sessions vouch for what they alone name, again and again, at all holders. All times are
/// of this node's own clock: nothing depends on what others think the time is.
///
/// A marked name is kept as its first 64 bits: two names that agree in them are kept together, which
/// loses nothing but a little room.
package struct GarbageMarks: Sendable {
    struct Pass: Sendable {
        let ranges: ClosedRange<ChunkRange>
        let started: Instant
        /// Whether each group has been marked to the end.
        var groups: OrderedTable<GroupID, Bool>
        var marks = MarkSet()
    }

    package enum PassError: Error, Hashable, Sendable, CustomStringConvertible {
        case noPass
        case unknownGroup(GroupID)
        case unfinished([GroupID])
        case tooManyMarks(Int)
        package var description: String {
            switch self {
            case .noPass: "no pass is under way"
            case .unknownGroup(let group): "\(group) is not part of the pass"
            case .unfinished(let groups): "not marked to the end: \(groups.prefix(8).map(\.description).joined(separator: " "))"
            case .tooManyMarks(let limit): "more than \(limit) names to mark; make passes over fewer ranges"
            }
        }
    }

    package let settings: GarbageSettings
    var pass: Pass?

    package init(settings: GarbageSettings = GarbageSettings()) { self.settings = settings }

    package var isMarking: Bool { pass != nil }

    /// Begins a pass over some ranges. `groups` are all groups whose file systems may have chunks
    /// here, deleted ones left out. Everything that had been committed by `now` must be in the states
    /// that are marked. A pass under way is given up.
    package mutating func begin(ranges: ClosedRange<ChunkRange>, groups: [GroupID], now: Instant) {
        var table = OrderedTable<GroupID, Bool>()
        for group in groups { table[group] = false }
        pass = Pass(ranges: ranges, started: now, groups: table)
    }

    /// Marks names that are in use; in any number of calls.
    package mutating func mark(_ chunks: [ChunkReference]) throws(PassError) {
        guard let ranges = pass?.ranges else { throw .noPass }
        for chunk in chunks where ranges.contains(ChunkRange(of: chunk.id)) { pass?.marks.insert(chunk.id.words.0) }
        guard pass?.marks.count ?? 0 <= settings.maximumMarks else {
            pass = nil
            throw .tooManyMarks(settings.maximumMarks)
        }
    }

    /// The group is marked to the end.
    package mutating func finish(_ group: GroupID) throws(PassError) {
        guard pass != nil else { throw .noPass }
        guard pass?.groups.update(group, { $0 = true }) != nil else { throw .unknownGroup(group) }
    }

    /// Ends a pass.
    package mutating func end() { pass = nil }

    /// For how long nobody must have touched a chunk that may be swept now.
    package func idle(now: Instant) throws(PassError) -> Duration {
        guard let pass else { throw .noPass }
        return now - pass.started + settings.grace
    }

    /// Which of these may be deleted, provided that nobody has touched them within `idle`.
    package func sweepable(_ candidates: [ChunkID]) throws(PassError) -> [ChunkID] {
        guard let pass else { throw .noPass }
        let unfinished = pass.groups.filter { !$0.value }.map(\.key)
        guard unfinished.isEmpty else { throw .unfinished(unfinished) }
        return candidates.filter { pass.ranges.contains(ChunkRange(of: $0)) && !pass.marks.contains($0.words.0) }
    }
}

/// A set of evenly distributed words, in sorted buckets by their top bits. An insertion moves part of one bucket; nothing ever sorts
/// or rehashes the whole set, which would stall the event loop.
package struct MarkSet: Sendable {
    private static let bucketBits = 10

    /// Empty until the first insertion.
    private var buckets: [[UInt64]] = []
    private(set) var count = 0

    package init() {}

    package mutating func insert(_ word: UInt64) {
        if buckets.isEmpty { buckets = Array(repeating: [], count: 1 << Self.bucketBits) }
        let place = find(word)
        guard !place.isPresent else { return }
        buckets[place.bucket].insert(word, at: place.slot)
        count += 1
    }

    package func contains(_ word: UInt64) -> Bool { !buckets.isEmpty && find(word).isPresent }

    private func find(_ word: UInt64) -> (bucket: Int, slot: Int, isPresent: Bool) {
        let bucket = Int(word >> (64 - Self.bucketBits))
        let sorted = buckets[bucket]
        var low = 0
        var high = sorted.count
        while low < high {
            let middle = (low + high) / 2
            if sorted[middle] < word { low = middle + 1 } else { high = middle }
        }
        return (bucket, low, low < sorted.count && sorted[low] == word)
    }
}
