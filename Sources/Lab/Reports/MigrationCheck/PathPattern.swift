/// A path, or several paths with `*` for the names in which they differ, such as `episodes/*/transcript.json`.
package struct PathPattern: Codable, Sendable, Equatable {
    package var pattern: String
    package var count: Int

    static let patternsMax = 8
    /// Paths that differ only below this depth are not kept apart.
    private static let depthMax = 12

    /// At most `patternsMax` patterns, the largest first. They keep as many leading directories apart as that allows. If even the most
    /// general patterns are too many, the smallest are omitted.
    static func covering(_ paths: [String]) -> [PathPattern] {
        guard paths.count > patternsMax else { return paths.map { PathPattern(pattern: $0, count: 1) } }
        let split = paths.map { $0.unicodeScalars.split(separator: "/").map { String($0) } }
        var buckets: [[String]: [[String]]] = [:]
        for depth in (0...min(depthMax, split.map(\.count).max() ?? 0)).reversed() {
            buckets = Dictionary(grouping: split) { names in names.prefix(depth) + ["\(names.count)", suffix(names.last ?? "")] }
            if buckets.count <= patternsMax { break }
        }
        let all = buckets.values.map { PathPattern(pattern: pattern(of: $0), count: $0.count) }
        return Array(all.sorted { ($1.count, $0.pattern) < ($0.count, $1.pattern) }.prefix(patternsMax))
    }

    /// The paths have the same depth and suffix.
    private static func pattern(of paths: [[String]]) -> String {
        let first = paths[0]
        return first.indices.map { level -> String in
            if paths.allSatisfy({ $0[level] == first[level] }) { return first[level] }
            return level == first.count - 1 ? "*" + suffix(first[level]) : "*"
        }.joined(separator: "/")
    }

    /// Such as `.json`; empty if the name ends in a number or an id instead.
    private static func suffix(_ name: String) -> String {
        guard let dot = name.lastIndex(of: "."), dot != name.startIndex else { return "" }
        let letters = name[dot...].dropFirst()
        return letters.first?.isLetter == true && (letters.count <= 4 || letters.allSatisfy(\.isLetter)) ? String(name[dot...]) : ""
    }
}
