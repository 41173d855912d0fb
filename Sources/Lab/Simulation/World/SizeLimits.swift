import Consensus
import NodeCore
import Primitives
import Workloads

/// The size limits of a world's nodes. Tiny ones make a small world reach the code that only large ones would.
struct SizeLimits: Sendable {
    var raft = RaftSettings()
    /// Nil for the node's default.
    var snapshotBytes: Int?
    var largeChangeRecords: Int?
    /// Each snapshot posts `Event.coldLeaves` to its node, with a random value.
    var hasColdLeaves = false
    /// The writes that one sync of a stand-in disk covers.
    var writeBatch = Int.max

    func apply(to settings: inout NodeSettings) {
        settings.raft = raft
        if let snapshotBytes { settings.snapshotBytes = snapshotBytes }
        if let largeChangeRecords { settings.largeChangeRecords = largeChangeRecords }
    }
}

extension SizeLimits {
    /// Keys of a scenario's `nodes_settings`.
    static let keys = [
        "append_size", "append_entries", "inflight_appends", "inflight_size", "apply_size", "apply_entries", "write_batch",
        "large_change_records", "snapshot_log_size", "kept_log_size", "kept_log_entries",
    ]

    init(settings table: SettingsTable) throws(SettingsError) {
        func size(_ key: String, from minimum: UInt64 = 1) throws(SettingsError) -> Int? {
            guard let node = table[key] else { return nil }
            return Int(try node.bytes(in: minimum...(1 << 30)))
        }
        self.init()
        if let bytes = try size("append_size") { raft.maximumAppendBytes = bytes }
        if let node = table["append_entries"] { raft.maximumAppendEntries = try node.integer(in: 1...65_536) }
        if let node = table["inflight_appends"] { raft.maximumInflightMessages = try node.integer(in: 1...4_096) }
        if let bytes = try size("inflight_size") { raft.maximumInflightBytes = bytes }
        if let bytes = try size("apply_size") { raft.maximumApplyBytes = bytes }
        if let node = table["apply_entries"] { raft.maximumApplyEntries = try node.integer(in: 1...65_536) }
        if let node = table["write_batch"] { writeBatch = try node.integer(in: 1...65_536) }
        if let node = table["large_change_records"] { largeChangeRecords = try node.integer(in: 1...1_000_000) }
        snapshotBytes = try size("snapshot_log_size")
        if let bytes = try size("kept_log_size", from: 0) { raft.compactionKeepBytes = bytes }
        if let node = table["kept_log_entries"] { raft.compactionKeepEntries = try node.integer(in: 0...1_000_000) }
    }
}
