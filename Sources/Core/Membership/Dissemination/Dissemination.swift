import Primitives

/// The news that this node still has to pass on (SWIM §4.1): each piece goes out a bounded number of
/// times, the least sent first and among those the newest first, so that fresh news overtakes stale.
struct Dissemination: Sendable {
    /// News kept at most; beyond that the most sent gives way.
    static let capacity = 512

    /// A piece of news, its bytes in a packet, and how often it was sent.
    struct Entry: Sendable {
        let update: MemberUpdate
        let bytes: Int
        let sent: Int
    }

    /// By length: what is short fills the end of a packet, and is found without looking through what is long.
    private var queues = InlineArray<3, NewsQueue>(repeating: NewsQueue())
    private(set) var count = 0
    /// How many pieces there are about members whose numbers end alike; empty until there is one. Numbers are given out in
    /// order, so that mostly one member's are counted, and where there are none nothing need be looked through.
    private var subjects: [UInt16] = []
    private var nextOrder: UInt64 = 0

    /// The queue of members' own words, of measurements, of what is claimed of members.
    private static func queue(of news: MemberUpdate) -> Int {
        switch news {
        case .alive: 0
        case .link: 1
        case .suspect, .dead, .left: 2
        }
    }

    var isEmpty: Bool { count == 0 }
    /// In order of their coming.
    var entries: [Entry] {
        queues.indices.flatMap { queue in (0..<queues[queue].count).map { (queues[queue].rank($0), queues[queue][$0]) } }
            .sorted { $0.0.order < $1.0.order }.map { Entry(update: $0.1, bytes: $0.0.bytes, sent: $0.0.sent) }
    }

    func isPending(_ key: MemberUpdate.Key) -> Bool {
        isAnything(about: key.subject) && queues.indices.contains { place(in: $0, about: key.subject) { $0.key == key } != nil }
    }

    /// Takes a piece of news in, in place of what it makes obsolete.
    mutating func enqueue(_ update: MemberUpdate) {
        let queue = Self.queue(of: update)
        if isAnything(about: update.subject) {
            let key = update.key
            // A measurement and a claim never replace each other.
            for other in queues.indices where (other == 1) == (queue == 1) {
                remove(other, about: update.subject) { $0.key == key || Self.settles(update, $0) }
            }
        }
        if count >= Self.capacity { dropMostSent() }
        _ = queues[queue].insert(update, NewsQueue.Rank(of: update, order: nextOrder))
        count += 1
        nextOrder += 1
        if subjects.isEmpty { subjects = Array(repeating: 0, count: Self.subjectsCount) }
        subjects[Self.place(of: update.subject)] += 1
    }

    private static let subjectsCount = 1_024
    private static func place(of subject: NodeID) -> Int { Int(truncatingIfNeeded: subject.rawValue) & (subjectsCount - 1) }
    private func isAnything(about subject: NodeID) -> Bool { !subjects.isEmpty && subjects[Self.place(of: subject)] > 0 }

    private func place(in queue: Int, about subject: NodeID, where isIt: (MemberUpdate) -> Bool) -> Int? {
        (0..<queues[queue].count).first { queues[queue][$0].subject == subject && isIt(queues[queue][$0]) }
    }

    private mutating func remove(_ queue: Int, about subject: NodeID, where isObsolete: (MemberUpdate) -> Bool) {
        while let place = place(in: queue, about: subject, where: isObsolete) { uncount(queues[queue].remove(place)) }
    }

    private mutating func removeLast(_ queue: Int) { uncount(queues[queue].remove(queues[queue].count - 1)) }

    private mutating func uncount(_ news: MemberUpdate) {
        subjects[Self.place(of: news.subject)] -= 1
        count -= 1
    }

    /// The oldest of what was sent most.
    private mutating func dropMostSent() {
        let last = queues.indices.filter { queues[$0].count > 0 }.max {
            queues[$0].rank(queues[$0].count - 1) < queues[$1].rank(queues[$1].count - 1)
        }
        if let last { removeLast(last) }
    }

    /// Whether `news` ends the matter that `old`, a suspicion, is about.
    private static func settles(_ news: MemberUpdate, _ old: MemberUpdate) -> Bool {
        guard case .suspect(let suspect, let accused, _) = old else { return false }
        switch news {
        case .alive(let words): return words.id == suspect && words.incarnation > accused
        case .dead(let id, _, _), .left(let id, _): return id == suspect
        case .suspect, .link: return false
        }
    }

    /// What fits `budget` bytes and `room` places, each counted as sent; news sent `limit` times is dropped.
    /// News on a matter that `already` speaks of stays behind.
    /// One sending of a measurement counts as `linkWeight`: what a push/pull brings just as well goes behind the
    /// news of members, and less often.
    mutating func take(budget: Int, room: Int, limit: Int, linkWeight: Int = 1, already: [MemberUpdate]) -> [MemberUpdate] {
        guard count > 0, budget > 0, room > 0 else { return [] }
        let spoken = already.map(\.key)
        var left = budget
        var taken: [MemberUpdate] = []
        taken.reserveCapacity(16)
        var ranks = InlineArray<64, NewsQueue.Rank>(repeating: .none)
        // The next of each queue that fits.
        var next = InlineArray<3, NewsQueue.Candidate> { queues[$0].candidate(from: 0, bytes: left, except: spoken) }
        while taken.count < min(room, ranks.count) {
            let queue = next[0].rank < min(next[1].rank, next[2].rank) ? 0 : next[1].rank < next[2].rank ? 1 : 2
            let rank = next[queue].rank
            guard rank < .none else { break }
            ranks[taken.count] = rank
            taken.append(queues[queue].remove(next[queue].place))
            left -= rank.bytes
            for other in next.indices where other == queue || next[other].rank < .none && next[other].rank.bytes > left {
                next[other] = queues[other].candidate(from: next[other].place, bytes: left, except: spoken)
            }
        }
        putBack(taken, ranks, limit, linkWeight)
        return taken
    }

    /// Counts what was taken as sent.
    private mutating func putBack(_ taken: [MemberUpdate], _ ranks: InlineArray<64, NewsQueue.Rank>, _ limit: Int, _ linkWeight: Int) {
        var isAnyDone = false
        // What was taken later belongs behind.
        var places = InlineArray<3, Int>(repeating: 0)
        for (number, news) in taken.enumerated() {
            let queue = Self.queue(of: news)
            let weight = queue == 1 ? linkWeight : 1
            if ranks[number].sent + weight < limit {
                places[queue] = queues[queue].insert(news, ranks[number].sent(weight), from: places[queue])
            } else {
                isAnyDone = true
                uncount(news)
            }
        }
        guard isAnyDone else { return }
        // The limit falls as members leave.
        for queue in queues.indices { while let last = queues[queue].lastRank, last.sent >= max(1, limit) { removeLast(queue) } }
    }

    /// Forgets what is pending about a member that is itself forgotten.
    mutating func drop(_ id: NodeID) {
        guard isAnything(about: id) else { return }
        for queue in queues.indices { remove(queue, about: id) { _ in true } }
    }
}
