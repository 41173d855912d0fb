extension SortedMap {
    /// One key at which two maps differ: `old` is nil where it was added, `new` where it was removed.
    @usableFromInline package struct Difference: Sendable {
        @usableFromInline package let key: Key
        @usableFromInline package let old: Value?
        @usableFromInline package let new: Value?
        @inlinable init(key: Key, old: Value?, new: Value?) {
            self.key = key
            self.old = old
            self.new = new
        }
    }

    /// The differences of two maps in order of their keys, found as they are asked for. Pages that
    /// the maps share, and pages whose digests are known and equal, are skipped: the cost follows
    /// what changed. Compute both digests first where the maps do not share pages.
    @usableFromInline package struct Differences: Sequence, IteratorProtocol, Sendable {
        @usableFromInline var old: Cursor
        @usableFromInline var new: Cursor
        /// Pages opened so far, for tests of the cost.
        @usableFromInline var opened = 0

        @inlinable init(old: Page, new: Page) {
            self.old = Cursor(old)
            self.new = Cursor(new)
        }

        package var pagesOpened: Int { opened }

        @inlinable package mutating func next() -> Difference? {
            while true {
                switch (old.head, new.head) {
                case (.end, .end): return nil
                case (.page(let a, let lowA), .page(let b, let lowB)): compare(a, lowA, b, lowB)
                case (.page(_, let low), .entry):
                    if Self.isBefore(new.key, low) { return takeNew() }
                    openOld()
                case (.entry, .page(_, let low)):
                    if Self.isBefore(old.key, low) { return takeOld() }
                    openNew()
                case (.page, .end): openOld()
                case (.end, .page): openNew()
                case (.entry, .end): return takeOld()
                case (.end, .entry): return takeNew()
                case (.entry, .entry):
                    if skipEqualEntries() { continue }
                    let order = new.compare(old.key)
                    if order < 0 { return takeOld() }
                    if order > 0 { return takeNew() }
                    let (before, after) = (old.take(), new.take())
                    if before.value != after.value { return Difference(key: before.key, old: before.value, new: after.value) }
                }
            }
        }

        /// Skips the run of entries that have the same bytes in both leaves. Returns whether there were any.
        @inlinable mutating func skipEqualEntries() -> Bool {
            let (a, b) = (old.path[old.path.count - 1], new.path[new.path.count - 1])
            let (left, right) = (old.leaf, new.leaf)
            let limit = Swift.min(left.count - a.index, right.count - b.index)
            var run = 0
            while run < limit, left.hasSameBytes(at: a.index + run, as: right, at: b.index + run) { run += 1 }
            guard run > 0 else { return false }
            old.advance(by: run)
            new.advance(by: run)
            return true
        }

        @inlinable mutating func takeOld() -> Difference {
            let (key, value) = old.take()
            return Difference(key: key, old: value, new: nil)
        }

        @inlinable mutating func takeNew() -> Difference {
            let (key, value) = new.take()
            return Difference(key: key, old: nil, new: value)
        }

        @inlinable mutating func openOld() {
            opened += 1
            old.open()
        }

        @inlinable mutating func openNew() {
            opened += 1
            new.open()
        }

        @inlinable mutating func compare(_ a: Page, _ lowA: Key?, _ b: Page, _ lowB: Key?) {
            if a.isKnownEqual(to: b) {
                old.skip()
                new.skip()
                return
            }
            // Of two pages that do not begin together the earlier one may hold what precedes the
            // other. Of two that do the higher is opened, so that equal pages below can meet.
            if Self.precedes(lowA, lowB) {
                openOld()
            } else if Self.precedes(lowB, lowA) {
                openNew()
            } else {
                let (heightA, heightB) = (a.height, b.height)
                if heightA >= heightB { openOld() }
                if heightB >= heightA { openNew() }
            }
        }

        /// Whether `key` is before everything in a page that begins at `low` (nil: at the very start).
        @inlinable static func isBefore(_ key: Key, _ low: Key?) -> Bool { low.map { key < $0 } ?? false }

        @inlinable static func precedes(_ a: Key?, _ b: Key?) -> Bool {
            guard let b else { return false }
            return a.map { $0 < b } ?? true
        }
    }

    /// A place in a tree: before a page that is not opened yet, or before an entry.
    @usableFromInline struct Cursor: Sendable {
        @usableFromInline enum Head: Sendable {
            case page(Page, low: Key?)
            case entry
            case end
        }
        @usableFromInline var path: [(page: Page, index: Int, low: Key?)] = []
        @usableFromInline var head: Head
        /// The entries of the last leaf that was opened.
        @usableFromInline var leaf = PackedEntries()

        @inlinable init(_ root: Page) { head = .page(root, low: nil) }

        /// Goes into the page at the head.
        @inlinable mutating func open() {
            guard case .page(let page, let low) = head else { preconditionFailure("only a page is opened") }
            path.append((page, 0, low))
            if page.height == 0 { leaf = page.entries }
            settle()
        }

        /// Leaves the page at the head behind, unopened.
        @inlinable mutating func skip() {
            if path.isEmpty { head = .end } else { advance(by: 1) }
        }

        @inlinable mutating func advance(by count: Int) {
            path[path.count - 1].index += count
            settle()
        }

        /// The key of the entry at the head.
        @inlinable var key: Key { leaf.read(at: path[path.count - 1].index) { Key(unpacking: &$0) } }

        /// Negative, zero or positive as `key` is before, at or after the entry at the head.
        @inlinable func compare(_ key: Key) -> Int {
            leaf.read(at: path[path.count - 1].index) { key.compare(toPacked: &$0) }
        }

        /// The entry at the head; goes to the next.
        @inlinable mutating func take() -> (key: Key, value: Value) {
            defer { advance(by: 1) }
            return leaf.read(at: path[path.count - 1].index) { (Key(unpacking: &$0), Value(unpacking: &$0)) }
        }

        @inlinable mutating func settle() {
            while let top = path.last {
                if top.page.height == 0 {
                    if top.index < leaf.count {
                        head = .entry
                        return
                    }
                } else if top.index < top.page.children.count {
                    head = .page(top.page.children[top.index], low: top.index == 0 ? top.low : top.page.keys[top.index - 1])
                    return
                }
                path.removeLast()
                if !path.isEmpty { path[path.count - 1].index += 1 }
            }
            head = .end
        }
    }

    /// What turns `old` into `self`.
    @inlinable package func differences(from old: SortedMap) -> Differences { Differences(old: old.root, new: root) }
}
