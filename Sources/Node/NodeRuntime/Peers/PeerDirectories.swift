import Catalog
import Logging
import NIOPosix
import Primitives
import Storage
import Transport

/// Passes the data directories that the catalog lists to the peer port, and keeps them on disk: a node that restarts without a leader may
/// not have applied its catalog when the first peer connects.
struct PeerDirectories {
    private let directory: DataDirectory
    private let network: PeerNetwork
    private let logger: Logger
    private var known: [NodeID: UInt64]
    private var isSaved = true
    private var hasWarned = false

    init(_ directory: DataDirectory, known: [NodeID: UInt64], network: PeerNetwork, logger: Logger) {
        (self.directory, self.known, self.network, self.logger) = (directory, known, network, logger)
    }

    mutating func follow(_ records: [NodeRecord]) async {
        var stores = known
        for record in records where record.store != 0 { stores[record.id] = record.store }
        if stores != known {
            (known, isSaved) = (stores, false)
            network.expect(directories: stores)
        }
        guard !isSaved else { return }
        do {
            try await NIOThreadPool.singleton.runIfActive { [directory, stores] in try directory.save(peerDirectories: stores) }
            (isSaved, hasWarned) = (true, false)
        } catch {
            guard !exchange(&hasWarned, with: true), !Task.isCancelled else { return }
            logger.warning("cannot save the peers' data directories; retrying", metadata: ["error": "\(error)"])
        }
    }
}
