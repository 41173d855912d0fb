import APIClient
import APISchema
import AtollClient
import Console
import FileAPI
import LocalCluster
import Primitives

/// The session of a volume's mount whose process has died.
struct DeadMount {
    let record: MountRecord
    let point: MountPoint

    /// Commits its staged changes and removes its record. If they may still be on their node, the record stays for another attempt.
    func publish() async throws {
        if ClientTrust.defaultFile == nil, let file = record.caFile { ClientTrust.setDefaultFile(file) }
        let node = MountedVolume.Node(
            endpoint: record.address, tokenFile: record.tokenFile.flatMap { MountedVolume.isReadableFile($0) ? $0 : nil })
        let receipt: CommitReceipt?
        do {
            receipt = try await Connection.run(node, .region(nil), "unmount") { try await commit(through: $0.client) }
        } catch {
            let cause = (error as? FileFailure)?.cause ?? (error as? CommandFailure)?.cause ?? "\(error)"
            throw CommandFailure(
                "unmount", point.path,
                "unmounted, but the mount process had exited, and its staged changes are still uncommitted on the node at \(record.address): \(cause)",
                hint: "within 15 minutes of its exit, repeat this command or remount here to recover them")
        }
        MountRecord.remove(point)
        guard let receipt else {
            throw CommandFailure(
                "unmount", point.path,
                "unmounted, but the mount process had exited and its session has ended: uncommitted changes are lost",
                hint: "see `atoll volume history` for its last commit")
        }
        guard receipt.changes > 0 else { return }
        Terminal.error("committed what the mount process had staged before it exited, as \(receipt.version)")
        if !receipt.conflicts.isEmpty { Terminal.error("\(receipt.conflicts.count) conflicts: see `atoll volume conflicts`") }
    }

    /// Nil if the node no longer has the session.
    private func commit(through client: APIClient) async throws -> CommitReceipt? {
        guard let number = UInt64(record.session), let filesystem = FilesystemID(record.filesystem) else { return nil }
        let (nodes, session) = (RegionNodes(client, region: record.region), SessionID(number))
        let node = nodes.node(client.address)
        func status() async throws(FileFailure) -> SessionStatus {
            guard case .session(let status) = try await node.status(of: session, within: .seconds(4)) else {
                throw FileFailure(.ioError, operation: "unmount", object: "session", cause: "the node did not report its status")
            }
            return status
        }
        do throws(FileFailure) {
            // Another node behind the same load balancer would report the session as ended.
            if let expected = record.node, try await node.identity().rawValue != expected {
                throw FileFailure(.unavailable, operation: "unmount", object: "session", cause: "another node answers at that address")
            }
            try await node.closeFiles(of: try await status())
            var options = SessionOptions()
            (options.keepsNumbers, options.keepsSnapshot) = (true, true)
            let link = SessionEndpoint.Link(generation: 1, node: node, nodeID: try await node.identity(), session: session)
            let endpoint = SessionEndpoint(
                nodes, filesystem, options, link: link, status: try await status(), timeoutPolicy: .fail(MountRun.lastCommit), spool: nil,
                delegate: MountSessionDelegate())
            await endpoint.maintainCheckpoint()
            do throws(FileFailure) {
                let value = try await endpoint.perform(.commit(CommitOptions(message: "unmount")), within: MountRun.lastCommit)
                await endpoint.end()
                if case .receipt(let receipt) = value { return receipt }
                return nil
            } catch {
                await endpoint.end(closes: false)
                throw error
            }
        } catch {
            await nodes.shutdown()
            guard error.isOfSession || error.code == .stale else { throw error }
            return nil
        }
    }
}

extension RegionNodes.Node {
    /// Flushes and closes the files that a dead mount had open. Throws if the node does not reply.
    func closeFiles(of status: SessionStatus) async throws(FileFailure) {
        for _ in 0..<status.openFiles {
            do throws(FileFailure) {
                _ = try await client.perform(.close(handle: .longestOpen, abandon: false), session: status.session, within: .seconds(20))
            } catch {
                switch error.code {
                // None is left, or the node is of an older version and knows no such handle.
                case .badHandle: return
                case .unavailable, .timedOut: throw error
                default: Terminal.error("the latest writes to a file were lost: \(Terminal.escaped(error.description))")
                }
            }
        }
    }
}
