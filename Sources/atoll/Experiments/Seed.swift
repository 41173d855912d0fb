/// The random seeds that commands and event logs accept.
enum Seed {
    static let range = 0...UInt64(Int64.max)
    static let hint = "give \(range.lowerBound) to \(range.upperBound)"

    /// Returns nil unless `text` is a number in `range`.
    static func value(of text: String) -> UInt64? { UInt64(text).flatMap { range.contains($0) ? $0 : nil } }
}
