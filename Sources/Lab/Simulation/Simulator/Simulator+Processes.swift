import Catalog
import Consensus
import NFSProtocol
import NodeCore
import Primitives

// Starts, stops and replaces the processes of nodes.
extension Simulator {
    private mutating func start(_ node: Int) {
        world.hosts[node].isUp = true
        world.hosts[node].life += 1
        world.hosts[node].startedAt = world.hosts[node].clock.local(world.now)
        var effects: [Effect] = []
        world.hosts[node].state.start(now: world.localTime(node), into: &effects)
        interpret(&effects, of: node)
        world.trace.line(world.now, "n\(node + 1) starts")
        world.trace.fold(UInt64(node) ^ 0x5A)
        nfsServers.startNFS(node, &world)
    }

    /// The process ends, or (`isSudden`) the machine does. What was not synced is lost.
    mutating func crash(_ node: Int, isSudden: Bool) {
        guard world.hosts[node].isUp else { return }
        world.trace.line(world.now, "n\(node + 1) crashes")
        world.hosts[node].isUp = false
        world.noteLost([node])
        world.hosts[node].life += 1
        world.hosts[node].pausedUntil = 0
        world.failJoins(at: node)
        world.hosts[node].disk.crash(&world.chance, losesPower: isSudden, mutant: world.mutant)
        world.hosts[node].forget()
        world.dropConnections(of: node, isSudden: isSudden)
        clientPool.clientsLost(node, &world)
        cellPool.cellsLost(node, &world)
        nfsClients.nfsClientsLost(node, &world)
    }

    mutating func restart(_ node: Int) {
        guard !world.hosts[node].isUp, !world.hosts[node].isRetired else { return }
        world.statistics.checks.count(.format)
        guard var restored = world.restored(node) else { return }
        restored.fenced = world.hosts[node].disk.fenced
        for (group, raft, _) in restored.groups {
            if let problem = raft.problem { return world.violate(.format, "n\(node + 1) cannot start: \(group): \(problem)") }
        }
        world.statistics.restarts += 1
        let host = world.hosts[node]
        host.ledger.noteRestart(from: restored)
        let later = World.postponeLargeReplicas(of: &restored)
        host.state = world.makeState(node, host.region, host.clock, host.program, host.level, store: host.store, restored: restored)
        start(node)
        for loaded in later { world.complete(.loaded(loaded), node, after: Int64(world.chance.below(2_000)) * 1_000_000) }
    }

    mutating func ends(_ node: Int, _ life: UInt32) {
        guard world.hosts[node].isUp, world.hosts[node].life == life else { return }
        crash(node, isSudden: false)
        world.startAgain(node)
    }

    mutating func rot(_ part: RottenPart, on node: Int) {
        let wasUp = world.hosts[node].isUp
        crash(node, isSudden: true)
        if let place = world.storage(node)?.rot(part) {
            world.hosts[node].rotten = (part, place)
            world.trace.line(world.now, "n\(node + 1): a bit decays in \(place.path) at \(place.offset)")
        }
        if wasUp { restart(node) }
    }

    /// The process ends in order and the other program starts on the same disk.
    mutating func upgrade(_ node: Int, _ program: Program) {
        crash(node, isSudden: false)
        world.hosts[node].program = program
        restart(node)
    }

    /// Installs a program with the newest feature level. A machine that is down stays down.
    mutating func raiseLevel(_ node: Int) {
        guard world.hosts[node].level != .newest else { return }
        world.hosts[node].level = .newest
        if world.hosts[node].isUp { upgrade(node, world.hosts[node].program) }
    }

    /// A program that crashes on an entry does, and its supervisor starts it again.
    mutating func dies(of event: Event, _ node: Int) -> Bool {
        guard world.hosts[node].program.isPoisoned, case .message(_, .raft(let batch), _) = event else { return false }
        let hasEntry = batch.items.contains { if case .append(let append) = $0.message { !append.entries.isEmpty } else { false } }
        guard hasEntry else { return false }
        crash(node, isSudden: false)
        world.after(300_000_000, .fault(.restart(node)))
        return true
    }

    /// The minority stays broken when the rest is healed. The rest alone must converge and be usable.
    mutating func leaveOut(_ minority: Scenario.Minority) {
        for node in minority.machines {
            world.trace.line(world.now, "n\(node + 1) stays broken: \(minority.state.rawValue)")
            world.timeline?.mark(
                fault: "n\(node + 1) (\(world.hosts[node].region)) stays broken from here on: \(minority.state.rawValue)", at: world.now)
            world.hosts[node].isLeftOut = true
            world.hosts[node].leftOutAt = world.now
            switch minority.state {
            case .crashed:
                crash(node, isSudden: true)
                // Nor does its supervisor start it again.
                world.hosts[node].life += 1
            case .paused:
                world.hosts[node].pausedUntil = .max / 2
                world.failJoins(at: node)
            case .cutOff: world.hosts[node].isCutOff = true
            }
        }
        world.trace.fold(0xC0 ^ UInt64(minority.machines.count))
    }

    mutating func startNFSServers() {
        nfsServers.makeNFS = { NFSState(squash: .none, identity: $0, scope: "simulated", started: $1) }
        for node in world.hosts.indices where world.hosts[node].isUp { nfsServers.startNFS(node, &world) }
    }
}
