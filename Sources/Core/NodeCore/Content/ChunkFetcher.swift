import Placement
import Primitives

/// Connects `ChunkFetches` to the node: the data plane's tokens for its transfers, its timer, and the bound on readahead.
struct ChunkFetcher {
    /// Rounds of readahead in flight. Beyond this, readers fetch for themselves.
    private static let readaheadLimit = 64

    private(set) var fetches = ChunkFetches()
    private(set) var readaheads = 0
    private var transfers = OrderedTable<WaitToken, ChunkTransferID>()
    private var tokens = OrderedTable<ChunkTransferID, WaitToken>()
    /// The group for which each request waits.
    private var waiters = OrderedTable<WaitToken, GroupID>()
    private var timerDeadline: Instant?
    /// The fetches have changed during this event, so the timer may have to move.
    private var hasChanged = false

    mutating func handle(_ event: FetchEvent, now: Instant) -> [FetchEffect] {
        var out: [FetchEffect] = []
        fetches.handle(event, now: now, into: &out)
        hasChanged = true
        for effect in out {
            switch effect {
            case .done(let waiter, _), .failed(let waiter, _): _ = waiters.remove(WaitToken(waiter.rawValue))
            case .fetch, .cancel: break
            }
        }
        return out
    }

    mutating func noteWaiter(_ token: WaitToken, of group: GroupID) { waiters[token] = group }

    mutating func takeWaiters(of group: GroupID) -> [WaitToken] {
        let tokens = waiters.keys(where: { $0 == group })
        for token in tokens { _ = waiters.remove(token) }
        return tokens
    }

    func transfer(_ token: WaitToken) -> ChunkTransferID? { transfers[token] }

    mutating func beginTransfer(_ id: ChunkTransferID, token: WaitToken) {
        transfers[token] = id
        tokens[id] = token
    }

    mutating func cancelTransfer(_ id: ChunkTransferID) -> WaitToken? {
        guard let token = tokens.remove(id) else { return nil }
        _ = transfers.remove(token)
        return token
    }

    mutating func endTransfer(_ token: WaitToken) -> ChunkTransferID? {
        guard let id = transfers.remove(token) else { return nil }
        _ = tokens.remove(id)
        return id
    }

    var mayReadAhead: Bool { readaheads < Self.readaheadLimit }
    mutating func beginReadahead() { readaheads += 1 }
    mutating func endReadahead() { readaheads -= 1 }

    mutating func timerFired() { timerDeadline = nil }

    /// Call at the end of each event.
    mutating func armTimer(into effects: inout [Effect]) {
        guard hasChanged else { return }
        hasChanged = false
        let wakeup = fetches.nextWakeup
        guard wakeup != timerDeadline else { return }
        timerDeadline = wakeup
        if let wakeup {
            effects.append(.startTimer(.fetches, generation: 0, at: wakeup))
        } else {
            effects.append(.cancelTimer(.fetches))
        }
    }
}
