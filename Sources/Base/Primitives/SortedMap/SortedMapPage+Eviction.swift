/// Has the entries of a stored leaf, so that they need not stay in memory.
package protocol LeafSource: AnyObject, Sendable {
    /// Returns exactly the entries that `leaf` had, or does not return. It may block.
    func entries(of leaf: AnyObject) -> PackedEntries
}

// Any thread may read a leaf at any time. Calls of `evictIfUnused` and `restore` for one leaf must not overlap.
extension SortedMapPage {
    @usableFromInline package var entries: PackedEntries {
        guard residency.pin() else {
            guard let source = caches.source.object as? any LeafSource else { preconditionFailure("an evicted leaf has a source") }
            return source.entries(of: self)
        }
        let entries = packed.retained()
        residency.unpin()
        return entries
    }

    package var isResident: Bool { residency.isResident }

    /// Drops the entries of a leaf that has a source, unless they were read since the last call.
    package func evictIfUnused() -> Bool {
        guard residency.revoke() else { return false }
        packed = PackedEntries()
        return true
    }

    package func restore(_ entries: PackedEntries) {
        precondition(!isResident, "the leaf has its entries")
        packed = entries
        residency.admit()
    }
}

extension PackedEntries {
    /// Not optimised, because the compiler may otherwise move the retain of the buffer behind the atomic operation that unpins it.
    @inline(never) @_optimize(none) fileprivate func retained() -> PackedEntries { self }
}
