import Primitives
import Testing
import Workloads

@testable import Simulation

/// The parts of the world, each against something simpler.
@Suite struct ModelTests {
    @Test func theHeapGivesEventsInOrderOfTimeThenOfPushing() {
        var heap = EventHeap<Int>()
        var chance = SeededGenerator(seed: 1)
        var expected: [(at: Int64, number: Int)] = []
        var seen: [(at: Int64, action: Int)] = []
        for number in 0..<5_000 {
            let at = Int64(chance.below(300))
            heap.push(number, at: at)
            expected.append((at, number))
            // Slots are used again.
            if chance.below(3) == 0,
                let least = expected.enumerated().min(by: { ($0.element.at, $0.element.number) < ($1.element.at, $1.element.number) })
            {
                expected.remove(at: least.offset)
                let popped = heap.pop()
                #expect(popped?.at == least.element.at && popped?.action == least.element.number)
            }
        }
        while let next = heap.pop() { seen.append(next) }
        expected.sort { ($0.at, $0.number) < ($1.at, $1.number) }
        #expect(seen.map(\.action) == expected.map(\.number))
        #expect(heap.count == 0 && heap.nextAt == nil)
    }

    @Test(arguments: [0, 50, -50, 45_000, -45_000] as [Int64])
    func aClockShowsAReadingFirstAtItsTime(drift: Int64) {
        var clock = Clock(origin: 123_456_789, driftPPM: drift, at: 1_000)
        var chance = SeededGenerator(seed: UInt64(bitPattern: drift))
        for round in 0..<200 {
            let reading = clock.local(Int64(round) * 1_000_000_000) + Int64(chance.below(1_000_000_000_000))
            let time = clock.time(of: reading)
            #expect(clock.local(time) >= reading && clock.local(time - 2) <= reading)
            if round == 100 { clock.setDrift(-drift, at: 100_000_000_000) }
        }
    }

    /// The machines of a region lie in three zones in turn.
    @Test func machinesOfOneZoneAreNear() {
        let (a, b) = (RegionID("a"), RegionID("b"))
        func link(_ from: RegionID, _ to: RegionID) -> RegionMap.Link {
            RegionMap.Link(
                from: from, to: to, roundTrip: .milliseconds(20), jitter: .zero, bytesPerSecond: 1 << 30, flowWindow: 1 << 20,
                dollarsPerGigabyte: 0)
        }
        let map = RegionMap(
            name: "m", title: "", source: "", date: "", sameZone: .microseconds(100), betweenZones: .microseconds(500),
            regions: [a, b].map { RegionMap.Region(id: $0, title: "", latitude: 0, longitude: 0) }, links: [link(a, b), link(b, a)])
        let world = World(WorldOptions(map: map, machines: [.init(region: b, count: 2), .init(region: a, count: 5)]), seed: 1)
        func microseconds(_ from: Int, _ to: Int) -> Int64 { world.paths[world.pathIndex(from, to)].roundTrip / 1_000 }
        #expect(microseconds(2, 5) == 100 && microseconds(6, 3) == 100)
        #expect(microseconds(0, 1) == 500 && microseconds(2, 4) == 500)
        #expect(microseconds(1, 2) == 20_000)
    }

    @Test func contentIsWhatItsBytesAre() {
        var chance = SeededGenerator(seed: 5)
        for _ in 0..<300 {
            var content = Content(tag: 7, length: UInt64(chance.below(60)))
            var bytes = content.bytes
            for tag in 1...4 as ClosedRange<UInt64> {
                let piece = Content(tag: tag, length: UInt64(1 + chance.below(40)))
                let offset = chance.below(90)
                content = content.overlaid(piece, at: UInt64(offset))
                if bytes.count < offset { bytes += [UInt8](repeating: 0, count: offset - bytes.count) }
                let end = min(bytes.count, offset + Int(piece.length))
                bytes.replaceSubrange(offset..<end, with: piece.bytes)
            }
            #expect(content.bytes == bytes)
            #expect(content.isSame(as: Content(bytes)))
            let start = UInt64(chance.below(bytes.count))
            let count = UInt64(chance.below(bytes.count - Int(start) + 1))
            #expect(content.slice(start, count).bytes == Array(bytes[Int(start)..<Int(start + count)]))
        }
    }

    @Test func aSlowLinkSendsItsQueueAtFullSpeedAfterwards() {
        var link = path(roundTrip: 10, window: 1 << 20, bytesPerSecond: 1_000_000)
        link.throttle = (bytesPerSecond: 1_000, until: 2_000_000_000)
        let departures = [link.take(1_000, from: 0, now: 0), link.take(2_000, from: 0, now: 0)]
        #expect(departures == [1_000_000_000, 2_001_000_000])
    }

    private func path(roundTrip: Int, window: UInt64, bytesPerSecond: UInt64, loss: Double = 0) -> Path {
        Path(
            RegionMap.Link(
                from: RegionID("a"), to: RegionID("b"), roundTrip: .milliseconds(roundTrip), jitter: .zero, bytesPerSecond: bytesPerSecond,
                flowWindow: window, dollarsPerGigabyte: 0, loss: loss))
    }

