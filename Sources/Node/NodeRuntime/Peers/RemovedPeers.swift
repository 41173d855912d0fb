import APISchema
import Catalog
import Logging
import NodeCore
import Primitives
import Synchronization
import Transport

/// Makes the peer port follow the catalog: it revokes the certificates of removed nodes, and expects each other node's data directory.
final class RemovedPeers: Sendable {
    /// A node that is removed by force while it runs may still vote or lead. It exits by itself within five seconds, and its groups
    /// may need it until then to change their membership.
    private static let grace = Duration.seconds(6)

    private let task = Mutex<Task<Void, Never>?>(nil)

    func start(loop: NodeLoop, network: PeerNetwork, directories: PeerDirectories, clock: NodeClock, logger: Logger) {
        let started = clock.civil
        let own = network.node
        let polling = Task<Void, Never> {
            var noticed: [NodeID: Instant] = [:]
            var revoked: Set<NodeID> = [own]
            var directories = directories
            while !Task.isCancelled {
                let records: [NodeRecord] = await loop.read { $0.catalog.nodes.values }
                for record in records where record.state == .removed && !revoked.contains(record.id) {
                    let since = noticed[record.id] ?? clock.now
                    noticed[record.id] = since
                    guard record.changed < started || clock.now - since >= Self.grace else { continue }
                    revoked.insert(record.id)
                    Self.revoke(record, network)
                    logger.info("refusing the certificate of a removed node", metadata: ["peer": "\(record.id)"])
                }
                await directories.follow(records)
                try? await Task.sleep(for: .seconds(1))
            }
        }
        task.withLock { $0 = polling }
    }

    /// Must return before the event loops shut down.
    func stop() async {
        let polling = task.withLock { $0 }
        polling?.cancel()
        await polling?.value
    }

    /// For a node that a recovery has declared lost. The catalog may not list it as removed yet.
    static func fence(_ node: NodeID, _ network: PeerNetwork) {
        revoke(node, named: "\(node)", "\(node) was removed from the cluster by `atoll node recover`", network)
    }

    private static func revoke(_ record: NodeRecord, _ network: PeerNetwork) {
        revoke(record.id, named: record.name, "\(record.id) was removed from the cluster at \(record.changed.rfc3339)", network)
    }

    /// The node gets the refusal in response to its next gossip sync or membership query, and exits with it.
    private static func revoke(_ node: NodeID, named name: String, _ reason: String, _ network: PeerNetwork) {
        let hint = "numbers are not used again: issue a certificate with a new one, and begin with an empty data directory"
        network.revoke(node, reason: reason, syncReply: SyncExchange.joinRefusal("node join '\(name)': \(reason); \(hint)"))
    }
}
