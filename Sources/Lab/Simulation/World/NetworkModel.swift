import Primitives
import Workloads

/// What every network has beside distance; all of it may change while the world runs.
package struct NetworkWeather: Hashable, Sendable {
    /// Packets lost, in 1/10,000.
    package var loss = 0
    /// Datagrams that arrive twice, and that others overtake, in 1/10,000.
    package var duplication = 0
    package var reordering = 0
    /// The jitter of the map, in percent.
    package var jitter = 100
    /// Whether a connection that was idle begins anew with a small window. A local cluster's shaped links
    /// have their windows open.
    package var slowStart = true
    /// Whether `LossyTCP` also times the loss of faults and of the weather, as it always does a map's. Scenarios keep a milder model,
    /// because a message is timed when it is sent and their checkers expect progress soon after a fault ends.
    package var isLossRealistic = false
    package init() {}
}

/// One direction between two regions, between the zones of one, or within its zones.
struct Path {
    /// The machines of a region lie in so many zones, in turn.
    static let zones = 3

    /// Of a map: from each region to each, by their places, and behind those within the zones of each.
    static func all(of map: RegionMap) -> [Path] {
        let links = map.regions.flatMap { a in map.regions.map { b in map.link(from: a.id, to: b.id) } }
        return (links + map.regions.map { map.zoneLink(in: $0.id) }).map { link in
            guard let link else { preconditionFailure("a map has every link") }
            return Path(link)
        }
    }

    /// One way, in nanoseconds; what a level shift has added to it.
    var delay: Int64
    var shift: Int64 = 0
    /// Standard deviation of one way.
    var deviation: Int64
    var bytesPerSecond: Int64
    var window: Int64
    /// Packets that this way loses, as the map says and as a fault adds to it, in 1/10,000.
    let ownLoss: Int
    var loss = 0
    /// Until when the link is taken, were all that was put on it sent one after the other.
    var takenUntil: Int64 = 0
    /// A lower capacity, and when it ends. Bytes that are still queued then leave at the full rate.
    var throttle: (bytesPerSecond: Int64, until: Int64)?

    var roundTrip: Int64 { max(1, 2 * (delay + shift)) }
    /// Until a connection is made, or refused for what the other says of itself: TCP and TLS 1.3 take two round trips.
    var hello: Int64 { roundTrip * 2 + 1_000_000 }

    /// Of 10,000 packets, those that are lost now.
    func loss(_ weather: NetworkWeather) -> Int { min(9_999, weather.loss + ownLoss + loss) }

    init(_ link: RegionMap.Link) {
        ownLoss = Int((link.loss * 10_000).rounded())
        delay = link.roundTrip.inNanoseconds / 2
        // Mean deviation of a round trip to standard deviation of one way (see `RegionMapFile.deviation`).
        deviation = link.jitter.inNanoseconds * 886 / 1_000
        bytesPerSecond = Int64(clamping: max(1, link.bytesPerSecond))
        window = Int64(clamping: max(65_536, link.flowWindow))
    }

    /// Time on the wire, without what the bytes themselves take.
    func travel(_ weather: NetworkWeather, _ chance: inout SeededGenerator) -> Int64 {
        // Three uniform draws come close to a bell curve, and need no function of the C library.
        let draw = Int64(chance.next() >> 48) + Int64(chance.next() >> 48) + Int64(chance.next() >> 48) - 98_304
        let noise = deviation * Int64(weather.jitter) / 100 * draw / 32_768
        return max((delay + shift) * 9 / 10, delay + shift + noise)
    }

    /// Takes the link for some bytes; when the last of them has left.
    mutating func take(_ bytes: Int64, from start: Int64, now: Int64) -> Int64 {
        var left = bytes
        takenUntil = max(takenUntil, now)
        if let throttle, takenUntil < throttle.until {
            let rate = min(throttle.bytesPerSecond, bytesPerSecond)
            let fitting = Int64(clamping: Int128(throttle.until - takenUntil) * Int128(rate) / 1_000_000_000)
            takenUntil = fitting < left ? throttle.until : takenUntil + left * 1_000_000_000 / rate
            left -= min(left, fitting)
        }
        takenUntil += left * 1_000_000_000 / bytesPerSecond
        return max(start, takenUntil)
    }

