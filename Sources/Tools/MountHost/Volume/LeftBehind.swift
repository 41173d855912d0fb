import APIClient
import APISchema
import AtollClient
import Console
import FileAPI
import LocalCluster
import Primitives

// A new mount takes over what the previous one at its mount point has left: a volume's staged changes, or a network file system's locks.

extension MountRun {
    /// How long a starting mount waits for each step of a recovery that needs a majority.
    private static let recoveryBound = Duration.seconds(25)

    struct Inherited {
        let session: SessionID
        let node: RegionNodes.Node
        let leftover: Leftover
    }

    /// Nil if the mount starts on the current version. It fails if something may be, and cannot be recovered now.
    /// A session that must be rebuilt from its journal is opened on `near`.
    func leftBehind(
        _ found: FilesystemReport, _ options: SessionOptions, _ nodes: RegionNodes, near: RegionNodes.Node, _ connection: Connection
    ) async throws
        -> Inherited?
    {
        let takesOver = found.id.kind == .volume && !settings.spec.isReadOnly
        let (name, limit) = (found.id.description, settings.cache.spoolLimit)
        if takesOver, let ending = MountRecord.read(point), ending.filesystem == name, ending.state == "finishing",
            await !ending.process.waitUntilGone(.seconds(5))
        {
            throw CommandFailure(
                "mount", point.path, "the previous mount here (process \(ending.owner.pid)) is still committing its changes",
                hint: "wait for it with `atoll unmount \(point.path)`, or use another mount point to start without them",
                isTemporary: true)
        }
        warnAboutFailure()
        guard found.id.kind == .volume else {
            if let left = MountRecord.left(point, of: name), let address = try await address(of: left, connection),
                let session = left.session(through: address)
            {
                // A node that does not respond ends the session by itself, once it is idle for long enough.
                await nodes.node(address).close(session)
            }
            return nil
        }
        guard takesOver else { return nil }
        for left in try Leftover.all(at: point, of: name, spoolLimit: limit) {
            if let inherited = try await inherit(left, options, nodes, near: near, connection) { return inherited }
        }
        return nil
    }

    /// Only `atoll unmount` would show how a mount in the background has ended, and it cannot once this mount is there.
    private func warnAboutFailure() {
        guard let last = MountRecord.read(point), let failure = last.failure, last.wasReported != true else { return }
        Terminal.error("warning: the previous mount here ended with an error: \(Terminal.escaped(failure))")
    }

    /// Call once this mount has described its own journal. `inherited` is what it has taken over.
    func warnAboutLeftovers(of filesystem: FilesystemID, except inherited: Leftover?) {
        for loss in EndedRecord.takeLosses(at: point) {
            Terminal.error("warning: an earlier mount here has ended, and \(Terminal.escaped(loss))")
        }
        for ended in EndedRecord.all(at: point) where ended.record.journal == nil && ended.record.owner != inherited?.record.owner {
            Terminal.error(
                "warning: an earlier mount of \(Terminal.escaped(ended.record.source)) here may have left uncommitted changes on its node; "
                    + "`atoll unmount` of this mount point publishes them within 15 minutes of its end")
        }
        for path in MountJournals.unidentified(at: point) {
            Terminal.error("warning: cannot recover the changes in \(Terminal.escaped(path)): \(MountJournals.recordName) is damaged")
        }
        for journal in MountJournals.abandoned(at: point) {
            Terminal.error(
                "warning: an earlier mount of \(Terminal.escaped(journal.source)) here has left uncommitted changes; "
                    + "`atoll unmount` of this mount point publishes them, or keeps them while that volume is in the trash")
        }
        // A parent of that mount point may have been renamed, so that it is this one.
        for journal in MountJournals.abandoned()
        where journal.filesystem == filesystem.description && journal.mountPoint != point.path && !LocalFiles.exists(journal.mountPoint) {
            Terminal.error(
                "warning: an earlier mount of \(Terminal.escaped(journal.source)) has left uncommitted changes; "
                    + "`atoll unmount \(Terminal.escaped(journal.mountPoint))` publishes them, or sets them aside if others have written since"
            )
        }
    }

