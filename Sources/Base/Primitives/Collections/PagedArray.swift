/// An array whose copies share what they have in common.
///
/// Its elements lie in pages of at most `pageSize`. To append to a copy clones one page and the list of pages, where an array clones every
/// element: for histories that are long, that grow by one, and of which earlier states are kept.
///
/// Inlinable, and usable from inline as a type, as `OrderedTable` is.
@usableFromInline package struct PagedArray<Element> {
    @inlinable static var pageSize: Int { 32 }
    /// None is empty.
    @usableFromInline var pages: [[Element]] = []
    /// How many elements lie in each page and those before it.
    @usableFromInline var ends: [Int] = []

    @inlinable package init() {}

    @inlinable package init(_ elements: some Sequence<Element>) { for element in elements { append(element) } }

    @inlinable package mutating func append(_ element: Element) {
        let last = pages.count - 1
        if last >= 0, pages[last].count < Self.pageSize {
            pages[last].append(element)
            ends[last] += 1
        } else {
            ends.append(endIndex + 1)
            pages.append([element])
        }
    }

    /// Asks of each element once, in order. Pages that keep all of theirs are left alone.
    @inlinable package mutating func removeAll(where isUnwanted: (Element) -> Bool) {
        var hasChanged = false
        for page in pages.indices {
            guard let first = pages[page].firstIndex(where: isUnwanted) else { continue }
            let kept = pages[page][(first + 1)...].filter { !isUnwanted($0) }
            pages[page].replaceSubrange(first..., with: kept)
            hasChanged = true
        }
        guard hasChanged else { return }
        pages.removeAll(where: \.isEmpty)
        ends.removeAll(keepingCapacity: true)
        for page in pages { ends.append(endIndex + page.count) }
    }

    @inlinable package mutating func removeFirst() {
        pages[0].removeFirst()
        for page in ends.indices { ends[page] -= 1 }
        guard pages[0].isEmpty else { return }
        pages.removeFirst()
        ends.removeFirst()
    }
}

extension PagedArray: RandomAccessCollection {
    @inlinable package var startIndex: Int { 0 }
    @inlinable package var endIndex: Int { ends.last ?? 0 }

    /// Lent: who looks at one field of an element copies no other.
    @inlinable package subscript(position: Int) -> Element {
        _read {
            let page = page(of: position)
            yield pages[page][position - (ends[page] - pages[page].count)]
        }
    }

    @inlinable func page(of position: Int) -> Int {
        precondition(position >= 0 && position < endIndex, "there is no element \(position)")
        var low = 0
        var high = ends.count - 1
        while low < high {
            let middle = (low + high) / 2
            if ends[middle] <= position { low = middle + 1 } else { high = middle }
        }
        return low
    }
}

extension PagedArray: Sendable where Element: Sendable {}
