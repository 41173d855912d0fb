import Synchronization

/// Records whether a front end's request has read from a replica that may lack commits, because its leader was unreachable.
///
/// The front end binds `current` while it serves the request, so that every response can say so, errors included.
package final class StaleReads: Sendable {
    @TaskLocal package static var current: StaleReads?

    private let flag = Atomic(false)

    package init() {}

    package var hasOccurred: Bool { flag.load(ordering: .relaxed) }

    /// Marks the request that this task serves, if any.
    package static func note() {
        guard let reads = current else { return }
        reads.flag.store(true, ordering: .relaxed)
    }
}
