import Catalog
import NodeCore
package import Primitives
import Workloads

/// One thing that goes wrong, or is mended. Machines are named by their numbers from 0.
package enum Fault: Hashable, Sendable {
    /// No packet of `from` reaches `to`.
    case cut(from: [Int], to: [Int])
    case uncut(from: [Int], to: [Int])
    case closePorts(Int, isClosed: Bool)
    /// The process, or with `isSudden` the whole machine.
    case crash(Int, isSudden: Bool)
    case restart(Int)
    case pause(Int, nanoseconds: Int64)
    /// What a process receives and sends waits, while its timers go on: one whose threads for the network are starved
    /// (the anomaly of the Lifeguard paper, §V). Of membership alone.
    case stallPackets(Int, nanoseconds: Int64)
    case stallDisk(Int, nanoseconds: Int64)
    case slowDisk(Int, factor: Int)
    case fillDisk(Int, isFull: Bool)
    /// The next sync of a disk fails: the node ends, and is started again. Only where the storage's own code runs.
    case failSync(Int)
    /// A number of chunks, chosen by chance, decay on one disk; never the last sound copy of one.
    case decay(Int, chunks: Int)
    /// A bit of the log or of a snapshot decays, and the node is started anew: it refuses, and gets an empty disk.
    case rot(Int, RottenPart)
    /// The machine comes back with an empty disk, and is refused: it has forgotten its votes
    /// (docs/internals/cluster.md#a-node-is-its-disk). It counts as lost from then on.
    case replaceDisk(Int)
    /// Civil time jumps; the monotonic clock does not.
    case stepClock(Int, nanoseconds: Int64)
    case driftClock(Int, ppm: Int64)
    case weather(NetworkWeather)
    /// A route between two regions becomes longer (or as it was), both ways.
    case shift(RegionID, RegionID, nanoseconds: Int64)
    /// Additional loss between two regions, in 1/10,000.
    case lossy(RegionID, RegionID, loss: Int)
    /// The link between two regions has a lower capacity for a while, in both directions.
    case slowLink(RegionID, RegionID, bytesPerSecond: Int64, nanoseconds: Int64)
    case leave(Int)
    /// Another program is started on the machine: it speaks these versions of the wire.
    case upgrade(Int, oldest: Int, newest: Int, isPoisoned: Bool)
    /// Happens to the machine that leads a file system's group at that moment, and ends there. The fault names it `Fault.leader`.
    indirect case atLeader(of: Int, Fault, end: Fault?, after: Duration)
    /// Changes the regions of the volume of `Scenario.regions`.
    case setRegions(stored: [RegionID], onDemand: [RegionID])
    /// The machine restarts with the newest feature level.
    case raiseLevel(Int)
    /// The operator drains the machine, removes it, and discards its disk.
    case drain(Int)
    /// A file system is deleted by mistake. The operator undeletes it after so long.
    case delete(Int, nanoseconds: Int64)
    /// A network file system gets a short schedule of snapshots.
    case scheduleSnapshots(Int)
    /// All that was broken is mended, all that was down is started.
    case healAll

    /// Stands for a machine that is known only when it happens.
    static let leader = -1
}

extension Fault {
    /// Whether a change can be executed after its timeout once this has happened.
    var defeatsExpiry: Bool {
        switch self {
        case .stepClock, .driftClock: true
        case .atLeader(_, let fault, _, _): fault.defeatsExpiry
        default: false
        }
    }

    /// The same, on the machine for which `Fault.leader` stood.
    func placed(on node: Int) -> Fault {
        func rest(_ nodes: [Int]) -> [Int] { nodes == [Self.leader] ? [node] : nodes.filter { $0 != node } }
        return switch self {
        case .cut(let from, let to): .cut(from: rest(from), to: rest(to))
        case .uncut(let from, let to): .uncut(from: rest(from), to: rest(to))
        case .crash(Self.leader, let isSudden): .crash(node, isSudden: isSudden)
        case .closePorts(Self.leader, let isClosed): .closePorts(node, isClosed: isClosed)
        case .restart(Self.leader): .restart(node)
        case .pause(Self.leader, let span): .pause(node, nanoseconds: span)
        case .stallDisk(Self.leader, let span): .stallDisk(node, nanoseconds: span)
        case .slowDisk(Self.leader, let factor): .slowDisk(node, factor: factor)
        case .fillDisk(Self.leader, let isFull): .fillDisk(node, isFull: isFull)
        case .failSync(Self.leader): .failSync(node)
        case .stepClock(Self.leader, let span): .stepClock(node, nanoseconds: span)
        case .driftClock(Self.leader, let ppm): .driftClock(node, ppm: ppm)
        default: self
        }
    }

    /// In nanoseconds, where it ends by itself.
    var span: Int64 {
        switch self {
        case .pause(_, let span), .stallPackets(_, let span), .stallDisk(_, let span), .slowLink(_, _, _, let span): span
        default: 0
        }
    }