    private func inherit(
        _ left: Leftover, _ options: SessionOptions, _ nodes: RegionNodes, near: RegionNodes.Node, _ connection: Connection
    ) async throws
        -> Inherited?
    {
        guard let address = try await address(of: left.record, connection) else {
            throw CommandFailure(
                "mount", point.path, "the previous mount here used plain HTTP at \(left.record.address), and may have left staged changes",
                hint: "mount once with --endpoint \(left.record.address) to recover them, or use another mount point")
        }
        let recovered: Leftover.Recovered
        do throws(FileFailure) {
            recovered = try await left.recover(from: nodes.node(address), near: near, options: options)
        } catch {
            guard let journal = left.journal, [.corrupt, .notFound, .ioError].contains(error.code) else { throw unrecovered(error) }
            Terminal.error("warning: cannot recover the changes in \(Terminal.escaped(journal.path)): \(Terminal.escaped(error.cause))")
            return nil
        }
        if recovered.hasLoss {
            Terminal.error(
                "warning: the node at \(address) no longer has the session of the previous mount here; "
                    + (left.journal == nil ? "any uncommitted changes are lost" : "the changes after its last sync are lost")
                    + ", unless that node has committed them")
        }
        if let loss = left.unreportedLoss { Terminal.error("warning: the previous mount here had lost changes: \(Terminal.escaped(loss))") }
        guard let (node, status) = recovered.session, try await canContinue(status.session, of: left, on: node) else {
            try await settle(recovered, of: left, options, connection)
            return nil
        }
        let changes = "\(status.staged) staged \(status.staged == 1 ? "change" : "changes")"
        guard left.record.region == nodes.region || [near.address, connection.client.address].contains(node.address) else {
            throw CommandFailure(
                "mount", point.path,
                "the previous mount here left \(changes) on a node in \(left.record.region), but this mount is in \(nodes.region)",
                hint: "--region \(left.record.region) recovers them; use another mount point to start without them")
        }
        Terminal.error("recovered \(changes) that the previous mount here had not committed")
        return Inherited(session: status.session, node: node, leftover: left)
    }

    /// Whether this mount can go on in the previous one's session. That must show the current version, as a leader confirms it:
    /// otherwise programs would read old files, and write them back.
    private func canContinue(_ session: SessionID, of left: Leftover, on node: RegionNodes.Node) async throws -> Bool {
        guard left.record.claim == nil, !settings.spec.isOn(.exclusive) else { return false }
        let value: FileValue
        do throws(FileFailure) {
            let catchUp = FileOperation.resume(.prepareReload(.latest, discard: true))
            value = try await node.client.perform(catchUp, session: session, within: Self.recoveryBound).outcome.value
        } catch {
            throw unrecovered(error)
        }
        guard case .session(let status) = value else { return false }
        return status.writer == nil && status.latest == status.version && status.origin?.ownVersions.isEmpty ?? true
    }

    private func settle(_ recovered: Leftover.Recovered, of left: Leftover, _ options: SessionOptions, _ connection: Connection)
        async throws
    {
        let outcome: DeadMount.Outcome
        do throws(FileFailure) {
            outcome = try await DeadMount(left: left).settle(
                recovered, through: connection.client, options: options, within: Self.recoveryBound)
        } catch { throw unrecovered(error) }
        if outcome.setAside != nil {
            Terminal.error("warning: the volume's current version does not have the changes of the previous mount here")
        } else if let receipt = outcome.receipt, receipt.changes > 0 {
            Terminal.error("recovered the changes that the previous mount here had not committed, as \(receipt.version)")
        }
    }

    private func unrecovered(_ error: FileFailure) -> CommandFailure {
        CommandFailure(
            "mount", point.path, "the previous mount here may have left staged changes, which cannot be recovered now: \(error.cause)",
            hint: "try again, or use another mount point to start without them", isTemporary: CommandFailure(error).isTemporary)
    }

    /// The address of the previous mount's node. Nil if this mount uses HTTPS and that node has no known HTTPS address.
    private func address(of left: MountRecord, _ connection: Connection) async throws -> String? {
        let own = connection.client.address
        guard own != left.address, !APIAddress.isSecure(own) || !APIAddress.isSecure(left.address) else { return left.address }
        let member = try await connection.client.members().first { APIAddress.isAmong($0.endpoints, left.address) }
        return member.flatMap { APIAddress.choose(from: $0.endpoints, like: own) } ?? (APIAddress.isSecure(own) ? nil : left.address)
    }
}
