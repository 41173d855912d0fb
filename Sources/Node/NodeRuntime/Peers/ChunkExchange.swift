import Dispatch
import Glibc
import Logging
import NIOCore
import NodeCore
import Placement
import Primitives
import Storage
import Synchronization
import Transport

/// Transfers whole chunks between nodes: pushes them to their targets, and fetches missing ones. The receiver verifies each chunk's
/// hash, and acknowledges a push once it is durable.
final class ChunkExchange: Sendable {
    /// The most bytes in one frame of a push. Chunks travel in their stored form, so only the writer's node compresses them.
    private static let frameBytes = 4 << 20
    /// A push of up to this many bytes skips the offer, whose round trip would cost more than sending duplicates.
    private static let unaskedBytes = 1 << 20
    /// The most bytes in one frame of a fetch. Small frames let the requester see that the source is making progress.
    private static let answerBytes = 1 << 20

    private enum Pending {
        case push(to: NodeID, WaitToken, [ChunkReference])
        case fetch(from: NodeID, WaitToken, [ChunkReference], got: Set<ChunkID>, CacheOrder)
    }

    private let store: ChunkStore
    private let network: PeerNetwork
    private let workers: BoundedExecutor
    /// Stores pushed chunks. With a bucket that can wait for uploads, so it is separate from `workers`.
    private let pushWorkers: BoundedExecutor
    /// Answers the fetches that wait for the bucket.
    private let coldWorkers = BoundedExecutor(label: "atoll.data.cold", width: 4)
    private let logger: Logger
    private let post: @Sendable (Event) -> Void
    private struct State {
        var pending: [UInt64: Pending] = [:]
        var next: UInt64 = 1
        /// The progress of incoming pushes and fetches.
        var arriving: [Arrival: Progress] = [:]
        /// One queue per destination. A queue has a thread only while it has work.
        var pushers: [NodeID: DispatchQueue] = [:]
        /// The last time that a full backlog made this node refuse chunks, and that it made a peer refuse them.
        var ownRefusal: Refusal?
        var peerRefusal: Refusal?
        /// The volumes that exclude this node's region.
        var refusedGroups: Set<GroupID> = []
    }
    private struct Refusal {
        let reason: String
        let time = ContinuousClock.now
        var recentReason: String? { .now - time < .seconds(30) ? reason : nil }
    }
    /// Counts the processed frames of a push or fetch.
    private struct Progress {
        var stored: UInt32 = 0
        /// The total, which the last frame carries. That frame may overtake frames on other flows.
        var expected: UInt32?
        var hasFailed = false
    }
    private struct Arrival: Hashable {
        let node: NodeID
        let token: UInt64
    }
    private let state = Mutex(State())
    /// Pushed frames that wait for the disk.
    private let storing = Atomic<Int>(0)

    var isStoring: Bool { storing.load(ordering: .relaxed) > 0 }

    init(store: ChunkStore, network: PeerNetwork, workers: BoundedExecutor, logger: Logger, post: @escaping @Sendable (Event) -> Void) {
        self.store = store
        self.network = network
        self.workers = workers
        pushWorkers = store.options.bucket == nil ? workers : BoundedExecutor(label: "atoll.data.push", width: 4)
        self.logger = logger
        self.post = post
    }

    private func begin(_ pending: Pending, isBackground: Bool = false, group: GroupID? = nil) -> UInt64 {
        let flags: UInt64 = TransferToken.bits(of: group) | (isBackground ? DataMessage.backgroundBit : 0)
        return state.withLock { state in
            let token = state.next | flags
            state.next += 1
            state.pending[token] = pending
            return token
        }
    }

    private func send(_ message: DataMessage, to node: NodeID, lane: Transport.Lane = .control, attachment: ByteBuffer? = nil) -> Bool {
        if case .accepted = network.send(to: node, lane: lane, header: message.frameHeader, attachment: attachment) { return true }
        return false
    }

    // MARK: Pushing

    /// Why a peer is refusing pushes, if it has said so.
    var recentRefusal: String? { state.withLock { $0.peerRefusal?.recentReason } }

    func push(_ chunks: [ChunkReference], to node: NodeID, _ wait: WaitToken, group: GroupID? = nil) {
        let token = begin(.push(to: node, wait, chunks), group: group)
        let total = chunks.reduce(0) { $0 + Int($1.length) }
        if total <= Self.unaskedBytes {
            sendChunks(chunks, to: node, token, mayOffer: true)
        } else if !send(.offer(token: token, chunks), to: node) {
            end(token, ok: false)
        }
    }

