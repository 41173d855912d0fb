import Primitives

/// Which chunks were stored or vouched for of late, so that none of them is taken for garbage.
///
/// Time is cut into generations; each is a Bloom filter (Bloom, CACM 1970; three bits a name) over the
/// chunks touched in it. A name is a hash already, so its own words are the filter's hash functions.
/// A false positive keeps garbage for one generation longer and loses nothing: with half a million touches
/// in one generation 4 in 1,000 are. Memory is bounded at `generations` × 1 MiB, whatever is written.
///
/// Nothing is kept over a restart: whatever lies in the store when it opens counts as touched then.
struct RecentTouches {
    private static let words = 1 << 17
    private static let generations = 8

    private struct Generation {
        /// All its touches are earlier than this.
        var end: Instant
        var bits: [UInt64]

        func contains(_ places: (UInt64, UInt64, UInt64)) -> Bool { isSet(places.0) && isSet(places.1) && isSet(places.2) }
        private func isSet(_ place: UInt64) -> Bool { (bits[Int(place >> 6)] >> (place & 63)) & 1 == 1 }
    }

    private let span: Duration
    /// Oldest first.
    private var generations: [Generation] = []
    /// Before this time nothing is known.
    private var floor: Instant
    /// The time that the last sweep asked about. Later touches are never forgotten: the oldest generations are merged instead.
    var horizon: Instant?

    /// `span` is how long one generation lasts.
    init(span: Duration, now: Instant) {
        self.span = span
        floor = now
    }

    private static func bits(_ id: ChunkID) -> (UInt64, UInt64, UInt64) {
        let mask = UInt64(words * 64 - 1)
        return (id.words.1 & mask, id.words.2 & mask, id.words.3 & mask)
    }

    mutating func touch(_ id: ChunkID, now: Instant) {
        if generations.last.map({ $0.end <= now }) ?? true {
            if generations.count == Self.generations { dropOldest() }
            generations.append(Generation(end: now + span, bits: Array(repeating: 0, count: Self.words)))
        }
        let (a, b, c) = Self.bits(id)
        for bit in [a, b, c] { generations[generations.count - 1].bits[Int(bit >> 6)] |= 1 << (bit & 63) }
    }

    private mutating func dropOldest() {
        let oldest = generations.removeFirst()
        if let horizon, oldest.end < horizon {
            floor = max(floor, oldest.end)
        } else {
            generations[0].bits = zip(generations[0].bits, oldest.bits).map { $0 | $1 }
        }
    }

    /// Ends the current generation, so that earlier touches can be distinguished from later ones.
    mutating func endGeneration(now: Instant) {
        guard let last = generations.indices.last else { return }
        generations[last].end = min(generations[last].end, now)
    }

    /// An upper bound for the time of the chunk's last touch.
    func lastTouch(_ id: ChunkID) -> Instant {
        let bits = Self.bits(id)
        return generations.last { $0.contains(bits) }?.end ?? floor
    }

    /// Whether the chunk was surely not touched at `time` or later.
    func isIdle(_ id: ChunkID, since time: Instant) -> Bool {
        guard floor < time else { return false }
        let bits = Self.bits(id)
        return !generations.contains { $0.end > time && $0.contains(bits) }
    }
}
