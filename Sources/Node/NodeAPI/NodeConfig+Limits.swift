/// What a node may use of its machine.
package struct NodeLimits: Sendable, Hashable, Codable {
    /// Bytes of chunks kept in memory. Default 256 MiB, range 16 MiB to 1 TiB. Advice: a quarter of
    /// the memory on a machine of its own.
    package var cacheBytes: UInt64 = 256 << 20
    /// Bytes on the disk for chunks that were read here and are stored elsewhere. Default (nil) a tenth of the disk, range 16 MiB to 1 PiB.
    package var readCacheBytes: UInt64?
    /// Bytes of the disk that stay free: writes are refused with ENOSPC before that, reads go on.
    /// Default 1 GiB, range 64 MiB to 1 PiB. Advice: enough for a day of logs and a compaction.
    package var diskReserveBytes: UInt64 = 1 << 30
    /// Whether new chunks that stay in the node's cache and do not compress are written past the kernel's. Default yes. Advice: no on disks
    /// that take milliseconds for each request, where short writes would wait behind long ones.
    package var directWrites = true
    /// Files and directories in the node's replicas and sessions, beyond which creating one fails with ENOSPC. Default (nil) derived
    /// from the machine's or the cgroup's memory; 0 for no limit; at most 2^40.
    package var files: UInt64?
    /// Sessions open at once. Default 4,096, range 16 to 1,000,000.
    package var sessions = 4_096
    /// Share of chunks and replicas that the node gets, next to the others of its region. Default 100,
    /// range 1 to 1,048,576. Advice: the capacity of its disk in GiB.
    package var weight: UInt32 = 100
    /// Bytes a second that scrubbing re-reads. Default 8 MiB, range 64 KiB to 10 GiB.
    package var scrubBytesPerSecond: UInt64 = 8 << 20
    /// Seconds between two rounds over all names, in which missing chunks are found and garbage is swept; and between two of scrubbing.
    /// Default 600, range 1 to 86,400.
    package var upkeepIntervalSeconds: UInt64 = 600
    /// Seconds for which nobody must have stored a chunk before it may be swept. Default 1,800, range 1 to
    /// 2,592,000. Advice: under 600 for tests only; a commit whose copies take longer must make them again.
    package var garbageGraceSeconds: UInt64 = 1_800
    /// Bytes a second that are fetched to make up for missing chunks. Default 32 MiB, range 64 KiB to 10 GiB.
    package var repairBytesPerSecond: UInt64 = 32 << 20

    /// Seconds for which a file system that is deleted through this node can be undeleted. Default (nil) a day; 0 for no trash.
    package var trashSeconds: UInt64?

    /// A quarter of the grace.
    package var touchSpan: Duration { .milliseconds(garbageGraceSeconds * 250) }

    /// Seconds after which the replicas of a node that is dead are put on another one. Default 300, range 5
    /// to 86,400; that of the catalog's leader counts. Advice: longer than a machine takes to start again.
    package var replicaGraceSeconds = 300

    package init() {}

    package enum CodingKeys: String, CodingKey, CaseIterable {
        case files, sessions, weight
        case replicaGraceSeconds = "replica_grace_s"
        case cacheBytes = "cache_bytes"
        case readCacheBytes = "read_cache_bytes"
        case diskReserveBytes = "disk_reserve_bytes"
        case directWrites = "direct_writes"
        case scrubBytesPerSecond = "scrub_bytes_per_s"
        case upkeepIntervalSeconds = "upkeep_interval_s"
        case garbageGraceSeconds = "garbage_grace_s"
        case repairBytesPerSecond = "repair_bytes_per_s"
        case trashSeconds = "trash_s"
    }

    package init(from decoder: any Decoder) throws {
        let values = try decoder.container(keyedBy: CodingKeys.self)
        cacheBytes = try values.decodeIfPresent(UInt64.self, forKey: .cacheBytes) ?? cacheBytes
        readCacheBytes = try values.decodeIfPresent(UInt64.self, forKey: .readCacheBytes)
        diskReserveBytes = try values.decodeIfPresent(UInt64.self, forKey: .diskReserveBytes) ?? diskReserveBytes
        directWrites = try values.decodeIfPresent(Bool.self, forKey: .directWrites) ?? directWrites
        files = try values.decodeIfPresent(UInt64.self, forKey: .files)
        sessions = try values.decodeIfPresent(Int.self, forKey: .sessions) ?? sessions
        weight = try values.decodeIfPresent(UInt32.self, forKey: .weight) ?? weight
        replicaGraceSeconds = try values.decodeIfPresent(Int.self, forKey: .replicaGraceSeconds) ?? replicaGraceSeconds
        scrubBytesPerSecond = try values.decodeIfPresent(UInt64.self, forKey: .scrubBytesPerSecond) ?? scrubBytesPerSecond
        upkeepIntervalSeconds = try values.decodeIfPresent(UInt64.self, forKey: .upkeepIntervalSeconds) ?? upkeepIntervalSeconds
        garbageGraceSeconds = try values.decodeIfPresent(UInt64.self, forKey: .garbageGraceSeconds) ?? garbageGraceSeconds
        repairBytesPerSecond = try values.decodeIfPresent(UInt64.self, forKey: .repairBytesPerSecond) ?? repairBytesPerSecond
        trashSeconds = try values.decodeIfPresent(UInt64.self, forKey: .trashSeconds)
    }
}
