package import Primitives

/// The log commands that drop old versions now and leave the retention as it was.
///
/// Replicas apply retention only when a version is sealed, and `configure` cannot be batched. A prune is therefore three entries:
///
/// 1. `settings` installs a stricter retention, and saves the configured one inside it.
/// 2. `commit` seals a marker version that changes no file. Sealing drops the old versions.
/// 3. `NamespaceSettings.configured` restores the retention. Any replica can compute this entry, should the proposer fail.
package struct PrunePlan: Sendable {
    /// The message of a marker version.
    package static let message = "prune: old versions dropped"

    /// The time that `commit` must carry: ages are measured from it.
    package let time: WallTime
    package let settings: NamespaceSettings
    package let commit: NamespaceOperation
    /// The versions that it drops, ascending. If there are none, there is nothing to propose.
    package let dropped: [VersionID]

    /// Keeps the newest `count` versions. Markers do not count, so repeating a prune drops nothing more.
    package init(_ state: NamespaceState, keeping count: UInt32, author: String, time: WallTime) {
        var total = 0
        var counted: UInt32 = 0
        for version in state.history.versions.reversed() {
            guard counted < max(count, 1) else { break }
            total += 1
            if !version.isPruneMarker { counted += 1 }
        }
        let kept = UInt32(min(total + 1, Int(NamespaceLimits.versions)))
        self.init(state, settings: state.settings.pruning(versions: kept, age: nil), author: author, time: time)
    }

    /// Drops versions older than `age` nanoseconds, except the newest that is not a marker.
    package init(_ state: NamespaceState, olderThan age: UInt64, author: String, time: WallTime) {
        let newest = state.history.versions.last(where: { !$0.isPruneMarker }) ?? state.history.latest
        let limit = max(age, VersionHistory.age(of: newest, time))
        self.init(state, settings: state.settings.pruning(versions: NamespaceLimits.versions, age: limit), author: author, time: time)
    }

    private init(_ state: NamespaceState, settings: NamespaceSettings, author: String, time: WallTime) {
        guard let root = state.tree.inode(.root) else { preconditionFailure("a file system has a root directory") }
        // An unedited inode makes the change set non-empty, and conflicts with no concurrent commit.
        let fingerprint = InodeChange.Fingerprint(editID: root.editID, links: root.links)
        let unchanged = InodeChange(id: .root, inode: root, base: fingerprint, names: [], content: nil, xattrs: nil)
        let info = CommitInfo(author: author, message: Self.message)
        let latest = state.history.latest
        var after = state.history
        after.append(VersionRecord(id: VersionID(latest.id.rawValue + 1), time: time, info: info, digest: latest.digest, tree: latest.tree))
        after.prune(settings, now: time, pinned: state.conflictLog.pinnedVersions)
        var gone: [VersionID] = []
        for version in state.history.versions where !after.contains(version.id) { gone.append(version.id) }
        self.time = time
        self.settings = settings
        commit = .commitChanges(VolumeChanges(base: latest.id, inodes: [unchanged]), info)
        dropped = gone
    }

    /// Whether `state` has dropped all planned versions, apart from those that a conflict has pinned since.
    package func isComplete(in state: NamespaceState) -> Bool {
        let pinned = state.conflictLog.pinnedVersions
        return dropped.allSatisfy { !state.history.contains($0) || pinned.contains($0) }
    }
}

extension VersionRecord {
    var isPruneMarker: Bool { filesChanged == 0 && info.message == PrunePlan.message }
}

// While a prune runs, `maximumInodes` holds the configured retention: bit 63 is set, bits 17 to 51 are the age limit in seconds (0 for
// none), and bits 0 to 16 are the count. Volumes have no inode limit, and a replica that does not know this encoding reads a limit that
// cannot be reached.
extension NamespaceSettings {
    private static let pruningFlag: UInt64 = 1 << 63
    private static let ageShift: UInt64 = 17
    private static let ageMask: UInt64 = (1 << 35) - 1
    private static let countMask: UInt64 = (1 << 17) - 1

    /// Whether these are the temporary settings of a prune.
    package var isPruning: Bool { (maximumInodes ?? 0) >= Self.pruningFlag }

    /// The settings that the user configured: these, unless a prune has replaced them.
    package var configured: NamespaceSettings {
        guard isPruning, let saved = maximumInodes else { return self }
        let seconds: UInt64 = (saved >> Self.ageShift) & Self.ageMask
        var settings = self
        settings.maximumInodes = nil
        settings.versionsKept = UInt32(saved & Self.countMask)
        settings.versionAgeKept = seconds == 0 ? nil : seconds &* 1_000_000_000
        return settings
    }

    fileprivate func pruning(versions: UInt32, age: UInt64?) -> NamespaceSettings {
        var settings = configured
        let seconds: UInt64 = (settings.versionAgeKept ?? 0) / 1_000_000_000
        let saved: UInt64 = (seconds << Self.ageShift) | UInt64(settings.versionsKept)
        settings.maximumInodes = Self.pruningFlag | saved
        settings.versionsKept = versions
        settings.versionAgeKept = age
        return settings
    }
}
