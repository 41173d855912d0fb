/// Parses sizes such as `4096`, `4KiB`, `4 KB`, `4k` and `1.5MiB`. Units follow GNU coreutils, but ignore case: `K` and `KiB` are
/// 1,024 bytes, and `KB` is 1,000.
package enum ByteSize {
    package static let examples = "4096, 64KiB, 4 KB or 1.5MiB"

    /// Rounds to the nearest byte. Nil for invalid text, a fraction without a unit, or a size that does not fit in 64 bits.
    package static func parse(_ text: String) -> UInt64? {
        let text = text.dropFirst(text.first == "+" ? 1 : 0)
        let number = text.prefix { $0.isNumber || $0 == "." }
        let parts = number.split(separator: ".", omittingEmptySubsequences: false)
        guard parts.count <= 2, !parts.contains(where: \.isEmpty), let digits = UInt64(parts.joined()),
            let unit = multiplier(text.dropFirst(number.count).drop(while: \.isWhitespace).lowercased())
        else { return nil }
        let decimals = parts.count == 2 ? parts[1].count : 0
        guard decimals == 0 || unit > 1, decimals <= 18 else { return nil }
        let divisor = power(10, decimals)
        return UInt64(exactly: (UInt128(digits) * unit + divisor / 2) / divisor)
    }

    private static func multiplier(_ unit: String) -> UInt128? {
        if unit.isEmpty || unit == "b" { return 1 }
        guard let index = ["k", "m", "g", "t"].firstIndex(of: String(unit.prefix(1))) else { return nil }
        switch unit.dropFirst() {
        case "", "i", "ib": return power(1_024, index + 1)
        case "b": return power(1_000, index + 1)
        default: return nil
        }
    }

    private static func power(_ base: UInt128, _ exponent: Int) -> UInt128 { (0..<exponent).reduce(1) { product, _ in product * base } }
}
