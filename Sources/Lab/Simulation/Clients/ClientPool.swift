import Catalog
import FileAPI
import NodeCore
import Primitives

/// The clients of a scenario that work on files: what they do next, and how their requests reach a node.
struct ClientPool {
    var clients: [Client] = []

    mutating func addClients(_ plan: ClientPlan, _ world: inout World) {
        for (place, region) in plan.regions.enumerated() {
            for _ in 0..<plan.count { addClient(plan, place, region, script: nil, &world) }
            // Those that roam are as many as one region's.
            if plan.roamAfter != nil { break }
        }
    }

    private mutating func addClient(_ plan: ClientPlan, _ place: Int, _ region: RegionID, script: [Job]?, _ world: inout World) {
        let nodes = world.hosts.indices.filter { world.hosts[$0].region == region }
        let up = nodes.filter { world.hosts[$0].isUp && !world.hosts[$0].isLeftOut }
        guard var node = up.isEmpty ? nodes.first : up[clients.count % up.count] else { return }
        // Of many machines in a region some hold no replica of a volume, and say so; who verifies asks one that does.
        if script != nil, world.filesystems[plan.filesystem].kind == .volume, let id = world.filesystems[plan.filesystem].id {
            node = ([node] + up).first { world.hosts[$0].state.machine(of: id) != nil } ?? node
        }
        var client = Client(index: clients.count, plan: plan, regionPlace: place, node: node, chance: world.chance.split())
        client.script = script
        client.began = world.now
        if let span = plan.roamAfter { client.nextRoam = world.now + span.inNanoseconds }
        clients.append(client)
        var delay = Int64(world.chance.below(50)) * 1_000_000
        // By then there is something to be cloned.
        if plan.clones > 0 { delay += Int64(plan.thinkMilliseconds.upperBound) * 1_000_000 }
        schedule(client.index, after: delay, &world)
    }

    /// With `version` it reads that one and changes nothing.
    mutating func addVerifier(
        _ place: Int, _ files: Int, _ region: RegionID, at version: UInt64? = nil, locks: Bool = false, _ world: inout World
    ) {
        var plan = ClientPlan(filesystem: place, regions: [region], count: 1)
        plan.files = files + 1
        plan.largeOneIn = 2
        plan.deadlineMilliseconds = 10_000...20_000
        let index = clients.count
        addClient(plan, 0, region, script: [], &world)
        guard clients.count > index else { return }
        var script: [Job] = []
        let unreadable = world.unreadableFiles(of: place, at: version)
        let readable = (0..<files).filter { !unreadable.contains($0) }
        if let version {
            clients[index].isDone = readable.isEmpty
            for file in readable { script.append(makeJob(.read, file, index, &world)) }
            clients[index].pinned = version
            clients[index].script = script
            return
        }
        let kind = world.filesystems[place].kind
        if kind == .volume { script.append(Job(.reload(latest: true))) }
        for file in readable { script.append(makeJob(.read, file, index, &world)) }
        // A server that lost count of its locks might refuse them for ever.
        if kind == .nfs, locks { script += (0..<Self.lockFiles).map(Job.wholeLock) }
        script.append(makeJob(.write, files, index, &world))
        script.append(makeJob(.read, files, index, &world))
        if kind == .volume { script.append(Job(.commit(ifUnchanged: false))) }
        clients[index].script = script
    }

    mutating func schedule(_ client: Int, after delay: Int64, _ world: inout World) {
        clients[client].turn += 1
        world.after(delay, .client(client, turn: clients[client].turn))
    }

