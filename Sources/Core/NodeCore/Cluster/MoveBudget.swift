import Catalog
import FileAPI
import Membership
import Placement
import Primitives

/// The disk space that changes of regions may take until the disk is measured again.
struct MoveBudget {
    /// Nil until the first measurement.
    private var left: UInt64?
    /// Since the last measurement. The next one may not show these bytes yet.
    private var taken: UInt64 = 0
    private var hasRefused = false

    var isMeasured: Bool { left != nil }

    mutating func measured(capacity: UInt64, free: UInt64) {
        left = ChunkPlacement.spaceForMoves(capacity: capacity, free: free - min(free, taken))
        (taken, hasRefused) = (0, false)
    }

    mutating func take(_ bytes: UInt64) -> Bool {
        guard let available = left else { return true }
        guard bytes <= available else { return false }
        (left, taken) = (available - bytes, taken + bytes)
        return true
    }

    /// Returns true once for each measurement.
    mutating func shouldReport() -> Bool { !exchange(&hasRefused, with: true) }
}

extension NodeState {
    /// Fails a background fetch for a volume whose regions are changing if it would fill the disk. The caller tries again later.
    mutating func requireSpaceToMove(_ chunks: [ChunkReference], of group: GroupID, _ progress: inout RequestProgress) throws(Interrupt) {
        guard !progress.background.hasSpace else { return }
        // The node measured its disk when it started.
        if !rebalancer.budget.isMeasured, let facts = swim.member(settings.id)?.facts, facts.capacityBytes > 0 {
            rebalancer.budget.measured(capacity: facts.capacityBytes, free: facts.freeBytes)
        }
        guard !scope(of: group).isChanging || rebalancer.budget.take(chunks.reduce(0) { $0 + UInt64($1.length) }) else {
            let name = withRecord(of: group) { $0.label } ?? "\(group)"
            if rebalancer.budget.shouldReport() { deferred.append(.publish(.movePaused(name: name))) }
            throw .failure(FileFailure(.noSpace, operation: "move", object: "'\(name)'", cause: "the disk is nearly full"))
        }
        progress.background.hasSpace = true
    }
}