    /// A push can block on a slow link, and must not delay reads or pushes to other nodes.
    private func pusher(to node: NodeID) -> DispatchQueue {
        state.withLock { state in
            if let known = state.pushers[node] { return known }
            let made = DispatchQueue(label: "atoll.push.\(node)")
            state.pushers[node] = made
            return made
        }
    }

    private func sendChunks(_ chunks: [ChunkReference], to node: NodeID, _ token: UInt64, mayOffer: Bool = false) {
        pusher(to: node).async { [self] in
            // The push may have failed with its connection while it was queued. The core then resends it.
            guard state.withLock({ $0.pending[token] != nil }) else { return }
            var batch: [ChunkReference] = []
            var frame = ChunkAttachment()
            var frames: UInt32 = 1
            do throws(StorageError) {
                for chunk in chunks {
                    let stored = try store.getStored(chunk.id)
                    if frame.bytes + stored.encodedBytes > Self.frameBytes, !batch.isEmpty {
                        guard sendPatiently(.chunks(token: token, batch, frames: 0), to: node, frame.encoded(), .copy) else {
                            end(token, ok: false)
                            return
                        }
                        batch = []
                        frame = ChunkAttachment()
                        frames += 1
                    }
                    batch.append(chunk)
                    frame.append(stored)
                }
            } catch {
                // The chunks of a copied file need not be on this node, and their targets have them already.
                if case .missingChunk = error, mayOffer, send(.offer(token: token, chunks), to: node) { return }
                logger.warning("a chunk cannot be copied", metadata: ["error": "\(error)", "to": "\(node)"])
                end(token, ok: false)
                return
            }
            if !sendPatiently(.chunks(token: token, batch, frames: frames), to: node, frame.encoded(), .copy) { end(token, ok: false) }
        }
    }

    /// Retries for up to a minute while the send queue is full. Blocks the calling thread.
    private func sendPatiently(_ message: DataMessage, to node: NodeID, _ buffer: ByteBuffer, _ traffic: BulkTraffic) -> Bool {
        for _ in 0..<1_200 {
            switch network.send(to: node, lane: .bulk, header: message.frameHeader, attachment: buffer, traffic: traffic) {
            case .accepted: return true
            case .refused(.queueFull): usleep(50_000)
            case .refused: return false
            }
        }
        return false
    }

    private func end(_ token: UInt64, ok: Bool) {
        guard let pending = state.withLock({ $0.pending.removeValue(forKey: token) }) else { return }
        switch pending {
        case .push(_, let wait, _): post(.chunksPushed(wait, ok: ok))
        case .fetch(_, let wait, let wanted, let got, _): post(.chunksFetched(wait, missing: wanted.map(\.id).filter { !got.contains($0) }))
        }
    }

    /// Pins the chunks on a peer, so that garbage collection keeps them. The reply is ignored.
    func vouch(_ chunks: [ChunkReference], to node: NodeID, group: GroupID) {
        _ = send(.offer(token: Self.noToken | TransferToken.bits(of: group), chunks), to: node)
    }
    private static let noToken: UInt64 = 0

    // MARK: Fetching

    func fetch(_ chunks: [ChunkReference], from node: NodeID, _ wait: WaitToken, isBackground: Bool, cached: CacheOrder = CacheOrder()) {
        workers.run { [self] in
            // The caller relies on the stored chunks, so restart their grace period.
            let stored = (try? store.vouch(chunks.map(\.id))) ?? chunks.map { _ in false }
            // Another reader's fetch may have filled the cache since this one missed it.
            let ready = Set(cached.chunks.map(\.id).filter(store.isInReadCache) + cached.memoryOnly.filter(store.isInMemory))
            let have = zip(chunks, stored).map { $1 && (isBackground || !store.isUnreachable($0.id)) || ready.contains($0.id) }
            let wanted = zip(chunks, have).filter { !$0.1 }.map(\.0)
            guard !wanted.isEmpty else {
                post(.chunksFetched(wait, missing: []))
                return
            }
            let token = begin(.fetch(from: node, wait, wanted, got: [], cached), isBackground: isBackground)
            // Report the chunks that are already here without waiting for the others.
            if wanted.count < chunks.count {
                post(.chunks(.arrived(wait, zip(chunks, have).filter(\.1).map { FetchedChunk($0.0.id, sentBytes: 0) })))
            }
            if !send(.fetch(token: token, wanted), to: node) { end(token, ok: false) }
        }
    }

    /// Discards the frames of this fetch that have not arrived yet.
    func cancelFetch(_ wait: WaitToken) {
        state.withLock { state in
            state.pending = state.pending.filter { entry in
                if case .fetch(_, wait, _, _, _) = entry.value { return false }
                return true
            }
        }
    }