    /// The machine whose disk is lost for good by it, or may be.
    var lostDisk: Int? {
        switch self {
        case .replaceDisk(let node), .rot(let node, _): node
        default: nil
        }
    }
}

extension Simulator {
    mutating func apply(_ fault: Fault) {
        guard !world.isFrozen || fault == .healAll else { return }
        if case .atLeader(let filesystem, let fault, let end, let span) = fault {
            // Who led last, where it is lost and no other is elected yet.
            guard let node = world.leader(of: filesystem) else {
                return world.trace.line(world.now, "nobody leads \(world.filesystems[filesystem].name)")
            }
            apply(fault.placed(on: node))
            if let end { world.after(span.inNanoseconds, .fault(end.placed(on: node))) }
            return
        }
        world.statistics.faults += 1
        world.unrestUntil = max(world.unrestUntil, world.now + fault.span)
        world.trace.line(world.now, "fault \(fault)")
        // That machines start in the beginning is nothing that went wrong; nor is the mending in the end where nothing was broken.
        if world.timeline?.hasBegun == true, fault != .healAll || world.statistics.faults > 1 {
            let text = words(fault)
            world.timeline?.mark(fault: text, at: world.now)
        }
        world.trace.fold(0xFA ^ world.statistics.faults)
        // The hash has it counted; people are told what went wrong.
        if fault == .healAll { world.statistics.faults -= 1 }
        switch fault {
        case .cut(let from, let to):
            if !from.isEmpty, !to.isEmpty { world.statistics.coverage.faults.insert(.partition) }
            if from.count + to.count == world.hosts.count { world.noteLost(from.count < to.count ? from : to) }
            world.setCuts(from, to, by: 1)
        case .uncut(let from, let to): world.setCuts(from, to, by: -1)
        case .closePorts(let node, let isClosed): world.hosts[node].hasClosedPorts = isClosed
        case .crash(let node, let isSudden): crash(node, isSudden: isSudden)
        case .restart(let node): restart(node)
        case .pause(let node, let span): world.hosts[node].pausedUntil = max(world.hosts[node].pausedUntil, world.now + span)
        case .stallPackets: preconditionFailure("only scenarios of gossip stall packets")
        case .stallDisk(let node, let span):
            world.hosts[node].disk.stalledUntil = max(world.hosts[node].disk.stalledUntil, world.now + span)
        case .slowDisk(let node, let factor): world.hosts[node].disk.slowness = max(1, factor)
        case .fillDisk(let node, let isFull):
            world.hosts[node].disk.isFull = isFull
            if isFull { world.statistics.coverage.faults.insert(.fullDisk) }
        case .failSync(let node): world.hosts[node].disk.storage?.failSync()
        case .decay(let node, let count): world.decay(count, on: node)
        case .replaceDisk(let node):
            crash(node, isSudden: true)
            world.replaceDisk(node)
            // Founders that all return empty, and reach no survivor, would found the cluster again (docs/concepts/limits.md).
            if world.operations != nil, world.hosts.count(where: \.isReplaced) > 1 { retire(node) } else { restart(node) }
        case .rot(let node, let part): rot(part, on: node)
        case .stepClock(let node, let span):
            world.hosts[node].clock.civilOffset += span
            world.hasSteppedClock = true
            if world.hosts[node].isUp { world.tellCivil(node) }
        case .driftClock(let node, let ppm): world.hosts[node].clock.setDrift(ppm, at: world.now)
        case .weather(let weather): world.weather = weather
        case .shift(let a, let b, let span): world.change(a, b) { $0.shift = span }
        case .lossy(let a, let b, let loss): world.change(a, b) { $0.loss = loss }
        case .slowLink(let a, let b, let rate, let span):
            let end = world.now + span
            world.change(a, b) { $0.throttle = (bytesPerSecond: rate, until: end) }
        case .leave(let node): if world.hosts[node].isUp { handle(.leave, on: node) }
        case .atLeader: preconditionFailure("is placed above")
        case .upgrade(let node, let oldest, let newest, let isPoisoned): upgrade(node, Program(oldest...newest, isPoisoned: isPoisoned))
        case .setRegions(let stored, let onDemand): world.setRegions(RegionScope(stored: stored, onDemand: onDemand))
        case .raiseLevel(let node): raiseLevel(node)
        case .drain(let node): world.operations?.draining.append(node)
        case .delete(let place, let span): world.delete(place, for: span)
        case .scheduleSnapshots(let place): world.scheduleSnapshots(of: place)
        case .healAll: healAll()
        }
    }

