import Catalog
import FileAPI
import FileServer
import Namespace
import Primitives

// Snapshots of network file systems. A session on one is an ordinary client whose compounds name the snapshot. Its node holds a lease on
// the snapshot from before the first read until the session ends (`SnapshotLifetimes`).
extension RemoteFileClient {
    /// Half a tick, so that a lease outlasts several failed renewals.
    private static var leaseRenewalSeconds: Int64 { Int64(SnapshotLifetimes.tickSeconds / 2) }
    /// A session opens without its lease after this time: a log that accepts no entries must not make a snapshot unreadable.
    private static var leaseWait: Duration { .seconds(2) }

    mutating func snapshots(
        _ change: SnapshotChange?, _ session: SessionContext, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> [FileSnapshot] {
        try snapshotListing(after: change, session, &node, &progress).snapshots
    }

    private mutating func snapshotListing(
        after change: SnapshotChange?, _ session: SessionContext, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> SnapshotListing {
        let operation = FileOperation.versions(.snapshots(change))
        switch change {
        // Replicas cannot decode a name that is too long.
        case .take(let name, _)?, .takeTemporary(let name, _)?, .delete(let name)?:
            if !VersionTag.isValid(name: name) { throw .failure(.invalidSnapshot(name)) }
        case .scheduled?, .lease?, .tick?, nil: break
        }
        let requests: [FileRequest] = (change.map { [.changeSnapshots($0)] } ?? []) + [.snapshots]
        let answer = try compoundOrFail(Step(.call), requests, session, operation, change: change != nil, &node, &progress)
        guard case .bytes(let bytes)? = answer.results.last, let listing = try? SnapshotListing(xdr: bytes) else {
            throw .unexpected(operation)
        }
        return listing
    }

    /// The step before a session on a snapshot opens. A lease that cannot be taken in time is retried in the background.
    mutating func prepareSnapshotSession(
        _ version: VersionID, of filesystem: FilesystemID, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard let group = try groupToLease(version, of: filesystem, &node, &progress) else { return }
        let timer: Step = Step(.propose, 1).pause
        let limit: Instant = node.now + Self.leaseWait
        node.requests.startTimer(timer, until: limit, &progress)
        let value: StepValue
        do throws(Interrupt) {
            value = try proposeLease(version, to: group, &node, &progress)
        } catch {
            if case .waiting = error, !progress.hasEnded(timer) { throw error }
            return startLeaseRenewal(version, of: filesystem, &node)
        }
        if case .applied(_, let bytes) = value, case .failed(let failure)? = try? FilesResult(xdr: bytes), failure.code == .notFound {
            throw Self.missingSnapshot(version, of: filesystem)
        }
    }

    /// Runs every second.
    func renewSnapshotLeases(_ node: inout NodeServices) {
        guard node.now.nanoseconds / 1_000_000_000 % Self.leaseRenewalSeconds == 0 else { return }
        var renewed: [FilesystemID: Set<VersionID>] = [:]
        for id in node.sessions.keys(where: { $0.filesystem.kind == .nfs && $0.options.version != nil }) {
            guard let session = node.sessions[id], let version = session.options.version,
                renewed[session.filesystem, default: []].insert(version).inserted
            else { continue }
            startLeaseRenewal(version, of: session.filesystem, &node)
        }
    }

    private func startLeaseRenewal(_ version: VersionID, of filesystem: FilesystemID, _ node: inout NodeServices) {
        _ = node.startTask(.remoteFiles(.leaseSnapshot(filesystem, version)), within: .seconds(Self.leaseRenewalSeconds))
    }

    mutating func performLeaseRenewal(
        _ version: VersionID, of filesystem: FilesystemID, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard let group = try groupToLease(version, of: filesystem, &node, &progress) else { return }
        _ = try proposeLease(version, to: group, &node, &progress)
    }

    /// Fails unless the snapshot exists. Returns nil if no lease is to be proposed, so a snapshot's readers together cost about one log
    /// entry for each tick.
    private mutating func groupToLease(
        _ version: VersionID, of filesystem: FilesystemID, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> GroupID? {
        guard let record = node.catalogRecord(filesystem), record.isActive else { return nil }
        let session = SessionContext(id: SessionID(0), filesystem: filesystem, group: record.group, options: SessionOptions())
        let listing: SnapshotListing = try snapshotListing(after: nil, session, &node, &progress)
        guard listing.snapshots.contains(where: { $0.version == version }) else { throw Self.missingSnapshot(version, of: filesystem) }
        return listing.fullyLeased.contains(version) ? nil : record.group
    }

    private func proposeLease(_ version: VersionID, to group: GroupID, _ node: inout NodeServices, _ progress: inout RequestProgress)
        throws(Interrupt) -> StepValue
    {
        let command = NamespaceCommand(.changeSnapshots(.lease(version)), context: CommandContext(time: node.wallTime))
        // Index 0 belongs to the proposal that ends a session's predecessor.
        return try node.proposeUnstamped(.namespace(command), to: group, at: Step(.propose, 1), &progress)
    }

    private static func missingSnapshot(_ version: VersionID, of filesystem: FilesystemID) -> Interrupt {
        .failure(
            FileFailure(
                .invalid, operation: FileFailure.Step.openSession.rawValue, object: filesystem.description,
                cause: "it has no snapshot with version \(version.rawValue)", hint: "see `atoll nfs snapshot list`"))
    }

    /// A snapshot is immutable, so its shared locks are always granted. They must not reach the live file's lock table.
    func lockInSnapshot(_ operation: FileOperation) -> FileValue? {
        switch operation {
        case .lock, .unlock, .mount(.reclaimLock): .done
        case .testLock: .lock(nil)
        default: nil
        }
    }
}
