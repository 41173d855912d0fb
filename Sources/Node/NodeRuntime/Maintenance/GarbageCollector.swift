import Catalog
import Logging
import NodeAPI
import NodeCore
import Placement
import Primitives
import ReplicaStorage
import Storage
import Synchronization

/// Runs `atoll gc` on this node: sweeps unreferenced chunks now, then compacts the packs.
///
/// Periodic collection keeps every chunk touched within the grace period, because a commit may be about to reference it. This
/// collection replaces the grace period with answers from all nodes:
/// 1. The store begins a touch epoch. Chunks touched from now on are kept.
/// 2. Open stages here, and all nodes, pin their uncommitted chunks (`PinExchange`).
/// 3. A round marks all committed references. Its states stay marked during the next round.
/// 4. All nodes catch up with those states and pin again. This covers sessions that opened an older version after step 2.
/// 5. A second round sweeps what is neither marked nor touched in the epoch.
///
/// If any node fails to answer, step 5 keeps the grace period.
final class GarbageCollector: Sendable {
    /// Bound of the wait for one round, including a periodic round before it.
    private static let roundLimit: Duration = .seconds(3_600)
    /// Bytes of live chunks that one step of compaction moves.
    private static let compactionBytes = 32 << 20

    private struct Failure: Error { let message: String }
    private struct State {
        var status = CollectionStatus()
        var isRunning = false
        var isRequestedAgain = false
        var rounds: UInt64 = 0
    }

    private let store: ChunkStore
    private let loop: NodeLoop
    private let pins: PinExchange
    private let executor = BoundedExecutor(label: "atoll.gc", width: 1)
    private let state = Mutex(State())

    init(store: ChunkStore, loop: NodeLoop, pins: PinExchange) {
        self.store = store
        self.loop = loop
        self.pins = pins
    }

    var status: CollectionStatus { state.withLock { $0.status } }

    func start(_ data: DataPlane, log: WriteAheadLog, snapshots: SnapshotExchange) -> CollectionStatus {
        let starts = state.withLock { state -> Bool in
            guard !state.isRunning else {
                state.isRequestedAgain = true
                return false
            }
            state.isRunning = true
            state.status = CollectionStatus()
            state.status.phase = .collecting
            return true
        }
        if starts { Task { [self] in await run(data, log, snapshots) } }
        return status
    }

    private func run(_ data: DataPlane, _ log: WriteAheadLog, _ snapshots: SnapshotExchange) async {
        var baseline: ChunkStatistics?
        while true {
            var failure: String?
            do throws(Failure) {
                let now = try await onStore { store throws(StorageError) in try store.statistics() }
                let before = baseline ?? now
                baseline = before
                try await sweep(data)
                try await compact(since: before)
                try await eraseRemovedGroups(from: log)
                await eraseRemovedGroups(from: snapshots)
            } catch {
                failure = error.message
            }
            if finish(failure) { break }
        }
        loop.post(.chunks(.collected))
        let result = status
        data.logger.info(
            "garbage collection ended", metadata: ["freed_bytes": "\(result.freedBytes)", "error": "\(result.failure ?? "-")"])
    }

    /// Returns false if another collection was requested meanwhile.
    private func finish(_ failure: String?) -> Bool {
        state.withLock { state -> Bool in
            guard !state.isRequestedAgain else {
                state.isRequestedAgain = false
                state.status.phase = .collecting
                state.status.warnings = []
                return false
            }
            state.isRunning = false
            state.status.failure = failure
            state.status.phase = failure == nil ? .done : .failed
            return true
        }
    }

    private func warn(_ text: String) {
        state.withLock { state in
            if !state.status.warnings.contains(text) { state.status.warnings.append(text) }
        }
    }

    // MARK: Sweeping

    private func sweep(_ data: DataPlane) async throws(Failure) {
        try await onStore { store throws(StorageError) in store.beginTouchEpoch() }
        let epoch = ContinuousClock.now
        var silent: Set<NodeID> = []
        if await !data.pinStages(within: .seconds(30)) {
            throw Failure(message: "writes to the disk have been stalled for 30 s; check the disk")
        }
        await pinEverywhere(&silent)
        var outcome = try await round(idle: nil)
        _ = try await onStore { store throws(StorageError) in store.takeSpared()?.bytes }
        var keepsGrace = !outcome.hasSwept
        for _ in 0..<outcome.passes {
            await pinEverywhere(&silent)
            if !silent.isEmpty { keepsGrace = true }
            let idle: Duration? = keepsGrace ? nil : ContinuousClock.now - epoch
            outcome = try await round(idle: idle)
            if !outcome.hasSwept { break }
        }
        for name in outcome.unconfirmed {
            warn(
                "file system '\(name)' has no reachable leader; until it has one, chunks written shortly before it lost its leader, or since, are kept"
            )
        }
        if !outcome.hasSwept {
            warn("no chunks were swept: this node cannot confirm its replicas or read its store; see `atoll status` and the node's log")
        }
        let spared = try await onStore { store throws(StorageError) in store.takeSpared() }
        let grace = await loop.read { $0.settings.garbage.grace }
        var seconds: UInt64?
        if let spared, keepsGrace, outcome.unconfirmed.isEmpty {
            seconds = UInt64(clamping: (grace - spared.age).components.seconds + 1)
        }
        let (bytes, remaining) = (spared?.bytes ?? 0, seconds)
        state.withLock { state in
            state.status.protectedBytes = bytes
            state.status.protectedSeconds = remaining
        }
    }