    /// The client's turn: it goes on with its job, or begins another.
    mutating func wake(_ index: Int, _ turn: UInt64, _ world: inout World) {
        guard clients[index].turn == turn, clients[index].request == nil, !clients[index].isDone else { return }
        if clients[index].job == nil {
            if world.isFrozen, clients[index].script == nil { return finish(index, &world) }
            if waitsForOldReaders(index, world) { return schedule(index, after: 100_000_000, &world) }
            roam(index, &world)
        }
        guard world.hosts[clients[index].node].isUp else { return move(index, &world) }
        guard let session = clients[index].session else {
            guard let filesystem = world.filesystems[clients[index].plan.filesystem].id else {
                return schedule(index, after: 200_000_000, &world)
            }
            var options = SessionOptions(attributeCache: believes(index) ? .seconds(3) : .zero)
            options.version = (clients[index].lost?.version ?? clients[index].pinned).map { VersionID($0) }
            // As a mount does: its node asks others where the time went.
            options.tellsWaits = index % 2 == 1
            // An open has no deadline. The node's own limit begins when it reads the request.
            let pause = max(0, world.hosts[clients[index].node].pausedUntil - world.now)
            return issue(index, limit: pause + 33_000_000_000, &world) { request, _ in .openSession(request, filesystem, options) }
        }
        if clients[index].job == nil {
            guard let job = nextJob(index, &world) else { return finish(index, &world) }
            clients[index].job = job
            clients[index].job?.began = world.now
            if case .commit(let ifUnchanged) = job.kind { beginCommit(index, ifUnchanged: ifUnchanged, &world) }
            if case .reload(latest: true) = job.kind {
                let newest = world.histories.volumes[clients[index].plan.filesystem]?.newestAcknowledged(before: world.now)
                clients[index].job?.newest = newest
            }
        }
        if clients[index].job?.kind == .clone, !isCloneDue(index, &world) { return }
        guard let job = clients[index].job, let operation = job.next else { preconditionFailure("a job without a step") }
        if let layouts = job.layouts { return readLocated(index, layouts, &world) }
        var payload: Payload?
        if let task = job.names {
            clients[index].job?.names?.began = world.now
            if task.isWriting { payload = world.hosts[clients[index].node].insert(Content(tag: task.tag, length: task.length)) }
        }
        if job.isWriting {
            let range = job.pieceRange
            let content = world.histories.content(job.tag).slice(range.lowerBound, range.upperBound - range.lowerBound)
            payload = world.hosts[clients[index].node].insert(content)
        }
        var asked = world.mutant?.altered(operation, on: world.filesystems[clients[index].plan.filesystem].kind) ?? operation
        if let request = locateRequest(before: operation, index) { asked = .locate(request) }
        if job.lock != nil {
            if job.step == 3 { lockEnds(index, &world) }
            lockAsked(index, operation, &world)
        }
        let range = clients[index].plan.deadlineMilliseconds
        let limit = Int64(range.lowerBound + clients[index].chance.below(range.count)) * 1_000_000
        clients[index].job?.deadline = world.now + limit
        issue(index, limit: limit, &world) { .operation($0, session, asked, payload: payload, deadline: $1) }
    }

    private mutating func issue(_ index: Int, limit: Int64, _ world: inout World, _ make: (RequestID, Instant) -> Event) {
        let node = clients[index].node
        clients[index].request = world.sendRequest(to: node, from: index, limit: limit, after: 5_000, make)
        clients[index].requestLife = world.hosts[node].life
        clients[index].turn += 1
        world.after(limit + 4_000_000_000, .overdue(client: index, turn: clients[index].turn))
    }

    /// Every request is answered by its deadline.
    mutating func overdue(_ index: Int, _ turn: UInt64, _ world: inout World) {
        guard clients[index].turn == turn, clients[index].request != nil else { return }
        let node = clients[index].node
        guard world.hosts[node].isUp, world.hosts[node].life == clients[index].requestLife else { return }
        guard world.hosts[node].pausedUntil + 3_000_000_000 < world.now else {
            return world.after(4_000_000_000, .overdue(client: index, turn: turn))
        }
        world.violate(.answers, "client \(index) at n\(node + 1) got no answer: \(clients[index].job.map { "\($0.kind)" } ?? "open")")
    }

    // MARK: Jobs

    /// Half of the clients keep what they read, and believe names for a while: since every read has an open of
    /// its own, what they read must be as new as what others ask for. Only whether a name is free they must
    /// ask, as those do that believe nothing.
    private func believes(_ client: Int) -> Bool { client % 2 == 1 && clients[client].plan.namesPercent == 0 }

