import APIClient
import APISchema
import AtollClient
import Console
import FileAPI
import LocalCluster
import Primitives

/// What a mount holds in the cluster and on the local disk: its session, its claim and its journal.
struct MountAttachment: Sendable {
    let endpoint: SessionEndpoint
    /// The nodes that can take the session over.
    let nodes: RegionNodes
    /// The version that the session begins on.
    let version: VersionID
    let journal: JournalFile?
    let claim: ExclusiveClaim?
    /// Nil if all reads go through the session.
    let holders: DirectReadClient?

    /// For a mount that has failed to start. What the previous mount had staged stays for the next attempt.
    func abort() async {
        if !endpoint.isAdopted { journal?.remove() }
        try? await claim?.release(through: nodes.candidates)
        holders?.shutdown()
        await endpoint.end(closes: !endpoint.isAdopted)
    }
}

extension MountRun {
    /// Also returns what the previous mount has left, if the session is that mount's.
    func attach(to found: FilesystemReport, _ connection: Connection, _ delegate: MountSessionDelegate, startingAt tagged: VersionID?)
        async throws -> (MountAttachment, Leftover?)
    {
        var options = Self.sessionOptions(found.id.kind)
        options.version = try await connection.client.resolve(optional: settings.version(), in: found.id)
        (options.readOnly, options.requireLocal) = (settings.spec.isReadOnly, settings.requireLocal)
        let cluster = try await connection.client.status()
        guard cluster.supportedFeatureLevel ?? 0 >= UInt64(Release.floor) else {
            throw CommandFailure(
                "mount", settings.source, "its node runs a release that is too old for atoll \(Release.number)",
                hint: "upgrade the nodes first, or mount with their release")
        }
        if found.id.kind == .volume, settings.spec.commitInterval != nil {
            options.silentCommitMessage = "recovered from a mount that stopped responding (\(name.prefix(400)))"
        }
        let nodes = RegionNodes(connection.client, region: cluster.region.name, endpoints: connection.endpoints)
        var (claim, start) = (ExclusiveClaim?.none, tagged)
        let replica: APIClient? = await connection.client.replicaAddress(for: found, from: cluster).map {
            connection.reportingClient(at: $0, "mount")
        }
        defer { if let replica { Task { await replica.shutdown() } } }
        // Unlike the clients of `nodes`, this one retries, and reports what it waits for.
        let opener: APIClient = replica ?? connection.client
        do {
            let near: RegionNodes.Node = nodes.node(opener.address)
            let left = try await leftBehind(found, options, nodes, near: near, connection)
            let node = left?.node ?? near
            if settings.spec.isOn(.exclusive) {
                let acquired = try await acquire(found.id, on: node)
                (claim, start, options.claim) = (acquired.claim, acquired.version, acquired.claim.number)
            }
            let client = left?.node.client ?? opener
            let session = if let left { left.session } else { try await fresh(found, options, at: start, opener) }
            await nodes.learn(from: node.address)
            let link = SessionEndpoint.Link(generation: 1, node: node, nodeID: try await client.status().node, session: session)
            let begun = try await status(of: session, client, claim: options.claim, isAdopted: left != nil)
            let stages = found.id.kind == .volume && !begun.readOnly
            let journal = left?.leftover.journal ?? (stages ? MountJournals.create(for: point, spoolLimit: settings.cache.spoolLimit) : nil)
            let endpoint = SessionEndpoint(
                nodes, found.id, options, link: link, status: begun, timeoutPolicy: settings.timeoutPolicy, spool: journal?.spool,
                journalFile: journal, delegate: delegate)
            if found.id.kind == .volume { await endpoint.maintainCheckpoint() }
            let holders: DirectReadClient? = found.id.kind == .volume ? connection.client.directReadClient() : nil
            let attachment = MountAttachment(
                endpoint: endpoint, nodes: nodes, version: begun.version, journal: journal, claim: claim, holders: holders)
            return (attachment, left?.leftover)
        } catch {
            try? await claim?.release(through: nodes.candidates)
            await nodes.shutdown()
            throw error
        }
    }

    /// The mount's name in the volume's status, in errors and in the list of followers.
    var name: String { settings.clientName ?? "\(LocalUser.host):\(point.path)" }

    private func acquire(_ volume: FilesystemID, on node: RegionNodes.Node) async throws -> (claim: ExclusiveClaim, version: VersionID) {
        do throws(FileFailure) {
            return try await ExclusiveClaim.acquire(
                volume, source: settings.name, as: name, takeOver: settings.spec.isOn(.takeOver), on: node)
        } catch {
            var failure = CommandFailure(error, "mount")
            failure.object = settings.source
            if settings.spec.isOn(.takeOver), [.timedOut, .unavailable].contains(error.code) {
                failure.hint = "the former writer may be read-only already; repeat this command, and see `atoll status` if it fails again"
            }
            throw failure
        }
    }

    /// Refuses a writable mount of a volume that another mount has claimed.
    private func status(of session: SessionID, _ client: APIClient, claim: UInt64, isAdopted: Bool) async throws -> SessionStatus {
        guard case .session(let status) = try await client.perform(.sessionStatus, session: session).outcome.value else {
            throw CommandFailure("mount", point.path, "the node did not report the session's status")
        }
        guard !status.readOnly, let writer = status.writer, writer.claim > claim else { return status }
        if !isAdopted { try? await client.closeSession(session) }
        throw CommandFailure(
            "mount", settings.source, "the volume is mounted exclusively by \(writer.name)",
            hint: "mount it read-only, or unmount it there; if that mount is dead, mount with --exclusive --take-over")
    }

    /// Separate from `attach`, because the optimiser of Swift 6.3.1 fails on the combined function.
    private func fresh(_ found: FilesystemReport, _ options: SessionOptions, at start: VersionID?, _ client: APIClient) async throws
        -> SessionID
    {
        var options = options
        options.startsAt = start
        return try await client.openSession(found.id, options: options)
    }
}
