import Foundation

/// `make test` runs the tests with small counts. `make test-long` sets `ATOLL_TEST_LONG=1` for the large counts and the full matrices.
public enum Tier {
    public static let isLong = ProcessInfo.processInfo.environment["ATOLL_TEST_LONG"] == "1"

    public static func value<Value>(quick: Value, long: Value) -> Value { isLong ? long : quick }

    /// All of the seeds or cases in the long tier, and the first `quick` of them otherwise.
    public static func cases<Element>(_ all: some Sequence<Element>, quick: Int) -> [Element] { Array(all.prefix(isLong ? .max : quick)) }

    /// A count that the environment variable overrides in either tier.
    public static func count(_ variable: String, quick: Int, long: Int) -> Int {
        guard let text = ProcessInfo.processInfo.environment[variable] else { return value(quick: quick, long: long) }
        guard let count = Int(text), count > 0 else { fatalError("\(variable) is '\(text)'; expected a positive number") }
        return count
    }
}
