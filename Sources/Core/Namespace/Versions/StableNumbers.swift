package import Primitives

// Inode numbers that a session picks and the volume keeps, so that a file has one number in the mount that created it and in all
// later mounts. The volume's own counter, `nextInode`, stays below their range.

extension InodeID {
    /// The volume's numbers for objects whose provisional number is one of these plus the provisional bit.
    package static let stableNumbers: Range<UInt64> = (1 << 40)..<(1 << 53)

    var isStable: Bool { Self.stableNumbers.contains(rawValue) }

    /// The number that an incremental commit gives this new object, unless it is in use. Nil if the volume allocates one.
    var stableNumber: InodeID? {
        let number = InodeID(rawValue & ~Self.provisionalBit)
        return isProvisional && number.isStable ? number : nil
    }
}

extension NamespaceState {
    /// Makes a new session number its objects from a place, derived from `seed`, in the lower half of the stable numbers.
    /// The upper half is left to clients that choose numbers themselves.
    package mutating func startStableNumbers(seed: UInt64) {
        precondition(isSession, "only a session has provisional numbers")
        let range = InodeID.stableNumbers
        let headroom: UInt64 = 1 << 41
        let places = (range.upperBound - range.lowerBound) / 2 - headroom
        nextInode = InodeID.provisionalBit | (range.lowerBound + SeededGenerator.mix(seed) % places)
    }
}

extension NamespaceState {
    /// The volume's number for a new object of a session.
    mutating func allocateNumber(for provisional: InodeID, in index: ChangeIndex) -> InodeID {
        index.stableNumber(for: provisional) ?? allocateInode()
    }
}
