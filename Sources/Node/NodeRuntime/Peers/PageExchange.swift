import Consensus
import Logging
import NIOCore
import Namespace
import NodeCore
import Primitives
import ReplicaStorage
import Storage
import Transport

/// The transfers of snapshots with stored pages, and of images: one piece for each round trip, and only the pages that the receiver lacks.
///
/// Only the worker of `SnapshotExchange` uses it.
final class PageExchange: @unchecked Sendable {
    private static let pieceBytes = 4 << 20
    /// Received leaves go to the disk in parts of this size.
    private static let stagedBytes = 24 << 20
    /// A transfer without progress for this long has failed. The last answer waits until all pages are on the receiver's disk.
    private static let timeout = Duration.seconds(600)
    /// After this long without progress, another node's transfer may replace the one that a group is receiving.
    private static let exclusiveTime = Duration.seconds(30)

    private struct Outgoing {
        let group: GroupID
        let node: NodeID
        /// Empty for an image.
        let metadata: [UInt8]
        var sender: PageSender
        var offset: UInt64 = 0
        var progressedAt = ContinuousClock.now
    }

    private struct Arriving {
        let node: NodeID
        let token: UInt64
        var receiver = PageReceiver()
        /// The answer to the last piece, while the transfer waits for one with which it may share pages.
        var heldAnswer: [UInt8]?
        var progressedAt = ContinuousClock.now
    }

    private let snapshots: ReplicaSnapshots
    private let network: PeerNetwork
    private let logger: Logger
    private let post: @Sendable (Event) -> Void
    private let hasSpareMemory: @Sendable () -> Bool
    private var outgoing: [UInt64: Outgoing] = [:]
    private var arriving: [GroupID: Arriving] = [:]
    /// When each group's last leaves were staged. They outlast a failed transfer by `timeout`, so that the next one can skip them.
    private var stagedAt: [GroupID: ContinuousClock.Instant] = [:]
    /// Random, so that an answer from before a restart matches nothing.
    private var nextToken = UInt64.random(in: 0...(.max / 2))

    init(
        snapshots: ReplicaSnapshots, network: PeerNetwork, logger: Logger, hasSpareMemory: @escaping @Sendable () -> Bool,
        post: @escaping @Sendable (Event) -> Void
    ) {
        (self.snapshots, self.network, self.logger, self.hasSpareMemory, self.post) = (snapshots, network, logger, hasSpareMemory, post)
    }

    // MARK: Sending

    func sendImage(_ image: GroupMachine, of group: GroupID, to node: NodeID) {
        guard !outgoing.values.contains(where: { $0.group == group && $0.node == node && $0.metadata.isEmpty }) else { return }
        send(PageSender(image), of: group, metadata: [], to: node)
    }

    func send(_ sender: PageSender, of group: GroupID, metadata: [UInt8], to node: NodeID) {
        nextToken += 1
        sendPiece(of: Outgoing(group: group, node: node, metadata: metadata, sender: sender), token: nextToken)
    }

    func answered(_ token: UInt64, ok: Bool, done: Bool, _ attachment: ByteBuffer?) {
        guard var transfer = outgoing.removeValue(forKey: token) else { return }
        guard ok, !done else { return finish(transfer, ok: ok) }
        guard transfer.sender.accept(attachment.map { Array($0.readableBytesView) } ?? []) else { return finish(transfer, ok: false) }
        sendPiece(of: transfer, token: token)
    }

    private func sendPiece(of transfer: consuming Outgoing, token: UInt64) {
        let piece = transfer.sender.nextPiece(limit: Self.pieceBytes)
        let message = DataMessage.pages(token: token, transfer.group, metadata: transfer.metadata, offset: transfer.offset)
        guard !piece.isEmpty,
            case .accepted = network.send(to: transfer.node, lane: .bulk, header: message.frameHeader, attachment: ByteBuffer(bytes: piece))
        else { return finish(transfer, ok: false) }
        transfer.offset += UInt64(piece.count)
        transfer.progressedAt = .now
        outgoing[token] = transfer
    }

    private func finish(_ transfer: Outgoing, ok: Bool) {
        if !transfer.metadata.isEmpty { post(.snapshotSent(transfer.group, to: transfer.node, ok: ok)) }
    }

    private func failOutgoing(where hasFailed: (Outgoing) -> Bool) {
        for (token, transfer) in outgoing where hasFailed(transfer) {
            outgoing[token] = nil
            finish(transfer, ok: false)
        }
    }

