import Primitives

/// News about as long as one another, in the order in which it goes out: the least sent first, and among those the newest.
/// What a packet takes lies together at the front, and mostly moves to the end of the ring. Hundreds of pieces wait at each
/// member, so they are small: a simulated cluster of a thousand has no cache for all of them.
struct NewsQueue: Sendable {
    /// Where a piece has its place: how often it was sent (8 bits), how many came before it (40, the highest first), and its
    /// bytes in a packet (16).
    struct Rank: Comparable, Sendable {
        private var bits: UInt64

        init(of news: MemberUpdate, order: UInt64) { bits = (~order & 0xFF_FFFF_FFFF) << 16 | UInt64(UInt16(news.encodedBytes)) }
        private init(bits: UInt64) { self.bits = bits }
        /// Behind all.
        static var none: Rank { Rank(bits: .max) }

        var sent: Int { Int(bits >> 56) }
        var order: UInt64 { ~bits >> 16 & 0xFF_FFFF_FFFF }
        var bytes: Int { Int(bits & 0xFFFF) }

        static func < (a: Rank, b: Rank) -> Bool { a.bits < b.bits }
        func sent(_ times: Int) -> Rank { Rank(bits: bits + UInt64(times) << 56) }
    }

    private struct Slot: Sendable {
        var rank = Rank.none
        var news: MemberUpdate?
    }

    /// A ring: none, or a power of two.
    private var slots: [Slot] = []
    private var start = 0
    private(set) var count = 0
    /// No piece is shorter: where less room is left nothing need be looked at.
    private var shortest = Int.max

    private func slot(_ place: Int) -> Int { (start + place) & (slots.count - 1) }

    func rank(_ place: Int) -> Rank { slots[slot(place)].rank }
    var lastRank: Rank? { count == 0 ? nil : rank(count - 1) }

    subscript(place: Int) -> MemberUpdate {
        guard let news = slots[slot(place)].news else { preconditionFailure("no news is there") }
        return news
    }

    /// Looks for its place from `start` on, before which it does not belong; the place that it got.
    mutating func insert(_ news: MemberUpdate, _ rank: Rank, from start: Int = 0) -> Int {
        if count == slots.count { grow() }
        shortest = min(shortest, rank.bytes)
        let place = place(of: rank, from: start)
        count += 1
        // Whoever are fewer make room: those before it, or those behind.
        let isEarly = 2 * place < count
        if isEarly { self.start = slot(slots.count - 1) }
        let end = isEarly ? 0 : count - 1
        slots[slot(end)] = Slot(rank: rank, news: news)
        move(from: end, to: place)
        return place
    }

    /// Mostly it is the last; what is not is mostly new, and near the front.
    private func place(of rank: Rank, from start: Int) -> Int {
        guard let last = lastRank, rank < last else { return count }
        var (low, high, step) = (start, start, 1)
        while high < count, self.rank(high) < rank { (low, high, step) = (high + 1, high + step, 2 * step) }
        high = min(high, count)
        while low < high {
            let middle = (low + high) / 2
            if self.rank(middle) < rank { low = middle + 1 } else { high = middle }
        }
        return low
    }

    mutating func remove(_ place: Int) -> MemberUpdate {
        let isEarly = 2 * place < count
        let end = isEarly ? 0 : count - 1
        move(from: place, to: end)
        let news = slots[slot(end)].news.take()
        if isEarly { start = slot(1) }
        count -= 1
        if count == 0 { shortest = .max }
        guard let news else { preconditionFailure("no news is there") }
        return news
    }

    /// Takes a piece past those between.
    private mutating func move(from: Int, to: Int) {
        guard from != to else { return }
        let (start, mask) = (start, slots.count - 1)
        let step = from < to ? 1 : -1
        var span = slots.mutableSpan
        var place = from
        while place != to {
            span.swapAt((start + place) & mask, (start + place + step) & mask)
            place += step
        }
    }

    private mutating func grow() {
        slots = (0..<count).map { slots[slot($0)] } + Array(repeating: Slot(), count: max(8, count))
        start = 0
    }

    /// A piece that may be taken next, or none.
    struct Candidate {
        let place: Int
        let rank: Rank
    }

    /// The first piece from `start` on that fits and is not about one of these matters.
    mutating func candidate(from start: Int, bytes: Int, except: [MemberUpdate.Key]) -> Candidate {
        guard shortest <= bytes else { return Candidate(place: start, rank: .none) }
        for place in start..<max(start, count) {
            let rank = rank(place)
            if rank.bytes <= bytes, except.isEmpty || !except.contains(self[place].key) { return Candidate(place: place, rank: rank) }
        }
        // So that they are not looked through in vain again.
        shortest = (0..<count).reduce(.max) { min($0, rank($1).bytes) }
        return Candidate(place: start, rank: .none)
    }
}
