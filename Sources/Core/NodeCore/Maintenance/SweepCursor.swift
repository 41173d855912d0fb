import Primitives

/// The position of garbage collection's sweep in the chunk store. The sweep has one request to the store in flight at a time.
struct SweepCursor {
    /// Stored chunks listed at once.
    private static let pageSize = 1_024
    /// Chunks deleted at once. Writers to the store wait for the deletion.
    private static let batchSize = 256

    /// The request to the store that is in flight.
    private(set) var pending: WaitToken?
    private var position: ChunkID?
    private var isLastPage = false
    /// The unreferenced chunks of the current page.
    private var candidates: [ChunkID] = []

    var isFinished: Bool { candidates.isEmpty && isLastPage }

    /// Removes the candidates that were touched for one of `groups`.
    mutating func spare(_ touches: GroupTouches, for groups: [GroupID]) { candidates = touches.untouched(candidates, by: groups) }

    /// Deletes the next candidates that have been idle for `idle`. Without candidates, lists the next chunks idle for `listing`.
    mutating func nextRequest(idle: Duration, listing: Duration, token: WaitToken) -> ChunkWork {
        pending = token
        guard !candidates.isEmpty else { return .listIdle(after: position, limit: Self.pageSize, idle: listing, token) }
        let batch = Array(candidates.prefix(Self.batchSize))
        candidates.removeFirst(batch.count)
        return .sweep(batch, idle: idle, token)
    }

    mutating func listed(_ unreferenced: [ChunkID], next: ChunkID?) {
        pending = nil
        position = next
        isLastPage = next == nil
        candidates = unreferenced
    }

    mutating func deleted(_ token: WaitToken) { if pending == token { pending = nil } }

    /// Ends the sweep early.
    mutating func abort() { listed([], next: nil) }
}
