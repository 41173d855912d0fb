/// One node of a `SortedMap`. Pages may be shared by many maps: a page is changed only by a map
/// that holds the only reference to it.
///
/// A leaf (height 0) has packed entries. An inner page has children of the height
/// below, and `keys[i]` is where `children[i + 1]` begins; nothing says where `children[0]` begins,
/// for it begins where the page does.
///
/// Sendable by rule, not by the compiler: a shared page is never written, except for its caches, which are atomic, and for the
/// eviction of a stored leaf's entries, which `Residency` guards.
@usableFromInline package final class SortedMapPage<Key: SortedMapKey, Value: Packable & Equatable & Sendable>: @unchecked Sendable {
    @usableFromInline package let height: Int
    // Changed through the only reference alone, so that accesses exclude each other without being counted.
    @usableFromInline @exclusivity(unchecked) package var keys: [Key]
    /// For the holder of the only reference. All others use `entries`.
    @usableFromInline @exclusivity(unchecked) var packed: PackedEntries
    @usableFromInline @exclusivity(unchecked) package var children: [SortedMapPage]
    /// Covers the whole subtree.
    @usableFromInline let hash: DigestCache
    @usableFromInline let residency: Residency
    @usableFromInline package let caches: PageCaches

    /// With `isResident` false, the leaf needs a `LeafSource` before it is read.
    @inlinable package init(leaf entries: PackedEntries, isResident: Bool = true) {
        height = 0
        keys = []
        packed = entries
        children = []
        hash = DigestCache()
        residency = Residency(isResident: isResident)
        caches = PageCaches()
    }

    @inlinable package init(height: Int, keys: [Key], children: [SortedMapPage]) {
        self.height = height
        self.keys = keys
        packed = PackedEntries()
        self.children = children
        hash = DigestCache()
        residency = Residency(isResident: true)
        caches = PageCaches()
    }

    /// A copy that its holder may change. It has no digest, because it is about to change.
    @inlinable func copy() -> SortedMapPage {
        height == 0 ? SortedMapPage(leaf: entries) : SortedMapPage(height: height, keys: keys, children: children)
    }

    /// Whether the two are known to have the same entries; false proves nothing.
    @inlinable package func isKnownEqual(to other: SortedMapPage) -> Bool {
        self === other || height == other.height && hash.matches(other.hash)
    }

    /// Nil until the digest of a map with this page has been computed.
    package var knownDigest: SortedMapDigest? { hash.digest }

    /// Sets the digest of a page that was loaded, from the verified reference to it.
    package func assume(_ digest: SortedMapDigest) { hash.fill(digest) }

    @inlinable package func key(at index: Int) -> Key { entries.read(at: index) { Key(unpacking: &$0) } }

    @inlinable package func entry(at index: Int) -> (key: Key, value: Value) {
        entries.read(at: index) { (Key(unpacking: &$0), Value(unpacking: &$0)) }
    }

    /// The value of the entry at `index`, whose key is `key`. Unlike `entry(at:)`, it does not build the key again.
    @inlinable static func value(at index: Int, of key: Key, in entries: PackedEntries) -> Value {
        entries.read(at: index) { unpacker in
            _ = key.compare(toPacked: &unpacker)
            return Value(unpacking: &unpacker)
        }
    }

    /// How many keys are before `key`: in a leaf the index of the key, or where it would be.
    @inlinable package func lowerBound(_ key: Key) -> Int {
        if height == 0 { return entries.search(key).index }
        return keys.withUnsafeBufferPointer { keys in
            var low = 0
            var high = keys.count
            while low < high {
                let middle = (low &+ high) &>> 1
                if keys[middle] < key { low = middle &+ 1 } else { high = middle }
            }
            return low
        }
    }

    /// The index of the child of this inner page that would hold `key`.
    @inlinable package func upperBound(_ key: Key) -> Int {
        keys.withUnsafeBufferPointer { keys in
            var low = 0
            var high = keys.count
            while low < high {
                let middle = (low &+ high) &>> 1
                if key < keys[middle] { high = middle } else { low = middle &+ 1 }
            }
            return low
        }
    }
}
