import Primitives

/// Lets a line through three times a minute, and counts its further repeats.
struct RepeatCounter<Line: Sendable>: Sendable {
    struct Repeats: Sendable {
        fileprivate let since: Instant
        fileprivate var seen = 0
        fileprivate var order: UInt64 = 0
        /// The last of the repeats.
        fileprivate(set) var line: Line

        /// How many were held back.
        var count: Int { max(0, seen - RepeatCounter.burst) }
    }

    private static var burst: Int { 3 }
    private static var window: Duration { .seconds(60) }

    private let limit: Int
    private var lines: [String: Repeats] = [:]
    private var serial: UInt64 = 0

    /// Beyond `limit` distinct lines, new ones pass uncounted.
    init(limit: Int = 4_096) { self.limit = limit }

    /// Returns whether the line is to be written. Lines with the same key are repeats of each other.
    mutating func admit(_ line: Line, key: String, now: Instant) -> Bool {
        guard lines[key] != nil || lines.count < limit else { return true }
        var repeats = lines[key] ?? Repeats(since: now, line: line)
        serial += 1
        (repeats.seen, repeats.order, repeats.line) = (repeats.seen + 1, serial, line)
        lines[key] = repeats
        return repeats.count == 0
    }

    /// Forgets the lines whose minute is over. Returns those that were held back, in the order of their last repeat.
    mutating func takeExpired(now: Instant) -> [Repeats] {
        let expired = lines.filter { $0.value.since + Self.window <= now }
        for key in expired.keys { lines[key] = nil }
        return expired.values.filter { $0.count > 0 }.sorted { $0.order < $1.order }
    }
}
