import Catalog
import Consensus
import Glibc
import Logging
import Membership
import NIOCore
import NIOPosix
import NodeAPI
import NodeCore
import Placement
import Primitives
import ReplicaStorage
import Storage
import Synchronization
import Transport

/// The pieces of a node, opened and wired, not yet running.
struct NodeParts {
    let clock: NodeClock
    let group: MultiThreadedEventLoopGroup
    let directory: DataDirectory
    let log: WriteAheadLog
    let syncGate: SyncGate
    let network: PeerNetwork
    let gossip: GossipSocket
    let shaper: LinkShaper
    let loop: NodeLoop
    let data: DataPlane
    let snapshots: SnapshotExchange
    let loader: ReplicaLoader
    let memory: MemoryMeter
    let syncs: SyncExchange
    let receiver: PeerReceiver
    let peerDirectories: [NodeID: UInt64]

    static func open(_ config: NodeConfig, objects: (any ObjectStore)?, logger: Logger) throws -> NodeParts {
        guard let bits = Base62.decode(config.cluster.id[...]) else {
            throw NodeStartError("cluster id \(config.cluster.id): not 22 characters of base 62")
        }
        let id = NodeID(config.node.id)
        let region = RegionID(config.node.region)
        let identity = StorageIdentity(cluster: ClusterID(high: bits.high, low: bits.low), node: id)
        let tls = try TLSIdentity.load(from: config.certificateFiles)
        guard tls.node == id, tls.clusterID == config.cluster.id else {
            throw NodeStartError(
                "certificate in \(config.tlsDirectory): it is for \(tls.name), not for node \(id) of cluster \(config.cluster.id)")
        }
        let keys = try KeyRing.load(from: config.gossipKeyFile)
        let directory = try DataDirectory(config.dataDirectory, identity: identity)
        var options = ChunkStoreOptions()
        options.cacheBytes = Int(clamping: config.limits.cacheBytes)
        options.reserveBytes = config.limits.diskReserveBytes
        if !config.limits.directWrites { options.directBytes = nil }
        options.readCache = try ReadCache(config.dataDirectory + "/read-cache", capacity: config.limits.readCacheBytes)
        options.touchSpan = config.limits.touchSpan
        if let objects { try BucketMaintenance.configure(&options, config, objects: objects, directory: directory.store) }
        let syncGate = SyncGate()
        let system = POSIXFileSystem(gate: syncGate)
        let store = try ChunkStore(directory.chunks, options: options, system: system)
        try BucketMaintenance.requireOwnPrefix(store)
        var leaves = LeafOptions(cacheBytes: MemoryLimit.leafCacheBytes())
        // The caller may be the event loop, which an orderly shutdown would wait for. Ending here is as safe as a crash.
        leaves.stop = { [mark = DamageMark(in: directory.snapshots)] reason in
            mark.set()
            logger.critical(
                "the node stops, because a page of metadata cannot be read",
                metadata: ["cause": "\(reason)", "hint": "start it again; it then fetches damaged pages from the other nodes"])
            _exit(1)
        }
        let snapshotStore = try ReplicaSnapshots(directory.snapshots, system: system, leaves: leaves)
        let (log, recovered) = try WriteAheadLog.open(directory.log, identity: identity, system: system)
        let loader = ReplicaLoader(snapshotStore, mark: DamageMark(in: directory.snapshots))
        var restored = try loader.restoreFirst(recovered)
        restored.fenced = try directory.fencedNodes()
        let peerDirectories = try directory.peerDirectories()

        let clock = NodeClock()
        // One loop for the node's state, two for sockets.
        let group = MultiThreadedEventLoopGroup(numberOfThreads: 3)
        let loops = Array(group.makeIterator())
        let shaper = LinkShaper(node: id, region: region, rules: try linkRules(config))
        let incarnation = UInt64(bitPattern: clock.civil.nanoseconds)
        let settings = clusterDigest(config)
        let network = try PeerNetwork(
            identity: tls, region: region, clusterSettings: settings, incarnation: incarnation, directory: directory.store, group: group,
            shaper: shaper, logger: logger)
        network.expect(directories: peerDirectories)
        for node in restored.fenced { RemovedPeers.fence(node, network) }
        let gossip = try GossipSocket(cluster: config.cluster.id, keys: keys, group: group, shaper: shaper, logger: logger)

        let member = try memberRecord(config, id, region, incarnation: incarnation, disk: store.contentSpace())
        let others = config.bootstrap.filter { $0.id != config.node.id }
        let seeds = (config.seeds + others.map(\.peer)).compactMap { Endpoint($0) }.filter { $0 != member.peer }
        let founders = config.bootstrap.sorted { $0.id < $1.id }.map { founder in
            NodeIntroduction(
                region: RegionID(founder.region), name: founder.name, endpoints: endpoints(founder), weight: config.limits.weight
            ).declaring(.newest)
        }
        var nodeSettings = coreSettings(config)
        var announced = member.endpoints.map { NodeEndpoint(key: $0.name, host: $0.endpoint.host, port: $0.endpoint.port) }
        if config.acceptsS3OverTLS, let s3 = announced.first(where: { $0.key == "s3" }) {
            announced.append(NodeEndpoint(key: S3Settings.tlsEndpointKey, host: s3.host, port: s3.port))
        }
        nodeSettings.introduction = NodeIntroduction(
            region: region, name: config.node.name, endpoints: announced,
            weight: config.limits.weight, store: directory.store, beginsRegion: config.node.newRegion
        ).declaring(.newest).inZone(config.node.zone)
        let state = NodeState(
            settings: nodeSettings,
            cluster: ClusterConfig(clusterHigh: bits.high, clusterLow: bits.low, name: config.cluster.name, founders: founders),
            member: member,
            seeds: seeds, restored: restored, seed: .random(in: 0 ... .max), now: clock.now, civil: clock.civil)
        let loop = NodeLoop(state: state, loop: loops[0], clock: clock)
        let post: @Sendable (Event) -> Void = { loop.post($0) }
        let data = DataPlane(
            store: store, buffers: BufferTable(), network: network, logger: logger, loop: loop,
            journalDirectory: DataDirectory.staged(config.dataDirectory))
        let memory = MemoryMeter()
        let snapshots = SnapshotExchange(
            snapshots: snapshotStore, log: log, network: network, logger: logger, hasSpareMemory: { memory.hasSpare }, post: post)
        let syncs = SyncExchange(network: network, post: post)
        let receiver = PeerReceiver(data: data, snapshots: snapshots, syncs: syncs, logger: logger, post: post)
        return NodeParts(
            clock: clock, group: group, directory: directory, log: log, syncGate: syncGate, network: network, gossip: gossip,
            shaper: shaper,
            loop: loop, data: data, snapshots: snapshots, loader: loader, memory: memory, syncs: syncs, receiver: receiver,
            peerDirectories: peerDirectories)
    }

