import Primitives

/// The other members. What is asked of a peer for each packet, or of all peers in each period, lies in tables of its own
/// beside the rest, so that little is touched. A peer's index holds until another comes or goes. `SWIMState` bounds them
/// (`membersMax`).
struct PeerTable: Sequence, Sendable {
    private static let size = 16
    /// What each said of itself last: most news is old, and that is seen here.
    private var members = NumberedTable<MemberWords>(size: Self.size)
    /// When each was heard and is to be probed.
    private(set) var turns = Array(repeating: PeerTurn(), count: Self.size)
    private(set) var statuses = Array(repeating: MemberStatus.left, count: Self.size)
    private(set) var roundTrips = Array(repeating: RoundTripFigures(), count: Self.size)
    /// Where each one is, as last heard: exchanges tell of all.
    var coordinates = [NetworkCoordinate?](repeating: nil, count: Self.size)
    private var shortlist = Shortlist()
    private var places = [Int16](repeating: 0, count: Self.size)
    /// The rest, in order of their coming, by `places`.
    private var stored: [Peer] = []
    /// Their indices, in order of their ids.
    private var order: [Int16] = []

    struct Indices: RandomAccessCollection {
        fileprivate let order: [Int16]
        var startIndex: Int { 0 }
        var endIndex: Int { order.count }
        subscript(number: Int) -> Int { Int(order[number]) }
    }

    var count: Int { order.count }
    /// In order of the members' ids.
    var indices: Indices { Indices(order: order) }
    func makeIterator() -> LazyMapSequence<Indices, Peer>.Iterator { indices.lazy.map { self[$0] }.makeIterator() }

    subscript(index: Int) -> Peer {
        _read { yield stored[Int(places[index])] }
        _modify { yield &stored[Int(places[index])] }
    }

    func words(_ index: Int) -> MemberWords { members[index] }

    func index(of id: NodeID) -> Int? { members.place(id.rawValue) { $0.id == id } }

    /// Whether words of a member, said under `incarnation`, are no news beside what it said here last.
    func areKnown(_ new: MemberWords, of incarnation: UInt64) -> Bool {
        guard let index = index(of: new.id) else { return false }
        return words(index).areNewer(than: new, of: incarnation)
    }

    /// How many of the members have lower ids.
    func countBelow(_ id: NodeID) -> Int {
        var low = 0
        var high = order.count
        while low < high {
            let middle = (low + high) / 2
            if words(Int(order[middle])).id < id { low = middle + 1 } else { high = middle }
        }
        return low
    }

    mutating func insert(_ peer: Peer) {
        guard let index = members.insert(peer.record.words) else {
            arrange(members.arrange(isLarger: true))
            return insert(peer)
        }
        order.insert(Int16(index), at: countBelow(peer.id))
        places[index] = Int16(stored.count)
        stored.append(peer)
        roundTrips[index] = RoundTripFigures(peer.roundTrips)
        coordinates[index] = nil
        turns[index] = PeerTurn()
        updateTurn(of: index)
    }

    mutating func remove(at index: Int) -> Peer {
        let peer = self[index]
        order.remove(at: countBelow(peer.id))
        // The last one stored takes its place there.
        if let last = stored.popLast(), last.id != peer.id, let other = self.index(of: last.id) {
            places[other] = places[index]
            self[other] = last
        }
        arrange(members.arrange(isLarger: false, without: index))
        return peer
    }

    private mutating func arrange(_ moves: NumberedTable<MemberWords>.Moves) {
        turns = moves.column(turns, empty: PeerTurn())
        statuses = moves.column(statuses, empty: .left)
        roundTrips = moves.column(roundTrips, empty: RoundTripFigures())
        coordinates = moves.column(coordinates, empty: nil)
        places = moves.column(places, empty: 0)
        order = order.compactMap { moves[Int($0)].map { Int16($0) } }
        shortlist = Shortlist()
    }

    /// A peer's words are others.
    mutating func updateWords(of index: Int) { members[index] = self[index].record.words }

    /// A peer was asked, or its status is another.
    mutating func updateTurn(of index: Int) {
        let old = turns[index]
        turns[index].update(from: self[index])
        if turns[index].precedes(old) { shortlist = Shortlist() }
        statuses[index] = self[index].record.status
    }

    /// The present member heard of or asked least recently, of those that may be.
    mutating func next(where mayBe: (NodeID) -> Bool) -> Int? {
        if let next = shortlist.first(of: turns, where: { mayBe(words($0).id) }) { return next }
        shortlist = Shortlist(of: turns)
        if let next = shortlist.first(of: turns, where: { mayBe(words($0).id) }) { return next }
        return turns.indices.filter { turns[$0].isPresent && mayBe(words($0).id) }.min { turns[$0].precedes(turns[$1]) }
    }

    /// A packet came from a peer; with no time, none counts as come.
    mutating func noteHeard(_ index: Int, at moment: Instant?) { turns[index].heard(at: moment ?? Instant(nanoseconds: .min)) }

    mutating func addRoundTrip(_ index: Int, _ micros: UInt32) {
        self[index].roundTrips.add(micros)
        roundTrips[index] = RoundTripFigures(self[index].roundTrips)
    }

    mutating func forgetRoundTrips(_ index: Int) {
        self[index].roundTrips = RoundTripWindow()
        roundTrips[index] = RoundTripFigures()
    }

    func checkInvariants(of index: Int) {
        let peer = self[index]
        precondition(words(index) === peer.record.words && words(index).id == peer.id, "\(peer.id) has other words")
        precondition(self.index(of: peer.id) == index, "\(peer.id) is not found where it lies")
        precondition(statuses[index] == peer.record.status, "\(peer.id) has another status")
        precondition(roundTrips[index] == RoundTripFigures(peer.roundTrips), "\(peer.id) has other round trips")
        var turn = turns[index]
        turn.update(from: peer)
        precondition(turn == turns[index], "\(peer.id)'s turn to be probed is another than it should be")
    }
}
