import Namespace
import Primitives

/// The numbers by which a session knows what it made itself. A commit gives such an object another number, of the
/// volume; whoever keeps numbers (a mount's kernel) goes on with the first. Bounded: beyond `capacity` the objects
/// published longest ago, and not used since, are known by the volume's numbers only, and the old ones are stale.
struct SessionNumbers {
    static let capacity = 262_144

    /// From the number shown first to that of now, and back. For looking up only.
    private var current: [InodeID: InodeID] = [:]
    private var shown: [InodeID: InodeID] = [:]
    private var order = BoundedQueue<InodeID>(capacity: capacity)
    /// Asked for since their turn came last: they are passed over once (the clock algorithm). For looking up only.
    private var used: Set<InodeID> = []
    /// Numbers that no object of a volume ever gets.
    private(set) var fresh: UInt64 = 1 << 62

    struct Pair: Hashable, Sendable {
        let first: InodeID
        let now: InodeID
    }

    init() {}

    /// Those that an earlier session of the same objects had, published longest ago first.
    init(_ pairs: [Pair]) { add(pairs) }

    mutating func add(_ pairs: [Pair]) { for pair in pairs { show(pair.now, as: pair.first) } }

    /// A mount that has lost its session still knows the fresh numbers of that one, so each session starts elsewhere.
    mutating func startFreshNumbers(seed: UInt64) { continueFreshNumbers(after: SeededGenerator.mix(seed)) }

    mutating func continueFreshNumbers(after number: UInt64) { fresh = 1 << 62 | number % (1 << 61) }

    var pairs: [Pair] {
        var rest = order
        var pairs: [Pair] = []
        while let first = rest.pop() { if let now = current[first] { pairs.append(Pair(first: first, now: now)) } }
        return pairs
    }

    func now(_ number: InodeID) -> InodeID { current[number] ?? number }
    func first(_ number: InodeID) -> InodeID { shown[number] ?? number }

    /// Whether `retire` has given the object another number. The old one stays stale, or a kernel would cache one file as two inodes.
    func isSuperseded(_ number: InodeID) -> Bool { current[number] == nil && shown[number].map { $0.rawValue >> 62 == 1 } == true }

    /// It is in use.
    mutating func touch(_ number: InodeID) { if current[number] != nil { used.insert(number) } }

    mutating func rename(_ renumbering: [VolumeCommit.Renumbering]) {
        for entry in renumbering {
            let first = shown.removeValue(forKey: entry.provisional) ?? entry.provisional
            show(entry.real, as: first)
        }
    }

    /// The object goes on under another number: the one that it had stands for its past.
    mutating func retire(_ first: InodeID) {
        let number = now(first)
        current[first] = nil
        show(number, as: takeFreshNumber())
    }

    /// For an object of the volume whose number the client knows as that of another.
    mutating func giveFreshNumber(to id: InodeID) { if shown[id] == nil { show(id, as: takeFreshNumber()) } }

    mutating func takeFreshNumber() -> InodeID {
        fresh += 1
        return InodeID(fresh)
    }

    private mutating func forgetOne() {
        while let oldest = order.pop() {
            if used.remove(oldest) != nil {
                _ = order.push(oldest)
                continue
            }
            if let forgotten = current.removeValue(forKey: oldest) { shown[forgotten] = nil }
            return
        }
    }

    private mutating func show(_ number: InodeID, as first: InodeID) {
        if current[first] == nil {
            if order.isFull { forgetOne() }
            _ = order.push(first)
        }
        current[first] = number
        shown[number] = first
    }
}
