import Membership
import Primitives
import Workloads

/// Membership alone, for clusters of many machines: `SWIMState` on every machine, and the network
/// model. Looks for members that are declared dead though they live, and for how long it takes until
/// all know of one that died.
struct GossipRun {
    private enum Action {
        /// From its sender.
        case packet(to: Int, SWIMPacket)
        case timer(node: Int, serial: UInt64, SWIMTimer, generation: UInt64)
        indirect case syncRequest(from: Int, life: UInt32, SyncID, to: Int, SyncPayload)
        indirect case syncReply(to: Int, life: UInt32, SyncID, SyncPayload)
        case syncFailed(to: Int, life: UInt32, SyncID)
        case start(Int)
        case fault(Fault)
    }

    private let scenario: Scenario
    private var now: Int64 = 0
    private var heap = EventHeap<Action>()
    private var chance: SeededGenerator
    private var members: [GossipMember] = []
    private var presences: [GossipMember.Presence] = []
    private var paths: [Path] = []
    private let regionCount: Int
    private var weather: NetworkWeather
    private var trace: Trace
    private var statistics = WorldStatistics(checks: CheckTally([.convergence]))
    private var violations: [Violation] = []
    private var serial: UInt64 = 0
    private var effects: [SWIMEffect] = []
    private var cuts: [Int: Int] = [:]  // looked up only
    /// When two parts met again last: each has taken the other for dead, and says so until it is refuted.
    private var lastMend: Int64?
    private static let timeToRefute: Int64 = 60_000_000_000
    private var measures: [Measure] = []
    private var figures = GossipFigures()
    private var meter = GossipMeter(members: 0)
    /// Faults alone: nobody uses anything here. Nil where nobody asked for it.
    private var timeline: RunTimeline?
    /// Looks at events of members as they happen; nil in all runs but one that is stepped through.
    private var replay: Replay?
    /// Members that died: when, and who knows.
    private var deaths: [Int: (at: Int64, firstAt: Int64, knowers: Set<Int>)] = [:]  // looked up only

    static func run(
        _ scenario: Scenario, seed: UInt64, keepsTimeline: Bool = false, replay: Replay? = nil, sink: ((String) -> Void)?,
        onProgress: (RunProgress) -> Bool
    ) -> RunResult {
        var run = GossipRun(scenario, seed: seed, sink: sink)
        run.replay = replay
        if keepsTimeline { run.timeline = RunTimeline() }
        return run.run(seed, onProgress)
    }

    private init(_ scenario: Scenario, seed: UInt64, sink: ((String) -> Void)?) {
        self.scenario = scenario
        chance = SeededGenerator(seed: SeededGenerator.mix(seed &+ 77))
        weather = scenario.options.weather
        trace = Trace(seed: seed, sink: sink)
        let map = scenario.options.map
        regionCount = map.regions.count
        paths = Path.all(of: map)
        for machines in scenario.options.machines {
            let place = map.regions.firstIndex { $0.id == machines.region } ?? 0
            for _ in 0..<machines.count {
                members.append(makeMember(machines.region))
                presences.append(GossipMember.Presence(region: place))
            }
        }
    }

    private mutating func makeMember(_ region: RegionID) -> GossipMember {
        let index = members.count
        let record = MemberRecord(
            id: NodeID(UInt64(index) + 1), region: region,
            endpoints: [NamedEndpoint(NamedEndpoint.gossip, World.gossip(index)), NamedEndpoint(NamedEndpoint.peer, World.peer(index))],
            incarnation: UInt64(1 + now / 1_000_000_000), run: chance.next())
        let seeds = index == 0 ? [] : (0..<min(3, index)).map(World.peer)
        return GossipMember(
            state: SWIMState(
                self: record, seeds: seeds, settings: scenario.gossipProtocol.settings, seed: chance.next(),
                now: Instant(nanoseconds: now)), region: region)
    }

    // MARK: Running

