/// Numbers the linearizable reads by which a node brings its catalog up to date.
///
/// A node's catalog can be behind the log of a file system, which a later plan has changed already. Two steps that follow a plan are then
/// unsafe, and wait for a check that began after some moment:
///
/// - A leader changes the membership only after a check that began once it led. Otherwise it could undo its predecessor's move.
/// - A node deletes a replica only after a check that began once the replica had stopped receiving. Otherwise the group may have taken it
///   back, and count on what it has acknowledged since.
struct CatalogChecks {
    private var begun: UInt64 = 0
    private var passed: UInt64 = 0
    private var isRunning = false
    private var isWanted = false

    /// The number of the first check that begins after now.
    var next: UInt64 { begun + 1 }

    /// Asks for another check if the answer is no.
    mutating func hasPassed(_ number: UInt64) -> Bool {
        if passed < number { isWanted = true }
        return passed >= number
    }

    /// Returns whether a check must begin now.
    mutating func begin() -> Bool {
        guard isWanted, !isRunning else { return false }
        (begun, isRunning, isWanted) = (begun + 1, true, false)
        return true
    }

    mutating func end(hasSucceeded: Bool) {
        isRunning = false
        if hasSucceeded { passed = begun } else { isWanted = true }
    }
}
