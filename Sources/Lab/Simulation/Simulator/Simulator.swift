import Consensus
import FileServer
import Membership
import NFSProtocol
import Namespace
import NodeCore
import Primitives

/// Runs the `NodeState` of the live node on each machine of a `World`, with clients, faults and checkers. It takes the world's events in
/// order and routes each to its part. A run is a function of scenario and seed: `world.trace.hash` proves it.
struct Simulator {
    /// Instead of a client's number: whoever asked waits for it itself.
    static var singleCall: Int { .min }

    var world: World
    var clientPool = ClientPool()
    var mountPool = MountPool()
    var cellPool = CellPool()
    var nfsServers = NFSServerPool()
    var nfsClients = NFSClientPool()
    /// Nil in a world without cutovers.
    var rehearsal: CutoverRehearsal?
    var raftChecker = RaftChecker()
    var historyChecker = HistoryChecker()
    /// Of a single call: the reply and its data.
    var lastAnswer: (Reply, Content)?
    var effectHash: EffectHash?
    /// Looks at events of nodes as they happen; nil in all runs but one that is stepped through.
    var replay: Replay?
    private var timerSerial: UInt64 = 0
    private var effects: [Effect] = []

    init(_ world: World) {
        self.world = world
        effectHash = world.options.isThorough ? EffectHash() : nil
    }

    /// The next event, if it is due by `end`; false where none is.
    mutating func step(until end: Int64) -> Bool {
        guard let (at, action) = world.heap.pop(until: end) else { return false }
        world.now = max(world.now, at)
        world.statistics.events += 1
        perform(action)
        return true
    }

    /// Runs until `end` of virtual time, or until `isDone`, which is asked every `every` nanoseconds.
    @discardableResult
    mutating func run(until end: Int64, every: Int64 = 100_000_000, _ isDone: (inout Simulator) -> Bool = { _ in false }) -> Bool {
        var ask = world.now
        while true {
            if world.now >= ask {
                if isDone(&self) { return true }
                ask = world.now + every
            }
            guard step(until: end) else { break }
        }
        world.now = max(world.now, end)
        return isDone(&self)
    }

    private mutating func perform(_ action: consuming World.Action) {
        switch action {
        case .event(let node, let life, let event):
            guard world.hosts[node].isUp, world.hosts[node].life == life else { return }
            if world.isAsleep(node) { return world.postpone(.event(node: node, life: life, event), for: node) }
            handle(event, on: node)
        case .timer(let node, let serial, let key): timerFired(node, serial, key)
        case .gossip(let from, let to, let packet):
            guard world.hosts[to].isUp else { return }
            if world.isAsleep(to) { return world.postpone(.gossip(from: from, to: to, packet), for: to) }
            if world.reads(packet, to) { handle(.gossip(from: World.gossip(from), packet), on: to) }
        case .message(let from, let to, let epoch, let message, let attachment): deliver(message, attachment, from, to, epoch)
        case .syncRequest(let from, let life, let id, let to, let payload): syncArrives(from, life, id, to, payload)
        case .joinRequest(let from, let life, let to, let request): joinArrives(from, life, to, request)
        case .dial(let from, let to): world.dial(from, to)
        case .opened(let from, let to): world.opened(from, to)
        case .retransmit(let from, let to, let epoch, let attempt): world.retransmit(from, to, epoch, attempt)
        case .lost(let from, let to, let epoch): if world.connections[from * world.hosts.count + to].epoch == epoch { world.lose(from, to) }
        case .logSynced(let node, let life): world.logSynced(node, life)
        case .logRetry(let node, let life): if world.hosts[node].isUp, world.hosts[node].life == life { world.retryLog(node) }
        case .ends(let node, let life): ends(node, life)
        case .hasLeft(let node, let life): if world.isFrozen { ends(node, life) } else { apply(.crash(node, isSudden: false)) }
        case .startsAgain(let node, let life): if !world.hosts[node].isUp, world.hosts[node].life == life { restart(node) }
        case .snapshotSaved(let node, let life, let group, let metadata, let machine):
            world.snapshotSaved(node, life, group, metadata, machine)
        case .snapshotArrived(let from, let to, let epoch, let group, let metadata, let machine):
            world.snapshotArrived(from, to, epoch, group, metadata, machine)
        case .snapshotStored(let from, let to, let life, let group, let metadata, let machine):
            world.snapshotStored(from, to, life, group, metadata, machine)
        case .imageArrived(let from, let to, let epoch, let group, let seed): world.imageArrived(seed, of: group, from, to, epoch)
        case .imageSaved(let node, let life, let group, let seed, let token): world.imageSaved(seed, of: group, token, node, life)
        case .chunksAsked(let from, let to, let epoch, let chunks, let token): world.chunksAsked(from, to, epoch, chunks, token)
        case .chunksArrived(let from, let to, let epoch, let chunks, let missing, let token, let isPush):
            world.chunksArrived(from, to, epoch, chunks, missing, token, isPush)
        case .chunksOffered(let from, let to, let epoch, let chunks, let token): world.chunksOffered(from, to, epoch, chunks, token)
        case .chunksWanted(let from, let to, let life, let chunks, let token): world.chunksWanted(from, to, life, chunks, token)
        case .chunksStored(let from, let to, let life, let chunks, let missing, let token, let isPush):
            world.chunksStored(from, to, life, chunks, missing, token, isPush)
        case .vouched(let from, let to, let epoch, let chunks, let group): world.vouched(from, to, epoch, chunks, group)
        case .transferEnded(let node, let life, let token, let event): world.transferEnded(node, life, token, event)
        case .stageStored(let node, let life, let token, let content, let chunks): world.stageStored(node, life, token, content, chunks)
        case .client(let index, let turn): clientPool.wake(index, turn, &world)
        case .overdue(let index, let turn): clientPool.overdue(index, turn, &world)
        case .cell(let index, let turn): cellPool.cellGoesOn(index, turn, &world)
        case .cellOverdue(let index, let turn): cellPool.cellOverdue(index, turn, &world)
        case .holdersAnswered(let index, let node, let request, let reply): cellPool.cellAnswered(index, reply, nil, request, node, &world)
        case .mount(let index, let turn): mountPool.runMount(index, turn: turn, &world)
        case .nfs(let step): perform(step)
        case .fault(let fault): apply(fault)
        case .operate: operate()
        case .rehearsal(let turn): rehearsal?.run(turn: turn, &world)
        }
    }

