/// A hash table that orders its entries by last use. Look-up, insertion, use and removal take O(1).
///
/// Iteration goes from the least to the most recently used entry and never depends on hash values. The table has no capacity:
/// its owner measures the entries and evicts `oldest` as needed.
@usableFromInline package struct LRUTable<Key: Hashable, Value> {
    /// A node of a doubly linked list. The links are indices into `slots`.
    @usableFromInline struct Slot {
        /// Nil while the slot is free.
        @usableFromInline var entry: (key: Key, value: Value)?
        @usableFromInline var older = -1
        @usableFromInline var newer = -1
        @inlinable init() {}
    }

    @usableFromInline var slotOfKey: [Key: Int] = [:]
    @usableFromInline var slots: [Slot] = []
    @usableFromInline var free: [Int] = []
    /// The ends of the list; -1, like a missing link, if the table is empty.
    @usableFromInline var oldestSlot = -1
    @usableFromInline var newestSlot = -1

    @inlinable package init() {}

    @inlinable package var count: Int { slotOfKey.count }
    /// The least recently used entry.
    @inlinable package var oldest: (key: Key, value: Value)? { oldestSlot < 0 ? nil : slots[oldestSlot].entry }

    @inlinable package func contains(_ key: Key) -> Bool { slotOfKey[key] != nil }

    /// Accesses a value without using it: an existing entry keeps its position, and a new one becomes the oldest.
    @inlinable package subscript(key: Key) -> Value? {
        get { slotOfKey[key].flatMap { slots[$0].entry?.value } }
        set {
            if let newValue { _ = store(key, newValue) } else { remove(key) }
        }
    }

    /// Returns the value and makes its entry the most recently used.
    @discardableResult @inlinable package mutating func use(_ key: Key) -> Value? {
        guard let slot = slotOfKey[key] else { return nil }
        makeNewest(slot)
        return slots[slot].entry?.value
    }

    /// Adds or replaces the value and makes its entry the most recently used.
    @inlinable package mutating func insert(_ key: Key, _ value: Value) {
        let slot = store(key, value)
        makeNewest(slot)
    }

    @discardableResult @inlinable package mutating func remove(_ key: Key) -> Value? {
        guard let slot = slotOfKey.removeValue(forKey: key) else { return nil }
        join(slots[slot].older, slots[slot].newer)
        free.append(slot)
        return slots[slot].entry.take()?.value
    }

    /// Returns the entry's slot. A new entry becomes the oldest.
    @inlinable mutating func store(_ key: Key, _ value: Value) -> Int {
        if let slot = slotOfKey[key] {
            slots[slot].entry = (key, value)
            return slot
        }
        let slot = free.popLast() ?? slots.count
        if slot == slots.count { slots.append(Slot()) }
        slots[slot].entry = (key, value)
        slotOfKey[key] = slot
        join(slot, oldestSlot)
        join(-1, slot)
        return slot
    }

    @inlinable mutating func makeNewest(_ slot: Int) {
        join(slots[slot].older, slots[slot].newer)
        join(newestSlot, slot)
        join(slot, -1)
    }

    /// Makes two slots neighbours. -1 represents the end of the list on that side.
    @inlinable mutating func join(_ older: Int, _ newer: Int) {
        if older < 0 { oldestSlot = newer } else { slots[older].newer = newer }
        if newer < 0 { newestSlot = older } else { slots[newer].older = older }
    }
}

extension LRUTable: Sequence {
    @usableFromInline package struct Iterator: IteratorProtocol {
        @usableFromInline let slots: [Slot]
        @usableFromInline var slot: Int

        @inlinable init(slots: [Slot], slot: Int) {
            self.slots = slots
            self.slot = slot
        }

        @inlinable package mutating func next() -> (key: Key, value: Value)? {
            guard slot >= 0 else { return nil }
            defer { slot = slots[slot].newer }
            return slots[slot].entry
        }
    }

    @inlinable package func makeIterator() -> Iterator { Iterator(slots: slots, slot: oldestSlot) }
}

extension LRUTable.Slot: Sendable where Key: Sendable, Value: Sendable {}
extension LRUTable: Sendable where Key: Sendable, Value: Sendable {}
