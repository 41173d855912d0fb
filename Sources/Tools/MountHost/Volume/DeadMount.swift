import APIClient
import APISchema
import AtollClient
import Console
import FileAPI
import LocalCluster
import Primitives

/// Publishes what a volume's mount has left.
struct DeadMount {
    let left: Leftover

    private struct Outcome: Sendable {
        var receipt: CommitReceipt?
        /// What is lost, if anything is.
        var loss: String?
    }

    /// Commits the staged changes and removes the journal. If they may still be recoverable, it stays for another attempt.
    /// Returns what has been lost, if anything.
    func publish() async throws -> String? {
        let (record, earlierLoss) = (left.record, left.unreportedLoss)
        record.restoreTrust()
        let tokenFile = record.tokenFile.flatMap { MountedVolume.isReadableFile($0) ? $0 : nil }
        var (outcome, failure) = (Outcome?.none, CommandFailure?.none)
        for address in [record.address] + (record.neighbours ?? []).filter({ $0 != record.address }) where outcome == nil {
            do {
                let node = MountedVolume.Node(endpoint: address, tokenFile: tokenFile)
                outcome = try await Connection.run(node, .region(nil), "unmount") { try await commit(through: $0.client) }
            } catch {
                let hasReachedCommit = left.journal?.isUsed == true
                if failure == nil || hasReachedCommit { failure = self.failure(error, hasReachedCommit: hasReachedCommit) }
                if let journal = left.journal, !journal.hasSavedChanges, !journal.hasUnsavedChanges { outcome = Outcome() }
                if hasReachedCommit { break }
            }
        }
        guard let outcome else { throw failure ?? CommandFailure("unmount", left.point.path, "its record names no node") }
        left.remove()
        if let receipt = outcome.receipt, receipt.changes > 0 {
            Terminal.error("committed what the mount process had staged before it exited, as \(receipt.version)")
        }
        return outcome.loss ?? earlierLoss.map { "had lost changes before that: \($0)" }
    }

    private func failure(_ error: any Error, hasReachedCommit: Bool) -> CommandFailure {
        let failure = (error as? FileFailure).map { CommandFailure($0) } ?? (error as? CommandFailure) ?? CommandFailure("", "", "\(error)")
        var (state, hint) = ("are still uncommitted", Unmount.recoveryHint)
        switch failure.code {
        case .timedOut?, .unavailable?: if hasReachedCommit { state = "may or may not be committed, and stay" }
        case .corrupt?, .ioError?: if left.journal != nil, !hasReachedCommit { hint = "to discard them, remove that directory" }
        case .notPermitted?: hint = "to recover them, mount the volume at the same mount point through one of its regions"
        default: break
        }
        let place = left.journal.map { "in \($0.path)" } ?? "on the node at \(left.record.address)"
        return CommandFailure(
            "unmount", left.point.path,
            "unmounted, but the mount process had exited, and its staged changes \(state) \(place): \(failure.cause)",
            hint: hint)
    }

    private func commit(through client: APIClient) async throws(FileFailure) -> Outcome {
        guard let filesystem = FilesystemID(left.record.filesystem) else { return Outcome(loss: "its record names no volume") }
        let nodes = RegionNodes(client, region: left.record.region)
        let options = MountRun.sessionOptions(.volume)
        var outcome = Outcome()
        do throws(FileFailure) {
            let recovered = try await left.recover(
                from: nodes.node(left.record.address), near: nodes.node(client.address), options: options)
            if recovered.hasLoss {
                outcome.loss =
                    "its session has ended: "
                    + (recovered.session == nil ? "uncommitted changes are lost" : "changes after its last sync are lost")
            }
            if let (node, status) = recovered.session {
                let link = SessionEndpoint.Link(generation: 1, node: node, nodeID: try await node.identity(), session: status.session)
                outcome.receipt = try await commit(
                    SessionEndpoint(
                        nodes, filesystem, options, link: link, status: status, timeoutPolicy: .fail(MountRun.lastCommit),
                        spool: left.journal?.spool, journalFile: left.journal,
                        delegate: MountSessionDelegate(clientName: left.record.clientName)))
            }
        } catch {
            await nodes.shutdown()
            guard error.code == .notFound, error.operation == "open session" else { throw error }
            return Outcome(loss: "its volume has been deleted: uncommitted changes are lost")
        }
        await nodes.shutdown()
        return outcome
    }

    private func commit(_ endpoint: SessionEndpoint) async throws(FileFailure) -> CommitReceipt? {
        await endpoint.maintainCheckpoint()
        do throws(FileFailure) {
            let value = try await endpoint.perform(.commit(CommitOptions(message: "unmount")), within: MountRun.lastCommit)
            // Before the hold is released, which has the commit's outcome.
            left.remove()
            await endpoint.end()
            if case .receipt(let receipt) = value { return receipt }
            return nil
        } catch {
            await endpoint.end(closes: false)
            throw error
        }
    }
}
