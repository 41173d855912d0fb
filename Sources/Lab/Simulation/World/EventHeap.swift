/// What is to happen, in order of time; what is due at one moment happens in the order in which it
/// was put in. Keys of 16 bytes lie in a heap of four children a node, which costs fewer cache lines
/// than two; the actions lie still beside it.
struct EventHeap<Action> {
    /// The time above, below it the serial number and the action's slot: one comparison of 128 bits.
    private struct Key {
        let order: UInt128
        var at: Int64 { Int64(truncatingIfNeeded: order >> 64) }
        var slot: Int { Int(truncatingIfNeeded: order) & (1 << EventHeap.slotBits - 1) }

        init(at: Int64, serial: UInt64, slot: Int) {
            order = UInt128(UInt64(at)) << 64 | UInt128(serial << UInt64(EventHeap.slotBits) | UInt64(slot))
        }
    }

    private static var slotBits: Int { 24 }
    private var keys: ContiguousArray<Key> = []
    private var slots: ContiguousArray<Action?> = []
    private var free: ContiguousArray<Int> = []
    private var serial: UInt64 = 0
    /// The first key was taken and is still there. What happens nearly always puts something new in, which then takes this place: one search
    /// instead of two.
    private var hasGap = false

    var count: Int { keys.count - (hasGap ? 1 : 0) }
    /// When the next one is due, in nanoseconds; nil where nothing is.
    var nextAt: Int64? { hasGap ? keys.dropFirst().prefix(4).lazy.map(\.at).min() : keys.first?.at }

    /// `at` is not negative.
    mutating func push(_ action: consuming Action, at: Int64) {
        let slot: Int
        if let reused = free.popLast() {
            slot = reused
            slots[slot] = action
        } else {
            slot = slots.count
            precondition(slot < 1 << Self.slotBits, "more than 16 million events wait; the world makes more than it does")
            slots.append(action)
        }
        serial += 1
        let key = Key(at: at, serial: serial, slot: slot)
        guard !hasGap else { return fillGap(with: key) }
        keys.append(key)
        keys.withUnsafeMutableBufferPointer { Self.siftUp($0, $0.count - 1) }
    }

    /// The next one, if it is due by `end`.
    mutating func pop(until end: Int64 = .max) -> (at: Int64, action: Action)? {
        if hasGap, let last = keys.popLast() { if keys.isEmpty { hasGap = false } else { fillGap(with: last) } }
        guard let top = keys.first, top.at <= end else { return nil }
        hasGap = true
        guard let action = slots[top.slot].take() else { preconditionFailure("an event was taken twice") }
        free.append(top.slot)
        return (top.at, action)
    }

    private mutating func fillGap(with key: Key) {
        hasGap = false
        keys[0] = key
        keys.withUnsafeMutableBufferPointer { Self.siftDown($0) }
    }

    private static func siftUp(_ keys: UnsafeMutableBufferPointer<Key>, _ start: Int) {
        var child = start
        let moving = keys[child]
        while child > 0 {
            let parent = (child - 1) / 4
            guard moving.order < keys[parent].order else { break }
            keys[child] = keys[parent]
            child = parent
        }
        keys[child] = moving
    }

    /// What was last is nearly always late: its place is sought from below, which spares a comparison at each height (Wegener,
    /// "Bottom-up-heapsort", 1993).
    private static func siftDown(_ keys: UnsafeMutableBufferPointer<Key>) {
        func earlier(_ a: Int, _ b: Int) -> Int { keys[a].order < keys[b].order ? a : b }
        var parent = 0
        let moving = keys[0]
        var first = 1
        while first + 3 < keys.count {
            let least = earlier(earlier(first, first + 1), earlier(first + 2, first + 3))
            keys[parent] = keys[least]
            parent = least
            first = 4 * parent + 1
        }
        if first < keys.count {
            // The last node has fewer children.
            let least = (first..<keys.count).reduce(first, earlier)
            keys[parent] = keys[least]
            parent = least
        }
        keys[parent] = moving
        siftUp(keys, parent)
    }
}
