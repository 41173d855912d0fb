import FileAPI
import NodeCore
import Primitives

// Clients that hold ranges of files, and for how long they may count on it.
extension ClientPool {
    /// Clients of a file system share so many files to lock.
    static let lockFiles = 2
    /// The interval at which the manual says that a node renews its locks.
    private static let lockRenewal: Int64 = 5_000_000_000

    mutating func makeLock(_ file: Int, _ index: Int) -> Job {
        func below(_ count: Int) -> Int { clients[index].chance.below(count) }
        func ask() -> LockJob.Ask {
            // Half of them want the whole file for themselves: those meet the most.
            guard below(2) == 0 else { return LockJob.Ask(range: LockJob.wholeFile, exclusive: true) }
            return LockJob.Ask(range: LockJob.ranges[below(LockJob.ranges.count)], exclusive: below(2) == 0)
        }
        let wait = below(2) == 0
        let first = ask()
        var change: LockJob.Change?
        switch below(6) {
        case 0: change = .lock(LockJob.Ask(range: first.range, exclusive: !first.exclusive))
        case 1: change = .lock(ask())
        case 2: change = .unlock(LockJob.ranges[1 + below(LockJob.ranges.count - 1)])
        default: break
        }
        var job = Job(.lockCycle(wait: wait))
        job.file = file
        job.hold = Int64(1 + below(500)) * 1_000_000
        job.lock = LockJob(wait: wait, first: first, change: change)
        return job
    }

    /// A request about a lock leaves the client.
    mutating func lockAsked(_ index: Int, _ operation: FileOperation, _ world: inout World) {
        switch operation {
        case .unlock(_, let range): record(clients[index].job?.lock?.gives(range) ?? [], index, &world)
        case .lock(_, let range, let exclusive, _):
            let ask = LockJob.Ask(range: range, exclusive: exclusive)
            record(clients[index].job?.lock?.asks(ask, at: world.now) ?? [], index, &world)
            claims(index, &world) { [now = world.now] in $0.asks(index, ask, at: now) }
        default: break
        }
    }

    /// The step about a lock was done.
    mutating func lockAnswered(_ index: Int, _ job: inout Job, _ world: inout World) {
        switch (job.step, job.lock?.change) {
        case (1, _):
            guard let first = job.lock?.first else { return }
            record(job.lock?.granted(first, at: world.now) ?? [], index, &world)
        case (2, .lock(let ask)): record(job.lock?.granted(ask, at: world.now) ?? [], index, &world)
        case (3, _): claims(index, &world) { [now = world.now] in $0.end(index, isLeft: false, at: now) }
        default: break
        }
    }

    /// The client was told that somebody else has what it asked for.
    mutating func lockRefused(_ index: Int, _ world: inout World) {
        world.statistics.checks.count(.linearizability)
        let refused = claims(index, &world) { [unrestUntil = world.unrestUntil] in $0.refuse(index, calmSince: unrestUntil) } ?? nil
        guard let job = clients[index].job, let ask = refused else { return }
        world.violate(
            .linearizability,
            "\(world.filesystems[clients[index].plan.filesystem].name) lock\(job.file): client \(index) was refused \(ask.words), and nobody can have held any of it"
        )
    }

    /// Nobody tells the client any more what it holds.
    mutating func lockLeft(_ index: Int, _ world: inout World) {
        claims(index, &world) { [now = world.now] in $0.end(index, isLeft: true, at: now) }
    }

    @discardableResult
    private mutating func claims<Value>(_ index: Int, _ world: inout World, _ body: (inout LockClaims) -> Value) -> Value? {
        guard let job = clients[index].job, job.lock != nil else { return nil }
        return world.histories.claims(clients[index].plan.filesystem, job.file, body)
    }

    /// The client gives its locks back, or is gone: from here on others may have them.
    mutating func lockEnds(_ index: Int, _ world: inout World) {
        guard clients[index].job?.lock?.held.isEmpty == false else { return }
        world.statistics.locks += 1
        world.statistics.checks.count(.linearizability)
        record(clients[index].job?.lock?.gives(LockJob.wholeFile) ?? [], index, &world)
    }

    private mutating func record(_ held: [LockJob.Held], _ index: Int, _ world: inout World) {
        guard let job = clients[index].job else { return }
        // On a machine that stays broken, a lock ends one lease after its last renewal, and nobody can tell the client.
        let host = world.hosts[clients[index].node]
        let end =
            host.isLeftOut ? min(world.now, host.leftOutAt - Self.lockRenewal + host.state.settings.sessionLease.inNanoseconds) : world.now
        for lock in held {
            world.histories.hold(
                clients[index].plan.filesystem, job.file,
                LockHold(client: index, start: lock.start, end: lock.end, exclusive: lock.exclusive, from: lock.from, until: end))
        }
    }
}
