import Catalog
import Encryption
import Foundation
import Logging
import NodeAPI
import NodeCore
import Primitives
import Storage
import Synchronization

/// Runs the uploads of a node with a bucket, checks the bucket's inventory, and adopts the packs of removed nodes.
final class BucketMaintenance: Sendable {
    private static let uploadThreads = 4
    private static let adoptionWidth = 8

    private struct State {
        var isStopped = false
        var isCheckingInventory = false
        /// When the prefix of each node is next listed.
        var due: [NodeID: ContinuousClock.Instant] = [:]
        /// The nodes that the core has been given an `adopted` report for.
        var reported: Set<NodeID> = []
        /// The nodes whose prefixes this one looks after, and those in which its last inventory could decrypt every pack.
        var adopted: Set<NodeID> = []
        var decrypted: Set<NodeID> = []
        var lastWarning: ContinuousClock.Instant?
        var listFailure: StorageError?
        var polling: Task<Void, Never>?
        var onFault: (@Sendable (String) -> Void)?
    }

    private let config: NodeConfig
    private let store: ChunkStore
    private let uploader: PackUploader
    private let inventory: BucketInventory
    private let loop: NodeLoop
    private let logger: Logger
    private let adopters = BoundedExecutor(label: "atoll.adopt", width: BucketMaintenance.adoptionWidth)
    private let state = Mutex(State())

    /// Sizes packs and ranged reads so that many of each fit in the cache.
    static func configure(_ options: inout ChunkStoreOptions, _ config: NodeConfig, objects: any ObjectStore, directory: UInt64)
        throws(KeyError)
    {
        guard let settings = config.objectStore else { return }
        var bucket = BucketOptions(
            store: objects, prefix: prefix(NodeID(config.node.id), config), owner: directory, cacheBytes: settings.cacheBytes)
        bucket.takeOver = settings.takeOver
        for file in (settings.keyFile.map { [$0] } ?? []) + (settings.previousKeyFiles ?? []) {
            bucket.keys.append(try EncryptionKey(file: file, mustBePrivate: true))
        }
        bucket.sealAfter = .seconds(settings.uploadAfterSeconds)
        if let seconds = settings.backlogTimeoutSeconds { bucket.backlogTimeout = .seconds(seconds) }
        if settings.cacheBytes < 128 << 20 { bucket.blockBytes = 1 << 20 }
        options.packSize = min(32 << 20, settings.cacheBytes / 8)
        options.bucket = bucket
    }

    /// Throws if the prefix is not this directory's. If the bucket does not answer in time, the node starts and is stopped later.
    static func requireOwnPrefix(_ store: ChunkStore) throws(StorageError) {
        guard let inventory = BucketInventory(store), let failure = confirmClaim(inventory, seconds: 5), case .foreignPrefix = failure
        else { return }
        throw failure
    }

    /// Blocks for at most `seconds`. Returns the error, if there is one by then.
    private static func confirmClaim(_ inventory: BucketInventory, seconds: Int) -> StorageError? {
        let (outcome, done) = (Outcome(), DispatchSemaphore(value: 0))
        Thread.detachNewThread {
            do throws(StorageError) { try inventory.confirmClaim() } catch { outcome.failure.withLock { $0 = error } }
            done.signal()
        }
        _ = done.wait(timeout: .now() + .seconds(seconds))
        return outcome.failure.withLock { $0 }
    }

    private static func prefix(_ node: NodeID, _ config: NodeConfig) -> String { "\(config.cluster.id)/node-\(node.rawValue)/" }

    /// Nil if the store has no bucket.
    init?(config: NodeConfig, store: ChunkStore, loop: NodeLoop, logger: Logger) {
        guard let uploader = PackUploader(store), let inventory = BucketInventory(store) else { return nil }
        (self.config, self.store, self.loop, self.logger) = (config, store, loop, logger)
        (self.uploader, self.inventory) = (uploader, inventory)
    }

