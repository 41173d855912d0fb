/// The limits on the live content of a file system. A nil field is no limit.
package struct Quota: Hashable, Sendable {
    package var bytes: UInt64?
    /// Inodes of any type, without the root directory.
    package var files: UInt64?

    package init(bytes: UInt64?, files: UInt64?) {
        self.bytes = bytes
        self.files = files
    }
}

/// New quota limits. A nil field keeps its value, and 0 removes the limit.
package struct QuotaChange: Hashable, Sendable {
    package var bytes: UInt64?
    package var files: UInt64?

    package init(bytes: UInt64? = nil, files: UInt64? = nil) {
        self.bytes = bytes
        self.files = files
    }

    package var isEmpty: Bool { bytes == nil && files == nil }
}

/// The space that a file system of either kind uses, before compression and replication.
package struct FilesystemSpace: Hashable, Sendable {
    /// Inodes, as `Quota.files` counts them.
    package var files: UInt64
    /// Current content, as `Quota.bytes` counts it.
    package var liveBytes: UInt64
    /// Chunks that only older versions reference.
    package var historyBytes: UInt64
    /// The distinct chunks of the current content, plus its inline data.
    package var deduplicatedBytes: UInt64
    package var quota: Quota

    package init(files: UInt64, liveBytes: UInt64, historyBytes: UInt64, deduplicatedBytes: UInt64, quota: Quota) {
        self.files = files
        self.liveBytes = liveBytes
        self.historyBytes = historyBytes
        self.deduplicatedBytes = deduplicatedBytes
        self.quota = quota
    }
}
