import APIClient
import APISchema
import AtollClient
import Console
import FileAPI
import LocalCluster
import Primitives

// A volume's staged changes outlive the process that staged them for as long as the node keeps the session: a mount at the
// same place takes them up, whichever node of the region it would have asked. Of a network file system locks are left, which it ends.

extension MountRun {
    /// How long a node that the others count as alive may be silent.
    private static let silence = Duration.seconds(20)

    /// Nil where nothing is left. Fails where something may be, and can not be had now: whoever mounts decides, and not a
    /// node's bad moment.
    func leftBehind(_ found: FilesystemReport, _ nodes: RegionNodes, _ connection: Connection) async throws -> (
        session: SessionID, node: RegionNodes.Node
    )? {
        let isVolume = found.id.kind == .volume
        guard !isVolume || settings.at == nil && !settings.readOnly, let left = MountRecord.left(point, of: found.id.description),
            let number = UInt64(left.session)
        else { return nil }
        guard let address = try await address(of: left, connection) else {
            guard isVolume else { return nil }
            throw CommandFailure(
                "mount", point.path, "the previous mount here used plain HTTP at \(left.address), and may have left staged changes",
                hint: "mount once with --endpoint \(left.address) to recover them, or use another mount point")
        }
        let node = nodes.node(address)
        guard isVolume else {
            // A node that does not answer ends it by itself, once it is idle for long enough.
            try? await node.client.closeSession(SessionID(number), isPatient: false, within: .seconds(5))
            return nil
        }
        guard var status = try await status(of: SessionID(number), node, connection) else { return nil }
        if status.openFiles > 0 {
            do throws(FileFailure) { try await node.closeFiles(of: status) } catch { throw silent(node, error) }
            guard let now = try await self.status(of: status.session, node, connection) else { return nil }
            status = now
        }
        guard status.staged > 0 else {
            _ = try? await node.client.perform(.resume(.release), session: status.session, within: .seconds(2))
            try? await node.client.closeSession(status.session, isPatient: false)
            return nil
        }
        let changes = "\(status.staged) staged \(status.staged == 1 ? "change" : "changes")"
        guard left.region == nodes.region else {
            throw CommandFailure(
                "mount", point.path,
                "the previous mount here left \(changes) on a node in \(left.region), but this mount is in \(nodes.region)",
                hint: "--region \(left.region) recovers them; use another mount point to start without them")
        }
        Terminal.error("recovered \(changes) that the previous mount here had not committed")
        return (status.session, node)
    }

    /// The address of the previous mount's node. Nil if this mount uses HTTPS and that node has no known HTTPS address.
    private func address(of left: MountRecord, _ connection: Connection) async throws -> String? {
        let own = connection.client.address
        guard APIAddress.isSecure(own), !APIAddress.isSecure(left.address) else { return left.address }
        let member = try await connection.client.members().first { APIAddress.isAmong($0.endpoints, left.address) }
        return member.flatMap { APIAddress.choose(from: $0.endpoints, like: own) }
    }

    /// Nil where the session has ended, or its node.
    private func status(of session: SessionID, _ node: RegionNodes.Node, _ connection: Connection) async throws -> SessionStatus? {
        let end = ContinuousClock.now + Self.silence
        while true {
            let failure: FileFailure
            do throws(FileFailure) {
                let value = try await node.probe.perform(.sessionStatus, session: session, within: .seconds(4)).outcome.value
                guard case .session(let status) = value else { return nil }
                return status
            } catch { failure = error }
            // The volume was deleted, and another one has its name.
            if failure.isOfSession || failure.code == .stale { return nil }
            let isThere = try await connection.client.members().contains { member in
                ["alive", "suspect"].contains(member.status)
                    && APIAddress.isAmong(member.endpoints, node.address)
            }
            guard isThere else {
                Terminal.error(
                    "the node at \(node.address) is reported down; any changes that the previous mount here staged on it are lost"
                )
                return nil
            }
            guard ContinuousClock.now < end else { throw silent(node, failure) }
            try await Task.sleep(for: .milliseconds(500))
        }
    }

    private func silent(_ node: RegionNodes.Node, _ failure: FileFailure) -> CommandFailure {
        CommandFailure(
            "mount", point.path,
            "the node at \(node.address) may hold staged changes of the previous mount here, but is not responding: \(failure.cause)",
            hint: "try again, or use another mount point to start without them")
    }
}
