extension SortedMap: Sequence {
    /// Walks entries in order of their keys, opening pages as it comes to them. It holds the pages
    /// of the map as it was when it was made.
    @usableFromInline package struct Iterator: IteratorProtocol, Sendable {
        @usableFromInline let root: Page
        @usableFromInline var leaf = PackedEntries()
        @usableFromInline var index = 0
        /// The page above `leaf`, and the index of its next child.
        @usableFromInline var parent: Page?
        @usableFromInline var nextChild = 0
        /// Where the page after `parent` begins. Searching for it from the root is rare, and saves every scan from allocating a path.
        @usableFromInline var nextParent: Key?

        /// Starts at the first entry if `key` is nil.
        @inlinable init(root: Page, from key: Key?) {
            self.root = root
            seek(key)
        }

        @inlinable mutating func seek(_ key: Key?) {
            var page = root
            nextParent = nil
            while page.height > 0 {
                let child = key.map(page.upperBound) ?? 0
                if page.height == 1 {
                    parent = page
                    nextChild = child + 1
                } else if child < page.keys.count {
                    nextParent = page.keys[child]
                }
                page = page.children[child]
            }
            leaf = page.entries
            index = key.map { [leaf] in leaf.search($0).index } ?? 0
        }

        @inlinable package mutating func next() -> (key: Key, value: Value)? {
            while index == leaf.count {
                if let parent, nextChild < parent.children.count {
                    leaf = parent.children[nextChild].entries
                    nextChild += 1
                    index = 0
                } else if let key = nextParent {
                    seek(key)
                } else {
                    return nil
                }
            }
            defer { index &+= 1 }
            return leaf.read(at: index) { (Key(unpacking: &$0), Value(unpacking: &$0)) }
        }
    }

    @inlinable package func makeIterator() -> Iterator { Iterator(root: root, from: nil) }

    @inlinable package var underestimatedCount: Int { count }

    /// The entries from `key` (or the first after it) on.
    @inlinable package func scan(from key: Key) -> Iterator { Iterator(root: root, from: key) }

    /// Calls `body` for the entries from `low` up to but not including `high`, until it returns false.
    @inlinable package func forEach(from low: Key, to high: Key, _ body: (Key, Value) throws -> Bool) rethrows {
        var iterator = scan(from: low)
        while let (key, value) = iterator.next(), key < high {
            guard try body(key, value) else { return }
        }
    }
}
