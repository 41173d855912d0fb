import Catalog
import Namespace
import Primitives

/// The periodic duties of leaders that end things: apps, tokens, abandoned uploads, old versions and the trash. All of them are proposals.
struct Expiry {
    var lowDisk = LowDisk()
    var trashTimers = TrashTimers()
    private var retentionChecks = RetentionChecks()

    func checkInvariants(_ node: NodeServices) {
        precondition(lowDisk.inFlight == 0 || !node.requests.isEmpty, "no request drops undo history")
    }

    /// Once a second at the catalog's leader: stops apps whose heartbeats have ceased, which deletes their ephemeral file systems.
    static func expireApps(_ node: inout NodeServices) {
        var running: [(key: AppID, seconds: UInt32)] = []
        for (id, app) in node.catalog.apps where app.isRunning { running.append((key: id, seconds: app.leaseSeconds)) }
        let expired = node.groups.update(.catalog) { $0.appLeases.advance(by: 1, leases: running) }
        for id in expired ?? [] { propose(.stopApp(.id(id), .expired), at: node.wallTime, &node) }
    }

    static func propose(_ action: CatalogAction, at time: WallTime, _ node: inout NodeServices) {
        node.propose(.catalog, CatalogCommand(at: time, by: "node \(node.settings.id)", action: action).xdrBytes, answering: .nobody)
    }

    /// Forgets tokens whose retention has ended. The command `expire` also stops every app whose wall-clock lease ends by the command's
    /// time. It is therefore dated before all of those, and proposed only while no unapplied entry could add an app.
    static func forgetOldTokens(_ node: inout NodeServices) {
        guard node.knowsCatalog, node.hasCheckedClock else { return }
        var time = node.wallTime.nanoseconds
        for (_, app) in node.catalog.apps where app.isRunning { time = min(time, app.leaseExpiry.nanoseconds - 1) }
        let cutoff = WallTime(nanoseconds: time)
        if node.catalog.hasTokensToForget(at: cutoff) { propose(.expire, at: cutoff, &node) }
    }

    /// Expires the parts of commits that will never be published. Their age is counted in ticks that the group's leader proposes.
    static func expireUploads(_ node: inout NodeServices) {
        for id in node.groups.keys(where: { $0.tickAt != nil || $0.isLeader && $0.hasUploads }) {
            guard node.groups.with(id, { $0.isLeader && $0.hasUploads }) == true else {
                _ = node.groups.update(id) { $0.tickAt = nil }
                continue
            }
            let tickAt = node.groups.with(id) { $0.tickAt } ?? nil
            let isDue = tickAt.map { $0 <= node.now } ?? false
            guard isDue || tickAt == nil else { continue }
            let next = node.now + CommitUploads.tickPause
            _ = node.groups.update(id) { $0.tickAt = next }
            if isDue { node.propose(id, FilesCommand(stamp: nil, at: node.wallTime, body: .tick).xdrBytes, answering: .nobody) }
        }
    }

    /// Seconds between a leader's checks for expired versions.
    private static var expiryCheckSeconds: Int64 { 10 }

    /// Runs every second, for a tenth of the groups. The leader drops expired versions, which no commit does on an idle volume.
    mutating func expireVersions(_ node: inout NodeServices) {
        guard node.hasCheckedClock else { return }
        let period = UInt64(Self.expiryCheckSeconds)
        let slot = UInt64(truncatingIfNeeded: node.now.nanoseconds / 1_000_000_000) % period
        retentionChecks.forgetOverdue(now: node.now)
        for group in node.groups.keys(where: { $0.isLeader }) where group.rawValue % period == slot {
            guard !node.requests.isFull, hasExpiredVersions(group, by: .retention, node) else { continue }
            let command = NamespaceCommand(.pruneVersions(.retention), context: CommandContext(time: node.wallTime))
            node.proposeInBackground(.namespace(command), to: group, onlyAsLeader: true, within: .seconds(Self.expiryCheckSeconds))
        }
    }

    private mutating func hasExpiredVersions(_ group: GroupID, by limit: VersionLimit, _ node: NodeServices) -> Bool {
        guard let files = node.groups.files(of: group) else { return false }
        let (time, now) = (node.wallTime, node.now)
        // Any command lets holds lapse.
        if files.holds.hasLapsed(at: time) { return true }
        let state: NamespaceState = files.namespace
        guard state.settings.versionAgeKept != nil || !state.undo.entries.isEmpty else { return false }
        let applied: UInt64 = node.groups.with(group) { $0.applied } ?? 0
        guard retentionChecks.isDue(group, applied: applied, now: now) else { return false }
        let hasExpired: Bool = limit == .retention ? state.isRetentionDue(at: time) : !state.versionsDropped(by: limit, at: time).isEmpty
        if !hasExpired { retentionChecks.postpone(group, applied: applied, window: state.settings.undoWindow, now: now) }
        return hasExpired
    }
}
