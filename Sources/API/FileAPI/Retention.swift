import Primitives

/// Which versions a volume keeps. A commit drops the versions that exceed either limit; expired versions also go without one.
package struct Retention: Hashable, Sendable {
    package static let standard = Retention(versions: 1_000, ageSeconds: nil)
    package static let versionRange: ClosedRange<UInt32> = 1...VersionID.maximumKept
    /// 100 years.
    package static let maximumAgeSeconds: UInt64 = 3_153_600_000

    package var versions: UInt32
    /// Nil for no age limit.
    package var ageSeconds: UInt64?

    package init(versions: UInt32, ageSeconds: UInt64?) {
        self.versions = versions
        self.ageSeconds = ageSeconds
    }
}

/// New retention limits. A nil field keeps its value.
package struct RetentionChange: Hashable, Sendable {
    package var versions: UInt32?
    /// 0 removes the age limit.
    package var ageSeconds: UInt64?

    package init(versions: UInt32? = nil, ageSeconds: UInt64? = nil) {
        self.versions = versions
        self.ageSeconds = ageSeconds
    }

    package var isEmpty: Bool { versions == nil && ageSeconds == nil }

    package var isInRange: Bool { Retention.versionRange.contains(versions ?? 1) && (ageSeconds ?? 0) <= Retention.maximumAgeSeconds }
}

/// Which versions a prune drops. It never drops the newest version, nor one that a tag or an unresolved conflict references.
package enum PruneRule: Hashable, Sendable {
    case keep(UInt32)
    case olderThan(seconds: UInt64)
}

/// The space that a volume uses, before compression and replication.
package struct VolumeUsage: Hashable, Sendable {
    package var retention: Retention
    /// Versions that exist now.
    package var versions: UInt64
    /// File content of the newest version, as a quota counts it.
    package var liveBytes: UInt64
    /// Chunks that only older versions reference.
    package var historyBytes: UInt64
    /// Unresolved conflicts whose changes were set aside.
    package var setAside: UInt64 = 0

    package init(retention: Retention, versions: UInt64, liveBytes: UInt64, historyBytes: UInt64) {
        self.retention = retention
        self.versions = versions
        self.liveBytes = liveBytes
        self.historyBytes = historyBytes
    }
}

/// What a prune removes.
package struct PruneEstimate: Hashable, Sendable {
    package var versions: UInt64
    /// Chunks that only those versions reference, before compression and replication.
    package var bytes: UInt64

    package init(versions: UInt64, bytes: UInt64) {
        self.versions = versions
        self.bytes = bytes
    }
}
