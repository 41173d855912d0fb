/// Whether a program reads an open file in order, and how far on to look meanwhile.
/// A mount and its model in the simulator share it.
package struct ReadAhead: Sendable {
    /// Bytes that are on their way behind a read: at first, where nothing is known of the way, and at most.
    package static let (first, standard, most): (UInt64, UInt64, UInt64) = (1 << 20, 8 << 20, 24 << 20)
    /// Requests as long as the kernel's own readahead makes them may overtake each other by so much.
    private static let (long, slack): (UInt64, UInt64) = (64 << 10, 2 << 20)

    /// Where the furthest read of those in order ended.
    private var next: UInt64 = 0
    private var window: UInt64 = 0
    package var delivery = Delivery()

    package init() {}

    /// Answers of 1 MiB come on up to eight connections at the same time, and so all at once (`standard`); while the program asks for what is
    /// behind them, as much as the way holds has to be coming, and as much again for what goes late.
    private var limit: UInt64 { min(Self.most, Self.standard + 2 * delivery.product) }

    /// A read; what should be on its way behind it. The first of a file says nothing yet.
    package mutating func follow(_ range: Range<UInt64>) -> Range<UInt64> {
        let slack = UInt64(range.count) >= Self.long ? Self.slack : 0
        if range.lowerBound <= next + slack, next <= range.upperBound + slack {
            window = next == 0 ? 0 : min(limit, max(Self.first, window * 2))
            next = max(next, range.upperBound)
        } else {
            (next, window) = (range.upperBound, 0)
        }
        return next..<next + window
    }
}
