/// The progress or result of a node's last requested garbage collection.
package struct CollectionStatus: Hashable, Sendable {
    package enum Phase: String, Sendable {
        /// None was requested since the node started.
        case idle
        case collecting, compacting, done, failed
    }

    package var phase = Phase.idle
    /// Bytes returned to the disk, less those that compaction copied.
    package var freedBytes: UInt64 = 0
    package var sweptChunks: UInt64 = 0
    /// Bytes that no committed version references, but that were kept because they are recent or in use.
    package var protectedBytes: UInt64 = 0
    /// Seconds until the grace period of all those bytes has ended; nil if it was not applied.
    package var protectedSeconds: UInt64?
    /// Why less was freed than is possible.
    package var warnings: [String] = []
    /// Set in the phase `failed`.
    package var failure: String?

    package init() {}
}

/// A node that collects garbage on request. Both calls return at once.
package protocol GarbageCollecting: Sendable {
    /// Starts a collection. If one is running, another follows it and the status covers both.
    func startCollection() -> CollectionStatus
    func collectionStatus() -> CollectionStatus
}
