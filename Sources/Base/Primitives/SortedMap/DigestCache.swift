internal import Synchronization

/// A page's digest, once it is known. Any number of threads may read and fill the cache at once.
///
/// A shared page never changes, so threads that race to fill its cache store the same words, and no thread has to wait.
@usableFromInline struct DigestCache: ~Copyable, Sendable {
    private let first = Atomic<UInt64>(0)
    private let second = Atomic<UInt64>(0)
    private let third = Atomic<UInt64>(0)
    private let fourth = Atomic<UInt64>(0)
    private let volatile = Atomic<UInt64>(0)
    private let isFilled = Atomic<Bool>(false)

    @usableFromInline init() {}

    var digest: SortedMapDigest? {
        guard isFilled.load(ordering: .acquiring) else { return nil }
        let words = (
            first.load(ordering: .relaxed), second.load(ordering: .relaxed), third.load(ordering: .relaxed), fourth.load(ordering: .relaxed)
        )
        return SortedMapDigest(content: Digest(words: words), volatile: volatile.load(ordering: .relaxed))
    }

    func fill(_ digest: SortedMapDigest) {
        first.store(digest.content.words.0, ordering: .relaxed)
        second.store(digest.content.words.1, ordering: .relaxed)
        third.store(digest.content.words.2, ordering: .relaxed)
        fourth.store(digest.content.words.3, ordering: .relaxed)
        volatile.store(digest.volatile, ordering: .relaxed)
        isFilled.store(true, ordering: .releasing)
    }

    /// Only for the holder of the only reference to the page.
    @usableFromInline func clear() { isFilled.store(false, ordering: .relaxed) }

    /// Whether both digests are known and equal.
    @usableFromInline func matches(_ other: borrowing DigestCache) -> Bool {
        guard let digest else { return false }
        return digest == other.digest
    }
}

/// An object that is derived from a page's content, once it is known. Any number of threads may read and fill the cache at once.
@usableFromInline package struct CachedObject: ~Copyable, @unchecked Sendable {
    private let pointer = Atomic<Unmanaged<AnyObject>?>(nil)

    @usableFromInline init() {}

    deinit { pointer.load(ordering: .relaxed)?.release() }

    package var object: AnyObject? { pointer.load(ordering: .acquiring)?.takeUnretainedValue() }

    /// Keeps `object`, unless another thread has filled the cache first.
    package func fill(_ object: some AnyObject & Sendable) {
        let retained = Unmanaged<AnyObject>.passRetained(object)
        if !pointer.compareExchange(expected: nil, desired: retained, ordering: .acquiringAndReleasing).exchanged { retained.release() }
    }

    /// Only for the holder of the only reference to the page.
    func clear() {
        guard let old = pointer.load(ordering: .relaxed) else { return }
        pointer.store(nil, ordering: .relaxed)
        old.release()
    }
}

/// The caches of a page that the map itself does not fill.
@usableFromInline package struct PageCaches: ~Copyable, Sendable {
    /// The page's content address, for a map that is stored.
    package let address = CachedObject()
    /// An aggregate over the page's entries.
    package let summary = CachedObject()
    /// The `LeafSource` of a stored leaf. It is never cleared, because such a leaf is never changed in place.
    package let source = CachedObject()

    @usableFromInline init() {}

    @usableFromInline var hasSource: Bool { source.object != nil }

    @usableFromInline func clear() {
        address.clear()
        summary.clear()
    }
}

/// Whether a leaf's entries are in memory, and how many threads are copying them. No operation waits.
@usableFromInline struct Residency: ~Copyable, Sendable {
    private static var resident: UInt32 { 1 }
    private static var used: UInt32 { 2 }
    private static var reader: UInt32 { 4 }

    private let word: Atomic<UInt32>

    @usableFromInline init(isResident: Bool) { word = Atomic(isResident ? Self.resident : 0) }

    var isResident: Bool { word.load(ordering: .acquiring) & Self.resident != 0 }

    /// Returns true if the entries are in memory. They then stay there until `unpin`.
    func pin() -> Bool {
        let old = word.wrappingAdd(Self.reader, ordering: .acquiring).oldValue
        guard old & Self.resident != 0 else {
            unpin()
            return false
        }
        if old & Self.used == 0 { word.bitwiseOr(Self.used, ordering: .relaxed) }
        return true
    }

    func unpin() { word.wrappingSubtract(Self.reader, ordering: .releasing) }

    /// Publishes entries that have been stored in the leaf.
    func admit() { word.bitwiseOr(Self.resident | Self.used, ordering: .releasing) }

    /// Returns true if the caller may drop the entries: no thread has pinned them since the last call.
    func revoke() -> Bool {
        if word.compareExchange(expected: Self.resident, desired: 0, ordering: .acquiring).exchanged { return true }
        word.bitwiseAnd(~Self.used, ordering: .relaxed)
        return false
    }
}
