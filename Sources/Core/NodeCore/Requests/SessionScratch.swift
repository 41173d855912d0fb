import FileAPI
import FileServer
import Primitives

/// Scratch state of opening a session, and of an operation in one.
struct SessionScratch {
    /// The operation counts as active in its session.
    private var isAdmitted = false
    private(set) var hasReadAhead = false
    /// The session is opened without a leader's confirmation of the newest version.
    private(set) var isUnconfirmed = false
    /// When the leader was first queried for the newest version.
    private(set) var leaderQueriedAt: Instant?
    /// This request is moving its volume session to another version.
    private(set) var holdsVersion = false
    private var failuresReported: Int?
    /// Of a change in a resumable session.
    var mark: SequenceMark?
    /// The largest file that this batch keeps inline. Set once the session's `BatchLedger` counts the request as running.
    var batchInlineLimit: Int?
    /// The layout of the reply to `readFiles`.
    var packedRead: PackedRead?

    /// Returns true on the operation's first run.
    mutating func admitOnce() -> Bool {
        defer { isAdmitted = true }
        return !isAdmitted
    }

    /// Returns true the first time that it is called.
    mutating func readAheadOnce() -> Bool {
        defer { hasReadAhead = true }
        return !hasReadAhead
    }

    /// Returns the time of the first call.
    mutating func beginLeaderQuery(now: Instant) -> Instant {
        let began = leaderQueriedAt ?? now
        leaderQueriedAt = began
        return began
    }

    mutating func endCatchUp(isConfirmed: Bool) { isUnconfirmed = !isConfirmed }
    mutating func holdVersion() { holdsVersion = true }
    /// Returns the value of the first call.
    mutating func failuresReported(first count: Int) -> Int {
        failuresReported = failuresReported ?? count
        return failuresReported ?? count
    }
}