    /// Adds the nodes without a complete answer to `silent`. Those already in it are not asked again.
    private func pinEverywhere(_ silent: inout Set<NodeID>) async {
        let own = await loop.read { $0.settings.id }
        let nodes: [NodeRecord] = await loop.read { $0.catalog.nodes.values }
        let skipped = silent
        let peers = nodes.filter { $0.state != .removed && $0.id != own && !skipped.contains($0.id) }.map(\.id)
        let problems = await pins.pin(own: own, peers: peers)
        for (id, problem) in problems.sorted(by: { $0.key < $1.key }) {
            silent.insert(id)
            let name = nodes.first { $0.id == id }?.name ?? "\(id)"
            warn("the grace period applies because node \(name) \(problem)")
        }
        if nodes.isEmpty { silent.insert(own) }
    }

    private func round(idle: Duration?) async throws(Failure) -> CollectionOutcome {
        let id = state.withLock { state -> UInt64 in
            state.rounds += 1
            return state.rounds
        }
        let loop = self.loop
        loop.post(.chunks(.collect(CollectionRequest(id: id, idle: idle))))
        let isOver = await pollUntil(within: Self.roundLimit) { await loop.read { $0.lastCollection?.id == id } }
        let outcome = await loop.read { $0.lastCollection }
        guard isOver, let outcome else { throw Failure(message: "marking and sweeping did not end within an hour; see the node's log") }
        return outcome
    }

    // MARK: Compacting

    private func compact(since before: ChunkStatistics) async throws(Failure) {
        state.withLock { $0.status.phase = .compacting }
        let newest = try await onStore { store throws(StorageError) in store.newestPack }
        let (budget, erases) = (Self.compactionBytes, await loop.read { $0.mayHaveBeenExcluded })
        while true {
            let step = try await onStore { store throws(StorageError) in
                try store.compact(budget: budget, thoroughUpTo: newest, erases: erases)
            }
            let now = try await onStore { store throws(StorageError) in try store.statistics() }
            let (freed, moved) = (now.freedBytes - before.freedBytes, now.movedBytes - before.movedBytes)
            let swept = now.sweptChunks - before.sweptChunks
            state.withLock { state in
                state.status.freedBytes = freed - min(freed, moved)
                state.status.sweptChunks = swept
            }
            if step.isOutOfSpace {
                warn("compaction stopped: the disk has no space for copies; free a few MiB on it and run `atoll gc` again")
            }
            if step.isIdle || step.isOutOfSpace || (step.copiedBytes == 0 && step.freedBytes == 0) { break }
        }
        let quarantined = try await onStore { store throws(StorageError) in try store.statistics().quarantined }
        if quarantined > 0 {
            warn("packs with corrupt chunks are not compacted until those are repaired, or their files and versions are deleted")
        }
        if store.hasHeldChunks { warn("the read cache keeps possible last copies until the disk has space to store them") }
        try await awaitBucketDeletions()
        let space = try await onStore { store throws(StorageError) in try store.contentSpace() }
        loop.post(.disk(capacity: space.capacity, free: space.free))
    }

    /// A compacted pack leaves the bucket only after the copies of its chunks are uploaded.
    private func awaitBucketDeletions() async throws(Failure) {
        guard let uploader = PackUploader(store), store.bucketStatistics?.pendingDeletions != 0 else { return }
        try await onStore { _ throws(StorageError) in try uploader.sealActive() }
        guard await !pollUntil(within: .seconds(30), { [store] in store.bucketStatistics?.pendingDeletions == 0 }) else { return }
        warn("some of the freed packs are still in the bucket; the node deletes them in the background")
    }

    /// The log holds names and small files of the replicas that have left this node.
    private func eraseRemovedGroups(from log: WriteAheadLog) async throws(Failure) {
        try await onStore { _ throws(StorageError) in log.eraseRemovedGroups() }
        let isDone = await pollUntil(within: .seconds(60)) { [self] in
            (try? await onStore { _ throws(StorageError) in log.isErasing }) == false
        }
        if !isDone { warn("the log still holds entries of removed file systems; the node rewrites it when the disk has space") }
    }

    /// A segment that a clone still uses can hold pages of a volume that has left this region.
    private func eraseRemovedGroups(from snapshots: SnapshotExchange) async {
        guard await loop.read({ $0.mayHaveBeenExcluded }) else { return }
        let isDone: Bool = await withCheckedContinuation { continuation in
            snapshots.perform { continuation.resume(returning: (try? $0.eraseRemovedGroups()) == true) }
        }
        if !isDone { warn("page segments still hold metadata of removed file systems; check the disk, and run `atoll gc` again") }
    }

    /// Runs a blocking call of the store off the cooperative pool.
    private func onStore<Value: Sendable>(_ body: @escaping @Sendable (ChunkStore) throws(StorageError) -> Value) async throws(Failure)
        -> Value
    {
        let store = self.store
        let result = await withCheckedContinuation { (continuation: CheckedContinuation<Result<Value, StorageError>, Never>) in
            executor.run {
                do throws(StorageError) {
                    let value = try body(store)
                    continuation.resume(returning: .success(value))
                } catch {
                    continuation.resume(returning: .failure(error))
                }
            }
        }
        switch result {
        case .success(let value): return value
        case .failure(let error): throw Failure(message: error.description)
        }
    }
}