    /// `directory` identifies this node's data directory in the catalog. `onFault` must stop the node.
    func start(directory: UInt64, onFault: @escaping @Sendable (String) -> Void) {
        state.withLock { $0.onFault = onFault }
        for _ in 0..<Self.uploadThreads { Thread.detachNewThread { self.upload() } }
        let polling = Task {
            while !Task.isCancelled {
                let nodes: [NodeRecord] = await loop.read { $0.adoptedNodes }
                state.withLock { $0.adopted = Set(nodes.map(\.id)) }
                // The first is this node, whose directory the cluster may not accept.
                if nodes.first?.store == directory { startInventory(of: nodes) }
                try? await Task.sleep(for: .seconds(1))
            }
        }
        state.withLock { $0.polling = polling }
    }

    /// Does not wait for requests in flight: a closed store ignores their results.
    func stop() async {
        let polling = state.withLock { state in
            state.isStopped = true
            return state.polling
        }
        polling?.cancel()
        await polling?.value
        // A snapshot of the running node's disk is an old copy from here on.
        _ = Self.confirmClaim(inventory, seconds: 2)
    }

    var metrics: [NodeStatus.Metric] {
        guard let usage = store.bucketStatistics else { return [] }
        func metric(_ name: String, _ help: String, _ value: some BinaryInteger) -> NodeStatus.Metric {
            NodeStatus.Metric(
                name: "atoll_object_store_\(name)", help: help, kind: name.hasSuffix("_total") ? .counter : .gauge, value: Double(value))
        }
        let isFailing = usage.uploadFailure != nil || usage.readFailure != nil || state.withLock { $0.listFailure != nil }
        return [
            metric("failing", "1 while uploads, reads or listings of the bucket fail.", isFailing ? 1 : 0),
            metric("stored_bytes", "Bytes of this node's packs in the bucket.", usage.storedBytes),
            metric("cache_bytes", "Bytes of file content on the local disk, including the backlog.", usage.localBytes),
            metric("backlog_bytes", "Bytes of packs that are not uploaded yet.", usage.backlogBytes),
            metric("backlog_limit_bytes", "The backlog at which writes stop.", usage.backlogLimit),
            metric("pending_deletions", "Objects that are waiting to be deleted.", usage.pendingDeletions),
            metric("retained_claims", "Deleted claims in a row that left a delete marker in a versioned bucket.", usage.retainedClaims),
            metric("uploaded_bytes_total", "Bytes uploaded.", usage.uploadedBytes),
            metric("downloaded_bytes_total", "Bytes fetched by cold reads and compaction.", usage.downloadedBytes),
            metric("adopted_packs_total", "Packs taken over from removed nodes or after a crash.", usage.adoptedPacks),
            metric("unencrypted_bytes", "Bytes of this node's packs in the bucket that are not encrypted.", usage.unencryptedBytes),
            metric("plain_http", "1 if the bucket's endpoint is plain HTTP on another machine.", usesPlainHTTP ? 1 : 0),
        ] + keyMetrics(usage)
    }

    private var usesPlainHTTP: Bool {
        guard let endpoint = config.objectStore?.endpoint.flatMap({ URLComponents(string: $0) }) else { return false }
        return endpoint.scheme == "http" && !NodeConfig.isLoopback(endpoint.host ?? "")
    }

    private func keyMetrics(_ usage: BucketStatistics) -> [NodeStatus.Metric] {
        guard let id = store.options.bucket?.keys.first?.id else { return [] }
        let isConfirmed = usage.areKeysPublished == true && state.withLock { $0.adopted.isSubset(of: $0.decrypted) }
        return [
            NodeStatus.Metric(
                name: "atoll_object_store_key_confirmed", help: "1 once the key opens this node's packs and those that it adopts.",
                kind: .gauge,
                labels: [("key", id)], value: isConfirmed ? 1 : 0)
        ]
    }

    private func upload() {
        var pause = 0.25
        while !state.withLock({ $0.isStopped }) {
            do throws(StorageError) {
                if try uploader.step() { pause = 0.25 } else { uploader.waitForWork(timeout: .seconds(1)) }
            } catch {
                report(error)
                Thread.sleep(forTimeInterval: pause)
                pause = min(2 * pause, 4)
            }
        }
    }

