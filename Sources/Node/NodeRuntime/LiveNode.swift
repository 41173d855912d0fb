import Catalog
import Consensus
import FileAPI
package import Logging
import Membership
import NIOCore
import NIOPosix
package import NodeAPI
import NodeCore
import Primitives
import ReplicaStorage
package import Storage
import Synchronization
package import Transport

/// A node that could not start: what, of what, why.
package struct NodeStartError: Error, Sendable, CustomStringConvertible {
    package let description: String
    init(_ what: String, _ cause: any Error) { description = "\(what): \(cause)" }
    init(_ text: String) { description = text }
}

/// The live node: `NodeState` with real sockets, disks and clocks around it.
package final class LiveNode: Sendable {
    /// Of this program, in status and gossip.

    let config: NodeConfig
    let logger: Logger
    let historyMeter = HistoryMeter()
    let spaceMeter = SpaceMeter()
    let pathHistoryReader = PathHistoryReader()
    let clock: NodeClock
    let loop: NodeLoop
    let network: PeerNetwork
    let gossip: GossipSocket
    package let shaper: LinkShaper
    let data: DataPlane
    let log: WriteAheadLog
    let snapshots: SnapshotExchange
    let memory: MemoryMeter
    private let loader: ReplicaLoader
    let directory: DataDirectory
    let waiters = RequestWaiters()
    let latencies = OperationLatencies()
    let heldChunks: HeldChunks
    let receiver: PeerReceiver
    let group: MultiThreadedEventLoopGroup
    let storageSampler: BlockingSampler<StorageSample>
    let certificates: CertificateMonitor
    package let audit: AuditLog?
    private let removedPeers = RemovedPeers()
    private let maintenance: Maintenance
    let watchdog: DiskWatchdog

    private let bucket: BucketMaintenance?
    private let started: Instant
    let life = Mutex(Life())

    struct Life {
        var state = "starting"
        var endpoints: [(name: String, address: String)] = []
        var moreMetrics: [@Sendable () -> [NodeStatus.Metric]] = []
        var fault: String?
        var catalogHalt: GroupHalt?
        var onFault: (@Sendable (String) -> Void)?
        var onLeft: (@Sendable () -> Void)?
        var onHandedOver: (@Sendable () -> Void)?
        /// Whether the log waits for room on the disk.
        var isDiskFull: (@Sendable () -> Bool)?
    }

    /// Opens the data directory, restores what it holds, binds the ports and begins. `httpPort` is
    /// told to the other nodes. `objects` is the bucket that `config.objectStore` names.
    package static func start(
        config: NodeConfig, objects: (any ObjectStore)? = nil, logger: Logger, names: LogNames
    ) async throws(NodeStartError) -> LiveNode {
        let parts: NodeParts
        do { parts = try NodeParts.open(config, objects: objects, logger: logger) } catch {
            throw error as? NodeStartError ?? NodeStartError("start node \(config.node.name)", error)
        }
        let node = LiveNode(parts, config: config, logger: logger)
        do { try await node.begin(parts, names: names) } catch {
            await node.closeFiles()
            throw error as? NodeStartError ?? NodeStartError("start node \(config.node.name)", error)
        }
        return node
    }

    private init(_ parts: NodeParts, config: NodeConfig, logger: Logger) {
        self.config = config
        self.logger = logger
        clock = parts.clock
        started = parts.clock.now
        group = parts.group
        network = parts.network
        gossip = parts.gossip
        shaper = parts.shaper
        log = parts.log
        snapshots = parts.snapshots
        memory = parts.memory
        loader = parts.loader
        directory = parts.directory
        loop = parts.loop
        data = parts.data
        heldChunks = HeldChunks(
            region: RegionID(config.node.region), store: parts.data.store, gossip: parts.gossip, latency: latencies.reads)
        receiver = parts.receiver
        watchdog = DiskWatchdog(directory: config.dataDirectory, gate: parts.syncGate)
        let bucket = BucketMaintenance(config: config, store: parts.data.store, loop: parts.loop, logger: logger)
        self.bucket = bucket
        storageSampler = BlockingSampler<StorageSample>(label: "atoll.statistics", timeoutMilliseconds: 500) {
            [log = parts.log, store = parts.data.store] in
            StorageSample(log: log.statistics(), chunks: try? store.statistics(), disk: try? store.space(), bucket: bucket?.metrics ?? [])
        }
        certificates = CertificateMonitor(files: config.certificateFiles, network: parts.network, clock: parts.clock, logger: logger)
        audit = AuditLog(config) { cause, line in
            logger.error("cannot write the audit log", metadata: ["cause": "\(cause)", "event": "\(line)"])
        }
        maintenance = Maintenance(
            store: parts.data.store, snapshots: parts.snapshots, scrubBytesPerSecond: config.limits.scrubBytesPerSecond,
            scrubPause: .seconds(config.limits.upkeepIntervalSeconds), touchSpan: config.limits.touchSpan,
            logger: logger, touchStages: { [data] in data.touchStages() }, decayed: { [loop] in loop.post(.chunks(.decayed)) },
            measured: { [loop] in loop.post(.disk(capacity: $0.capacity, free: $0.free)) })
        for finding in parts.data.store.openFindings { logger.warning("the chunk store was repaired", metadata: ["where": "\(finding)"]) }
    }

    private func begin(_ parts: NodeParts, names: LogNames) async throws {
        network.onRefusal { [audit] address, reason in
            var event = AuditEvent(.refusal, .peer, action: "connect", address: address)
            event.error = reason
            audit?.recordLimited(event)
        }
        // The ports are bound before the loop begins, so that nothing is sent that cannot be answered.
        let listen = config.listen
        let peerPort = try await network.start(host: listen.peerHost ?? listen.host, port: listen.peer, delegate: receiver)
        let gossipPort = try await gossip.start(host: listen.gossipHost ?? listen.host, port: listen.gossip, delegate: receiver)
        life.withLock {
            $0.endpoints = [
                ("gossip", "\(config.advertisedHost(for: listen.gossipHost)):\(gossipPort)"),
                ("peer", "\(config.advertisedHost(for: listen.peerHost)):\(peerPort)"),
            ]
        }
        for member in config.bootstrap where member.id != config.node.id {
            if let endpoint = Endpoint(member.gossip) {
                shaper.learn(host: endpoint.host, port: Int(endpoint.port), node: NodeID(member.id), region: RegionID(member.region))
            }
            if let endpoint = Endpoint(member.peer) {
                network.setPeer(
                    PeerAddress(id: NodeID(member.id), region: RegionID(member.region), host: endpoint.host, port: Int(endpoint.port)),
                    connect: true)
            }
        }
        let interpreter = EffectInterpreter(
            network: network, gossip: gossip, log: log, data: data, snapshots: parts.snapshots, waiters: waiters, syncs: parts.syncs,
            shaper: shaper, nodeName: config.node.name, logger: logger, post: { [loop] in loop.post($0) },
            onFault: { [weak self] in self?.failed($0) },
            onLeft: { [weak self] in self?.life.withLock { $0.onLeft }?() },
            onHandedOver: { [weak self] in self?.life.withLock { $0.onHandedOver }?() },
            onHalt: { [weak self] in self?.halted($0) })
        life.withLock { $0.isDiskFull = { interpreter.isDiskFull } }
        loop.start(names: names) { interpreter.interpret($0) }
        loader.start(
            ReplicaLoader.Host(
                logger: logger, post: { [loop] in loop.post($0) }, requestRepair: { [snapshots] in snapshots.requestRepair() },
                isDestroyed: { [loop] group in
                    await loop.read { state in
                        state.knowsCatalog
                            && state.catalog.filesystem(of: group).map { !$0.isStored } ?? (group.rawValue < state.catalog.nextGroup)
                    }
                }, onFault: { [weak self] in self?.failed($0) }))
        // An operator who sets a limit on files has taken over the budget.
        if config.limits.files == nil {
            memory.start { [loop, store = snapshots.snapshots, total = MemoryLimit.bytes()] spare in
                loop.post(.memory(spareBytes: spare))
                store.resizeCache(to: MemoryLimit.leafCacheBytes(memory: total, available: spare + UInt64(store.cachedBytes)))
            }
        }
        watchdog.start(activity: { interpreter.diskActivity }, post: { [loop] in loop.post($0) })
        let directories = PeerDirectories(directory, known: parts.peerDirectories, network: network, logger: logger)
        removedPeers.start(loop: loop, network: network, directories: directories, clock: clock, logger: logger)
        bucket?.start(directory: directory.store) { [weak self] in self?.failed($0) }
        addMetrics { [certificates] in certificates.metrics }
        addMetrics { [audit] in audit?.metrics ?? [] }
        let plain = config.plainListeners.map {
            NodeStatus.Metric(
                name: "atoll_plain_listener", help: "1 for each listener that accepts clear text from other machines.", kind: .gauge,
                labels: [("listener", $0)], value: 1)
        }
        addMetrics { plain }
    }

    /// Waits until this node knows the cluster (its catalog has been applied here), within a bound: a
    /// node that starts while most others are down serves what it can.
    package func ready(within limit: Duration) async {
        let end = clock.now + limit
        while clock.now < end, life.withLock({ $0.fault == nil }), await !loop.read({ $0.knowsCatalog }) {
            try? await Task.sleep(for: .milliseconds(20))
        }
        life.withLock { if $0.state == "starting" { $0.state = "ready" } }
    }

    /// Called by the host once its HTTP server listens.
    package func announce(_ name: String, address: String) {
        life.withLock { $0.endpoints.append((name, address)) }
    }

    /// Metrics of a front end, shown behind the node's own.
    package func addMetrics(_ source: @escaping @Sendable () -> [NodeStatus.Metric]) { life.withLock { $0.moreMetrics.append(source) } }

    package var endpoints: [(name: String, address: String)] { life.withLock { $0.endpoints } }

    /// A fault after which the node must not go on (its log cannot be written): called once, from any thread.
    package func onFault(_ body: @escaping @Sendable (String) -> Void) {
        let already = life.withLock { life in
            life.onFault = body
            return life.fault
        }
        if let already { body(already) }
    }

    /// Ends with an error when the node must not go on; else when the task is cancelled.
    package func run() async throws {
        let (faults, tell) = AsyncStream.makeStream(of: String.self, bufferingPolicy: .bufferingOldest(1))
        onFault { tell.yield($0) }
        for await fault in faults { throw NodeStartError(fault) }
    }

    private func failed(_ what: String) {
        let body = life.withLock { life -> (@Sendable (String) -> Void)? in
            guard life.fault == nil else { return nil }
            life.fault = what
            return life.onFault
        }
        body?(what)
    }

    private func halted(_ halt: GroupHalt) {
        guard halt.group == .catalog else { return }
        life.withLock { $0.catalogHalt = halt }
    }

    var uptime: Duration { clock.now - started }

    /// Stops at once: what is durable stays, what waits is told.
    package func shutdown() async {
        watchdog.gate.isClosed = false
        life.withLock { $0.state = "draining" }
        waiters.failAll(
            FileFailure(
                .unavailable, operation: "request", object: "node \(config.node.id)", cause: "the node is stopping",
                hint: "try another node"))
        await loop.stop()
        await gossip.stop()
        await network.stop(grace: .milliseconds(200))
        await closeFiles()
    }

    private func closeFiles() async {
        await removedPeers.stop()
        await bucket?.stop()
        certificates.stop()
        await audit?.close()
        maintenance.stop()
        memory.stop()
        loader.stop()
        watchdog.stop()
        log.close()
        do throws(StorageError) { try data.store.close() } catch {
            logger.warning("the chunk store did not close", metadata: ["error": "\(error)"])
        }
        directory.close()
        try? await group.shutdownGracefully()
    }
}
