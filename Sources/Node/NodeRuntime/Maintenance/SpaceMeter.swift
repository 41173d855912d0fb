import FileAPI
import FileServer
import Namespace
import Primitives

/// Scans whole trees for `atoll du`, one at a time, and caches each result until the file system changes.
///
/// It is separate from `HistoryMeter`, which full-disk errors wait for.
actor SpaceMeter {
    private static let entryLimit = 100_000

    private var entries: [FilesystemID: (applied: UInt64, space: FilesystemSpace)] = [:]

    /// `applied` is the index of the last log entry that `state` includes.
    func space(of id: FilesystemID, _ state: NamespaceState, applied: UInt64) -> FilesystemSpace {
        if let entry = entries[id], entry.applied == applied { return entry.space }
        let space = FilesystemSpace(
            files: state.statistics.inodes - 1, liveBytes: state.statistics.allocated, historyBytes: state.historyBytes(),
            deduplicatedBytes: state.deduplicatedBytes(), quota: Quota(state.settings))
        if entries.count >= Self.entryLimit { entries.removeAll() }
        entries[id] = (applied, space)
        return space
    }
}