    /// Stops the node if its prefix is another's. Logs other errors at most once in 30 s.
    private func report(_ error: StorageError) {
        if case .foreignPrefix = error {
            let onFault = state.withLock { $0.onFault }
            onFault?(error.description)
            return
        }
        let isDue = state.withLock { state in
            guard !state.isStopped, state.lastWarning.map({ .now - $0 > .seconds(30) }) ?? true else { return false }
            state.lastWarning = .now
            return true
        }
        if isDue { logger.warning("an object store operation failed and will be retried", metadata: ["error": "\(error)"]) }
    }

    private func startInventory(of nodes: [NodeRecord]) {
        let next: NodeRecord? = state.withLock { state in
            let now = ContinuousClock.now
            if !state.isCheckingInventory, inventory.takeNewLoss() { state.due[NodeID(config.node.id)] = nil }
            // A prefix that was never listed comes first, then the one that has waited longest.
            let waiting = nodes.filter { state.due[$0.id].map { $0 <= now } ?? true }
            let node = waiting.first { state.due[$0.id] == nil } ?? waiting.min { state.due[$0.id] ?? now < state.due[$1.id] ?? now }
            guard !state.isCheckingInventory, let node else { return nil }
            state.isCheckingInventory = true
            return node
        }
        guard let next else { return }
        Thread.detachNewThread { [self] in
            var failure: StorageError?
            var interval = Int(config.limits.upkeepIntervalSeconds)
            do throws(StorageError) {
                // A wrong reply can make an intact object look corrupt.
                if try !checkInventory(of: next) { interval = min(interval, 30) }
                // A claim also publishes the data keys that an adoption has added.
                if next.id.rawValue == config.node.id || config.objectStore?.keyFile != nil { try inventory.claim() }
            } catch { failure = error }
            if let failure { report(failure) }
            state.withLock { state in
                state.due[next.id] = .now + .seconds(failure == nil ? interval : 5)
                if failure == nil { state.decrypted.insert(next.id) } else { state.decrypted.remove(next.id) }
                (state.listFailure, state.isCheckingInventory) = (failure, false)
            }
        }
    }

    /// Returns false if some object could not be adopted because it is corrupt.
    private func checkInventory(of node: NodeRecord) throws(StorageError) -> Bool {
        if node.id.rawValue == config.node.id {
            // Another directory's packs are adopted only once its claim is gone.
            if config.objectStore?.takeOver != nil { try inventory.claim() }
            let findings = try inventory.dropMissing()
            for finding in findings.prefix(20) { logger.error("the bucket has lost a pack", metadata: ["where": "\(finding)"]) }
            state.withLock { if !findings.isEmpty, !$0.isStopped { loop.post(.chunks(.decayed)) } }
        }
        let orphans = try inventory.orphans(in: Self.prefix(node.id, config), of: node.store)
        let outcome = Outcome()
        let group = DispatchGroup()
        for orphan in orphans {
            group.enter()
            adopters.run { [self] in
                defer { group.leave() }
                guard outcome.failure.withLock({ $0 == nil }) else { return }
                do throws(StorageError) { try inventory.adopt(orphan) } catch {
                    guard case .corrupt(let path, _, let what) = error else { return outcome.failure.withLock { $0 = error } }
                    outcome.ignored.withLock { $0 += 1 }
                    logger.warning("an object in the bucket is ignored", metadata: ["object": "\(path)", "reason": "\(what)"])
                }
            }
        }
        group.wait()
        if let failure = outcome.failure.withLock({ $0 }) { throw failure }
        let ignored = outcome.ignored.withLock { $0 }
        if ignored > 0 {
            logger.error("adoption is incomplete, and will be repeated", metadata: ["of": "\(node.id)", "corrupt": "\(ignored)"])
        } else if !orphans.isEmpty {
            logger.notice("adopted packs in the bucket", metadata: ["of": "\(node.id)", "packs": "\(orphans.count)"])
        }
        reportAdoption(of: node.id, hasFoundPacks: orphans.count > ignored)
        return ignored == 0
    }

    private func reportAdoption(of node: NodeID, hasFoundPacks: Bool) {
        state.withLock { if $0.reported.insert(node).inserted || hasFoundPacks, !$0.isStopped { loop.post(.chunks(.adopted(node))) } }
    }

    private final class Outcome: Sendable {
        let failure = Mutex<StorageError?>(nil)
        let ignored = Mutex(0)
    }
}
