package import Primitives

/// The measured region-to-region table. A node measures its own region's row from its probes; up to
/// three reporters of each region (its members with the lowest ids) publish theirs as `RegionLinkFact`s
/// by gossip and push/pull, so that any node can print the whole matrix.
///
/// A cell is the median over its reporters. A reporter that fell silent (it left, or another took its
/// place) stops counting once a fresher one speaks: facts more than five minutes older than the
/// newest of their cell are passed over.
package struct RegionTable: Sendable {
    /// Facts kept at most: 40 regions, each to each, three reporters.
    package static let factsMax = 4_800
    static let reportersPerRegion = 3
    static let freshness: Int64 = 300_000_000_000
    private static let size = 16

    private var facts = NumberedTable<RegionLinkFact>(size: Self.size)
    /// When this version of each reached this node, by the same places.
    private var updated = Array(repeating: Instant.zero, count: Self.size)
    /// The places, ordered by from, to, reporter.
    private var order: [Int16] = []

    package init() {}

    /// Takes the fact in if it is newer than what is known; says whether it was.
    mutating func merge(_ fact: RegionLinkFact, now: Instant) -> Bool {
        if let place = place(of: fact) {
            guard fact.isNewer(than: facts[place]) else { return false }
            facts[place] = fact
            updated[place] = now
            return true
        }
        guard order.count < Self.factsMax else { return false }
        while true {
            guard let place = facts.insert(fact) else {
                arrange(facts.arrange(isLarger: true))
                continue
            }
            updated[place] = now
            order.insert(Int16(place), at: position(fact.from, fact.to, fact.reporter))
            return true
        }
    }

    /// Whether it would be taken in.
    func isNews(_ fact: RegionLinkFact) -> Bool {
        guard let place = place(of: fact) else { return order.count < Self.factsMax }
        return fact.isNewer(than: facts[place])
    }

    func fact(from: RegionID, to: RegionID, reporter: NodeID) -> RegionLinkFact? {
        facts.place(RegionLinkFact.number(reporter, from, to)) { $0.isFrom(reporter, from, to) }.map { facts[$0] }
    }

    /// Forgets all that a forgotten member reported.
    mutating func drop(reporter: NodeID) {
        while let number = order.firstIndex(where: { facts[Int($0)].reporter == reporter }) {
            let place = Int(order.remove(at: number))
            arrange(facts.arrange(isLarger: false, without: place))
        }
    }

    private mutating func arrange(_ moves: NumberedTable<RegionLinkFact>.Moves) {
        updated = moves.column(updated, empty: .zero)
        order = order.compactMap { moves[Int($0)].map { Int16($0) } }
    }

    private func place(of fact: RegionLinkFact) -> Int? {
        facts.place(fact.number) { $0 === fact || $0.isFrom(fact.reporter, fact.from, fact.to) }
    }

    private subscript(number: Int) -> RegionLinkFact { facts[Int(order[number])] }

    /// All facts that may travel: other reporters' and, where this node is one, its own.
    func published(by me: NodeID, isReporter: Bool) -> [RegionLinkFact] {
        order.lazy.map { facts[Int($0)] }.filter { isReporter || $0.reporter != me }
    }

    /// The regions that the table speaks of, in order.
    package var regions: [RegionID] {
        var names: [RegionID] = []
        for number in order.indices {
            names.append(self[number].from)
            names.append(self[number].to)
        }
        names.sort()
        var distinct: [RegionID] = []
        for name in names where distinct.last != name { distinct.append(name) }
        return distinct
    }

    /// Every measured cell, ordered by from and to.
    package var links: [RegionLink] {
        var cells: [RegionLink] = []
        var start = 0
        while start < order.count {
            let head = self[start]
            if let cell = link(from: head.from, to: head.to) { cells.append(cell) }
            while start < order.count, self[start].from == head.from, self[start].to == head.to { start += 1 }
        }
        return cells
    }

    /// What was measured from one region to another, in that direction.
    package func link(from: RegionID, to: RegionID) -> RegionLink? {
        let (facts, newest) = cell(from, to)
        guard !facts.isEmpty else { return nil }
        return RegionLink(
            from: from, to: to, median: Self.middle(facts.map(\.median)), p90: Self.middle(facts.map(\.p90)),
            minimum: .microseconds(Int64(facts.reduce(.max) { min($0, $1.minimum) })), samples: facts.reduce(0) { $0 + UInt64($1.samples) },
            reporters: facts.count, updated: newest)
    }

    /// The measured median between two regions, whichever of the two measured it, in nanoseconds.
    func medianNanoseconds(between a: RegionID, and b: RegionID) -> Int64? {
        let there = cell(a, b).facts
        let facts = there.isEmpty ? cell(b, a).facts : there
        return facts.isEmpty ? nil : Self.middle(facts.map(\.median)).inNanoseconds
    }

    /// The facts that count, and when the newest of them came.
    private func cell(_ from: RegionID, _ to: RegionID) -> (facts: [RegionLinkFact], newest: Instant) {
        let start = position(from, to, NodeID(0))
        var end = start
        var newest = Instant(nanoseconds: .min)
        while end < order.count, self[end].from == from, self[end].to == to {
            newest = max(newest, updated[Int(order[end])])
            end += 1
        }
        let fresh = order[start..<end].filter { updated[Int($0)].nanoseconds >= newest.nanoseconds - Self.freshness }
        return (fresh.map { facts[Int($0)] }, newest)
    }

    private static func middle(_ values: [UInt32]) -> Duration {
        .microseconds(Int64(values.sorted()[(values.count - 1) / 2]))
    }

    private static func precedes(_ a: RegionLinkFact, _ from: RegionID, _ to: RegionID, _ reporter: NodeID) -> Bool {
        if a.from != from { return a.from < from }
        if a.to != to { return a.to < to }
        return a.reporter < reporter
    }

    private func position(_ from: RegionID, _ to: RegionID, _ reporter: NodeID) -> Int {
        var low = 0
        var high = order.count
        while low < high {
            let middle = (low + high) / 2
            if Self.precedes(self[middle], from, to, reporter) { low = middle + 1 } else { high = middle }
        }
        return low
    }

    func checkInvariants() {
        precondition(order.count <= Self.factsMax, "the region table outgrew its bound")
        for (number, place) in order.enumerated() {
            precondition(self.place(of: self[number]) == Int(place), "a fact is not found where it lies")
        }
        for number in order.indices.dropFirst() {
            let fact = self[number]
            precondition(Self.precedes(self[number - 1], fact.from, fact.to, fact.reporter), "the region table is out of order")
        }
    }
}