    private mutating func nextJob(_ index: Int, _ world: inout World) -> Job? {
        let kind = world.filesystems[clients[index].plan.filesystem].kind
        if kind == .volume, clients[index].volume.version == nil { return Job(.status) }
        if let script = clients[index].script { return script.first }
        let clones = clients[index].plan.clones
        if clones > 0 { return clients[index].clonesBegun < clones ? makeClone(index, &world) : nil }
        let draw = clients[index].chance.below(100)
        let file = clients[index].chance.below(clients[index].plan.files)
        if let job = makeRestore(file, index, &world) { return job }
        switch kind {
        case .nfs:
            if clients[index].plan.onlyWrites { return makeJob(.write, file, index, &world) }
            if let job = makeSnapshotJob(file, index, &world) { return job }
            if clients[index].plan.lockPercent > 0, clients[index].chance.below(100) < clients[index].plan.lockPercent {
                return makeLock(file % Self.lockFiles, index)
            }
            if clients[index].plan.namesPercent > 0, clients[index].chance.below(100) < clients[index].plan.namesPercent {
                return makeNames(index, &world)
            }
            switch draw {
            case 0..<45: return makeJob(.read, file, index, &world)
            case 45..<88: return makeJob(.write, file, index, &world)
            case 88..<94: return makeJob(believes(index) ? .write : .createNew, file, index, &world)
            default: return makeJob(.remove, file, index, &world)
            }
        case .volume:
            if let lost = clients[index].lost { return makeJob(lost.isListed ? .read : .conflicts, lost.file, index, &world) }
            if clients[index].plan.editPercent > 0, let job = makeEdit(file, index, &world) { return job }
            if let job = makeRetentionJob(index) { return job }
            let volume = clients[index].volume
            if volume.staged.count >= volume.goal {
                return makeJob(.commit(ifUnchanged: draw < clients[index].plan.ifUnchangedPercent), 0, index, &world)
            }
            if volume.staged.isEmpty, draw < 20 { return makeJob(.reload(latest: draw < 12), 0, index, &world) }
            switch draw {
            case 0..<50: return makeJob(.read, file, index, &world)
            case 50..<57: return makeJob(.list, 0, index, &world)
            case 57..<63: return makeJob(.remove, file, index, &world)
            default: return makeJob(.write, file, index, &world)
            }
        }
    }

    mutating func makeJob(_ kind: Job.Kind, _ file: Int, _ index: Int, _ world: inout World) -> Job {
        var job = Job(kind)
        job.file = file
        guard kind == .write || kind == .createNew else { return job }
        let plan = clients[index].plan
        let isLarge = plan.largeOneIn > 0 && clients[index].chance.below(plan.largeOneIn) == 0
        let range: Range<Int> = isLarge ? Range(plan.largeBytes) : 16..<1_516
        job.length = UInt64(range.lowerBound + clients[index].chance.below(range.count))
        job.tag = world.histories.newValue(length: job.length)
        job.pieces = isLarge ? 1 + clients[index].chance.below(3) : 1
        return job
    }

    // MARK: Where clients are

    private mutating func roam(_ index: Int, _ world: inout World) {
        guard world.now >= clients[index].nextRoam, let span = clients[index].plan.roamAfter, clients[index].volume.staged.isEmpty else {
            return
        }
        clients[index].nextRoam = world.now + span.inNanoseconds
        clients[index].regionPlace = (clients[index].regionPlace + 1) % clients[index].plan.regions.count
        leaveSession(index, &world)
        // The next node may not have that version yet.
        clients[index].lost = nil
        let region = clients[index].plan.regions[clients[index].regionPlace]
        if let node = world.hosts.indices.first(where: { world.hosts[$0].region == region && world.hosts[$0].isUp }) {
            clients[index].node = node
        }
    }

    /// Its node is down: another one of the region, or patience.
    mutating func move(_ index: Int, _ world: inout World) {
        let region = clients[index].plan.regions[clients[index].regionPlace]
        let up = world.hosts.indices.filter { world.hosts[$0].region == region && world.hosts[$0].isUp && !world.hosts[$0].isLeftOut }
        if !up.isEmpty { clients[index].node = up[clients[index].chance.below(up.count)] }
        if let other = forwardingTarget(index, from: up, world) { clients[index].node = other }
        if up.isEmpty, world.isFrozen, clients[index].script == nil { return finish(index, &world) }
        if up.isEmpty { noteNobodyUp(index, in: region, &world) }
        schedule(index, after: 300_000_000, &world)
    }

