import Consensus
import FileServer
import Membership
import NFSProtocol
import NodeCore
import Primitives
import Workloads

/// Machines with clocks and disks, the network between them, and the records of a run, under virtual time. It models what the live
/// interpreter does with sockets and files. It only schedules events; `Simulator` delivers them to nodes and clients.
struct World {
    /// What the heap holds. Large ones are kept elsewhere (`indirect`, `Boxed`): each is moved some ten times.
    enum Action {
        /// A completion of a node's own effect; void if the process is another one by then.
        case event(node: Int, life: UInt32, Event)
        case timer(node: Int, serial: UInt64, TimerKey)
        /// A message on a connection.
        case message(from: Int, to: Int, epoch: UInt32, Message, attachment: Content?)
        case gossip(from: Int, to: Int, Boxed<SWIMPacket>)
        indirect case syncRequest(from: Int, life: UInt32, SyncID, to: Int, SyncPayload)
        indirect case joinRequest(from: Int, life: UInt32, to: Int, JoinRequest)
        case dial(from: Int, to: Int)
        case opened(from: Int, to: Int)
        case retransmit(from: Int, to: Int, epoch: UInt32, attempt: Int)
        case lost(from: Int, to: Int, epoch: UInt32)
        case logSynced(node: Int, life: UInt32)
        case logRetry(node: Int, life: UInt32)
        indirect case snapshotSaved(node: Int, life: UInt32, GroupID, SnapshotMetadata, GroupMachine)
        indirect case snapshotArrived(from: Int, to: Int, epoch: UInt32, GroupID, SnapshotMetadata, GroupMachine)
        indirect case snapshotStored(from: Int, to: Int, life: UInt32, GroupID, SnapshotMetadata, GroupMachine)
        indirect case imageArrived(from: Int, to: Int, epoch: UInt32, GroupID, GroupMachine)
        indirect case imageSaved(node: Int, life: UInt32, GroupID, GroupMachine, WaitToken)
        /// A process ends by itself, and is started again.
        case ends(node: Int, life: UInt32)
        /// The process of a node that has left ends. After the faults it is started again.
        case hasLeft(node: Int, life: UInt32)
        case startsAgain(node: Int, life: UInt32)
        case chunksAsked(from: Int, to: Int, epoch: UInt32, [ChunkReference], WaitToken)
        indirect case chunksArrived(from: Int, to: Int, epoch: UInt32, [ChunkReference], missing: [ChunkID], WaitToken, isPush: Bool)
        case chunksOffered(from: Int, to: Int, epoch: UInt32, [ChunkReference], WaitToken)
        case chunksWanted(from: Int, to: Int, life: UInt32, [ChunkReference], WaitToken)
        indirect case chunksStored(from: Int, to: Int, life: UInt32, [ChunkReference], missing: [ChunkID], WaitToken, isPush: Bool)
        case vouched(from: Int, to: Int, epoch: UInt32, [ChunkReference], GroupID)
        indirect case transferEnded(node: Int, life: UInt32, WaitToken, Event)
        indirect case stageStored(node: Int, life: UInt32, WaitToken, StoredContent, [(ChunkID, Content)])
        case client(Int, turn: UInt64)
        case overdue(client: Int, turn: UInt64)
        case cell(Int, turn: UInt64)
        case cellOverdue(Int, turn: UInt64)
        /// The result of a direct read by a cell's mount.
        indirect case holdersAnswered(cell: Int, node: Int, RequestID, Reply)
        case mount(Int, turn: UInt64)
        indirect case nfs(NFSStep)
        indirect case fault(Fault)
        /// The operator's next look at the cluster.
        case operate
        case rehearsal(turn: UInt64)
    }