    private mutating func run(_ seed: UInt64, _ onProgress: (RunProgress) -> Bool) -> RunResult {
        for index in members.indices { heap.push(.start(index), at: Int64(chance.below(5_000)) * 1_000_000) }
        let calm = scenario.calm.inNanoseconds
        meter = GossipMeter(members: members.count)
        for case .stallPackets(let node, _) in scenario.faults.map(\.fault) { members[node].isStarved = true }
        for fault in scenario.faults { heap.push(.fault(fault.fault), at: calm + fault.at.inNanoseconds) }
        let end = calm + scenario.duration.inNanoseconds
        var phase = "start"
        var wasStopped = false
        var told: Int64 = 0
        var recovery: Duration?
        var limit = end
        while !wasStopped {
            if now >= told {
                told = now + 1_000_000_000
                measureBandwidth(calm)
                if phase == "start", now >= calm { phase = "load" }
                let progress = RunProgress(
                    phase: phase, simulated: .nanoseconds(now), events: statistics.events,
                    checks: statistics.checks.checked)
                if !onProgress(progress) { wasStopped = true }
                if phase == "heal", upMembers.allSatisfy({ $0.state.presentMembers == upCount }) {
                    recovery = .nanoseconds(now - end)
                    break
                }
            }
            guard let next = heap.nextAt, next <= limit, let (at, action) = heap.pop() else {
                if phase == "heal" { break }
                now = end
                phase = "heal"
                figures.loaded = meter.take(at: now)
                limit = end + scenario.expectations.recoveryMax.inNanoseconds
                apply(.healAll)
                continue
            }
            now = max(now, at)
            statistics.events += 1
            perform(action)
        }
        if !wasStopped { statistics.checks.count(.convergence, UInt64(upCount)) }
        if recovery == nil, !wasStopped {
            let counts = upMembers.map(\.state.presentMembers)
            violate(.convergence, "members see from \(counts.min() ?? 0) to \(counts.max() ?? 0) of \(upCount) present")
        }
        var result = RunResult(
            scenario: scenario.name, seed: seed, traceHash: trace.hash, simulated: .nanoseconds(now), violations: violations,
            statistics: statistics, recovery: recovery,
            stop: wasStopped ? RunStop(at: .nanoseconds(now), phase: phase) : nil)
        result.timeline = timeline
        result.measures = measures
        if figures.loaded.mean == 0 { figures.loaded = meter.take(at: now) }
        result.gossip = figures
        return result
    }

    /// The second half of the calm, and the load.
    private mutating func measureBandwidth(_ calm: Int64) {
        if meter.since < calm / 2, now >= calm / 2 { _ = meter.take(at: now) }
        if meter.since < calm, now >= calm { figures.quiet = meter.take(at: now) }
    }

    private var upCount: Int { presences.count { $0.isUp } }
    private var upMembers: [GossipMember] { members.indices.filter { presences[$0].isUp }.map { members[$0] } }

    private mutating func violate(_ kind: Violation.Kind, _ text: String) {
        if violations.count < 20 { violations.append(Violation(kind: kind, at: now, text: text)) }
    }

    private mutating func perform(_ action: consuming Action) {
        switch consume action {
        case .start(let index):
            presences[index].isUp = true
            handle(.start, index)
        case .packet(let to, let packet):
            guard presences[to].isUp else { return }
            guard presences[to].pausedUntil <= now else { return heap.push(.packet(to: to, packet), at: presences[to].pausedUntil) }
            guard presences[to].stalledUntil <= now else {
                return heap.push(.packet(to: to, packet), at: presences[to].stalledUntil)
            }
            handle(.packet(from: World.gossip(World.index(of: packet.sender)), packet), to)
        case .timer(let node, let serial, let timer, let generation):
            guard presences[node].isUp, members[node].timers[timer] == serial else { return }
            guard presences[node].pausedUntil <= now else {
                return heap.push(.timer(node: node, serial: serial, timer, generation: generation), at: presences[node].pausedUntil)
            }
            members[node].timers[timer] = 0
            handle(.timer(timer, generation: generation), node)
        case .syncRequest(let from, let life, let id, let to, let payload):
            guard presences[to].isUp else { return heap.push(.syncFailed(to: from, life: life, id), at: now + 5_000_000_000) }
            guard presences[to].stalledUntil <= now else {
                return heap.push(.syncRequest(from: from, life: life, id, to: to, payload), at: presences[to].stalledUntil)
            }
            let token = SyncToken(members[to].nextSync)
            members[to].nextSync += 1
            members[to].syncs[token] = (from, life, id)
            handle(.syncRequest(token, payload), to)
        case .syncReply(let to, let life, let id, let payload):
            guard presences[to].isUp, members[to].life == life else { return }
            guard presences[to].stalledUntil <= now else {
                return heap.push(.syncReply(to: to, life: life, id, payload), at: presences[to].stalledUntil)
            }
            handle(.syncReply(id, payload), to)
        case .syncFailed(let to, let life, let id): if presences[to].isUp, members[to].life == life { handle(.syncFailed(id), to) }
        case .fault(let fault): apply(fault)
        }
    }