    /// If all of a region's replicas are on machines that stay down, its nodes forward a verifying client to another region.
    private func forwardingTarget(_ index: Int, from up: [Int], _ world: World) -> Int? {
        let place = clients[index].plan.filesystem
        guard clients[index].script != nil, let first = up.first, let id = world.filesystems[place].id, id.kind == .volume,
            let replicas = world.plan(of: place)?.replicas.map({ world.hosts[World.index(of: $0.node)] })
        else { return nil }
        let local = replicas.filter { $0.region == world.hosts[first].region }
        guard !local.isEmpty, local.allSatisfy({ !$0.isUp || $0.isLeftOut }) else { return nil }
        return replicas.first { $0.isUp && !$0.isLeftOut }?.index
    }

    mutating func leaveSession(_ index: Int, _ world: inout World) {
        let node = clients[index].node
        if let session = clients[index].session, world.hosts[node].isUp { world.complete(.closeSession(session), node, after: 1_000) }
        clients[index].session = nil
        clients[index].volume = VolumeView()
    }

    private mutating func finish(_ index: Int, _ world: inout World) {
        leaveSession(index, &world)
        clients[index].isDone = true
    }

    /// The node has crashed: what its clients waited for never comes.
    mutating func clientsLost(_ node: Int, _ world: inout World) {
        for index in clients.indices where clients[index].node == node && !clients[index].isDone {
            clients[index].session = nil
            clients[index].lost = nil
            let wasWaiting = clients[index].request != nil
            clients[index].request = nil
            if let job = clients[index].job { abandon(job, index, isUnknown: wasWaiting, &world) }
            clients[index].job = nil
            clients[index].volume = VolumeView()
            schedule(index, after: Int64(100 + clients[index].chance.below(900)) * 1_000_000, &world)
        }
    }

    /// Whether a verifying client must wait, because its commit could drop an old version that another one is reading.
    private func waitsForOldReaders(_ index: Int, _ world: World) -> Bool {
        guard world.options.softVersionLimit != nil, clients[index].script != nil, clients[index].pinned == nil else { return false }
        return clients.contains { $0.script != nil && $0.pinned != nil && !$0.isDone }
    }

    /// A client that rests for more than 10 s would delay the end of the run. It wakes up, and begins no other job.
    mutating func wakeRestingClients(_ world: inout World) {
        for index in clients.indices where clients[index].rests && clients[index].plan.thinkMilliseconds.upperBound > 10_000 {
            schedule(index, after: 1_000_000, &world)
        }
    }

    /// What clients there had under way when the run ended may have happened: no answer came.
    mutating func abandonLeftOut(_ world: inout World) {
        for index in clients.indices where world.hosts[clients[index].node].isLeftOut {
            guard let job = clients[index].job else { continue }
            abandon(job, index, isUnknown: clients[index].request != nil, &world)
            clients[index].job = nil
        }
    }

    /// What a client's job came to, for the time line.
    mutating func noteJob(_ index: Int, _ job: Job, isDone: Bool, _ world: inout World) {
        // What verifies in the end is nobody's work.
        guard world.timeline != nil, job.kind != .status, job.kind != .clone, clients[index].script == nil else { return }
        let kind: RunTimeline.Kind
        switch (world.filesystems[clients[index].plan.filesystem].kind, job.kind) {
        case (.nfs, _): kind = .nfs
        case (.volume, .commit): kind = .commit
        case (.volume, _): kind = .volume
        }
        let (region, latency) = (world.hosts[clients[index].node].region, world.now - job.began - (job.isHolding ? job.hold : 0))
        world.timeline?.note(kind, region, at: world.now, latency: latency, isDone: isDone)
        if clients[index].plan.onlyWrites { world.writeTimeline?.note(kind, region, at: world.now, latency: latency, isDone: isDone) }
    }

    /// No node of the client's region is up: whatever it would have done next fails.
    mutating func noteNobodyUp(_ index: Int, in region: RegionID, _ world: inout World) {
        let plan = clients[index].plan
        guard world.timeline != nil, clients[index].script == nil, plan.clones == 0 else { return }
        let kinds: [RunTimeline.Kind] = world.filesystems[plan.filesystem].kind == .nfs ? [.nfs] : [.volume, .commit]
        for kind in kinds { world.timeline?.note(kind, region, at: world.now, latency: 0, isDone: false) }
    }
}
