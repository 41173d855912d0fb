import FileAPI
import FileServer
import Namespace
import NodeCore
import Primitives

// Cutovers that are rehearsed while clients work. The snapshot must have every change that is acknowledged before writes are allowed
// again, and no change may be refused at any other time.
extension CutoverRehearsal {
    /// Stands for the operator in `Host.requests`.
    static var caller: Int { .min + 2 }
    private static var requestLimit: Int64 { 4_000_000_000 }

    static func begin(of place: Int, _ world: inout World) -> CutoverRehearsal {
        let stoppedMode: WriteMode = world.mutant == .cutoverWhileDraining ? .draining : .readOnly
        var rehearsal = CutoverRehearsal(filesystem: place, stoppedMode: stoppedMode, chance: world.chance.split())
        world.cutover = (place, rehearsal.refusesUntil)
        rehearsal.wake(afterMilliseconds: 500..<4_000, &world)
        return rehearsal
    }

    /// Queries the state once more after the recoveries, because a rebuild can lose the entry that allowed writes.
    mutating func end(isReachable: Bool, _ world: inout World) {
        (isStateCurrent, isDone) = (false, !isReachable)
        wake(afterMilliseconds: 1..<2, &world)
    }

    private mutating func wake(afterMilliseconds range: Range<Int>, _ world: inout World) {
        turn += 1
        world.after(Int64(range.lowerBound + chance.below(range.count)) * 1_000_000, .rehearsal(turn: turn))
    }

    // MARK: Requests

    /// Sends the next request. If the last one has no reply, continues on any node.
    mutating func run(turn: UInt64, _ world: inout World) {
        guard self.turn == turn, !isDone, let id = world.filesystems[filesystem].id else { return }
        defer { world.cutover = (filesystem, refusesUntil) }
        if request != nil || world.hosts[node].life != life { disconnect(&world) }
        var make: (RequestID, Instant) -> Event = { .openSession($0, id, SessionOptions(), deadline: $1) }
        if let session {
            if let captured { checkCapture(captured, of: filesystem, &world) }
            guard let next = nextRequest(isEnding: world.isFrozen) else {
                isDone = true
                return disconnect(&world)
            }
            make = { .operation($0, session, .versions(next), payload: nil, deadline: $1) }
        } else {
            let usable: [Host] = world.hosts.filter { $0.isUp && !$0.isLeftOut && !$0.isReplaced }
            guard !usable.isEmpty else { return wake(afterMilliseconds: 100..<500, &world) }
            node = usable[chance.below(usable.count)].index
            life = world.hosts[node].life
        }
        request = world.sendRequest(to: node, from: Self.caller, limit: Self.requestLimit, make)
        self.turn += 1
        world.after(Self.requestLimit + 500_000_000, .rehearsal(turn: self.turn))
    }

    private mutating func disconnect(_ world: inout World) {
        if let session, world.hosts[node].life == life { world.complete(.closeSession(session), node, after: 1_000) }
        (session, request) = (nil, nil)
    }

    mutating func answered(_ request: RequestID, _ reply: Reply, _ node: Int, _ world: inout World) {
        guard self.node == node, self.request == request else { return }
        self.request = nil
        var pause: Range<Int> = 1..<2
        switch reply {
        case .session(let id): session = id
        case .outcome(let outcome, _):
            let before: WriteState = state
            pause = receive(outcome.value, at: world.now)
            checkWriteState(state, after: before, of: filesystem, &world)
        case .failed, .catalog:
            disconnect(&world)
            pause = 50..<500
        }
        world.cutover = (filesystem, refusesUntil)
        wake(afterMilliseconds: world.isFrozen ? 50..<100 : pause, &world)
    }

    // MARK: Checks

    private func checkWriteState(_ state: WriteState, after before: WriteState, of place: Int, _ world: inout World) {
        world.statistics.checks.count(.durability)
        guard world.filesystems[place].survivingVersion == nil, state != before, state.revision <= before.revision else { return }
        world.violate(.durability, "the write state of \(world.filesystems[place].name) went from \(before) back to \(state)")
    }

    /// Runs just before the request that allows writes. The snapshot counts as a read of all files and names at this moment.
    private func checkCapture(_ version: VersionID, of place: Int, _ world: inout World) {
        guard world.filesystems[place].survivingVersion == nil, let namespace = world.newestReplica(of: place)?.namespace,
            let snapshot = namespace.snapshotTree(version)
        else { return }
        world.statistics.coverage.features.insert(.cutovers)
        world.recordReads(of: world.values(in: snapshot), in: place, began: world.now, ended: world.now)
        world.tellNames(of: place, in: snapshot, -1, world.now, world.now)
        // The histories do not cover the files of mounts and NFS clients.
        world.statistics.checks.count(.durability)
        guard Self.allEntries(of: snapshot) != Self.allEntries(of: namespace.tree) else { return }
        world.violate(.durability, "\(world.filesystems[place].name) has changed since the snapshot \(version) of its cutover")
    }

    private static func allEntries(of tree: NamespaceTree) -> [FileEntry] {
        var listed: [FileEntry] = []
        var unvisited: [InodeID] = [.root]
        while let directory = unvisited.popLast(), let page = try? tree.list(directory, after: 0, limit: 100_000) {
            listed += page.entries
            for entry in page.entries where entry.attributes.type == .directory { unvisited.append(entry.attributes.inode) }
        }
        return listed
    }
}
