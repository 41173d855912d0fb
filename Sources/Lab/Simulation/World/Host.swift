import Catalog
import Membership
import Namespace
import NodeCore
import Primitives

/// One machine with its node: the core's state, and what the data plane of a live node would hold. An
/// object, so that looking at a field never copies the rest.
///
/// The world alone changes it, and the world is a value: accesses exclude each other. Those that most events make are not counted at
/// runtime (`exclusivity`).
final class Host {
    let index: Int
    let id: NodeID
    let region: RegionID
    /// The region's place in the map, and the machine's zone there.
    let place: Int
    let zone: Int
    @exclusivity(unchecked) var state: NodeState
    var isUp = false
    /// Counts the runs of the process: what belongs to an earlier one is void.
    var life: UInt32 = 0
    /// A stopped process takes everything in when it goes on.
    var pausedUntil: Int64 = 0
    var clock: Clock
    var program = Program.current
    var level = FeatureLevel.newest
    var disk = Disk()
    /// Nil for a disk without a size.
    var space: DiskSpace?
    var ledger = ReplicaLedger()
    var stallDetector = StallDetector()
    var syncMeter = SyncMeter()

    /// The operator has shut it down for good.
    var isRetired = false
    /// Names the data directory; another one after the disk was replaced.
    var store: UInt64
    var isReplaced: Bool { store != id.rawValue }
    @exclusivity(unchecked) var timers = TimerTable()
    /// It stays broken when the rest is healed (`Scenario.minority`).
    var isLeftOut = false
    /// Since when, in nanoseconds.
    var leftOutAt: Int64 = 0
    var isCutOff = false
    /// A firewall drops its incoming connections and datagrams. The connections that it dials work.
    var hasClosedPorts = false
    /// A place of its disk that has decayed, which the next start reads.
    var rotten: (part: RottenPart, place: RottenPlace)?
    /// When it last crashed or was cut off.
    var lostAt: Int64?
    var snapshotReceivedAt: Int64 = 0
    /// When the process started, by this machine's clock.
    var startedAt: Int64 = 0
    /// Its replicas when it began to sweep, and the time before, by the place of the file system (`World+Sweeps`).
    var namesOfThisRound: [Int: NamespaceState] = [:]  // looked up only
    var namesOfLastRound: [Int: NamespaceState] = [:]  // looked up only
    /// When those two sweeps began.
    var sweepsBegan: (last: Int64, this: Int64) = (0, 0)
    /// By the place of the volume; looked up only.
    var readerFloors: [Int: ReaderFloor] = [:]

    // Gone with the process.
    /// When each chunk was stored here, or vouched for, last.
    var touched: [ChunkID: Int64] = [:]  // looked up only
    var buffers: [BufferID: Content] = [:]  // looked up only
    var nextBuffer: UInt64 = 1
    var stages: [StageID: [(offset: UInt64, content: Content)]] = [:]  // looked up only
    /// Pushes and fetches under way, with the peer.
    /// The read cache, least recently fetched first, and what the fetches in flight add to it.
    var cached: [(id: ChunkID, group: GroupID)] = []
    var cacheOrders: [WaitToken: CacheOrder] = [:]  // looked up only
    var transfers: [(token: WaitToken, peer: Int, failure: Event, group: GroupID?)] = []
    var refusedGroups: Set<GroupID> = []  // looked up only
    private var nextRequest: UInt64 = 1
    /// Who waits for which reply.
    var requests: [RequestID: Int] = [:]  // looked up only
    var nextSync: UInt64 = 1
    /// Exchanges that others began: who, which of theirs.
    var syncs: [SyncToken: (asker: Int, life: UInt32, id: SyncID)] = [:]  // looked up only

    /// Where the scenario has clients for it.
    var nfs: NFSFront?
    /// Nodes that asked to be let in, or whether they still belong.
    var joins: [SyncToken: (asker: Int, life: UInt32)] = [:]  // looked up only

    init(index: Int, region: RegionID, place: Int, zone: Int, state: NodeState, clock: Clock) {
        self.index = index
        store = UInt64(index) + 1
        id = NodeID(UInt64(index) + 1)
        self.region = region
        self.place = place
        self.zone = zone
        self.state = state
        self.clock = clock
    }

    /// For questions that are asked often. A method that changes nothing is called with a copy of the whole state where that lies in an
    /// object: 4 KB with hundreds of references. What may be changed is left where it is.
    func ask<Answer>(_ question: (inout NodeState) -> Answer) -> Answer { question(&state) }

    func newRequest() -> RequestID {
        defer { nextRequest += 1 }
        return RequestID(nextRequest)
    }

    func insert(_ content: Content) -> Payload {
        defer { nextBuffer += 1 }
        buffers[BufferID(nextBuffer)] = content
        return Payload(buffer: BufferID(nextBuffer), length: UInt32(content.length))
    }

    /// All that a process has in memory.
    func forget() {
        stallDetector = StallDetector()
        syncMeter = SyncMeter()
        space?.requestReport()
        timers = TimerTable()
        touched = [:]
        buffers = [:]
        stages = [:]
        transfers = []
        refusedGroups = []
        requests = [:]
        syncs = [:]
        joins = [:]
        nfs = nil
    }
}
