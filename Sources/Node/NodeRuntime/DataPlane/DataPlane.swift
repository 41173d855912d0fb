import Dispatch
import FileAPI
import FileServer
import Logging
import NIOCore
import NodeCore
import Primitives
import Storage
import Synchronization
import Transport

/// Executes the core's effects on content: stages, reads and chunk transfers. Blocking work runs on dedicated threads, never on an
/// event loop or the cooperative pool. A call that takes a token completes with one event.
final class DataPlane: Sendable {
    let store: ChunkStore
    let buffers: BufferTable
    let logger: Logger
    let network: PeerNetwork
    let post: @Sendable (Event) -> Void
    private let content: ContentReader
    /// Local reads, which never queue behind chunk transfers.
    private let readers = BoundedExecutor(label: "atoll.read", width: 4)
    /// Reads that wait for the bucket, so that a slow one does not delay cached reads.
    private let coldReaders = BoundedExecutor(label: "atoll.cold", width: 16)
    /// Maintenance runs serially on its own thread, so that it never delays a read.
    let upkeep = BoundedExecutor(label: "atoll.upkeep", width: 1)
    /// Maintenance that reads or writes whole chunks, and so must not delay `upkeep`.
    let bulkUpkeep = BoundedExecutor(label: "atoll.verify", width: 2)
    /// Each stage has a serial queue, which keeps its writes in order.
    private let stages = Mutex<[StageID: StageQueue]>([:])
    private let grace: ReserveGrace
    let exchange: ChunkExchange
    let ranges: RangeExchange
    let pins: PinExchange
    let collector: GarbageCollector

    private final class StageQueue: Sendable {
        let queue: DispatchQueue
        nonisolated(unsafe) let stage: Stage
        init(_ id: StageID, store: ChunkStore) {
            queue = DispatchQueue(label: "atoll.stage.\(id.rawValue)")
            stage = Stage(store: store)
            stage.usesReserve = true
        }
    }

    init(store: ChunkStore, buffers: BufferTable, network: PeerNetwork, logger: Logger, loop: NodeLoop, journalDirectory: String) {
        let post: @Sendable (Event) -> Void = { loop.post($0) }
        self.store = store
        content = ContentReader(store: store)
        grace = ReserveGrace(reserveBytes: store.reserveBytes)
        self.buffers = buffers
        self.network = network
        self.logger = logger
        self.post = post
        let transfers = BoundedExecutor(label: "atoll.data", width: 4)
        exchange = ChunkExchange(store: store, network: network, workers: transfers, logger: logger, post: post)
        ranges = RangeExchange(store: store) { message, node, lane, attachment in
            if case .accepted = network.send(to: node, lane: lane, header: message.frameHeader, attachment: attachment) { return true }
            return false
        }
        let pins = PinExchange(store: store, network: network, loop: loop, journalDirectory: journalDirectory)
        self.pins = pins
        collector = GarbageCollector(store: store, loop: loop, pins: pins)
        store.onFault { fault in
            switch fault {
            case .quarantined(let finding):
                logger.warning("a chunk was quarantined and will be fetched from another replica", metadata: ["where": "\(finding)"])
                post(.chunks(.decayed))
            case .indexFailed(let reason): post(.chunks(.storeFailed(reason)))
            }
        }
    }

    // MARK: Stages

    private func stage(_ id: StageID) -> StageQueue {
        stages.withLock { stages in
            if let known = stages[id] { return known }
            let made = StageQueue(id, store: store)
            stages[id] = made
            return made
        }
    }

    func write(_ id: StageID, offset: UInt64, _ buffer: BufferID, overwrites: Bool, _ token: WaitToken) {
        write(id, buffer, token, isAtFront: offset == 0) { stage, bytes throws(StorageError) in
            try stage.write(bytes, at: offset, overwrites: overwrites)
        }
    }

    func writeBatch(_ id: StageID, _ buffer: BufferID, files: [Range<Int>], _ token: WaitToken) {
        write(id, buffer, token, isAtFront: false) { stage, bytes throws(StorageError) in try stage.write(batch: bytes, files: files) }
    }

