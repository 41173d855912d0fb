import Catalog
package import Consensus
import FileAPI
import FileServer
package import Membership
import Placement
package import Primitives

/// A node as one value: Raft groups, gossip, sessions and the requests under way. Events in,
/// effects out; completions come back as events (docs/internals/architecture.md). It waits for nothing, reads no
/// clock, draws chance from its seed only, and sees of file content only names and lengths.
///
/// Its state is divided into parts, each of which guards its own invariants. The extensions of `NodeState` coordinate them.
///
/// Every request is a program that is run again from its start whenever something it waits for has
/// ended (`RequestProgress`). There is one table of waits for all of them, and every request has a
/// deadline: exactly one reply, always.
package struct NodeState {
    package let settings: NodeSettings
    package let cluster: ClusterConfig
    var generator: SeededGenerator
    var now: Instant
    private(set) var clock: NodeClock
    var identifiers: IdentifierSource
    var deferred = DeferredEffects()
    package internal(set) var counters = Counters()

    // The cluster.
    var swim: SWIMState
    var directory = OrderedTable<NodeID, NodeRecord>()
    var admission = JoinState()
    var rebalancer = Rebalancer()

    // Replicas.
    var raft: MultiRaft
    var groups = OrderedTable<GroupID, HostedGroup>()
    var groupHost = GroupHost()

    // Requests, and the calls between nodes that they make.
    var sessions = OrderedTable<SessionID, ClientSession>()
    var requests: RequestScheduler
    var calls: CallTable
    var proposers = Proposers()
    var incoming = IncomingCalls()

    // Network file systems: the client's side and the leader's.
    var remoteFiles = RemoteFileState()
    var server = ServerState()

    // Chunks.
    var pusher: ChunkPusher
    var fetcher = ChunkFetcher()
    var upkeep: ChunkUpkeep

    /// What the disk held when the node started.
    package struct Restored {
        package var groups: [(GroupID, RaftRestored, GroupMachine?)]
        package var fenced: [NodeID] = []
        package init(groups: [(GroupID, RaftRestored, GroupMachine?)] = []) { self.groups = groups }
    }

    package init(
        settings: NodeSettings, cluster: ClusterConfig, member: MemberRecord, seeds: [Endpoint], restored: Restored, seed: UInt64,
        now: Instant,
        civil: WallTime
    ) {
        self.settings = settings
        self.cluster = cluster
        var generator = SeededGenerator(seed: seed)
        // A session id carries chance, so that one from before a restart is unknown, not another's.
        identifiers = IdentifierSource(firstSession: (generator.next() >> 24) << 16 | 1)
        raft = MultiRaft(id: settings.id, settings: settings.raft, seed: generator.next(), now: now)
        swim = SWIMState(self: member, seeds: seeds, settings: settings.swim, seed: generator.next(), now: now)
        // Call ids carry chance too: a leader remembers those of before a restart.
        calls = CallTable(first: (generator.next() >> 24) << 20 | 1)
        self.generator = generator
        requests = RequestScheduler(region: settings.region)
        pusher = ChunkPusher(node: settings.id, region: settings.region)
        upkeep = ChunkUpkeep(settings.garbage)
        self.now = now
        clock = NodeClock(startedAt: now, wallTime: civil)
        admission.fence(restored.fenced)
        restore(restored)
    }

    var civil: WallTime { clock.wallTime(at: now) }

    /// The host tells the civil time now and then: it may be stepped.
    package mutating func setCivil(_ time: WallTime, now: Instant) { clock.set(time, at: now) }

    /// Called once, before the first event.
    package mutating func start(now: Instant, into effects: inout [Effect]) {
        self.now = now
        effects.append(.startTimer(.housekeeping, generation: 0, at: now + .seconds(1)))
        if mustAskToJoin {
            admission.beginJoining()
            askToJoin(into: &effects)
        } else {
            begin(into: &effects)
        }
    }

    mutating func begin(into effects: inout [Effect]) {
        startGossip(into: &effects)
        startGroups(into: &effects)
    }

    package mutating func handle(_ event: Event, now: Instant, into effects: inout [Effect]) {
        self.now = now
        counters.events += 1
        if admission.isJoining { return whileJoining(event, into: &effects) }
        switch event {
        case .openSession(let request, let filesystem, let options, let deadline):
            openSession(request, filesystem, options, deadline: deadline, into: &effects)
        case .closeSession(let session): closeSession(session, into: &effects)
        case .operation(let request, let session, .asClient(let operation, let client), let payload, let deadline):
            begin(.operation(request, session, operation, payload), for: client, deadline: deadline, into: &effects)
        case .operation(let request, let session, .sequenced(let operation, let mark), let payload, let deadline):
            begin(.operation(request, session, operation, payload), mark: mark, deadline: deadline, into: &effects)
        case .operation(let request, let session, let operation, let payload, let deadline):
            begin(.operation(request, session, named(operation, in: session), payload), deadline: deadline, into: &effects)
        case .changeCatalog(let request, let command, let deadline):
            beginCatalogChange(request, command, deadline: deadline, into: &effects)
        case .abandoned(let request): abandon(request, into: &effects)
        case .message(let from, let message, let attachment):
            if !admission.fenced.contains(from) {
                receive(message, from: from, attachment: attachment, into: &effects)
            } else if let attachment {
                effects.append(.dropBuffer(attachment.buffer))
            }
        case .recovery(let step): recover(step, into: &effects)
        case .peerConnected(let peer): peerConnected(peer, into: &effects)
        case .peerAccepted(let peer): resendCalls(to: peer)
        case .peerLost(let peer):
            peerLost(peer, into: &effects)
            driveFetches(.nodeLost(peer))
        case .disk, .gossip, .syncRequest, .syncReply, .syncFailed, .leave: gossip(event, into: &effects)
        case .joinRequest(let token, let from, let request): serveJoin(token, from: from, request, into: &effects)
        case .disowned(let peer): wasDisowned(by: peer, into: &effects)
        case .joinReply(let reply): belongs(reply, into: &effects)
        case .handOver:
            groupHost.beginHandOver()
            handOver(into: &effects)
        case .timer(let key, let generation): timer(key, generation, into: &effects)
        case .logDurable, .logFailed, .snapshotSaved, .snapshotReceived, .snapshotSent: groupCompletion(event, into: &effects)
        case .stageWritten(let token, let ok, let reason):
            resolve(token, ok ? .done : .failed(FileFailure(.ioError, operation: "write", object: "stage", cause: reason)))
        case .stageStored(let token, let content):
            if !endStore(token, .success(content), into: &effects) { resolve(token, .stored(content)) }
        case .stageFailed(let token, let failure):
            if !endStore(token, .failure(failure), into: &effects) { resolve(token, .failed(failure)) }
        case .bytesRead(let token, let payload): if !resolve(token, .bytes(payload)) { effects.append(.dropBuffer(payload.buffer)) }
        case .bytesMissing(let token, let chunks, let reason) where !chunks.isEmpty && !reason.isEmpty:
            resolve(token, .unreachable(chunks, reason: reason))
        case .bytesMissing(let token, let chunks, let reason):
            resolve(
                token,
                chunks.isEmpty ? .failed(FileFailure(.ioError, operation: "read", object: "chunk", cause: reason)) : .missing(chunks))
        case .chunksPushed(let token, let ok): pusher.pushed(token, ok: ok, now: now, &requests, into: &effects)
        case .chunksFetched(let token, let missing): fetchEnded(token, missing: missing)
        case .chunks(let report): chunkReport(report, into: &effects)
        case .computed(let result): jobEnded(result, into: &effects)
        }
        runPending(into: &effects)
        fetcher.armTimer(into: &effects)
        armSweep(into: &effects)
    }

    private mutating func timer(_ key: TimerKey, _ generation: UInt64, into effects: inout [Effect]) {
        switch key {
        case .raft(let timer): driveRaft(.timer(timer), into: &effects)
        case .swim(let timer): driveSWIM(.timer(timer, generation: generation), into: &effects)
        case .sweep: sweep(into: &effects)
        case .fetches:
            fetcher.timerFired()
            driveFetches(.tick)
        case .upkeep: upkeepTurn(into: &effects)
        case .handOver: handOver(into: &effects)
        case .housekeeping:
            housekeeping(into: &effects)
            upkeepDue(into: &effects)
            expireVersions(into: &effects)
            takeScheduledSnapshots(into: &effects)
            renewHolds(into: &effects)
            watchSilentClients(into: &effects)
            effects.append(.startTimer(.housekeeping, generation: 0, at: now + .seconds(1)))
        }
    }

    /// The region of a node, from the catalog or, before there is one, from the founders.
    package func region(of node: NodeID) -> RegionID? {
        if node == settings.id { return settings.region }
        if let record = directory[node] { return record.region }
        let position = Int(clamping: node.rawValue) - 1
        return cluster.founders.indices.contains(position) ? cluster.founders[position].region : nil
    }

    func isWideArea(_ node: NodeID) -> Bool { region(of: node).map { $0 != settings.region } ?? true }
}

/// Relates the node's monotonic time to the wall clock.
struct NodeClock {
    let startedAt: Instant
    /// Wall-clock time minus monotonic time, in nanoseconds.
    private var offset: Int64 = 0

    init(startedAt: Instant, wallTime: WallTime) {
        self.startedAt = startedAt
        set(wallTime, at: startedAt)
    }

    func wallTime(at now: Instant) -> WallTime { WallTime(nanoseconds: now.nanoseconds + offset) }
    mutating func set(_ wallTime: WallTime, at now: Instant) { offset = wallTime.nanoseconds - now.nanoseconds }
}
