internal import APISchema
internal import Primitives
internal import Synchronization

/// The followers that have reported to this node. It is not stored: each follower reports again every few seconds.
final class FollowerTable: Sendable {
    private static let capacity = 65_536
    /// A follower that is silent for this long counts as gone.
    static let lifetime = Duration.seconds(60)

    private struct Entry {
        let volume: FilesystemID
        let report: FollowerReport
        let time: ContinuousClock.Instant
    }

    /// By the follower's id.
    private let entries = Mutex<[String: Entry]>([:])
    private let started = (instant: ContinuousClock.now, time: WallTime.now())
    private let overflowed = Mutex<ContinuousClock.Instant?>(nil)

    /// False for one lifetime after reports were lost: in a restart of the node, or for lack of room.
    func isComplete(forVolumeCreated created: WallTime, now: ContinuousClock.Instant = .now) -> Bool {
        let lastLoss = overflowed.withLock { $0 } ?? (created > started.time ? nil : started.instant)
        return lastLoss.map { now - $0 >= Self.lifetime } ?? true
    }

    func record(_ report: FollowerReport, of volume: FilesystemID, now: ContinuousClock.Instant = .now) {
        let isRecorded = entries.withLock { entries in
            if let known = entries[report.id] {
                guard known.report.sequence < report.sequence else { return true }
            } else if entries.count >= Self.capacity {
                entries = entries.filter { now - $0.value.time < Self.lifetime }
                guard entries.count < Self.capacity else { return false }
            }
            entries[report.id] = Entry(volume: volume, report: report, time: now)
            return true
        }
        if !isRecorded { overflowed.withLock { $0 = now } }
    }

    /// It includes the followers that have ended, because another node may have an earlier report of them.
    func reports(of volume: FilesystemID, now: ContinuousClock.Instant = .now) -> [FollowerReport] {
        entries.withLock { entries in entries.values.filter { $0.volume == volume && now - $0.time < Self.lifetime } }.map { entry in
            var report = entry.report
            report.ageMilliseconds = UInt64(max(0, (now - entry.time).inNanoseconds) / 1_000_000)
            return report
        }
    }
}
