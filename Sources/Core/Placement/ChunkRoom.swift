package import Primitives

// How much more a file system can take.

extension ChunkPlacement {
    /// Bytes of chunks for which there is room with every copy that shall be there: the fullest region is the bound. `free` tells what a node's
    /// disk still takes, where that is known; nil where it is of none.
    package func room(free: (NodeID) -> UInt64?) -> UInt64? { shares.compactMap { $0.room(free: free) }.min() }

    /// The same for one region.
    package func room(in region: RegionID, free: (NodeID) -> UInt64?) -> UInt64? { shares.first { $0.region == region }?.room(free: free) }

    /// The part of a disk's free space that a change of regions may take. A tenth of the disk, at most 16 GiB, stays for writes.
    package static func spaceForMoves(capacity: UInt64, free: UInt64) -> UInt64 { free - min(free, capacity / 10, 16 << 30) }

    /// The part that the cluster's own moves may take. It leaves a twentieth of the disk more, at most 4 GiB, because a node empties the
    /// trash when less than a tenth is free.
    package static func spaceForAutomaticMoves(capacity: UInt64, free: UInt64) -> UInt64 {
        spaceForMoves(capacity: capacity, free: free - min(free, capacity / 20, 4 << 30))
    }
}

extension ChunkPlacement.Share {
    /// Lots follow the weights and not what is free, so the region is full with the first of its nodes. A node that is away counts: what it
    /// lacks is brought to it later.
    fileprivate func room(free: (NodeID) -> UInt64?) -> UInt64? {
        var least: UInt64?
        // Of `copies` of a chunk a node gets as many as its part of the weights, one at most: what is beyond that goes to the lighter ones.
        var copies = UInt64(copies)
        var weights = candidates.reduce(0) { $0 + UInt64($1.weight) }
        for candidate in candidates.sorted(by: { $0.weight > $1.weight }) {
            let share = UInt64(candidate.weight) * copies
            let holdsAll = share >= weights
            if let free = free(candidate.node) { least = min(least ?? .max, holdsAll ? free : Self.scaled(free, by: weights, over: share)) }
            guard holdsAll else { continue }
            copies -= 1
            weights -= UInt64(candidate.weight)
        }
        return least
    }

    /// `value` × `factor` / `divisor`, at most what fits.
    private static func scaled(_ value: UInt64, by factor: UInt64, over divisor: UInt64) -> UInt64 {
        let product = value.multipliedFullWidth(by: factor)
        return product.high < divisor ? divisor.dividingFullWidth(product).quotient : .max
    }
}
