import APIClient
import APISchema
import AtollClient
import Console
import FileAPI
import LocalCluster
import Primitives

/// Commits what a volume's mount has left. The volume publishes it only if no other client has since changed the same directories.
struct DeadMount {
    let left: Leftover

    struct Outcome: Sendable {
        var receipt: CommitReceipt?
        var setAside: ConflictSummary?
        /// What is lost, if anything is.
        var loss: String?
        /// The volume is in the trash. The journal and the records stay, so that the changes can be recovered after an undelete.
        var isKept = false
    }

    private struct Node: ClusterSelection {
        let endpoint: String?
        let tokenFile: String?
        var dataDirectory: String? { nil }
    }

    /// Commits the staged changes and removes the journal. If they may still be recoverable, it stays for another attempt.
    func publish() async throws -> Outcome {
        let (record, earlierLoss) = (left.record, left.unreportedLoss)
        record.restoreTrust()
        let tokenFile = record.tokenFile.flatMap { TokenWatch.isReadableFile($0) ? $0 : nil }
        var (outcome, failure) = (Outcome?.none, CommandFailure?.none)
        for address in [record.address] + (record.neighbours ?? []).filter({ $0 != record.address }) where outcome == nil {
            do {
                let node = Node(endpoint: address, tokenFile: tokenFile)
                outcome = try await Connection.run(node, .region(nil), "unmount") { try await commit(through: $0.client) }
            } catch {
                let hasReachedCommit = left.journal?.isUsed == true
                if failure == nil || hasReachedCommit { failure = self.failure(error, hasReachedCommit: hasReachedCommit) }
                if !left.mayHaveChanges, record.claim == nil { outcome = Outcome() }
                if hasReachedCommit { break }
            }
        }
        guard var outcome else { throw failure ?? CommandFailure("unmount", left.point.path, "its record names no node") }
        guard !outcome.isKept else { return outcome }
        left.remove()
        if let receipt = outcome.receipt, receipt.changes > 0 {
            Terminal.error("committed what the mount process had staged before it exited, as \(receipt.version)")
        }
        outcome.loss = outcome.loss ?? earlierLoss.map { "had lost changes before that: \($0)" }
        return outcome
    }

    /// For an outcome with `isKept`: where the changes are, and how to recover them.
    var keptNotice: (cause: String, hint: String) {
        let source = left.record.source
        let recovery = "run `atoll volume undelete \(left.record.filesystem)`, then mount it here or run `atoll unmount` again"
        return (
            "\(source) is in the trash, and the uncommitted changes of its mount are kept \(place)",
            "to recover them, \(recovery)" + (left.journal == nil ? " within 15 minutes" : "; to discard them, remove that directory")
        )
    }

    private var place: String { left.journal.map { "in \($0.path)" } ?? "on the node at \(left.record.address)" }

    private func failure(_ error: any Error, hasReachedCommit: Bool) -> CommandFailure {
        let failure = (error as? FileFailure).map { CommandFailure($0) } ?? (error as? CommandFailure) ?? CommandFailure("", "", "\(error)")
        if left.record.claim != nil, !left.mayHaveChanges {
            return CommandFailure(
                "unmount", left.point.path,
                "unmounted, but it may still be the exclusive writer of \(left.record.source): \(failure.cause)",
                hint: Unmount.releaseHint)
        }
        var (state, hint) = ("are still uncommitted", Unmount.recoveryHint)
        switch failure.code {
        case .timedOut?, .unavailable?: if hasReachedCommit { state = "may or may not be committed, and stay" }
        case .corrupt?, .ioError?: if left.journal != nil, !hasReachedCommit { hint = "to discard them, remove that directory" }
        case .notPermitted?: hint = "to recover them, mount the volume at the same mount point through one of its regions"
        case .permissionDenied?: if let file = left.record.tokenFile { hint += ", with a valid token in \(file)" }
        default: break
        }
        return CommandFailure(
            "unmount", left.point.path,
            "unmounted, but the mount process had exited, and its staged changes \(state) \(place): \(failure.cause)",
            hint: hint)
    }

    private func commit(through client: APIClient) async throws(FileFailure) -> Outcome {
        guard FilesystemID(left.record.filesystem) != nil else { return Outcome(loss: "its record names no volume") }
        let nodes = RegionNodes(client, region: left.record.region)
        let options = MountRun.sessionOptions(.volume)
        var outcome = Outcome()
        do throws(FileFailure) {
            let recovered = try await left.recover(
                from: nodes.node(left.record.address), near: nodes.node(client.address), options: options)
            outcome = try await settle(recovered, through: client, options: options, within: MountRun.lastCommit)
            if recovered.hasLoss {
                outcome.loss =
                    "its session has ended: "
                    + (recovered.session == nil && recovered.committed == nil
                        ? "uncommitted changes are lost" : "changes after its last sync are lost")
                    + ", unless its node has committed them (see `atoll volume history`)"
            }
        } catch {
            await nodes.shutdown()
            if error.has(.inTrash) { return Outcome(isKept: true) }
            guard error.code == .notFound, error.failed(in: .openSession) else { throw error }
            return Outcome(loss: "its volume has been deleted: uncommitted changes are lost")
        }
        await nodes.shutdown()
        return outcome
    }

    /// Commits the recovered changes, which the volume publishes or sets aside. Then it releases the claim and removes the journal.
    func settle(_ recovered: Leftover.Recovered, through client: APIClient, options: SessionOptions, within limit: Duration)
        async throws(FileFailure) -> Outcome
    {
        let nodes = RegionNodes(client, region: left.record.region)
        var (outcome, endpoint) = (Outcome(), SessionEndpoint?.none)
        do throws(FileFailure) {
            if let (former, status) = recovered.session {
                let node = nodes.node(former.address)
                let link = SessionEndpoint.Link(generation: 1, node: node, nodeID: try await node.identity(), session: status.session)
                let adopted = SessionEndpoint(
                    nodes, status.filesystem, left.withClaim(options), link: link, status: status, timeoutPolicy: .fail(limit),
                    spool: left.journal?.spool, journalFile: left.journal,
                    delegate: MountSessionDelegate(volume: left.record.filesystem, clientName: left.record.clientName))
                endpoint = adopted
                outcome = try await commit(adopted, within: limit)
            }
            try await left.record.exclusiveClaim?.release(through: nodes.candidates)
        } catch {
            await endpoint?.end(closes: false)
            await nodes.shutdown()
            throw error
        }
        if outcome.setAside == nil, let conflict = recovered.setAside {
            outcome.setAside = conflict
            MountSessionDelegate(volume: left.record.filesystem).report(setAside: conflict)
        } else if let version = recovered.committed {
            Terminal.error("the cluster has already committed the changes of the previous mount here, as \(version)")
        }
        // Before the hold is released, which has the commit's outcome.
        left.remove()
        await endpoint?.end()
        await nodes.shutdown()
        return outcome
    }

    private func commit(_ endpoint: SessionEndpoint, within limit: Duration) async throws(FileFailure) -> Outcome {
        await endpoint.maintainCheckpoint()
        do throws(FileFailure) {
            guard case .receipt(let receipt) = try await endpoint.perform(.commit(CommitOptions(message: "unmount")), within: limit) else {
                return Outcome()
            }
            return Outcome(receipt: receipt)
        } catch {
            guard let conflict = endpoint.setAside, error == FileFailure.setAside(conflict) else { throw error }
            return Outcome(setAside: conflict)
        }
    }
}