    private mutating func healAll() {
        world.isFrozen = true
        for place in world.cuts.indices { world.cuts[place] = 0 }
        world.weather.loss = min(world.weather.loss, 10)
        world.weather.duplication = 0
        world.weather.reordering = 0
        for place in world.paths.indices { world.paths[place].heal() }
        for node in world.hosts.indices where !world.hosts[node].isLeftOut {
            // A stopped process goes on when its time is over: what waits for it is in the heap.
            // Whoever is left with a program that does not do gets one that does.
            if world.hosts[node].program.isPoisoned || !world.hosts.allSatisfy({ $0.program.understands(world.hosts[node].program) }) {
                upgrade(node, .bridge)
            }
            raiseLevel(node)
            world.hosts[node].hasClosedPorts = false
            world.hosts[node].disk.stalledUntil = 0
            world.hosts[node].disk.slowness = 1
            world.hosts[node].disk.isFull = false
            world.hosts[node].space?.enlarge()
            world.hosts[node].disk.storage?.heal()
            if !world.hosts[node].isReplaced { restart(node) }
            if world.hosts[node].isReplaced {
                crash(node, isSudden: false)
                // Cancels a restart that its supervisor has scheduled.
                world.hosts[node].life += 1
            }
        }
        clientPool.wakeRestingClients(&world)
        for inside in world.hosts.indices where world.hosts[inside].isLeftOut && world.hosts[inside].isCutOff {
            for outside in world.hosts.indices where !world.hosts[outside].isLeftOut {
                world.cuts[world.link(inside, outside)] = 1
                world.cuts[world.link(outside, inside)] = 1
            }
        }
    }

    /// For people.
    private func words(_ fault: Fault) -> String {
        func name(_ node: Int) -> String { "n\(node + 1) (\(world.hosts[node].region))" }
        func names(_ nodes: [Int]) -> String { nodes.map { "n\($0 + 1)" }.joined(separator: " ") }
        func seconds(_ nanoseconds: Int64) -> String { "\(nanoseconds / 1_000_000) ms" }
        return switch fault {
        case .cut(let from, let to): "traffic from \(names(from)) to \(names(to)) is dropped"
        case .uncut(let from, let to): "\(names(from)) reach \(names(to)) again"
        case .closePorts(let node, let isClosed): "the ports of \(name(node)) \(isClosed ? "are closed" : "are open again")"
        case .crash(let node, let isSudden): "\(name(node)) \(isSudden ? "loses power" : "is killed")"
        case .restart(let node): "\(name(node)) starts"
        case .pause(let node, let span): "\(name(node)) is paused for \(seconds(span))"
        case .stallPackets(let node, let span): "packets of \(name(node)) are delayed for \(seconds(span))"
        case .stallDisk(let node, let span): "the disk of \(name(node)) stalls for \(seconds(span))"
        case .slowDisk(let node, 1): "the disk of \(name(node)) is as fast as before"
        case .slowDisk(let node, let factor): "the disk of \(name(node)) is \(factor) times slower"
        case .fillDisk(let node, let isFull): "the disk of \(name(node)) \(isFull ? "is full" : "has free space again")"
        case .failSync(let node): "a sync of the disk of \(name(node)) fails"
        case .decay(let node, let chunks): "\(chunks) chunks are corrupted on \(name(node))"
        case .rot(let node, .log): "the log of \(name(node)) is corrupted, and the node restarts"
        case .rot(let node, .snapshots): "a snapshot of \(name(node)) is corrupted, and the node restarts"
        case .replaceDisk(let node): "\(name(node)) comes back with an empty disk"
        case .stepClock(let node, let span): "the clock of \(name(node)) jumps by \(seconds(span))"
        case .driftClock(let node, let ppm): "the clock of \(name(node)) is \(ppm) ppm off"
        case .weather: "network conditions change"
        case .shift(let a, let b, 0): "latency between \(a) and \(b) is back to normal"
        case .shift(let a, let b, let span): "latency between \(a) and \(b) rises by \(seconds(span))"
        case .lossy(let a, let b, 0): "packets between \(a) and \(b) are no longer lost"
        case .lossy(let a, let b, let loss): "\(loss / 100) percent of packets between \(a) and \(b) are lost"
        case .slowLink(let a, let b, let rate, let span): "the link between \(a) and \(b) has \(rate / 125) kbit/s for \(seconds(span))"
        case .leave(let node): "\(name(node)) leaves"
        case .atLeader(let place, _, _, _): "a fault hits the leader of \(world.filesystems[place].name)"
        case .upgrade(let node, let oldest, let newest, let isPoisoned):
            "\(name(node)) restarts with wire versions \(oldest) to \(newest)\(isPoisoned ? ", and crashes on entries" : "")"
        case .setRegions(let stored, let onDemand): "the volume moves to \(stored), on demand in \(onDemand)"
        case .raiseLevel(let node): "\(name(node)) restarts with the newest feature level"
        case .drain(let node): "\(name(node)) is drained and removed"
        case .delete(let place, let span): "\(world.filesystems[place].name) is deleted for \(seconds(span))"
        case .scheduleSnapshots(let place): "snapshots of \(world.filesystems[place].name) are scheduled"
        case .healAll: "all faults are cleared"
        }
    }
}