    private mutating func perform(_ step: NFSStep) {
        switch step {
        case .server(let node, let life, let event):
            guard world.hosts[node].isUp, world.hosts[node].life == life else { return }
            if world.isAsleep(node) { return world.postpone(.nfs(step), for: node) }
            nfsServers.serve(event, on: node, nfsClients, &world)
            if case .tick = event { world.tell(.tick, to: node, after: 1_000_000_000) }
        case .answer(let client, let connection, let reply): nfsClients.nfsAnswered(client, connection, reply, &world)
        case .client(let index, let turn): nfsClients.wakeNFS(index, turn, &world)
        }
    }

    /// Gives an event to a node's core and does what it asks for.
    mutating func handle(_ event: Event, on node: Int) {
        if dies(of: event, node) { return }
        world.statistics.nodeEvents += 1
        if case .snapshotReceived = event { world.hosts[node].snapshotReceivedAt = world.now }
        if case .computed = event { historyChecker.witnessVolumes(on: node, &world) }
        raftChecker.noteDurable(by: event, on: world.hosts[node])
        let local = world.localTime(node)
        world.trace.note(event, node: node, at: world.now)
        var effects = self.effects
        self.effects = []
        let watched = replay?.begins(node: node, at: world.now) == true ? world.hosts[node].state.view.parts : nil
        world.hosts[node].state.handle(event, now: local, into: &effects)
        let isHousekeeping = if case .timer(.housekeeping, _) = event { true } else { false }
        if isHousekeeping || world.options.isThorough { world.hosts[node].state.checkInvariants() }
        if let watched { look(event, node, effects, before: watched) }
        world.trace.note(effects: effects.count)
        interpret(&effects, of: node)
        if isHousekeeping { world.endIfChunkStoreFailed(node) }
    }

    private func look(_ event: Event, _ node: Int, _ effects: [Effect], before: [(String, String)]) {
        replay?.ended(
            node: node, at: world.now, event.summary, effects.map { "\($0)".shortened }, before: before,
            after: world.hosts[node].state.view.parts
        ) { number in
            guard world.hosts.indices.contains(number - 1) else { return ["there is no node \(number): there are \(world.hosts.count)"] }
            let host = world.hosts[number - 1]
            return ["node \(number) in \(host.region), \(host.isUp ? "up" : "down")"] + host.state.view.parts.map { "\($0.0): \($0.1)" }
        }
    }

    mutating func interpret(_ effects: inout [Effect], of node: Int) {
        raftChecker.checkAppliedEntries(on: node, &world)
        effectHash?.add(effects, of: node)
        effects.drain { interpret($0, of: node) }
        self.effects = effects
    }

