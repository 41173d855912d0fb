import Logging
import NIOCore
import Primitives
import ReplicaStorage
import Storage
import Transport

/// Replaces damaged pages with other nodes' copies. Equal pages have equal bytes on every node, and an address verifies them, so any
/// node may answer. Only the worker of `SnapshotExchange` uses it.
final class PageRepair: @unchecked Sendable {
    static let requestLimit = 1_024
    private static let answerBytes = 4 << 20

    private let snapshots: ReplicaSnapshots
    private let network: PeerNetwork
    private let logger: Logger
    private var isReported = false

    init(snapshots: ReplicaSnapshots, network: PeerNetwork, logger: Logger) {
        (self.snapshots, self.network, self.logger) = (snapshots, network, logger)
    }

    /// Call every few seconds.
    func request() {
        let damaged = snapshots.damagedPages
        defer { isReported = !damaged.isEmpty }
        guard let first = damaged.first else { return }
        if !isReported {
            logger.error("pages of metadata are damaged; asking the other nodes for copies", metadata: ["damage": "\(first.cause)"])
        }
        // At random, so that pages which no node has cannot hold back the others.
        let header = DataMessage.copiesWanted(damaged.shuffled().prefix(Self.requestLimit).map(\.address)).frameHeader
        for peer in network.statistics { _ = network.send(to: peer.peer, lane: .bulk, header: header) }
    }

    func answer(_ addresses: [Digest], to node: NodeID) {
        var writer = XDRWriter()
        for address in addresses where writer.bytes.count < Self.answerBytes {
            if let bytes = snapshots.bytes(ofPageAt: address) { writer.write(opaque: bytes) }
        }
        guard !writer.bytes.isEmpty else { return }
        _ = network.send(to: node, lane: .bulk, header: DataMessage.copies.frameHeader, attachment: ByteBuffer(bytes: writer.bytes))
    }

    func received(_ attachment: ByteBuffer?) {
        var (reader, copies) = (XDRReader(attachment.map { Array($0.readableBytesView) } ?? []), [ArraySlice<UInt8>]())
        while let copy = try? reader.opaque() { copies.append(copy) }
        do throws(StorageError) {
            let count = try snapshots.repair(with: copies)
            guard count > 0 else { return }
            logger.warning("damaged pages of metadata were repaired from another node", metadata: ["pages": "\(count)"])
            request()
        } catch {
            logger.warning("a damaged page segment cannot be repaired", metadata: ["error": "\(error)"])
        }
    }
}
