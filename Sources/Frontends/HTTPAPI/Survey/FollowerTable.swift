internal import APISchema
internal import Primitives
internal import Synchronization

/// The followers that have reported to this node. It is not stored: each follower reports again every few seconds.
final class FollowerTable: Sendable {
    private static let capacity = 65_536
    /// A follower that is silent for this long counts as gone.
    private static let lifetime = Duration.seconds(60)
    /// The time that the followers of a restarted node need to report again.
    private static let warmUp = Duration.seconds(10)

    private struct Entry {
        let volume: FilesystemID
        let report: FollowerReport
        let time: ContinuousClock.Instant
    }

    /// By the follower's id.
    private let entries = Mutex<[String: Entry]>([:])
    private let incompleteUntil: Mutex<ContinuousClock.Instant>

    init(now: ContinuousClock.Instant = .now) { incompleteUntil = Mutex(now + Self.warmUp) }

    /// False while followers may be missing, after a start or after a report found no room.
    func isComplete(now: ContinuousClock.Instant = .now) -> Bool { incompleteUntil.withLock { $0 <= now } }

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
        if !isRecorded { incompleteUntil.withLock { $0 = now + Self.lifetime } }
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