    /// Packets are moved, not copied, from the heap to the member and from the member to the heap: what they carry lies in no cache,
    /// and to count a reference to it is to wait for it.
    private mutating func handle(_ event: consuming SWIMEvent, _ node: Int) {
        statistics.nodeEvents += 1
        trace.fold(UInt64(bitPattern: now) ^ UInt64(node) << 48)
        var effects = effects
        self.effects = []
        let watched = replay?.begins(node: node, at: now) == true ? (event: copy event, parts: parts(of: node)) : nil
        members[node].state.handle(event, now: Instant(nanoseconds: now), into: &effects)
        if let watched { look(watched.event, node, before: watched.parts, effects) }
        effects.reverse()
        while let effect = effects.popLast() { interpret(effect, node) }
        self.effects = effects
    }

    private func look(_ event: SWIMEvent, _ node: Int, before: [(String, String)], _ effects: [SWIMEffect]) {
        replay?.ended(
            node: node, at: now, "\(event)".shortened, effects.map { "\($0)".shortened }, before: before, after: parts(of: node)
        ) { number in
            guard members.indices.contains(number - 1) else { return ["there is no node \(number): there are \(members.count)"] }
            let member = members[number - 1]
            return ["node \(number) in \(member.region), \(presences[number - 1].isUp ? "up" : "down")"]
                + parts(of: number - 1).map { "\($0.0): \($0.1)" }
        }
    }

    /// What a member holds of the others, by name.
    private func parts(of node: Int) -> [(String, String)] {
        members[node].state.members.map { ("member \($0.id)", "\($0.status), incarnation \($0.incarnation)") }.sorted { $0.0 < $1.0 }
    }

    private mutating func interpret(_ effect: consuming SWIMEffect, _ node: Int) {
        switch consume effect {
        case .send(let endpoint, let packet): send(packet, node, Int(endpoint.port) - 1)
        case .startTimer(let timer, let generation, let at):
            serial += 1
            members[node].timers[timer] = serial
            heap.push(.timer(node: node, serial: serial, timer, generation: generation), at: max(now, at.nanoseconds))
        case .cancelTimer(let timer): members[node].timers[timer] = 0
        case .sync(let id, let endpoint, _, let payload):
            let to = Int(endpoint.port) - 1
            meter.count(node, payload.encodedBytes)
            guard members.indices.contains(to), !isCut(node, to) else {
                return heap.push(.syncFailed(to: node, life: members[node].life, id), at: now + 5_000_000_000)
            }
            let travel = path(node, to).roundTrip * 2
            let leaving = max(now, presences[node].stalledUntil)
            heap.push(.syncRequest(from: node, life: members[node].life, id, to: to, payload), at: leaving + travel)
        case .syncReply(let token, let payload):
            meter.count(node, payload.encodedBytes)
            guard let (asker, life, id) = members[node].syncs.removeValue(forKey: token) else { return }
            let leaving = max(now, presences[node].stalledUntil)
            heap.push(.syncReply(to: asker, life: life, id, payload), at: leaving + path(node, asker).roundTrip / 2)
        case .memberChanged(let record, let previous, _):
            trace.line(now, "n\(node + 1) takes \(record.id) for \(record.status), after \(previous.map { "\($0)" } ?? "nothing")")
            let subject = World.index(of: record.id)
            statistics.checks.count(.convergence)
            if record.status == .dead { noteDeath(subject, by: node) }
            noteVerdict(record.status, of: subject, by: node)
            if record.status == .dead, presences[subject].isUp, !isExcused(subject, at: node), !members[node].wasDisturbed, isGuarded {
                violate(.convergence, "n\(node + 1) takes \(record.id) for dead, which was never disturbed")
            }
        case .factsChanged, .memberForgotten, .regionUnreachable, .regionReachable, .identityConflict, .leaveFinished: break
        }
    }

    /// Healthy members are never to be accused by healthy ones; but where some are stopped all the time, or the protocol lacks
    /// what it has against that, it is counted how often.
    private var isGuarded: Bool { scenario.gossipProtocol == .full && !members.contains { $0.isStarved } }

    /// A fault explains that this member takes that one for suspect or dead.
    private func isExcused(_ subject: Int, at node: Int) -> Bool {
        members[subject].wasDisturbed || isCut(node, subject) || isCut(subject, node)
            || lastMend.map { now - $0 < Self.timeToRefute } ?? false
    }

    private mutating func noteVerdict(_ status: MemberStatus, of subject: Int, by node: Int) {
        guard presences[subject].isUp, status == .suspect || status == .dead else { return }
        if members[subject].isStarved {
            if status == .dead { figures.starvedTakenForDead += 1 }
        } else if !isExcused(subject, at: node) {
            if status == .suspect { return figures.suspicions += 1 }
            figures.falsePositives += 1
            if !members[node].wasDisturbed, !members[node].isStarved { figures.falsePositivesAtHealthy += 1 }
        }
    }

