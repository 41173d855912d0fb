import FileAPI
import Primitives

/// Where the time of one request went, for those who want to be told: see `TimePart`. Other requests have none.
struct TimeAccount {
    private(set) var parts: [TimePart] = []
    /// The parts reach until here.
    private var told: Instant

    init(from start: Instant) { told = start }

    /// A wait is over.
    mutating func pass(to now: Instant, _ wait: EndedWait) {
        let span = UInt64(clamping: (now - told).inNanoseconds / 1_000)
        guard span > 0 else { return }
        told = told + .microseconds(Int64(clamping: span))
        let sum = wait.known.reduce(UInt64(0)) { $0 + UInt64($1.microseconds) }
        guard sum > span else {
            for part in wait.known { add(part) }
            add(TimePart(wait.rest, in: wait.region, count: wait.count, microseconds: UInt32(clamping: span - sum)))
            return
        }
        // Something else was waited for at the same time and is told already: each part has its share of what is left.
        let ratio = Double(span) / Double(sum)
        var passed: UInt64 = 0
        var given: UInt64 = 0
        for var part in wait.known {
            passed += UInt64(part.microseconds)
            let reached = min(span, UInt64((Double(passed) * ratio).rounded()))
            part.microseconds = UInt32(clamping: reached - given)
            part.count = UInt32((Double(part.count) * ratio).rounded())
            given = reached
            add(part)
        }
    }

    private mutating func add(_ part: TimePart) {
        guard part.microseconds > 0 else { return }
        guard let place = parts.firstIndex(where: { $0.cause == part.cause && $0.region == part.region }) else {
            if parts.count < TimePart.limit { parts.append(part) }
            return
        }
        parts[place].count = UInt32(clamping: UInt64(parts[place].count) + UInt64(part.count))
        parts[place].microseconds = UInt32(clamping: UInt64(parts[place].microseconds) + UInt64(part.microseconds))
    }
}

/// What is known of a wait when it ends.
struct EndedWait {
    /// What whoever was waited for tells of the last of it.
    var known: [TimePart] = []
    /// What it was for until then.
    let rest: TimePart.Cause
    let region: RegionID
    var count: UInt32 = 0
}
