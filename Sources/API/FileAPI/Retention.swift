package import Primitives

/// Which versions a volume keeps. A commit drops the versions that exceed either limit; expired versions also go without one. Its undo
/// history is the exception: those versions stay for `undoSeconds` after they were replaced.
package struct Retention: Hashable, Sendable {
    package static let standard = Retention(versions: 1_000, ageSeconds: nil)
    package static let versionRange: ClosedRange<UInt32> = 1...VersionID.maximumKept
    /// 100 years.
    package static let maximumAgeSeconds: UInt64 = 3_153_600_000

    package var versions: UInt32
    /// Nil for no age limit.
    package var ageSeconds: UInt64?
    /// Whether `versions` was set explicitly, and so limits the undo history too.
    package var isHardLimit: Bool

    package init(versions: UInt32, ageSeconds: UInt64?, isHardLimit: Bool = false) {
        self.versions = versions
        self.ageSeconds = ageSeconds
        self.isHardLimit = isHardLimit
    }

    /// For how long a deletion can be undone, unless a hard limit is reached first.
    package var undoSeconds: UInt64 { ageSeconds ?? 86_400 }
}

/// New retention limits. A nil field keeps its value.
package struct RetentionChange: Hashable, Sendable {
    /// A hard limit; 0 returns to the default.
    package var versions: UInt32?
    /// 0 removes the age limit.
    package var ageSeconds: UInt64?

    package init(versions: UInt32? = nil, ageSeconds: UInt64? = nil) {
        self.versions = versions
        self.ageSeconds = ageSeconds
    }

    package var isEmpty: Bool { versions == nil && ageSeconds == nil }

    package var isInRange: Bool { (versions ?? 0) <= Retention.versionRange.upperBound && (ageSeconds ?? 0) <= Retention.maximumAgeSeconds }
}

/// Which versions a prune drops, undo history included. It keeps the newest, and any that a tag or an unresolved conflict references.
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
    /// How many of `versions` are undo history.
    package var undoVersions: UInt64 = 0
    /// When a low disk last dropped the undo history.
    package var undoDroppedAt: WallTime?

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
