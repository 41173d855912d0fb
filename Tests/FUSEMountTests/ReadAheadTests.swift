import FileAPI
import Primitives
import Testing

/// How much is on its way ahead of a program, over a link whose times are numbers.
@Suite struct ReadAheadTests {
    private static let piece = 1 << 20

    /// Reads a file of 512 MiB in order: requests of 1 MiB pass a link one after the other, and take `roundTrip` besides.
    /// Returns the widest window, and the share of the time in which the link had something to carry.
    private func read(megabytesPerSecond rate: Double, roundTrip: Double) -> (window: UInt64, share: Double) {
        func at(_ seconds: Double) -> Instant { .zero + .seconds(seconds) }
        var ahead = ReadAhead()
        var (now, linkFree, widest) = (0.0, 0.0, UInt64(0))
        var arrivals: [Double] = []
        var marks: [Delivery.Mark] = []
        var noted = 0
        let (count, time) = (512, Double(Self.piece) / (rate * 1e6))
        for index in 0..<count {
            let range = ahead.follow(UInt64(index * Self.piece)..<UInt64((index + 1) * Self.piece))
            widest = max(widest, range.upperBound - range.lowerBound)
            while arrivals.count < min(count, max(index + 1, Int(range.upperBound) / Self.piece)) {
                linkFree = max(linkFree, now + roundTrip / 2) + time
                arrivals.append(linkFree + roundTrip / 2)
                marks.append(ahead.delivery.mark(at(now)))
            }
            now = max(now, arrivals[index])
            while noted < arrivals.count, arrivals[noted] <= now {
                ahead.delivery.came(Self.piece, since: marks[noted], at(arrivals[noted]))
                noted += 1
            }
        }
        return (widest, Double(count) * time / now)
    }

    @Test(arguments: [(12.5, 0.02), (12.5, 0.08), (50, 0.02), (50, 0.08), (100, 0.08), (50, 0.2)])
    func aLinkIsFilled(rate: Double, roundTrip: Double) {
        let (window, share) = read(megabytesPerSecond: rate, roundTrip: roundTrip)
        #expect(share > 0.9, "\(window) bytes ahead, \(share) of the link")
        #expect(window > UInt64(rate * 1e6 * roundTrip) && window <= ReadAhead.most)
    }

    /// What a node of the same region has, or the disk, needs no more than the standard.
    @Test func whatIsNearNeedsLittle() {
        #expect(read(megabytesPerSecond: 2_000, roundTrip: 0.000_1).window == ReadAhead.standard)
    }
}