    private func write(
        _ id: StageID, _ buffer: BufferID, _ token: WaitToken, isAtFront: Bool,
        _ body: @escaping @Sendable (Stage, SharedBytes) throws(StorageError) -> Void
    ) {
        guard let bytes = buffers.shared(buffer) else {
            post(.stageWritten(token, ok: false, reason: "its data is no longer available"))
            return
        }
        // A new stage only copies such a write into memory, which cannot fail. Its queue keeps later work in order.
        let completesAtOnce: Bool = isAtFront && bytes.count <= Stage.headLimit && stages.withLock { $0[id] == nil }
        let entry = stage(id)
        if completesAtOnce { post(.stageWritten(token, ok: true, reason: "")) }
        entry.queue.async { [self] in
            do throws(StorageError) {
                entry.stage.usesReserve = mayUseReserve(bytes.count) && entry.stage.usesReserve
                try body(entry.stage, bytes)
                if !completesAtOnce { post(.stageWritten(token, ok: true, reason: "")) }
            } catch {
                post(.stageFailed(token, error.failure(operation: "write")))
            }
        }
    }

    private func mayUseReserve(_ bytes: Int) -> Bool {
        guard let free = try? store.freeBytes(wanting: UInt64(bytes)) else { return false }
        let verdict = grace.admit(UInt64(bytes), free: free)
        if verdict == .firstOfShortage, let space = try? store.contentSpace() { post(.disk(capacity: space.capacity, free: space.free)) }
        return verdict != .refused
    }

    /// Indexing and caching wait this long after a stage is stored, to leave the CPU and the disk to the write's log entry and reply.
    private static let answerTime = DispatchTimeInterval.milliseconds(1)

    func store(_ id: StageID, inPlace: Bool, inlineLimit: UInt32, isAcknowledged: Bool, _ token: WaitToken) {
        let entry = stage(id)
        stages.withLock { $0[id] = nil }
        entry.queue.async { [post, store] in
            do throws(StorageError) {
                if !isAcknowledged { entry.stage.usesReserve = false }
                let stored: StoredContent = try entry.stage.finish(inPlace: inPlace, inlineLimit: inlineLimit)
                post(.stageStored(token, stored))
                guard case .extents = stored else { return }
                entry.queue.asyncAfter(deadline: .now() + Self.answerTime) {
                    store.settleIndex()
                    entry.stage.keepStored()
                }
            } catch {
                post(.stageFailed(token, error.failure(operation: "store")))
            }
        }
    }

    func drop(_ id: StageID) {
        guard let entry = stages.withLock({ $0.removeValue(forKey: id) }) else { return }
        entry.queue.async { entry.stage.cancel() }
    }

    /// Protects the chunks of open stages from garbage collection. Nothing references them until their stage is finished.
    func touchStages() {
        for entry in stages.withLock({ Array($0.values) }) { entry.queue.async { [store] in store.touch(entry.stage.storedChunks) } }
    }

    /// Touches the chunks of all open stages and waits for that. Returns false if a stage stays busy beyond the limit.
    func pinStages(within limit: Duration) async -> Bool {
        let entries = stages.withLock { Array($0.values) }
        let remaining = Countdown(entries.count)
        for entry in entries {
            entry.queue.async { [store] in
                store.touch(entry.stage.storedChunks)
                remaining.value.withLock { $0 -= 1 }
            }
        }
        return await pollUntil(within: limit) { remaining.value.withLock { $0 == 0 } }
    }

    private final class Countdown: Sendable {
        let value: Mutex<Int>
        init(_ count: Int) { value = Mutex(count) }
    }

    // MARK: Reading

    /// Cached reads up to this length are copied on the calling thread, which is faster than a hand-over to a reader thread.
    private static let smallRead: UInt32 = 64 << 10