    /// One flow carries a window a round trip; before that it starts slowly.
    @Test func aFlowCarriesItsWindowEachRoundTrip() {
        var path = path(roundTrip: 100, window: 1 << 20, bytesPerSecond: 10_000_000_000)
        var flow = Flow()
        var chance = SeededGenerator(seed: 1)
        let weather = NetworkWeather()
        // A short message takes half a round trip.
        #expect(flow.send(100, &path, now: 0, weather, &chance) / 1_000_000 == 50)
        let first = flow.send(64 << 20, &path, now: 1_000_000, weather, &chance)
        // 64 windows, and about six round trips to come to speed.
        #expect((6_400_000_000...7_400_000_000).contains(first), "\(first)")
        // What comes behind waits for it.
        let next = flow.send(100, &path, now: 2_000_000, weather, &chance)
        #expect(next > first)
    }

    /// RFC 9438 §5.1: on average a flow that loses one packet in 1/p has (C × 3.7 ÷ 1.2)^¼ × RTT^¾ ÷ p^¾ segments under way, and no
    /// fewer than Reno, √(3 ÷ 2p).
    @Test(arguments: [0.0001, 0.001, 0.01])
    func lossesSlowLongTransfersDown(loss: Double) {
        var path = path(roundTrip: 100, window: 1 << 30, bytesPerSecond: 10_000_000_000, loss: loss)
        var flow = Flow()
        var chance = SeededGenerator(seed: 7)
        let bytes: Int64 = 1 << 30
        let arrival = flow.send(bytes, &path, now: 0, NetworkWeather(), &chance)
        let segments = Double(bytes) / 1_460 / (Double(arrival) / 1e8)
        let cubic = (0.4 * 3.7 / 1.2).squareRoot().squareRoot() * 0.1778 / (loss.squareRoot() * loss.squareRoot().squareRoot())
        let expected = max(cubic, (1.5 / loss).squareRoot())
        #expect((0.6...1.7).contains(segments / expected), "\(segments) segments a round trip; RFC 9438 expects \(expected)")
    }

    @Test func lostPacketsOfShortMessagesWaitForTheTimer() {
        var path = path(roundTrip: 100, window: 1 << 20, bytesPerSecond: 10_000_000_000, loss: 0.5)
        var flow = Flow()
        var chance = SeededGenerator(seed: 1)
        var late = 0
        var last: Int64 = 0
        for second in 0..<100 {
            let now = Int64(second) * 20_000_000_000
            let arrival = flow.send(100, &path, now: now, NetworkWeather(), &chance)
            #expect(arrival > last)
            last = arrival
            if arrival - now >= 250_000_000 { late += 1 }
        }
        #expect((30...70).contains(late), "\(late) of 100")
    }

    /// All flows of a connection that is made anew begin with a small window and an empty queue.
    @Test func aNewConnectionKeepsNothingOfTheOldOne() {
        func send(_ connection: inout Connection) -> Int64 {
            var path = path(roundTrip: 100, window: 1 << 24, bytesPerSecond: 10_000_000_000)
            var chance = SeededGenerator(seed: 1)
            return connection.sendBulk(64 << 20, &path, isLocal: false, now: 0, NetworkWeather(), &chance)
        }
        var fresh = Connection()
        let first = send(&fresh)
        var again = fresh
        #expect(send(&again) != first, "an old one has its queue")
        fresh.open()
        #expect(send(&fresh) == first)
    }

    /// Where windows are the bound, frames take as long as one until there are more of them than flows.
    @Test(arguments: [(true, 4), (false, 7)]) func pushesHaveHalfOfTheFlows(isPush: Bool, flows: Int) {
        func send(frames: Int) -> Int64 {
            var path = path(roundTrip: 100, window: 1 << 16, bytesPerSecond: 10_000_000_000)
            var chance = SeededGenerator(seed: 1)
            var connection = Connection()
            return connection.sendBulk(Int64(frames) << 22, &path, isLocal: false, isPush: isPush, now: 0, NetworkWeather(), &chance)
        }
        let between = send(frames: 1) * 3 / 2
        #expect(send(frames: flows) < between)
        #expect(send(frames: flows + 1) > between)
    }

    @Test func flowsShareTheirLink() {
        var path = path(roundTrip: 10, window: 1 << 30, bytesPerSecond: 1_000_000)
        var chance = SeededGenerator(seed: 1)
        var flows = [Flow(), Flow(), Flow(), Flow()]
        var last: Int64 = 0
        for index in flows.indices { last = max(last, flows[index].send(1_000_000, &path, now: 0, NetworkWeather(), &chance)) }
        // Four megabytes at one megabyte a second.
        #expect((3_900_000_000...4_300_000_000).contains(last), "\(last)")
    }
}
