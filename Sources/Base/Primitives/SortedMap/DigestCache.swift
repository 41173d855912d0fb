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