    func read(_ extents: [Extent], under: [UInt8], offset: UInt64, length: UInt32, _ token: WaitToken) {
        if let kept = kept(extents, under: under, offset: offset, length: length) { return post(.bytesRead(token, payload(kept))) }
        @Sendable func read(with content: ContentReader) {
            do throws(StorageError) {
                switch try content.read(extents, under: under, at: offset, length) {
                case .bytes(let buffer): post(.bytesRead(token, payload(buffer)))
                case .missing(let chunks): post(.bytesMissing(token, chunks.map(\.id), reason: store.coldReadFailure?.description ?? ""))
                }
            } catch {
                post(.stageFailed(token, error.failure(operation: "read")))
            }
        }
        readers.run { [self] in
            guard store.isCold(extents.lazy.map(\.chunk.id)) else { return read(with: content) }
            // A parallel read would block threads of the cooperative pool.
            coldReaders.run { [store] in read(with: ContentReader(store: store, threads: 1)) }
        }
    }

    /// Reads what this node has, and takes the remaining ranges from neighbours.
    func read(_ request: RangeRead, _ token: WaitToken) {
        readers.run { [self] in
            let chunks: [ChunkID] = request.extents.map(\.chunk.id)
            // The ordinary read handles a wait for the bucket, and reports errors of the store.
            guard !store.isCold(chunks),
                let local = try? content.readAvailable(request.extents, under: request.under, at: request.offset, request.length)
            else { return post(.bytesMissing(token, chunks, reason: "")) }
            ranges.fill(local.buffer, missing: local.missing, for: request) { [self] (buffer: ByteBuffer?) in
                guard let buffer else { return post(.bytesMissing(token, chunks, reason: "")) }
                post(.bytesRead(token, payload(buffer)))
            }
        }
    }

    private func kept(_ extents: [Extent], under: [UInt8], offset: UInt64, length: UInt32) -> ByteBuffer? {
        guard length <= Self.smallRead, offset >= UInt64(under.count) else { return nil }
        return content.kept(extents, at: offset, length)
    }

    /// Adds the bytes to a synchronous answer of the core. Returns nil if they are not in memory.
    func answer(_ known: LocalAnswer) -> (value: FileValue, bytes: ByteBuffer?)? {
        switch known {
        case .value(let value): return (value, nil)
        case .content(.nothing(let end), _): return (.data(length: 0, endOfFile: end), nil)
        case .content(.inline(let bytes, let end), _):
            return (.data(length: UInt32(bytes.count), endOfFile: end), ByteBuffer(bytes: bytes))
        case .content(.extents(let extents, let under, let length, let end), let offset):
            return kept(extents, under: under, offset: offset, length: length).map { (.data(length: length, endOfFile: end), $0) }
        }
    }

    func makeBuffer(_ bytes: [UInt8], _ token: WaitToken) { post(.bytesRead(token, payload(bytes))) }

    /// The slice shares the buffer's memory, which is freed when both are dropped.
    func slice(_ buffer: BufferID, offset: UInt32, length: UInt32, _ token: WaitToken) {
        guard let id = buffers.insertSlice(of: buffer, offset: Int(offset), length: Int(length)) else {
            let failure = FileFailure(
                .ioError, operation: "read", object: "buffer \(buffer)", cause: "it does not hold \(length) bytes at \(offset)",
                hint: "open the file and read it again")
            return post(.stageFailed(token, failure))
        }
        post(.bytesRead(token, Payload(buffer: id, length: length)))
    }

    private func payload(_ bytes: [UInt8]) -> Payload { payload(ByteBuffer(bytes: bytes)) }

    private func payload(_ buffer: ByteBuffer) -> Payload { Payload(buffer: buffers.insert(buffer), length: UInt32(buffer.readableBytes)) }
}

extension StorageError {
    /// The error as it is reported to a client.
    func failure(operation: String) -> FileFailure {
        switch self {
        case .noSpace:
            FileFailure(
                .noSpace, operation: operation, object: "node", cause: FileFailure.ReleasedText.diskFull,
                hint: "free some space; reads still work", reason: .diskFull)
        case .backlogFull:
            FileFailure(
                .noSpace, operation: operation, object: "node", cause: description,
                hint: "check the object store; writes resume when uploads do")
        case .corruptChunk, .corrupt: FileFailure(.corrupt, operation: operation, object: "node", cause: "\(self)")
        default: FileFailure(.ioError, operation: operation, object: "node", cause: "\(self)")
        }
    }
}
