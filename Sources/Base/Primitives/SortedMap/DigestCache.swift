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

    @usableFromInline init() {}

    @usableFromInline func clear() {
        address.clear()
        summary.clear()
    }
}