    /// The settings of the node's core, without its introduction.
    static func coreSettings(_ config: NodeConfig) -> NodeSettings {
        var settings = NodeSettings(id: NodeID(config.node.id), region: RegionID(config.node.region))
        settings.hasBucket = config.objectStore != nil
        settings.secret = Digest((0..<Digest.byteCount).map { _ in UInt8.random(in: 0 ... .max) })
        settings.sessionLimit = config.limits.sessions
        settings.fileLimit = config.limits.files ?? MemoryLimit.defaultFileLimit()
        settings.garbage.grace = .seconds(config.limits.garbageGraceSeconds)
        if let seconds = config.limits.trashSeconds { settings.upkeep.trashSeconds = UInt32(clamping: seconds) }
        settings.upkeep.interval = .seconds(config.limits.upkeepIntervalSeconds)
        settings.upkeep.repairBytesPerSecond = config.limits.repairBytesPerSecond
        settings.replicaGrace = .seconds(config.limits.replicaGraceSeconds)
        settings.raft.leaseReads = config.leaseReads ?? true
        return settings
    }

    /// What nodes compare when they meet: which cluster they belong to. What else must agree is in the catalog.
    private static func clusterDigest(_ config: NodeConfig) -> Digest {
        SHA256.hash(Array(config.cluster.id.utf8))
    }

    private static func linkRules(_ config: NodeConfig) throws -> LinkRules {
        guard let path = config.linkRulesFile else { return .none }
        guard let file = fopen(path, "rb") else { throw NodeStartError("link rules \(path): \(String(cString: strerror(errno)))") }
        defer { fclose(file) }
        var bytes: [UInt8] = []
        var buffer = [UInt8](repeating: 0, count: 65_536)
        while case let count = fread(&buffer, 1, buffer.count, file), count > 0 { bytes.append(contentsOf: buffer[0..<count]) }
        do { return try LinkRules(xdr: bytes) } catch { throw NodeStartError("link rules \(path)", error) }
    }

    private static func memberRecord(
        _ config: NodeConfig, _ id: NodeID, _ region: RegionID, incarnation: UInt64, disk: DiskSpace
    ) throws -> MemberRecord {
        let mine = config.bootstrap.first { $0.id == config.node.id }
        func endpoint(_ known: String?, _ host: String?, _ port: Int) -> Endpoint? {
            guard let founded = known.flatMap({ Endpoint($0) }) else {
                return UInt16(exactly: port).map { Endpoint(host: config.advertisedHost(for: host), port: $0) }
            }
            // `bootstrap` never changes, so `advertise_host` overrides it, unless the listener is still bound to that address.
            guard config.advertiseHost != nil, founded.host != (host ?? config.listen.host) else { return founded }
            return Endpoint(host: config.advertisedHost(for: host), port: founded.port)
        }
        let listen = config.listen
        guard let gossip = endpoint(mine?.gossip, listen.gossipHost, listen.gossip),
            let peer = endpoint(mine?.peer, listen.peerHost, listen.peer)
        else {
            throw NodeStartError("node \(id): cannot advertise its endpoints; set listen.peer and listen.gossip")
        }
        var named = [NamedEndpoint(NamedEndpoint.gossip, gossip), NamedEndpoint(NamedEndpoint.peer, peer)]
        if config.advertisesHTTP, let http = endpoint(mine?.http, listen.httpHost, listen.http ?? 0), http.port != 0 {
            named.append(NamedEndpoint("http", http))
        }
        if let port = listen.https, port != 0, let https = endpoint(nil, listen.httpsHost, port) {
            named.append(NamedEndpoint("https", https))
        }
        if let port = config.nfs?.port, port != 0, let nfs = endpoint(nil, config.nfs?.host, port) {
            named.append(NamedEndpoint("nfs", nfs))
        }
        if let port = config.s3?.port, port != 0, let s3 = endpoint(nil, config.s3?.host, port) {
            named.append(NamedEndpoint("s3", s3))
        }
        return MemberRecord(
            id: id, region: region, endpoints: named, incarnation: incarnation / 1_000_000_000, run: incarnation,
            facts: MemberFacts(
                capacityBytes: disk.capacity, freeBytes: disk.free, softwareVersion: Release.number, wireVersion: Message.wireVersion))
    }

    private static func endpoints(_ founder: NodeConfig.Member) -> [NodeEndpoint] {
        [("gossip", founder.gossip), ("http", founder.http ?? ""), ("peer", founder.peer)].compactMap { key, text in
            Endpoint(text).map { NodeEndpoint(key: key, host: $0.host, port: $0.port) }
        }
    }
}