    // MARK: Receiving

    /// Takes one piece and answers it. `install` gets the complete state, and returns whether it was accepted.
    func arrived(
        _ piece: ByteBuffer?, token: UInt64, of group: GroupID, at offset: UInt64, from node: NodeID, isAllowed: Bool,
        install: (GroupMachine) -> Bool
    ) {
        func answer(ok: Bool, done: Bool) { self.answer(token, to: node, ok: ok, done: done) }
        defer { sendHeldAnswers() }
        if offset == 0, isAllowed, arriving[group].map({ $0.node == node || $0.progressedAt + Self.exclusiveTime < .now }) ?? true {
            arriving[group] = Arriving(node: node, token: token)
        }
        guard arriving[group].map({ $0.node == node && $0.token == token }) == true, var transfer = arriving.removeValue(forKey: group),
            isAllowed, transfer.receiver.receivedBytes == offset
        else { return answer(ok: false, done: false) }
        guard hasSpareMemory() else {
            logger.warning(
                "cannot receive a replica of {group}: this node has too little free memory",
                metadata: ["group": "\(group)", "hint": "add memory, or drain this node"])
            return answer(ok: false, done: false)
        }
        do throws(PageReceiver.Failure) {
            let wants = try transfer.receiver.accept((piece ?? ByteBuffer()).readableBytesView, find: snapshots.page)
            guard transfer.receiver.isComplete else {
                if let leaves = transfer.receiver.takeLeaves(atLeast: Self.stagedBytes), !stage(leaves, of: group) {
                    return answer(ok: false, done: false)
                }
                (transfer.progressedAt, transfer.heldAnswer) = (.now, wants)
                arriving[group] = transfer
                return sendHeldAnswer(of: group)
            }
            logger.info("received the metadata of {group}", metadata: ["group": "\(group)", "bytes": "\(transfer.receiver.receivedBytes)"])
            answer(ok: install(try transfer.receiver.finish(group: group)), done: true)
        } catch {
            logger.error("a received snapshot cannot be read", metadata: ["group": "\(group)", "error": "\(error)"])
            answer(ok: false, done: false)
        }
    }

    private func stage(_ leaves: [AddressedPage], of group: GroupID) -> Bool {
        do throws(StorageError) { try snapshots.stage(leaves, of: group) } catch {
            logger.warning("a snapshot cannot be installed", metadata: ["group": "\(group)", "error": "\(error)"])
            return false
        }
        stagedAt[group] = .now
        return true
    }

    private func answer(_ token: UInt64, to node: NodeID, ok: Bool, done: Bool, _ wants: [UInt8] = []) {
        let header = DataMessage.pagesReceived(token: token, ok: ok, done: done).frameHeader
        _ = network.send(to: node, lane: .control, header: header, attachment: wants.isEmpty ? nil : ByteBuffer(bytes: wants))
    }

    /// A volume and its clones arrive one after the other, so that their shared pages cross the network and take memory only once.
    private func sendHeldAnswer(of group: GroupID) {
        guard let wants = arriving[group]?.heldAnswer, let (node, token) = arriving[group].map({ ($0.node, $0.token) }) else { return }
        let (salt, recently) = (arriving[group]?.receiver.salt, ContinuousClock.now - Self.exclusiveTime)
        if salt != nil, arriving.values.contains(where: { $0.receiver.salt == salt && $0.heldAnswer == nil && $0.progressedAt > recently })
        {
            return
        }
        arriving[group]?.heldAnswer = nil
        arriving[group]?.progressedAt = .now
        answer(token, to: node, ok: true, done: false, wants)
    }

    private func sendHeldAnswers() { for group in arriving.keys.sorted() { sendHeldAnswer(of: group) } }

    // MARK: Giving up

    func forget(_ group: GroupID) {
        arriving[group] = nil
        outgoing = outgoing.filter { $0.value.group != group }
    }

    func lost(_ peer: NodeID) {
        failOutgoing { $0.node == peer }
        arriving = arriving.filter { $0.value.node != peer }
    }

    func expire() {
        let limit = ContinuousClock.now - Self.timeout
        failOutgoing { $0.progressedAt < limit }
        arriving = arriving.filter { $0.value.progressedAt >= limit }
        for (group, time) in stagedAt where time < limit && arriving[group] == nil {
            stagedAt[group] = nil
            snapshots.unstage(group)
        }
        sendHeldAnswers()
    }
}
