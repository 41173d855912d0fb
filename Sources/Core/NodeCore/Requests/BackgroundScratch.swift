import Primitives

/// Scratch state of background work on chunks.
struct BackgroundScratch {
    /// Chunks that no node could supply.
    private(set) var unavailableChunks: [ChunkID] = []
    /// The number of groups that a maintenance round has queried; nil until the catalog is confirmed.
    private(set) var groupsQueried: Int?

    /// The request serves as a gateway, and so asks no other.
    var isGateway = false
    /// `MoveBudget` has admitted the fetch.
    var hasSpace = false
    /// The answer to a `ContentRequest`.
    var answer = Answer.done
    var surplus = SurplusCheck.Outcome()
    var tally: ContentSurvey.Tally?
    var check = ReplicaCheck.Result()

    mutating func endFetch(unavailable: [ChunkID]) { unavailableChunks = unavailable }

    /// Returns true the first time that it is called.
    mutating func beginQueries() -> Bool {
        guard groupsQueried == nil else { return false }
        groupsQueried = 0
        return true
    }

    mutating func advanceQueries(by count: Int) { groupsQueried? += count }
}