    private mutating func deliver(_ message: Message, _ attachment: Content?, _ from: Int, _ to: Int, _ epoch: UInt32) {
        guard world.hosts[to].isUp, world.connections[world.link(from, to)].epoch == epoch else { return }
        if world.isAsleep(to) {
            return world.postpone(.message(from: from, to: to, epoch: epoch, message, attachment: attachment), for: to)
        }
        let payload = attachment.map { world.hosts[to].insert($0) }
        handle(.message(from: world.hosts[from].id, message, attachment: payload), on: to)
    }

    private mutating func syncArrives(_ from: Int, _ life: UInt32, _ id: SyncID, _ to: Int, _ payload: SyncPayload) {
        guard world.hosts[to].isUp, world.isOpenPath(from, to) else {
            return world.after(5_000_000_000, .event(node: from, life: life, .syncFailed(id)))
        }
        if world.isAsleep(to) { return world.postpone(.syncRequest(from: from, life: life, id, to: to, payload), for: to) }
        let token = SyncToken(world.hosts[to].nextSync)
        world.hosts[to].nextSync += 1
        world.hosts[to].syncs[token] = (from, life, id)
        handle(.syncRequest(token, payload), on: to)
    }

    private mutating func joinArrives(_ from: Int, _ life: UInt32, _ to: Int, _ request: JoinRequest) {
        // A machine that stays paused never answers, so the request times out.
        guard world.hosts[to].isUp, world.isOpenPath(from, to), !world.isAsleep(to) || !world.hosts[to].isLeftOut else {
            return world.after(5_000_000_000, .event(node: from, life: life, .joinReply(nil)))
        }
        if world.isAsleep(to) { return world.postpone(.joinRequest(from: from, life: life, to: to, request), for: to) }
        let token = SyncToken(world.hosts[to].nextSync)
        world.hosts[to].nextSync += 1
        world.hosts[to].joins[token] = (from, life)
        handle(.joinRequest(token, from: world.hosts[from].id, request), on: to)
    }

    // MARK: Timers

    mutating func startTimer(_ key: TimerKey, _ generation: UInt64, _ at: Instant, _ node: Int) {
        timerSerial += 1
        world.hosts[node].timers.start(key, TimerTable.Armed(serial: timerSerial, generation: generation))
        world.heap.push(.timer(node: node, serial: timerSerial, key), at: max(world.now, world.hosts[node].clock.time(of: at.nanoseconds)))
    }

    private mutating func timerFired(_ node: Int, _ serial: UInt64, _ key: TimerKey) {
        guard world.hosts[node].isUp else { return }
        guard !world.isAsleep(node) else {
            guard world.hosts[node].timers.runs(key, serial: serial) else { return }
            return world.postpone(.timer(node: node, serial: serial, key), for: node)
        }
        guard let generation = world.hosts[node].timers.take(key, serial: serial) else { return }
        if case .housekeeping = key {
            world.tellCivil(node)
            probeDisk(node)
            world.reportSpaceIfDue(on: node)
        }
        handle(.timer(key, generation: generation), on: node)
    }

    /// The watchdog's tick. A probe is pending if the disk stalls, or if it is so slow that a sync outlasts the next second.
    private mutating func probeDisk(_ node: Int) {
        let host = world.hosts[node]
        let before = host.syncMeter.time
        host.syncMeter.addProbe(milliseconds: world.options.disk.syncMicroseconds.upperBound * host.disk.slowness / 1_000)
        if host.syncMeter.time != before { handle(.diskMeasured(host.syncMeter.time), on: node) }
        let isPending = host.disk.stalledUntil > world.now || host.disk.slowUntil > world.now + 1_000_000_000
        guard world.mutant != .stallsIgnored, host.stallDetector.tick(isProbePending: isPending, hasLogAdvanced: false) else { return }
        handle(.diskStalled(host.stallDetector.isStalled), on: node)
    }

    // MARK: The end of a run

    mutating func checkAtEnd() {
        nfsClients.finishNFSClients(&world)
        historyChecker.finishFiles(&world)
        for place in world.filesystems.indices {
            guard !world.filesystems[place].isGone, let files = world.replica(of: place) else { continue }
            world.noteSpread(files, place)
            world.checkContent(files, world.filesystems[place].name)
            guard world.filesystems[place].kind == .volume else { continue }
            historyChecker.finishVolume(place, files, &world)
            clientPool.checkTags(files, place, &world)
            historyChecker.checkTaggedVersions(files, place, &world)
            mountPool.checkExclusiveWriters(of: place, files.namespace.history, &world)
        }
        world.noteFeatures()
    }
}
