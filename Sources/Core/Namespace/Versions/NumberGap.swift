package import Primitives

extension NamespaceState {
    /// Only `skipLostNumbers` raises the version by this much.
    package static let lostVersionGap: UInt64 = 1_000_000

    /// Skips the numbers that a lost end of the log may have used, so that a client which saw them never finds another file, or another
    /// version, under one. With `sealing`, the tree becomes a version after the gap.
    ///
    /// An unfinished clone is not sealed, because a version would make it look complete. The gap follows the source's whole log. If that
    /// ends in entries which the lost majority had replaced, the rebuild commits them, and they take the version numbers of the lost
    /// commits.
    package mutating func skipLostNumbers(sealing: Bool, time: WallTime) {
        nextInode += min(1 << 32, (InodeID.stableNumbers.lowerBound - min(nextInode, InodeID.stableNumbers.lowerBound)) / 2)
        lastChange += 1 << 40
        guard sealing else { return }
        let info = CommitInfo(author: "", message: "recovered from a surviving replica; later versions may be lost")
        let id = VersionID(version.rawValue + Self.lostVersionGap)
        history.append(VersionRecord(id: id, time: time, info: info, digest: tree.digest, tree: tree))
    }

    /// The same for the claims of a volume's exclusive writers. It is separate because older logs have rebuilds that skipped none.
    package mutating func skipLostClaims() { writers.skipLostClaims() }
}