    /// Fails the transfers in flight with a disconnected peer.
    func lost(_ peer: NodeID) {
        let tokens = state.withLock { state in
            state.pending.filter { entry in
                switch entry.value {
                case .push(let to, _, _): to == peer
                case .fetch(let from, _, _, _, _): from == peer
                }
            }.map(\.key)
        }
        for token in tokens { end(token, ok: false) }
        state.withLock { state in state.arriving = state.arriving.filter { $0.key.node != peer } }
    }

    // MARK: Messages

    func refusePushes(of group: GroupID, _ isRefused: Bool) {
        state.withLock { if isRefused { $0.refusedGroups.insert(group) } else { $0.refusedGroups.remove(group) } }
    }

    private func isRefused(_ token: UInt64) -> Bool {
        TransferToken.group(of: token).map { group in state.withLock { $0.refusedGroups.contains(group) } } ?? false
    }

    func received(_ message: DataMessage, from node: NodeID, attachment: ByteBuffer?) {
        switch message {
        case .offer(let token, _) where isRefused(token): _ = send(.stored(token: token, ok: false), to: node)
        case .offer(let token, let chunks):
            post(.chunks(.touched(chunks, group: TransferToken.group(of: token))))
            workers.run { [self] in
                // The sender relies on the reply, so restart the grace period of the stored chunks.
                let have = (try? store.vouch(chunks.map(\.id))) ?? chunks.map { _ in false }
                let wanted = have.enumerated().filter { !$0.element }.map { UInt32($0.offset) }
                _ = send(wanted.isEmpty ? .stored(token: token, ok: true) : .want(token: token, wanted), to: node)
            }
        case .want(let token, let positions):
            guard case .push(_, _, let chunks)? = state.withLock({ $0.pending[token] }) else { return }
            sendChunks(positions.filter { $0 < chunks.count }.map { chunks[Int($0)] }, to: node, token)
        case .chunks(let token, let chunks, let frames):
            post(.chunks(.touched(chunks, group: TransferToken.group(of: token))))
            arrived(token, chunks, frames: frames, attachment, from: node)
        case .stored(let token, let ok):
            if let reason = attachment?.readableBytesView.prefix(512), !reason.isEmpty {
                state.withLock { $0.peerRefusal = Refusal(reason: "on node \(node), \(String(decoding: reason, as: UTF8.self))") }
            }
            end(token, ok: ok)
        case .fetch(let token, let chunks): answerFetch(token, chunks, to: node)
        case .fetched(let token, let chunks, let frames): fetched(token, chunks, frames: frames, attachment, from: node)
        case .snapshot, .snapshotReceived, .pages, .pagesReceived, .copiesWanted, .copies, .readRanges, .ranges:
            preconditionFailure("snapshots and ranges have their own exchanges")
        }
    }

    /// Frames on different flows may be reordered, so a push is acknowledged only when all the frames that it announces are stored.
    private func arrived(_ token: UInt64, _ chunks: [ChunkReference], frames: UInt32, _ attachment: ByteBuffer?, from node: NodeID) {
        storing.add(1, ordering: .relaxed)
        pushWorkers.run { [self] in
            defer { storing.subtract(1, ordering: .relaxed) }
            let ok = !isRefused(token) && store(chunks, attachment)
            if let whole = note(Arrival(node: node, token: token), frames: frames, ok: ok) {
                let reason = whole ? nil : state.withLock { $0.ownRefusal?.recentReason }
                _ = send(.stored(token: token, ok: whole), to: node, attachment: reason.map { ByteBuffer(string: $0) })
            }
        }
    }

    /// Counts a processed frame. Returns nil while frames are outstanding, and then whether all were stored.
    private func note(_ arrival: Arrival, frames: UInt32, ok: Bool) -> Bool? {
        state.withLock { state in
            var progress = state.arriving[arrival] ?? Progress()
            progress.stored += 1
            if frames > 0 { progress.expected = frames }
            if !ok { progress.hasFailed = true }
            guard progress.stored == progress.expected else {
                state.arriving[arrival] = progress
                return nil
            }
            state.arriving[arrival] = nil
            return !progress.hasFailed
        }
    }

