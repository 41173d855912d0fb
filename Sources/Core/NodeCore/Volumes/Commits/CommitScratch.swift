import Namespace
import Primitives

/// Scratch state of a volume commit.
struct CommitScratch {
    private(set) var isBackground = false
    /// Files that are open for writing are not published.
    private(set) var leavesOutOpenFiles = false
    /// The placements that offer the chunks of an unresolved earlier commit to their holders again, and that commit's outcome.
    private(set) var earlierPlacements: [UInt64]?
    private(set) var earlier: SettledCommit?
    /// The proposal for which `earlierPlacements` were made.
    private(set) var offeredBefore: Step?
    /// The placements that this commit waits for.
    private(set) var placements: [UInt64]?
    /// The request has begun a job, so it may hold large values.
    var hasJobs = false
    var offer = ChunkOffer()
    /// Of a checkpoint. It is computed once, because its pages number the steps.
    var contentToHold: ContentToHold?
    /// The change set. It is computed once and then updated in place.
    var publication: Publication?
    /// The log entry that publishes the change set.
    private(set) var pending: PendingCommit?
    /// Set once the session has taken over the commit's result.
    private(set) var hasMovedSession = false
    /// The version that the commit published, or the newest version if nothing was staged.
    private(set) var published: VersionID?
    /// The regions that were asked to confirm the commit. Their positions number the steps, because the plan may change meanwhile.
    private var askedRegions: [RegionID] = []

    /// No part of the change set has been proposed.
    var isUnsent: Bool { pending == nil && publication?.upload == nil }

    /// The step that waits for a region to apply the commit. Nil if the region was not asked.
    func confirmation(by region: RegionID) -> Step? { askedRegions.firstIndex(of: region).map { Step(.applied, $0, in: .region) } }

    mutating func beginConfirmation(by region: RegionID) -> Step {
        if let step = confirmation(by: region) { return step }
        askedRegions.append(region)
        return Step(.applied, askedRegions.count - 1, in: .region)
    }

    mutating func leaveOutOpenFiles() { leavesOutOpenFiles = true }

    /// A background commit never publishes files that are open for writing.
    mutating func beginInBackground() {
        isBackground = true
        leavesOutOpenFiles = true
    }

    mutating func beginEarlierPlacements(_ ids: [UInt64], before step: Step) { (earlierPlacements, offeredBefore) = (ids, step) }
    mutating func noteEarlierSettled(_ commit: SettledCommit?) { earlier = commit }

    mutating func beginPlacements(_ ids: [UInt64]) { placements = ids }
    mutating func forgetPlacements() { placements = nil }

    mutating func beginPublishing(_ commit: PendingCommit) { pending = commit }

    mutating func notePublished(_ version: VersionID) { published = version }
    mutating func noteSessionMoved() { hasMovedSession = true }
}
