import APIClient
import APISchema
import AtollClient
import Console
import FileAPI
import LocalCluster
import Primitives

/// What a volume's mount has left when it ended without its last commit: a session on a node, a journal, or both.
///
/// The session is preferred, because it also has the changes that were not synced. The journal rebuilds it if the node has lost it.
struct Leftover {
    /// How long a node that the others count as alive may be silent.
    private static let silence = Duration.seconds(20)

    struct Recovered {
        /// Nil if nothing is staged.
        var session: (node: RegionNodes.Node, status: SessionStatus)?
        /// The mount had changes that neither its node nor its journal has any more.
        var hasLoss = false
        /// The mount's node has committed its changes as this version, or has set them aside.
        var committed: VersionID?
        var setAside: ConflictSummary?
    }

    let point: MountPoint
    let record: MountRecord
    /// Nil if an earlier version made the mount, or if it could not create a journal.
    let journal: JournalFile?
    /// Only without a journal, which has its own lock.
    let lock: EndedRecord.Lock?

    /// Those of one mount point. The ones with journals come first, and then the oldest.
    static func all(at point: MountPoint, of filesystem: String? = nil, spoolLimit: UInt64) throws -> [Leftover] {
        let unjournaled = EndedRecord.all(at: point).compactMap { ended -> Leftover? in
            guard ended.record.journal == nil, filesystem == nil || ended.record.filesystem == filesystem else { return nil }
            return ended.lock().map { Leftover(point: point, record: ended.record, journal: nil, lock: $0) }
        }
        return try MountJournals.claim(at: point, of: filesystem, spoolLimit: spoolLimit) + unjournaled
    }

    static func exists(at point: MountPoint) -> Bool {
        !EndedRecord.all(at: point).isEmpty || !MountJournals.abandoned(at: point).isEmpty || !MountJournals.unidentified(at: point).isEmpty
            || MountJournals.hasClaim(at: point)
    }

    /// Whether its session or its journal may have changes.
    var mayHaveChanges: Bool { journal.map { $0.hasSavedChanges || $0.hasUnsavedChanges } ?? true }

    /// Whether `failure` says that its volume is deleted, and can still be undeleted.

    /// Its changes are committed under the claim of the mount that made them.
    func withClaim(_ options: SessionOptions) -> SessionOptions {
        var options = options
        options.claim = record.claim ?? 0
        return options
    }

    /// A loss that the mount knew of and had not reported. A failure at its end includes that, and is reported by itself.
    var unreportedLoss: String? {
        // The journal's copy of the record can be older, if its disk was full.
        let latest = EndedRecord.all(at: point).first { $0.record.owner == record.owner }?.record
        guard let latest else { return record.loss }
        return latest.failure == nil ? latest.loss : nil
    }

    /// Call once another record leads to its changes.
    func removeRecords() {
        for ended in EndedRecord.all(at: point) where journal.map({ ended.names(journal: $0.path) }) ?? (ended.record.owner == record.owner)
        {
            ended.remove()
        }
    }

    /// Call once nothing is left to recover.
    func remove() {
        removeRecords()
        journal?.remove()
    }

    /// Finds or rebuilds the session, and closes its files. `former` is the mount's last node, and `near` one that responds.
    /// It throws if changes may exist and cannot be recovered now.
    func recover(from former: RegionNodes.Node, near: RegionNodes.Node, options: SessionOptions) async throws(FileFailure) -> Recovered {
        let live = try await liveStatus(on: former, near: near)
        var recovered = Recovered(hasLoss: live == nil && journal?.hasUnsavedChanges ?? true)
        if let live {
            let status = try await former.closeFiles(of: live)
            if status.staged > 0 { return Recovered(session: (former, status)) }
            if status.origin?.ownVersions.isEmpty == false {
                recovered.setAside = try await former.conflict(settingAside: status.version, in: status.session)
            }
            // The hold has the outcome of the commit that the journal may name.
            if journal?.hasSavedChanges != true {
                _ = try? await former.client.perform(.resume(.release), session: status.session, within: .seconds(2))
            }
            await former.close(status.session)
        }
        guard let filesystem = FilesystemID(record.filesystem), let journal else { return recovered }
        switch try await journal.recover(on: near, of: filesystem, options: withClaim(options)) {
        case .nothingSaved: break
        case .rebuilt(let session): recovered.session = (near, try await near.closeFiles(of: try await near.status(of: session)))
        case .committed(let version, let conflict): (recovered.committed, recovered.setAside) = (version, conflict)
        }
        return recovered
    }

    /// Nil if the session has ended, or if it is out of reach and the journal has all that it has.
    private func liveStatus(on node: RegionNodes.Node, near: RegionNodes.Node) async throws(FileFailure) -> SessionStatus? {
        guard let session = record.session(through: node.address) else { return nil }
        let end = ContinuousClock.now + Self.silence
        while true {
            let failure: FileFailure
            do throws(FileFailure) { return try await node.status(of: session) } catch { failure = error }
            // The session is only suspended.
            if failure.has(.inTrash), mayHaveChanges { throw failure }
            if journal?.hasUnsavedChanges == false || failure.code == .stale { return nil }
            // The mount's own token file has changed, so no retry could reach that session.
            if failure.has(.otherToken), journal != nil, record.tokenFile.flatMap({ try? TokenFile.first($0) }) == node.client.token {
                return nil
            }
            if failure.has(.sessionEnded) { return nil }
            // If something answers at the address, it may be a load balancer, and the session's node is known only by its id.
            let expected = (try? await node.identity()) == nil ? nil : record.node
            guard try await near.isAlive(where: { $0.id.rawValue == expected || APIAddress.isAmong($0.endpoints, node.address) }) else {
                return nil
            }
            guard .now < end, failure.code != .permissionDenied, (try? await Task.sleep(for: .milliseconds(500))) != nil else {
                throw failure
            }
        }
    }
}

extension RegionNodes.Node {
    fileprivate func status(of session: SessionID) async throws(FileFailure) -> SessionStatus {
        guard case .session(let status) = try await status(of: session, within: .seconds(4)) else {
            throw FileFailure(.ioError, operation: "recover", object: "session", cause: "the node did not report its status")
        }
        return status
    }

    fileprivate func isAlive(where isMeant: (MemberReport) -> Bool) async throws(FileFailure) -> Bool {
        try await probe.members().contains { ["alive", "suspect"].contains($0.status) && isMeant($0) }
    }

    /// Flushes and closes the files that a dead mount had open, and returns the status after that.
    fileprivate func closeFiles(of status: SessionStatus) async throws(FileFailure) -> SessionStatus {
        for _ in 0..<status.openFiles {
            do throws(FileFailure) {
                _ = try await client.perform(.close(handle: .longestOpen, abandon: false), session: status.session, within: .seconds(20))
            } catch {
                // None is left.
                if error.code == .badHandle { break }
                if error.code == .unavailable || error.code == .timedOut { throw error }
                Terminal.error("the latest writes to a file were lost: \(Terminal.escaped(error.description))")
            }
        }
        return status.openFiles == 0 ? status : try await self.status(of: status.session)
    }
}
