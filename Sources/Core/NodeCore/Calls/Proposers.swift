import Catalog
import Primitives

/// This node as a client of each group's log. A stamp makes a proposal idempotent.
struct Proposers {
    private var byGroup = OrderedTable<GroupID, Proposer>()
    /// The stamps of proposals in flight, by the step that waits for the result.
    private var inFlight: [WaitToken: (group: GroupID, stamp: ClientStamp)] = [:]

    func isFull(_ group: GroupID) -> Bool { byGroup.with(group) { $0.isFull } ?? false }
    func needsClient(_ group: GroupID, at time: WallTime) -> Bool { byGroup.with(group) { $0.isWorn(at: time) } ?? true }

    mutating func beginClient(_ client: ClientID, of group: GroupID, opened: UInt64, at time: WallTime) {
        byGroup[group] = Proposer(client: client, opened: opened, at: time)
    }

    /// The group's log no longer knows this node's client. The next proposal needs a new one.
    mutating func forgetClient(of group: GroupID) { byGroup[group] = nil }

    /// Requires a client for `group`.
    mutating func makeStamp(_ group: GroupID, at time: WallTime) -> ClientStamp {
        byGroup.update(group) { $0.begin(at: time) }!
    }

    func hasRoom(for stamps: UInt32, in group: GroupID) -> Bool { byGroup.with(group) { $0.room >= UInt64(stamps) } ?? true }

    /// Reserves the `count` sequence numbers after the latest stamp. They are acknowledged together with it.
    mutating func reserve(_ count: UInt32, in group: GroupID) { _ = byGroup.update(group) { $0.skip(UInt64(count)) } }

    /// Arranges for `stamp` to end with the step of `token`.
    mutating func track(_ stamp: ClientStamp, of group: GroupID, until token: WaitToken) { inFlight[token] = (group, stamp) }

    mutating func end(_ token: WaitToken, wasApplied: Bool) {
        if let (group, stamp) = inFlight.removeValue(forKey: token) { end(stamp, of: group, wasApplied: wasApplied) }
    }

    mutating func end(_ stamp: ClientStamp, of group: GroupID, wasApplied: Bool) {
        _ = byGroup.update(group) { $0.end(stamp, wasApplied: wasApplied) }
    }
}

/// The proposals of this node to one log: their stamps (see `ClientTable`).
struct Proposer {
    /// After so long without a proposal a new client begins: the table forgets idle ones after an hour.
    static let idleLimit: Duration = .seconds(1_800)
    /// Proposals whose results are not all here (`ClientTableLimits.window`).
    static let window: UInt64 = 1_024
    /// By the time that proposals carry, which may be stepped, and which the table goes by.
    private var lastUse: WallTime
    private var client: ClientID
    private var opened: UInt64
    private var next: UInt64 = 1
    /// A result came out of the log. Until then nothing is acknowledged: an unknown client that has
    /// acknowledged something counts as one that was forgotten, though it may just have begun with
    /// proposals that never reached the log.
    private var isKnown = false
    private var outstanding = OrderedTable<UInt64, Bool>()

    init(client: ClientID, opened: UInt64, at time: WallTime) {
        lastUse = time
        self.client = client
        self.opened = opened
    }

    /// A stamp for one more proposal; `end` it when its result is here.
    mutating func begin(at time: WallTime) -> ClientStamp {
        lastUse = time
        let acknowledged = isKnown ? (outstanding.first?.key ?? next) - 1 : 0
        let stamp = ClientStamp(
            client: client, sequence: next, acknowledged: acknowledged, opened: opened, sparesRecentClients: true)
        outstanding[next] = true
        next += 1
        return stamp
    }

    /// A proposal more would have to wait for the results of earlier ones.
    var isFull: Bool { room == 0 }
    /// The number of stamps that fit in the window.
    var room: UInt64 { Self.window - min(Self.window, next - (outstanding.first?.key ?? next)) }

    mutating func skip(_ count: UInt64) { next += count }

    /// Whether a new client is to begin: the table may have forgotten this one, or would not take one
    /// that begins with so late a number.
    func isWorn(at time: WallTime) -> Bool {
        lastUse.nanoseconds + Self.idleLimit.inNanoseconds < time.nanoseconds || !isKnown && next > Self.window
    }

    mutating func end(_ stamp: ClientStamp, wasApplied: Bool) {
        guard stamp.client == client else { return }
        _ = outstanding.remove(stamp.sequence)
        if wasApplied { isKnown = true }
    }
}
