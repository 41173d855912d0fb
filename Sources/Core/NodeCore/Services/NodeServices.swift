import Catalog
import Consensus
import FileAPI
import Membership
import Primitives

/// What every part of the node needs: the time, the view of the cluster, the replicas, and the means to run requests and call peers.
///
/// A request is a program that runs again from its start whenever something that it waits for has ended. `step` begins each wait only
/// once, and returns its result on later runs. Every request has a deadline, and gets exactly one reply.
///
/// Nothing here calls a part. Effects leave by two routes: `emit` in order, and `deferred` at the end of the event.
struct NodeServices {
    let settings: NodeSettings
    let cluster: ClusterConfig
    private var generator: SeededGenerator
    private(set) var now: Instant
    private(set) var isMaintenanceTimerArmed = false
    private(set) var swim: SWIMState
    /// The catalog's nodes, copied when they change.
    private(set) var directory = OrderedTable<NodeID, NodeRecord>()
    /// Whether the catalog lists a node that has not started with a release at `FeatureLevel.floor` or above. Such a node might not
    /// understand this one, so no file system's replica runs, and the node only keeps the catalog and declares its level.
    private(set) var isBelowFloor = false

    /// The host's array while an event is handled. Parts only append to it, and only add to the counters.
    var effects: [Effect] = []
    var counters = Counters()

    // Each of these keeps its state private, and changes only through its own methods (`NodePartsTests`).
    var clock: NodeClock
    var identifiers: IdentifierSource
    var deferred = DeferredEffects()
    var routes = PeerRoutes()
    var disks = DiskHealth()
    var memory = MemoryBudget()
    var timeline = Timeline()
    var groups: Replicas
    var touches = GroupTouches()
    var writerTallies = WriterTallies()
    var sessions = ClientSessions()
    var requests: RequestScheduler
    var calls: CallTable
    var proposers = Proposers()
    var incoming = IncomingCalls()

    init(
        settings: NodeSettings, cluster: ClusterConfig, member: MemberRecord, seeds: [Endpoint], seed: UInt64, now: Instant,
        wallTime: WallTime
    ) {
        (self.settings, self.cluster, self.now) = (settings, cluster, now)
        generator = SeededGenerator(seed: seed)
        // Session ids are random, so that one from before a restart is unknown instead of another client's.
        identifiers = IdentifierSource(firstSession: (generator.next() >> 24) << 16 | 1)
        groups = Replicas(raft: MultiRaft(id: settings.id, settings: settings.raft, seed: generator.next(), now: now))
        swim = SWIMState(self: member, seeds: seeds, settings: settings.swim, seed: generator.next(), now: now)
        // So are call ids: a leader remembers those from before a restart.
        calls = CallTable(first: (generator.next() >> 24) << 20 | 1)
        requests = RequestScheduler(region: settings.region)
        clock = NodeClock(startedAt: now, wallTime: wallTime)
    }

    mutating func emit(_ effect: Effect) { effects.append(effect) }
    mutating func advance(to time: Instant) { now = time }
    mutating func nextRandom() -> UInt64 { generator.next() }
    mutating func handleGossip(_ event: SWIMEvent, into out: inout [SWIMEffect]) { swim.handle(event, now: now, into: &out) }
    mutating func copyNodes(of state: CatalogState) {
        isBelowFloor = state.featureLevel < .floor
        for (id, record) in state.nodes where directory[id] != record { directory[id] = record }
    }

    /// Requests one turn of the background walks over chunks. Turns are 20 ms apart, so that a long walk cannot cause an election. A walk
    /// handles a shared chunk once in each turn.
    mutating func armMaintenanceTimer() {
        guard !exchange(&isMaintenanceTimerArmed, with: true) else { return }
        emit(.startTimer(.upkeep, generation: 0, at: now + .milliseconds(20)))
    }

    mutating func maintenanceTimerFired() { isMaintenanceTimerArmed = false }

    func checkInvariants() {
        requests.checkInvariants()
        routes.checkInvariants()
        groups.checkInvariants()
        precondition(!calls.hasUnsent, "an event has left calls unsent")
    }

    var wallTime: WallTime { clock.wallTime(at: now) }

    /// The region of a node, from the catalog or, before there is one, from the founders.
    func region(of node: NodeID) -> RegionID? { node == settings.id ? settings.region : directory[node]?.region ?? founder(node)?.region }

    func founder(_ node: NodeID) -> NodeIntroduction? {
        let position = Int(clamping: node.rawValue) - 1
        return cluster.founders.indices.contains(position) ? cluster.founders[position] : nil
    }

    func isWideArea(_ node: NodeID) -> Bool { region(of: node).map { $0 != settings.region } ?? true }
}