    let options: WorldOptions
    let mutant: Mutant?
    /// For scripted runs, which have their own checks.
    var nodeMutant: NodeMutant?
    /// Makes disks with the storage's own code. Most mutants of the world keep the stand-in.
    let makeStorage: WorldStorageMaker?
    var usesRealStorage: Bool { options.storage == .real && mutant?.needsStandIn != true }
    /// Throughout the run, the wall clocks agree and every program knows calls that expire.
    var callsExpireOnTime = false
    var hasSteppedClock: Bool = false
    var now: Int64 = 0
    var heap = EventHeap<Action>()
    var chance: SeededGenerator
    var cluster = ClusterConfig(clusterHigh: 0, clusterLow: 0, name: "", founders: [])
    var hosts: [Host] = []
    var weather: NetworkWeather
    /// By `pathIndex`, which is here by `link`.
    var paths: [Path] = []
    var pathBetween: [Int] = []
    let regionCount: Int
    /// By `from * hosts.count + to`.
    var connections: [Connection] = []
    /// One-way cuts between machines, by the same index: how many faults cut them.
    var cuts: [UInt16] = []
    /// What is in a chunk, wherever it lies; looked up only.
    var contents: [ChunkID: Content] = [:]
    /// Copies that a fault of this world took from a disk on which they lay durably (`World+Durability`). Looked up only.
    var takenCopies: [ChunkID: [TakenCopy]] = [:]
    /// Chunks whose last intact copy was swept or drained, because a fault took the others after they were verified. Looked up only.
    var freedLastCopies: Set<ChunkID> = []
    /// What sweeps are held against, by the place of the file system; looked up only.
    var newestNames: [Int: NewestNames] = [:]
    /// By file system, the voters that were planned, and when that was last seen; looked up only.
    var knownPlans: [Int: [(voters: [Int], seen: Int64)]] = [:]
    var residency: Residency?
    /// Nil in a world without an operator.
    var operations: Operations?
    /// The file system whose cutover is rehearsed, and until when it may refuse changes.
    var cutover: (filesystem: Int, refusesUntil: Int64)?
    /// Changes of the catalog in flight, and the file system that each creates, if any; looked up only.
    var catalogRequests: [CatalogRequest: Int?] = [:]

    var filesystems: [FilesystemInWorld] = []
    /// Bytes put on each path.
    var linkBytes: [UInt64] = []
    /// What is left of a chunk's bytes on the wire after compression, in percent.
    var wirePercent: Int64 = 100
    var histories = Histories()
    var names = NamesGroups()
    var contentLook = ContentLook()
    var failovers = FailoverWatch()
    var measures: [Measure] = []
    var isFrozen = false
    /// The last fault or election: leases of those that are gone may have begun anew until then.
    var unrestUntil: Int64 = 0
    var violations: [Violation] = []
    var trace: Trace
    var statistics = WorldStatistics()
    /// Nil where nobody asked for it.
    var timeline: RunTimeline?
    /// The jobs of the clients with `onlyWrites`. Nil unless an expected gap `isOfWrites`.
    var writeTimeline: RunTimeline?
    /// Civil time at the world's beginning: 2026-01-01T00:00:00Z.
    static let civilOrigin: Int64 = 1_767_225_600_000_000_000

    init(
        _ options: WorldOptions, seed: UInt64, mutant: Mutant? = nil, storage: WorldStorageMaker? = nil, sink: ((String) -> Void)? = nil
    ) {
        precondition(options.storage != .real || mutant != nil || storage != nil, "a world with real storage needs its maker")
        self.options = options
        self.mutant = mutant
        makeStorage = storage
        chance = SeededGenerator(seed: SeededGenerator.mix(seed &+ 0x41_74_6F_6C_6C))
        weather = options.weather
        trace = Trace(seed: seed, sink: sink)
        regionCount = options.map.regions.count
        paths = Path.all(of: options.map)
        linkBytes = Array(repeating: 0, count: paths.count)
        makeHosts(seed)
    }

    /// Bytes of a chunk as they are sent.
    func onWire(_ length: UInt32) -> Int64 { max(1, Int64(length) * wirePercent / 100) }

    mutating func after(_ delay: Int64, _ action: consuming Action) { heap.push(action, at: now + delay) }

    /// A completion of a node's own effect.
    mutating func complete(_ event: Event, _ node: Int, after delay: Int64) {
        after(delay, .event(node: node, life: hosts[node].life, event))
    }

    /// Sends a client's request to a node. `caller` identifies the client in `Host.requests`; `limit` is in nanoseconds.
    mutating func sendRequest(
        to node: Int, from caller: Int, limit: Int64, after delay: Int64 = 1_000, _ make: (RequestID, Instant) -> Event
    ) -> RequestID {
        let request = hosts[node].newRequest()
        hosts[node].requests[request] = caller
        statistics.operations += 1
        complete(make(request, Instant(nanoseconds: hosts[node].clock.local(now) + limit)), node, after: delay)
        return request
    }

