import Logging
import ReplicaStorage
import Storage

/// Verifies the page segments at a bounded rate, so that corruption is repaired before a request needs the pages.
///
/// Its first round begins at a random segment, so a node that restarts often still covers all of them. Only the worker of
/// `SnapshotExchange` calls it.
final class PageScrubber: @unchecked Sendable {
    private let pause: Duration
    private let logger: Logger
    /// The bytes that may be read; negative after a segment that was larger.
    private var credit = 0
    private var nextRound = ContinuousClock.now
    private var isFirstRound = true
    private var hasBegun = false

    /// `pause` is the time between two rounds.
    init(pause: Duration, logger: Logger) { (self.pause, self.logger) = (pause, logger) }

    func step(_ snapshots: ReplicaSnapshots, budget: Int) {
        guard nextRound <= .now else { return }
        if !exchange(&hasBegun, with: true) { snapshots.moveScrub(to: .random(in: 0..<1)) }
        credit = min(credit, 0) + budget
        do throws(StorageError) {
            while credit > 0 {
                guard let step = try snapshots.scrub() else {
                    // The first round has left out the segments before its start.
                    if !exchange(&isFirstRound, with: false) { nextRound = .now + pause }
                    return
                }
                credit -= max(step.bytes, 64 << 10)
                if let damage = step.repaired { logger.warning("a page segment was repaired", metadata: ["damage": "\(damage)"]) }
            }
        } catch {
            logger.warning("a damaged page segment cannot be repaired", metadata: ["error": "\(error)"])
        }
    }
}
