import Catalog
import FileAPI
import Placement
import Primitives

/// The disk space that changes of regions may take until the disk is measured again.
struct MoveBudget {
    /// Nil until the first measurement.
    private var left: UInt64?
    private var hasRefused = false

    mutating func measured(capacity: UInt64, free: UInt64) {
        (left, hasRefused) = (ChunkPlacement.spaceForMoves(capacity: capacity, free: free), false)
    }

    mutating func take(_ bytes: UInt64) -> Bool {
        guard let available = left else { return true }
        if bytes <= available { left = available - bytes }
        return bytes <= available
    }

    /// Returns true once for each measurement.
    mutating func shouldReport() -> Bool { !exchange(&hasRefused, with: true) }
}

extension NodeState {
    /// Fails a background fetch for a volume whose regions are changing if it would fill the disk. The caller tries again later.
    mutating func requireSpaceToMove(_ chunks: [ChunkReference], of group: GroupID, _ progress: inout RequestProgress) throws(Interrupt) {
        guard !progress.background.hasSpace else { return }
        guard !scope(of: group).isChanging || upkeep.moves.take(chunks.reduce(0) { $0 + UInt64($1.length) }) else {
            let name = withRecord(of: group) { $0.label } ?? "\(group)"
            if upkeep.moves.shouldReport() { deferred.append(.publish(.movePaused(name: name))) }
            throw .failure(FileFailure(.noSpace, operation: "move", object: "'\(name)'", cause: "the disk is nearly full"))
        }
        progress.background.hasSpace = true
    }
}
