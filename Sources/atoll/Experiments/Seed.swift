import ArgumentParser

/// Seeds as verbs take them. Their options are parsed `.unconditional`, so that `-1` is a value out of range and no option.
enum Seed {
    static let range = 0...UInt64(Int64.max)
    static let hint = "give \(range.lowerBound) to \(range.upperBound)"

    @Sendable static func parse(_ text: String) throws -> UInt64 {
        guard let seed = UInt64(text), range.contains(seed) else { throw ValidationError(hint) }
        return seed
    }
}
