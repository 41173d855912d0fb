internal import DequeModule

/// A first-in-first-out queue that refuses what does not fit. Every queue of the project is one.
@usableFromInline package struct BoundedQueue<Element> {
    private var elements = Deque<Element>()
    /// Kept beside the elements: whether there is anything is asked with each event, and must not cost a call of generic code.
    @usableFromInline package private(set) var count = 0
    package let capacity: Int

    package init(capacity: Int) {
        precondition(capacity > 0, "a queue needs a positive capacity")
        self.capacity = capacity
    }

    @inlinable package var isEmpty: Bool { count == 0 }
    package var isFull: Bool { count >= capacity }
    package var first: Element? { elements.first }

    /// Takes the element in, or returns false and leaves the queue as it was.
    package mutating func push(_ element: Element) -> Bool {
        guard !isFull else { return false }
        elements.append(element)
        count += 1
        return true
    }

    package mutating func pop() -> Element? {
        guard let element = elements.popFirst() else { return nil }
        count -= 1
        return element
    }
}

extension BoundedQueue: Sendable where Element: Sendable {}