    func localTime(_ node: Int) -> Instant { Instant(nanoseconds: hosts[node].clock.local(now)) }
    func isAsleep(_ node: Int) -> Bool { hosts[node].pausedUntil > now }
    /// A paused process gets the event when it resumes.
    mutating func postpone(_ action: consuming Action, for node: Int) { heap.push(action, at: hosts[node].pausedUntil) }

    /// Once a second, as the live node does.
    mutating func tellCivil(_ node: Int) {
        let clock = hosts[node].clock
        hosts[node].state.setWallTime(
            WallTime(nanoseconds: Self.civilOrigin + now + clock.civilOffset), now: Instant(nanoseconds: clock.local(now)))
    }

    mutating func violate(_ kind: Violation.Kind, _ text: String) {
        guard violations.count < 100 else { return }
        let violation = Violation(kind: kind, at: now, text: text)
        violations.append(violation)
        trace.line(now, "VIOLATION \(violation.text)")
    }

    static func index(of node: NodeID) -> Int { Int(node.rawValue) - 1 }
    static func gossip(_ node: Int) -> Endpoint { Endpoint(host: "gossip", port: UInt16(node + 1)) }
    static func peer(_ node: Int) -> Endpoint { Endpoint(host: "peer", port: UInt16(node + 1)) }

    mutating func tell(_ event: NFSEvent, to node: Int, after delay: Int64) {
        after(delay, .nfs(.server(node: node, life: hosts[node].life, event)))
    }
}

/// What a run found that must not be.
package struct Violation: Hashable, Sendable, CustomStringConvertible {
    package enum Kind: String, Sendable, CaseIterable {
        /// A request was answered twice, late or not at all.
        case answers
        /// Two leaders in one term.
        case election
        /// Acknowledged before it was durable as promised.
        case durability
        /// Commits, snapshots and reads of a volume.
        case volume
        /// Operations of a network file system that no order explains.
        case linearizability
        /// Content that is named and not there, or not what was written.
        case content
        /// Replicas that differ.
        case convergence
        /// What does not come back after the faults.
        case liveness
        /// A disk from which a node cannot start, a message that cannot be read.
        case format
        /// Expectations of the scenario.
        case expectation
    }
    package let kind: Kind
    /// Nanoseconds since the world began.
    package let at: Int64
    package let text: String
    package init(kind: Kind, at: Int64, text: String) {
        self.kind = kind
        self.at = at
        self.text = text
    }
    package var description: String { "\(kind.rawValue) at \(at / 1_000_000) ms: \(text)" }
}

/// What a run did, for reports.
package struct WorldStatistics: Hashable, Sendable {
    package var events: UInt64 = 0
    package var nodeEvents: UInt64 = 0
    package var messages: UInt64 = 0
    package var datagrams: UInt64 = 0
    package var operations: UInt64 = 0
    /// Of them, those that failed as they would not on a healthy cluster.
    package var failedOperations: UInt64 = 0
    package var commits: UInt64 = 0
    /// Of them, those that were made in the region where the group's leader was.
    package var commitsAtLeader: UInt64 = 0
    /// Of them, those that were made in a region that votes.
    package var commitsAmongVoters: UInt64 = 0
    package var faults: UInt64 = 0
    package var restarts: UInt64 = 0
    /// What the checkers looked at, and what they could not decide.
    package var checks = CheckTally()
    /// Locks that were taken and given back.
    package var locks: UInt64 = 0
    /// Connections that were not made because of versions of the wire.
    package var refusedConnections: UInt64 = 0
    /// Datagrams of a newer version of the wire than this build speaks, and those that their receiver could not read.
    package var newerDatagrams: UInt64 = 0
    package var unreadDatagrams: UInt64 = 0
    /// Nodes that refused to start from a disk with decay.
    package var refusedStarts: UInt64 = 0
    /// Clones that were made while others worked.
    package var clones: UInt64 = 0
    /// Chunks that were collected.
    package var swept: UInt64 = 0
    /// Reads that holders have served, and those that went to the session because no holder returned a chunk.
    package var directReads: UInt64 = 0
    package var directReadFallbacks: UInt64 = 0
    package var nfs = NFSTally()
    package var coverage = Coverage()
    package init(checks: CheckTally = CheckTally()) { self.checks = checks }
}
