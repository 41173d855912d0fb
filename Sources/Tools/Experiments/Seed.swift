/// The random seeds that commands and event logs accept.
package enum Seed {
    package static let range = 0...UInt64(Int64.max)
    package static let hint = "give \(range.lowerBound) to \(range.upperBound)"

    /// Returns nil unless `text` is a number in `range`.
    package static func value(of text: String) -> UInt64? { UInt64(text).flatMap { range.contains($0) ? $0 : nil } }
}
