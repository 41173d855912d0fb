/// A large value that is copied as one reference, until one of the copies is changed.
///
/// For values of dozens of fields with storage of their own, which lie in tables and are looked at much more often than
/// changed: each of those fields costs a copy a retain. And for what is passed on from hand to hand, as a datagram is.
///
/// Inlinable, so that other modules reach the value without generic code.
@usableFromInline package struct Boxed<Value: Sendable>: Sendable {
    @usableFromInline final class Storage: @unchecked Sendable {
        // Changed through its only owner alone, so that accesses exclude each other without being counted.
        @usableFromInline @exclusivity(unchecked) var value: Value
        @inlinable init(_ value: Value) { self.value = value }
    }

    @usableFromInline var storage: Storage

    @inlinable package init(_ value: Value) { storage = Storage(value) }

    @inlinable package var value: Value {
        _read { yield storage.value }
        _modify {
            if !isKnownUniquelyReferenced(&storage) { storage = Storage(storage.value) }
            yield &storage.value
        }
    }
}

extension Boxed: CustomStringConvertible {
    @usableFromInline package var description: String { "\(value)" }
}
