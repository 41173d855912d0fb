/// How long this node's disk takes to sync one byte.
package struct SyncTime: Hashable, Sendable {
    /// 0 for a disk that is faster than `SyncMeter.resolution`.
    package var milliseconds: Int
    /// Whether the latest probe was about as slow, and the node's own writes do not explain that.
    package var isConfirmed: Bool

    package init(milliseconds: Int = 0, isConfirmed: Bool = false) { (self.milliseconds, self.isConfirmed) = (milliseconds, isConfirmed) }
}

/// Smooths the durations of the host's probes. The host posts the result as `Event.diskMeasured`.
///
/// The time rises once three probes in a row have taken twice as long, and falls once fifteen in a row have taken half as long.
package struct SyncMeter: Sendable {
    /// In milliseconds. Shorter syncs are not reported.
    static let resolution = 50
    private static let (probesToRise, probesToFall) = (3, 15)
    /// Each of these among the recent bytes excuses a millisecond. A steady 16 MiB/s thus excuses a sync of 2 s.
    private static let bytesPerMillisecond: UInt64 = 64 << 10

    private var milliseconds = 0
    /// In milliseconds, oldest first.
    private var probes: [Int] = []
    /// Decays by an eighth each second.
    private var recentBytes: UInt64 = 0

    package init() {}

    package var time: SyncTime {
        let unexplained = (probes.last ?? 0) - Int(clamping: recentBytes / Self.bytesPerMillisecond)
        return SyncTime(milliseconds: milliseconds, isConfirmed: milliseconds > 0 && unexplained * 2 >= milliseconds)
    }

    /// Whether the disk is or may be slow. The host then probes it even while the node is idle, as a node that the others avoid is.
    package var needsProbes: Bool { max(milliseconds, probes.last ?? 0) >= Self.resolution * DiskHealth.factorToStay }

    /// Call once a second with the bytes that the process has written in that second.
    package mutating func tick(bytesWritten: UInt64) { recentBytes = recentBytes - recentBytes / 8 + bytesWritten }

    package mutating func addProbe(milliseconds probe: Int) {
        probes.append(probe)
        if probes.count > Self.probesToFall { probes.removeFirst() }
        guard probes.count >= Self.probesToRise, let least = probes.suffix(Self.probesToRise).min(), let most = probes.max() else { return }
        if least >= max(Self.resolution, milliseconds * 2) {
            milliseconds = least
        } else if most * 2 <= milliseconds {
            milliseconds = most < Self.resolution ? 0 : most
        }
    }
}
