import FileAPI

/// What clients may hold of one file, as far as they can know: from the moment at which they ask for a lock until they are told that
/// they have given it back. Whoever is refused a lock asked while somebody may have held what stands in its way: a refusal, too, takes
/// effect at one moment between the call and its answer (Herlihy and Wing 1990).
///
/// Of what is over the last moment is enough, and clients ask for few kinds of locks (`LockJob.ranges`): it does not grow with the run.
struct LockClaims {
    private struct Past {
        let ask: LockJob.Ask
        /// Its client had no answer, or is gone: the lock may stay for as long as its lease.
        let isLeft: Bool
        var until: Int64
    }

    private var open: [(client: Int, ask: LockJob.Ask, since: Int64)] = []
    private var past: [Past] = []

    /// Four leases (`NodeSettings.sessionLease`): so long after all has been calm nothing is left of whoever is gone.
    private static let leftMax: Int64 = 120_000_000_000

    var held: Int { open.count + past.count }

    mutating func asks(_ client: Int, _ ask: LockJob.Ask, at now: Int64) { open.append((client, ask, now)) }

    /// The client holds nothing more here: it was told so, or (`isLeft`) does not know what became of it.
    mutating func end(_ client: Int, isLeft: Bool, at now: Int64) {
        for claim in open where claim.client == client {
            if let place = past.firstIndex(where: { $0.ask == claim.ask && $0.isLeft == isLeft }) {
                past[place].until = now
            } else {
                past.append(Past(ask: claim.ask, isLeft: isLeft, until: now))
            }
        }
        open.removeAll { $0.client == client }
    }

    /// The client was refused what it asked for last. Gives that back where nobody can have held anything in its way; `calmSince`: the
    /// last fault or election, with which leases may have begun anew.
    mutating func refuse(_ client: Int, calmSince: Int64) -> LockJob.Ask? {
        guard let place = open.lastIndex(where: { $0.client == client }) else { return nil }
        let (_, ask, since) = open.remove(at: place)
        let mayBeHeld =
            open.contains { $0.client != client && $0.ask.excludes(ask) }
            || past.contains { lock in
                lock.ask.excludes(ask) && since <= (lock.isLeft ? max(lock.until, calmSince) + Self.leftMax : lock.until)
            }
        return mayBeHeld ? nil : ask
    }
}

extension LockJob.Ask {
    /// Two clients may not have both.
    func excludes(_ other: LockJob.Ask) -> Bool {
        range.start < LockJob.end(of: other.range) && other.range.start < LockJob.end(of: range) && (exclusive || other.exclusive)
    }

    var words: String {
        let end = LockJob.end(of: range)
        return "\(range.start)..<\(end == .max ? "end" : "\(end)") \(exclusive ? "alone" : "shared")"
    }
}
