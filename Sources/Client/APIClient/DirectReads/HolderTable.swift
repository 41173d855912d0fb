internal import FileAPI
internal import NIOCore

/// What a client knows of the holders: which can be reached, which are slow, and how much each has been asked for.
struct HolderTable {
    /// A preferred holder gets every request that it can serve.
    enum Distance: Int {
        case machine, zone, region
    }

    private enum Status: Equatable {
        case untried, up
        case down(probeAt: NIODeadline)
    }

    private struct Entry {
        let distance: Distance
        var status = Status.untried
        /// Until the next probe. It doubles with each failure.
        var pause = HolderTable.pauses.lowerBound
        var slowUntil = NIODeadline.distantPast
        var bytesInFlight = 0
    }

    private static let pauses = TimeAmount.milliseconds(500)...TimeAmount.seconds(60)
    private static let slowPeriod = TimeAmount.seconds(5)
    private static let hedgeDelays = TimeAmount.milliseconds(100)...TimeAmount.seconds(5)
    /// After this many refused reads in a row, as in a region that lags, the session reads for `refusalPause`.
    private static let (refusalLimit, refusalPause) = (4, TimeAmount.seconds(5))
    /// A further request costs about as much as waiting for this many bytes.
    private static let requestCost = 256 << 10
    private static let entryLimit = 1_024

    private let distance: @Sendable (ChunkHolder) -> Distance
    private var entries: [ChunkHolder: Entry] = [:]
    /// A holder has failed while none was up. The client may reach none, so reads no longer wait for untried ones.
    private var isIsolated = false
    private var unusableUntil = NIODeadline.distantPast
    private var refusals = 0
    /// Of requests that were not hedged. It rises quickly, so that a filling queue is not taken for a slow holder.
    private var latency = TimeAmount.milliseconds(50)

    init(distance: @escaping @Sendable (ChunkHolder) -> Distance) { self.distance = distance }

    var hedgeDelay: TimeAmount { min(max(latency * 4, Self.hedgeDelays.lowerBound), Self.hedgeDelays.upperBound) }

    var hasHolderUp: Bool { entries.values.contains { $0.status == .up } }

    func isUsable(at now: NIODeadline) -> Bool { unusableUntil <= now }

    mutating func suspend(until end: NIODeadline) { unusableUntil = max(unusableUntil, end) }

    // MARK: Choosing

    /// The best of the candidates for `bytes`, which then count as in flight; nil if none can be reached. `chosen` already get a request
    /// of the same read. A hedge never goes to a slow holder, which bounds the extra load when all are slow. Holders that are due for a
    /// probe are added to `probes`.
    mutating func choose(
        among candidates: [UInt32], of holders: [ChunkHolder], bytes: Int, chosen: some Collection<UInt32>, isHedge: Bool,
        probes: inout [ChunkHolder], now: NIODeadline
    ) -> UInt32? {
        var best: (cost: (Int, Int, Int), index: UInt32)?
        for index in candidates {
            let holder = holders[Int(index)]
            let entry = entry(holder)
            guard entry.status == .up || entry.status == .untried && !isIsolated else {
                if case .down(let due) = entry.status, now < due { continue }
                // The probe's result replaces this.
                entries[holder]?.status = .down(probeAt: now + Self.pauses.upperBound)
                probes.append(holder)
                continue
            }
            let isSlow = now < entry.slowUntil
            let cost = (isSlow ? 1 : 0, entry.distance.rawValue, entry.bytesInFlight + (chosen.contains(index) ? 0 : Self.requestCost))
            if !(isSlow && isHedge), best.map({ cost < $0.cost }) ?? true { best = (cost, index) }
        }
        if let best { entries[holders[Int(best.index)]]?.bytesInFlight += bytes }
        return best?.index
    }

    private mutating func entry(_ holder: ChunkHolder) -> Entry {
        if let known = entries[holder] { return known }
        if entries.count >= Self.entryLimit { entries = entries.filter { $0.value.bytesInFlight > 0 } }
        let new = Entry(distance: distance(holder))
        entries[holder] = new
        return new
    }

    // MARK: Results

    /// Bytes that `choose` has counted are no longer in flight. `took` is nil unless it is a sample of the usual latency.
    mutating func release(_ bytes: Int, of holder: ChunkHolder, took: TimeAmount? = nil) {
        entries[holder]?.bytesInFlight -= bytes
        guard let took else { return }
        latency += .nanoseconds((took - latency).nanoseconds / (took > latency ? 2 : 16))
    }

    mutating func didHedge(_ holder: ChunkHolder, now: NIODeadline) { entries[holder]?.slowUntil = now + Self.slowPeriod }

    mutating func didConnect(to holder: ChunkHolder) {
        entries[holder]?.status = .up
        if isIsolated { (isIsolated, unusableUntil) = (false, .distantPast) }
    }

    /// Only an answer resets the pause, so that a holder which accepts connections and then hangs is tried less and less often.
    mutating func didAnswer(_ holder: ChunkHolder) { entries[holder]?.pause = Self.pauses.lowerBound }

    mutating func didFail(_ holder: ChunkHolder, now: NIODeadline) {
        var entry = entry(holder)
        // Its other connections fail at the same time.
        if case .down(let due) = entry.status, now < due, due <= now + entry.pause { return }
        let due = now + entry.pause
        (entry.status, entry.pause) = (.down(probeAt: due), min(entry.pause * 2, Self.pauses.upperBound))
        entries[holder] = entry
        guard !hasHolderUp else { return }
        isIsolated = true
        suspend(until: due)
    }

    mutating func didRead(wasRefused: Bool, now: NIODeadline) {
        refusals = wasRefused ? refusals + 1 : 0
        if refusals >= Self.refusalLimit { suspend(until: now + Self.refusalPause) }
    }
}