    mutating func heal() { (shift, loss, throttle) = (0, 0, nil) }
}

/// One TCP connection in one direction. What its window has room for leaves as soon as the link lets it; more waits for
/// acknowledgements.
struct Flow {
    private var window = CongestionWindow()
    private var lossy = LossyTCP()
    private var lastUse: Int64 = 0
    /// Nothing overtakes within a connection.
    private var lastArrival: Int64 = 0
    private(set) var lastDeparture: Int64 = 0
    /// What is on its way, and when it will have been acknowledged; those before `acknowledged` have been.
    private var underWay: [(at: Int64, bytes: Int64)] = []
    private var acknowledged = 0
    private var bytesUnderWay: Int64 = 0

    /// When a message that is sent now arrives, all of it.
    mutating func send(_ bytes: Int64, _ path: inout Path, now: Int64, _ weather: NetworkWeather, _ chance: inout SeededGenerator) -> Int64
    {
        if path.ownLoss > 0 || weather.isLossRealistic && path.loss(weather) > 0 {
            return sendOverLossyLink(bytes, &path, now: now, weather, &chance)
        }
        let roundTrip = path.roundTrip
        // After a second without traffic slow start begins anew (RFC 5681 §4.1).
        if !weather.slowStart {
            window.open(to: path.window)
        } else if now - lastUse > max(1_000_000_000, 4 * roundTrip) {
            window = CongestionWindow()
        }
        lastUse = now
        let loss = path.loss(weather)
        var time = max(now, lastDeparture)
        var repaired = time
        var left = bytes
        while left > 0 {
            takeAcknowledgements(until: time, path)
            let room = min(window.bytes - bytesUnderWay, max(CongestionWindow.segment, window.bytes / 16))
            guard room > 0 else {
                time = max(time, underWay[acknowledged].at)
                continue
            }
            let piece = min(left, room)
            // What waits for its window takes nothing of the link meanwhile: other flows use it.
            time = path.take(piece, from: time, now: now)
            left -= piece
            if loss > 0, isHit(piece, loss, &chance) {
                window.shrink(at: time, roundTrip: roundTrip)
                repaired = max(
                    repaired, time + repair(isLast: left == 0 && piece <= 3 * CongestionWindow.segment, roundTrip, loss, &chance))
            }
            underWay.append((time + roundTrip, piece))
            bytesUnderWay += piece
        }
        lastDeparture = time
        lastArrival = max(lastArrival + 1, max(time, repaired) + path.travel(weather, &chance))
        return lastArrival
    }

    private mutating func sendOverLossyLink(
        _ bytes: Int64, _ path: inout Path, now: Int64, _ weather: NetworkWeather, _ chance: inout SeededGenerator
    ) -> Int64 {
        let roundTrip = Duration.nanoseconds(path.roundTrip)
        let loss = Double(path.loss(weather)) / 10_000
        lastDeparture = max(now, lastDeparture)
        var repaired = lastDeparture
        var left = bytes
        while left > 0 {
            let piece = min(left, Int64(LossyTCP.pieceSize))
            left -= piece
            let ready = Instant(nanoseconds: path.take(piece, from: lastDeparture, now: now))
            let sent = lossy.send(
                Int(piece), ready: ready, isLast: left == 0, roundTrip: roundTrip, loss: loss, windowLimit: Int(path.window),
                random: &chance)
            (lastDeparture, repaired) = (sent.departure.nanoseconds, sent.repaired.nanoseconds)
        }
        lastArrival = max(lastArrival + 1, repaired + path.travel(weather, &chance))
        return lastArrival
    }

    private mutating func takeAcknowledgements(until time: Int64, _ path: Path) {
        while acknowledged < underWay.count, underWay[acknowledged].at <= time {
            let (at, bytes) = underWay[acknowledged]
            acknowledged += 1
            bytesUnderWay -= bytes
            window.grow(acknowledged: bytes, at: at, roundTrip: path.roundTrip, limit: path.window)
        }
        guard acknowledged > 32, acknowledged * 2 > underWay.count else { return }
        underWay.removeFirst(acknowledged)
        acknowledged = 0
    }