    /// The members of a region are numbered one after the other, so that their numbers tell whether they share a zone.
    private func path(_ a: Int, _ b: Int) -> Path {
        let (from, to) = (presences[a].region, presences[b].region)
        guard from == to, a % Path.zones == b % Path.zones else { return paths[from * regionCount + to] }
        return paths[regionCount * regionCount + from]
    }
    private func isCut(_ a: Int, _ b: Int) -> Bool { !cuts.isEmpty && (cuts[a * 8_192 + b] ?? 0) > 0 }

    private mutating func send(_ packet: consuming SWIMPacket, _ from: Int, _ to: Int) {
        guard members.indices.contains(to) else { return }
        statistics.datagrams += 1
        meter.count(from, packet.encodedBytes + GossipMeter.overhead)
        guard !isCut(from, to) else { return }
        let path = path(from, to)
        let loss = path.loss(weather)
        if loss > 0, chance.below(10_000) < loss { return }
        heap.push(.packet(to: to, packet), at: max(now, presences[from].stalledUntil) + path.travel(weather, &chance))
    }

    // MARK: Faults

    private mutating func apply(_ fault: Fault) {
        if fault != .healAll { statistics.faults += 1 }
        trace.line(now, "fault \(fault)")
        if timeline != nil, statistics.faults > 0 {
            let text = words(fault)
            timeline?.mark(fault: text, at: now)
        }
        switch fault {
        case .crash(let node, _):
            presences[node].isUp = false
            members[node].life += 1
            members[node].timers = RunningTimers()
            members[node].wasDisturbed = true
            deaths[node] = (now, now, [])
        case .restart(let node): restart(node)
        case .pause(let node, let span):
            presences[node].pausedUntil = now + span
            members[node].wasDisturbed = true
        case .stallPackets(let node, let span): presences[node].stalledUntil = now + span
        case .cut(let from, let to):
            for a in from {
                for b in to { cuts[a * 8_192 + b, default: 0] += 1 }
            }
        case .uncut(let from, let to):
            for a in from { for b in to { cuts[a * 8_192 + b, default: 1] -= 1 } }
            lastMend = now
        case .weather(let weather): self.weather = weather
        case .healAll:
            if cuts.contains(where: { $0.value > 0 }) { lastMend = now }
            cuts = [:]
            for node in members.indices { restart(node) }
        default: break
        }
    }

    private func words(_ fault: Fault) -> String {
        func name(_ node: Int) -> String { "n\(node + 1) (\(members[node].region))" }
        return switch fault {
        case .crash(let node, _): "\(name(node)) is killed"
        case .restart(let node): "\(name(node)) starts"
        case .pause(let node, let span): "\(name(node)) is paused for \(span / 1_000_000) ms"
        case .stallPackets(let node, let span): "packets of \(name(node)) are delayed for \(span / 1_000_000) ms"
        case .cut(let from, let to): "traffic from \(from.count) members to \(to.count) is dropped"
        case .uncut(let from, let to): "\(from.count) members reach \(to.count) again"
        default: "all faults are cleared"
        }
    }

    private mutating func noteDeath(_ subject: Int, by node: Int) {
        guard !presences[subject].isUp, var death = deaths[subject], death.knowers.insert(node).inserted else { return }
        if death.knowers.count == 1 { measures.append(Measure("from a death to the first who declares it", now - death.at)) }
        if death.knowers.count == 1 { death.firstAt = now }
        if death.knowers.count == upCount {
            measures.append(Measure("from a death to the last who knows", now - death.at))
            measures.append(Measure("from the first who declares a death to the last who knows", now - death.firstAt))
        }
        deaths[subject] = death
    }

    private mutating func restart(_ node: Int) {
        guard !presences[node].isUp else { return }
        deaths[node] = nil
        let old = members[node]
        let record = MemberRecord(
            id: NodeID(UInt64(node) + 1), region: old.region,
            endpoints: [NamedEndpoint(NamedEndpoint.gossip, World.gossip(node)), NamedEndpoint(NamedEndpoint.peer, World.peer(node))],
            incarnation: UInt64(1 + now / 1_000_000_000), run: chance.next())
        let seeds = (0..<4).map { _ in World.peer(chance.below(members.count)) }
        members[node].state = SWIMState(
            self: record, seeds: seeds, settings: scenario.gossipProtocol.settings, seed: chance.next(), now: Instant(nanoseconds: now))
        presences[node].isUp = true
        members[node].life += 1
        statistics.restarts += 1
        handle(.start, node)
    }
}
