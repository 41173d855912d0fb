/// Names that another host has taken from files, and by which the kernel may still reach them. The mount learns of such a loss before
/// the kernel does, and an open can be on its way meanwhile.
struct LostNames {
    /// For each file. It exceeds the names that an open verifies (`NamedOpens`), so a file that has dropped one always gets the retry.
    private static let limit = 32

    /// By node, oldest first. `since` is the time of the first query after the last loss.
    private var lost: [UInt64: (places: [Place], since: ContinuousClock.Instant?)] = [:]

    mutating func add(_ place: Place, of number: UInt64) {
        let earlier = (lost[number]?.places ?? []).filter { $0 != place }
        lost[number] = (earlier.suffix(Self.limit - 1) + [place], nil)
    }

    mutating func forget(_ number: UInt64) { if !lost.isEmpty { lost[number] = nil } }

    /// They count for at least `lifetime` after their loss.
    mutating func places(of number: UInt64, lifetime: Duration, now: ContinuousClock.Instant) -> [Place] {
        guard let (places, since) = lost[number] else { return [] }
        lost[number] = now - (since ?? now) > lifetime ? nil : (places, since ?? now)
        return lost[number]?.places ?? []
    }
}
