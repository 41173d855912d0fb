/// What a node counts of itself; exported as metrics.
package struct Counters: Sendable, Hashable {
    package var events: UInt64 = 0
    package var operations: UInt64 = 0
    package var operationFailures: UInt64 = 0
    package var compoundsServed: UInt64 = 0
    package var proposals: UInt64 = 0
    package var entriesApplied: UInt64 = 0
    package var wideAreaRoundTrips: UInt64 = 0
    package var wideAreaBytes: UInt64 = 0
    package var callRetries: UInt64 = 0
    package var leaderQueries: UInt64 = 0
    package var chunksFetchedFromAfar: UInt64 = 0
    package var snapshotsSaved: UInt64 = 0
    /// Batches of chunks that could not be brought home; the next round of upkeep tries again.
    package var adoptionsFailed: UInt64 = 0
    /// Rounds over all names; chunks that were found missing in them, and those that were fetched for it.
    package var chunkRounds: UInt64 = 0
    package var chunksMissing: UInt64 = 0
    package var chunksRepaired: UInt64 = 0
    /// Sweeps of the store, chunks that nobody named and their bytes as stored; and rounds without a sweep,
    /// because chunks may lie here whose names are not known here.
    package var sweeps: UInt64 = 0
    package var chunksSwept: UInt64 = 0
    package var bytesSwept: UInt64 = 0
    package var sweepsHeldBack: UInt64 = 0
    /// Background commits, and those that failed; what they held stays staged and goes with the next.
    package var backgroundCommits: UInt64 = 0
    package var backgroundCommitsFailed: UInt64 = 0
    package init() {}
}
