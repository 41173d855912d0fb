/// Limits readahead for a program that reads a file in long runs but out of order, as a loader copies tensors out of a mapping.
/// A full window at the end of every run would fetch most bytes twice.
struct ScatteredReads: Sendable {
    /// Shorter reads are not the kernel's readahead, and are ignored.
    private static let readMin = 64 << 10
    /// The kernel's requests overtake each other by up to this many bytes.
    private static let slack: UInt64 = 2 << 20
    private static let (windowMin, predictionMax): (UInt64, UInt64) = (1 << 20, 4 << 20)
    /// A run of this many bytes gets the full window again.
    private static let sequentialRun = 32 << 20
    /// Some kernels follow a read of just over 1 MiB with up to 2 MiB of their own readahead, in requests far longer than those of a fault.
    private static let (recordRequestMin, recordRunMax) = (512 << 10, UInt64(3 << 20))
    private static let rangesMax = 1_024
    /// A slower fetch has crossed regions, where waiting costs more than unused bytes do.
    private static let nearLatency = Duration.milliseconds(50)

    /// The bytes that the kernel has requested, and so probably caches.
    private var requested = RangeSet<UInt64>()
    private var run: Range<UInt64> = 0..<0
    /// The lengths of the last two runs; nil until the reader jumps.
    private var earlierRuns: (UInt64, UInt64)?
    private var isNear = true
    /// Where the last read began, and how many in a row have each ended where the one before began.
    private var descent: (start: UInt64, steps: Int) = (0, 0)

    mutating func didFetch(in latency: Duration) { isNear = latency < Self.nearLatency }

    /// Notes a read, and returns the range to prefetch. `window` is the range for a sequential reader.
    mutating func follow(_ read: Range<UInt64>, window: Range<UInt64>) -> Range<UInt64> {
        guard read.count >= Self.readMin else { return window }
        // A repeated read shows that the kernel does not keep the pages.
        if requested.contains(read.lowerBound) || requested.ranges.count >= Self.rangesMax { requested = RangeSet() }
        requested.insert(contentsOf: read)
        if read.lowerBound <= run.upperBound + Self.slack, run.upperBound <= read.upperBound + Self.slack {
            run = run.lowerBound..<max(run.upperBound, read.upperBound)
        } else {
            (earlierRuns, run) = ((UInt64(run.count), earlierRuns?.0 ?? 0), read)
        }
        descent = (read.lowerBound, read.upperBound == descent.start ? descent.steps + 1 : 0)
        if descent.steps > 1 { return below(read.lowerBound) }
        guard let earlierRuns else { return window }
        var length = UInt64(window.count)
        if isNear, run.count < Self.sequentialRun {
            let (done, expected) = (UInt64(run.count), min(earlierRuns.0, earlierRuns.1))
            if read.count >= Self.recordRequestMin, max(done, expected) <= Self.recordRunMax { return read.upperBound..<read.upperBound }
            // One page fault already reads `slack` bytes, so such a run predicts nothing.
            let predicted = expected > max(done, Self.slack) ? min(expected - done, Self.predictionMax) : 0
            length = max(min(length, max(Self.windowMin, done / 8)), predicted)
        }
        let start = window.lowerBound
        let cached = firstRequested { $0.upperBound > start }.found?.lowerBound ?? .max
        return start..<min(start + length, max(start, cached))
    }

    /// The window of a reader that moves backwards, as memcpy does for some alignments. It begins on a whole request.
    private func below(_ end: UInt64) -> Range<UInt64> {
        let start = (end - min(end, Self.windowMin)) / Self.windowMin * Self.windowMin
        let cached = firstRequested { $0.lowerBound >= end }.previous?.upperBound ?? 0
        return min(max(start, cached), end)..<end
    }

    /// The first requested range for which `isAfter` holds, and the one before it, by binary search.
    private func firstRequested(where isAfter: (Range<UInt64>) -> Bool) -> (previous: Range<UInt64>?, found: Range<UInt64>?) {
        let ranges = requested.ranges
        var (low, high) = (0, ranges.count)
        while low < high {
            let middle = (low + high) / 2
            if isAfter(ranges[middle]) { high = middle } else { low = middle + 1 }
        }
        return (low > 0 ? ranges[low - 1] : nil, low < ranges.count ? ranges[low] : nil)
    }
}