    /// Verifies the chunks, and caches or stores them. Returns true on success. Calls `readable` before it waits for the sync.
    private func store(
        _ chunks: [ChunkReference], _ attachment: ByteBuffer?, cached: CacheOrder = CacheOrder(), appendsFirst: Bool = false,
        readable: (() -> Void)? = nil
    ) -> Bool {
        guard var bytes = attachment else { return chunks.isEmpty }
        do {
            var copies: [ReceivedChunk] = []
            for chunk in chunks {
                guard let stored = bytes.readChunk(chunk) else {
                    logger.warning("a peer sent a malformed chunk", metadata: ["chunk": "\(chunk)"])
                    return false
                }
                if let group = cached.chunks.first(where: { $0.id == chunk.id })?.group {
                    if cached.memoryOnly.contains(chunk.id) {
                        try store.putInMemory(stored.copy, for: group)
                    } else {
                        try store.putInReadCache(stored.copy, for: group, isNear: cached.isNear)
                    }
                } else {
                    copies.append(stored)
                }
            }
            // The store verifies the hashes, and writes the chunks without compressing them again.
            if let readable {
                try store.putForReaders(copies.map(\.copy), appendsFirst: appendsFirst, readable: readable)
            } else {
                try store.put(received: copies)
            }
            return true
        } catch {
            // The failing uploads are logged already.
            if case StorageError.backlogFull = error {
                state.withLock { $0.ownRefusal = Refusal(reason: "\(error)") }
                return false
            }
            logger.warning("copies of chunks cannot be stored", metadata: ["error": "\(error)"])
            return false
        }
    }

    private func answerFetch(_ token: UInt64, _ chunks: [ChunkReference], to node: NodeID) {
        let traffic: BulkTraffic = token & DataMessage.backgroundBit == 0 ? .awaited : .repair
        @Sendable func answer() {
            var batch: [ChunkReference] = []
            var frame = ChunkAttachment()
            var frames: UInt32 = 1
            for chunk in chunks {
                guard let stored = try? store.getStored(chunk.id) else { continue }
                if frame.bytes + stored.encodedBytes > Self.answerBytes, !batch.isEmpty {
                    guard sendPatiently(.fetched(token: token, batch, frames: 0), to: node, frame.encoded(), traffic) else { return }
                    batch = []
                    frame = ChunkAttachment()
                    frames += 1
                }
                batch.append(chunk)
                frame.append(stored)
            }
            _ = sendPatiently(.fetched(token: token, batch, frames: frames), to: node, frame.encoded(), traffic)
        }
        workers.run { [self] in
            if store.isCold(chunks.lazy.map(\.id), usingMemory: false) { coldWorkers.run(answer) } else { answer() }
        }
    }

    /// Divides a frame's bytes among its chunks in proportion to their lengths. The last chunk gets the remainder.
    private static func shares(of bytes: Int, among chunks: [ChunkReference]) -> [FetchedChunk] {
        let total = max(1, chunks.reduce(0) { $0 + UInt64($1.length) })
        var left = UInt64(bytes)
        return chunks.enumerated().map { position, chunk in
            let share = position + 1 == chunks.count ? left : min(left, UInt64(bytes) * UInt64(chunk.length) / total)
            left -= share
            return FetchedChunk(chunk.id, sentBytes: UInt32(clamping: max(1, share)))
        }
    }

    private func tellArrived(_ token: UInt64, _ chunks: [ChunkReference], bytes: Int) {
        let wait: WaitToken? = state.withLock { state in
            guard case .fetch(let from, let wait, let wanted, var got, let cached)? = state.pending[token] else { return nil }
            for chunk in chunks { got.insert(chunk.id) }
            state.pending[token] = .fetch(from: from, wait, wanted, got: got, cached)
            return wait
        }
        if let wait, !chunks.isEmpty { post(.chunks(.arrived(wait, Self.shares(of: bytes, among: chunks)))) }
    }

    /// Marks chunks as missing again, because they could not be made durable.
    private func forget(_ token: UInt64, _ chunks: [ChunkReference]) {
        state.withLock { state in
            guard case .fetch(let from, let wait, let wanted, var got, let cached)? = state.pending[token] else { return }
            for chunk in chunks { got.remove(chunk.id) }
            state.pending[token] = .fetch(from: from, wait, wanted, got: got, cached)
        }
    }

    private func fetched(_ token: UInt64, _ chunks: [ChunkReference], frames: UInt32, _ attachment: ByteBuffer?, from node: NodeID) {
        workers.run { [self] in
            // The chunks of a cancelled fetch may not belong on this node.
            guard case .fetch(_, _, _, _, let cached)? = state.withLock({ $0.pending[token] }) else {
                _ = note(Arrival(node: node, token: token), frames: frames, ok: false)
                return
            }
            // Readers continue before the sync. A caller that needs a durable copy uses `ChunkStore.has`, which waits for it.
            // Such callers fetch in the background, and `has` knows a chunk only once it is appended.
            let isBackground: Bool = token & DataMessage.backgroundBit != 0
            let ok = store(chunks, attachment, cached: cached, appendsFirst: isBackground) {
                self.tellArrived(token, chunks, bytes: attachment?.readableBytes ?? 0)
            }
            if !ok { forget(token, chunks) }
            if note(Arrival(node: node, token: token), frames: frames, ok: ok) != nil { end(token, ok: true) }
        }
    }
}