    /// Whether one of the packets of these bytes is lost.
    private func isHit(_ bytes: Int64, _ loss: Int, _ chance: inout SeededGenerator) -> Bool {
        chance.below(10_000) < Int(min(9_999, (bytes / CongestionWindow.segment + 1) * Int64(loss)))
    }

    /// How much later a lost packet leaves for the last time. Those behind it tell that it is missing; the last ones wait for the
    /// timer (RFC 6298 §2), and so does one that is lost again, each time for twice as long (§5.5).
    private func repair(isLast: Bool, _ roundTrip: Int64, _ loss: Int, _ chance: inout SeededGenerator) -> Int64 {
        var timeout = max(200_000_000, roundTrip * 3 / 2)
        var delay = isLast ? timeout : roundTrip
        for _ in 0..<5 where chance.below(10_000) < loss {
            delay += timeout
            timeout *= 2
        }
        return delay
    }
}

/// A node's connection to another: its lanes share their fate. Messages wait while the path is cut,
/// as TCP would send them again; after some seconds the connection breaks and they are lost.
struct Connection {
    enum State { case closed, dialling, open }
    var state = State.closed
    /// The host wants it: dialled again when it is lost.
    var isWanted = false
    /// Counts openings; what was sent on an earlier one never arrives.
    var epoch: UInt32 = 0
    var control = Flow()
    var bulk = Flow()
    /// The bulk lane's other flows, made when they are needed.
    private var moreBulk: [Flow] = []
    /// The live data plane's frame of chunks.
    private static let frameBytes: Int64 = 4 << 20
    /// Flows of the bulk lane between regions; within one it has one (`NetworkSettings` of the live node).
    private static let bulkFlows = 8
    /// When the last message on the bulk lane arrives.
    var lastBulkArrival: Int64 = 0
    var stalledSince: Int64?
    /// What waits for the path, with its size.
    var stalled: [(bytes: Int64, isBulk: Bool, action: World.Action)] = []
    static let stalledMax = 4_096

    /// It is made, or made anew: nothing of an earlier one's windows and queues is left.
    mutating func open() {
        state = .open
        epoch += 1
        (control, bulk, moreBulk) = (Flow(), Flow(), [])
    }

    /// When a message on the bulk lane arrives, all of it: each frame goes to the flow that has the least to do, so that a
    /// message may overtake another. As on a live node pushes have the second half of the flows, and all else any but the last. That
    /// pushes keep to one beside readers there, and repairs to the first half, is not modelled.
    mutating func sendBulk(
        _ bytes: Int64, _ path: inout Path, isLocal: Bool, isPush: Bool = false, now: Int64, _ weather: NetworkWeather,
        _ chance: inout SeededGenerator
    ) -> Int64 {
        guard !isLocal else { return bulk.send(bytes, &path, now: now, weather, &chance) }
        while moreBulk.count < Self.bulkFlows - 1 { moreBulk.append(Flow()) }
        let places = isPush ? moreBulk.indices.suffix(Self.bulkFlows / 2) : moreBulk.indices.dropLast()
        var left = bytes
        var arrival = now
        while left > 0 {
            let frame = min(left, Self.frameBytes)
            left -= frame
            // Of idle flows a push takes the first, whose window has grown.
            let idle = isPush ? places.first { moreBulk[$0].lastDeparture <= now } : nil
            if let place = idle ?? places.min(by: { moreBulk[$0].lastDeparture < moreBulk[$1].lastDeparture }),
                isPush || moreBulk[place].lastDeparture < bulk.lastDeparture && bulk.lastDeparture > now
            {
                arrival = max(arrival, moreBulk[place].send(frame, &path, now: now, weather, &chance))
            } else {
                arrival = max(arrival, bulk.send(frame, &path, now: now, weather, &chance))
            }
        }
        return arrival
    }

    mutating func close() {
        (state, stalled, stalledSince) = (.closed, [], nil)
        epoch += 1
    }
}
