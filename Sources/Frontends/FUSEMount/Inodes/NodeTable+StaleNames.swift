import FileAPI

// Names that the kernel still caches after another host has removed or renamed them. Only a network file system has those.

extension NodeTable {
    /// Whether the kernel knows more names of the file than it has.
    func hasStaleName(_ entry: Entry) -> Bool {
        guard isShared, let node = nodes[entry.number], !node.isDirectory else { return false }
        return !node.otherPlaces.isEmpty && node.otherPlaces.count >= entry.attributes.links
    }

    /// Gives `place` a new node, and withdraws the one with the stale names. Nil if it has none, or if the file is open.
    mutating func separateFromStaleNames(_ entry: Entry, at place: Place, _ freshness: Freshness) -> Entry? {
        guard hasStaleName(entry), let old = nodes[entry.number], old.opens == 0, old.hidden == nil, !old.isRetired,
            let attributes = old.attributes
        else { return nil }
        drop(place)
        withdraw(old.number)
        forget(old.number, 1)
        let freshness = Freshness(asked: tick(), now: freshness.now, seconds: entry.seconds)
        return present(give(old.inode, old.type, at: place), attributes, freshness)
    }

    mutating func expireNames(of number: UInt64, except valid: Place) {
        let asked = tick()
        effects.append(.expire(number, nodes[number]?.places.filter { $0 != valid } ?? [], asked: asked))
    }

    /// The kernel has dropped the name since tick `began`. Listings that were requested from `asked` on stay valid.
    mutating func didExpire(_ place: Place, of number: UInt64, asked: UInt64, began: UInt64) {
        // A lookup may have confirmed the name since.
        guard let node = node(at: place), node.number == number, node.place != place || node.known < began else { return }
        let earlier = nodes[place.parent]?.lostName ?? 0
        lose(place)
        update(place.parent) { $0.lostName = max(earlier, max(asked, 1) - 1) }
    }

    func cachesNames(in directory: UInt64, now: ContinuousClock.Instant) -> Bool {
        children[directory]?.contains { node(at: Place(parent: directory, name: $0))?.isCached(at: now) == true } ?? false
    }

    /// Records that the names of a page exist. The kernel may take them without attributes, or not at all, which renews no node.
    mutating func didList(_ page: DirectoryPage, of directory: UInt64) {
        guard !page.isLast, children[directory] != nil else { return }
        for entry in page.page {
            guard let listed = number(at: Place(parent: directory, name: entry.name)) else { continue }
            update(listed) { $0.listed = max($0.listed, page.asked) }
        }
    }

    /// The cached names that a listing has not shown, if it ends with `page`. All its pages were requested from tick `began` on, and the
    /// earlier ones were passed to `didList`.
    func missingNames(in directory: UInt64, endingWith page: DirectoryPage, began: UInt64, now: ContinuousClock.Instant)
        -> [(place: Place, node: UInt64)]
    {
        guard page.isLast, let known = children[directory] else { return [] }
        return known.subtracting(page.page.lazy.map(\.name)).compactMap { name in
            let place = Place(parent: directory, name: name)
            guard let node = node(at: place), node.isCached(at: now), max(node.known, node.touched, node.listed) < began else { return nil }
            // A name that is created between two pages may be in neither. Dropping a valid directory would break a process in it.
            return page.begin == 0 || !node.isDirectory ? (place, node.number) : nil
        }
    }
}

extension Node {
    /// Whether the kernel may use its names without a lookup.
    fileprivate func isCached(at now: ContinuousClock.Instant) -> Bool { lists.map { now < $0.until } ?? true }
}
