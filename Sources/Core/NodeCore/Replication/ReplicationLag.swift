import Catalog
import FileAPI
import Membership
import Namespace
import Primitives

/// Computes which version of a volume each region has, from this replica's history and the reports of the others (`ProgressReporter`).
///
/// A version is *complete* in a region once all live replicas there have applied it and have its chunks.
enum ReplicationLag {
    /// How far each region with a replica lags behind the newest version here. A region counts as its slowest live replica or, if none is
    /// alive, as the best last report of its replicas.
    static func lag(of group: GroupID, _ node: NodeServices) -> [RegionLag] {
        guard let record = node.catalog.filesystem(of: group), let files = node.groups.files(of: group) else {
            return []
        }
        let history = files.namespace.history
        return record.plan.regions.map { region in
            let known = record.plan.replicas.filter { $0.region == region }.map { replica in
                (
                    isAlive: replica.node == node.settings.id || node.swim.member(replica.node)?.status == .alive,
                    progress: reportedProgress(of: replica.node, group, node)
                )
            }
            let alive = known.filter(\.isAlive).map(\.progress)
            let reports =
                alive.isEmpty ? known.map(\.progress).sorted { $0.complete > $1.complete } : alive.sorted { $0.complete < $1.complete }
            guard let report = reports.first else {
                return RegionLag(region: region, version: VersionID(0), commits: 0, bytes: 0, time: .zero, isInTouch: false)
            }
            var lag = RegionLag(region: region, report: report, history: history, now: node.wallTime)
            lag.isInTouch = !alive.isEmpty
            return lag
        }
    }

    static func reportedProgress(of peer: NodeID, _ group: GroupID, _ node: NodeServices) -> VolumeProgress {
        if peer == node.settings.id, let own = node.volumeProgress(of: group) { return own }
        return node.groups[group]?.lag.reports[peer]
            ?? VolumeProgress(group: group, applied: VersionID(0), complete: VersionID(0), missingBytes: 0)
    }

    /// The state at the newest version that is complete in this region, and so readable without other regions. It is for sessions that do
    /// not consult a leader. Those that do may read later versions, from the regions where their chunks are durable.
    static func completeState(
        of state: NamespaceState, _ group: GroupID, atLeast version: VersionID = VersionID(0), _ node: inout NodeServices
    ) -> NamespaceState {
        guard let whole = raiseFloor(of: group, &node) else { return state }
        let wanted = max(whole, version)
        // The first retained version that is not older.
        return state.asOf(state.history.versions.first { $0.id >= wanted && !$0.isSetAside }?.id ?? wanted)
    }

    /// The newest complete version for readers. Unlike `completeVersion`, it does not fall when a replica returns or a chunk is corrupted:
    /// a read that needs a missing chunk then fails, where an older version would silently lack whole files.
    static func readableVersion(of group: GroupID, _ node: NodeServices) -> VersionID? {
        guard let whole = completeVersion(of: group, ignoringFills: true, node) else { return nil }
        return node.groups.with(group) { hosted -> VersionID in
            let version = max(whole, hosted.lag.floor, hosted.lag.joinedAt[node.settings.id] ?? whole)
            // The next version has the files of the one before.
            return hosted.machine.files?.namespace.history.isSetAside(version) == true ? VersionID(version.rawValue + 1) : version
        }
    }

    /// Returns the readable version and makes it the floor: no later watch, or session without a leader, gets an older one. It is called
    /// once a second, and whenever a version is served. A new replica's floor begins at the version at which it joined. After a restart it
    /// begins at the saved commit index, so only unsaved progress can be taken back, normally the last second's.
    @discardableResult
    static func raiseFloor(of group: GroupID, _ node: inout NodeServices) -> VersionID? {
        guard let readable = readableVersion(of: group, node) else { return nil }
        if node.settings.mutant != .readersWithoutFloor { _ = node.groups.update(group) { $0.lag.floor = readable } }
        return readable
    }

    /// Whether this region stores all content of the version, as far as this node knows.
    static func regionHas(_ version: VersionID, of group: GroupID, _ node: NodeServices) -> Bool {
        guard let whole = completeVersion(of: group, node) else { return false }
        return version <= whole && node.scope(of: group).stores(node.settings.region)
    }

    /// `ignoringFills`: a new replica does not count as lacking the versions from before it joined, which would turn its region back.
    static func completeVersion(of group: GroupID, ignoringFills: Bool = false, _ node: NodeServices) -> VersionID? {
        guard let record = node.catalog.filesystem(of: group), let own = node.volumeProgress(of: group) else { return nil }
        func floor(_ peer: NodeID) -> VersionID {
            ignoringFills ? node.groups.with(group) { $0.lag.joinedAt[peer] ?? own.applied } ?? own.applied : VersionID(0)
        }
        var whole = max(own.complete, floor(node.settings.id))
        for replica in record.plan.replicas where replica.region == node.settings.region && replica.node != node.settings.id {
            // A replica that has not reported since this node started is skipped, so that the volume does not seem empty.
            guard node.swim.member(replica.node)?.status == .alive,
                let report = node.groups.with(group, { $0.lag.reports[replica.node] }) ?? nil
            else { continue }
            whole = min(whole, max(report.complete, floor(replica.node)))
        }
        return whole
    }
}

extension RegionLag {
    init(region: RegionID, report: VolumeProgress, history: VersionHistory, now: WallTime) {
        var commits: UInt64 = 0
        var bytes = report.missingBytes
        var oldest: WallTime?
        for version in history.versions.reversed() {
            guard version.id > report.complete else { break }
            commits += 1
            oldest = version.time
            // The peer's byte count is untrusted, and may overflow.
            if version.id > report.applied { bytes = bytes > .max - version.bytesAdded ? .max : bytes + version.bytesAdded }
        }
        let age = oldest.map { now.nanoseconds.subtractingReportingOverflow($0.nanoseconds) }
        let time = age.map { $0.overflow ? 0 : max(0, $0.partialValue) } ?? 0
        self.init(region: region, version: report.complete, commits: commits, bytes: bytes, time: .nanoseconds(time))
    }
}
