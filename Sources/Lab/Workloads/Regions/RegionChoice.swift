package import FileTrace
package import Primitives

/// The default regions and the default primary region of a map.
package enum RegionChoice {
    package static let standard = ["us-east-1", "eu-west-1", "ap-northeast-1"]

    /// The regions to use when none are named, the primary first.
    package static func regions(of map: RegionMap) -> [String] {
        let sorted = map.regions.map(\.id.name)
        let listed = map.fileOrder?.filter(map.contains).map(\.name) ?? sorted
        guard standard.allSatisfy(sorted.contains) else { return Array(listed.prefix(3)) }
        // A cloud's regions in alphabetical order, as in a copy of the built-in map, express no preference.
        if listed == sorted, listed.count > standard.count { return standard }
        return [listed[0]] + standard.filter { $0 != listed[0] }.prefix(2)
    }

    /// The same, with the trace's regions that the map has if `home` is one of them.
    package static func regions(of map: RegionMap, for trace: Trace?, home: RegionID?) -> [String] {
        let usual = regions(of: map)
        guard let trace, let home, map.contains(home) else { return usual }
        return Array((usual + trace.regions.filter { map.contains(RegionID($0)) && !usual.contains($0) }).prefix(32))
    }

    /// The home of a trace, unless one of `moves` (`REGION=REGION`) puts it elsewhere.
    package static func home(of trace: Trace?, moves: [String]) -> RegionID? {
        guard let home = trace?.home else { return nil }
        let pairs = moves.map { $0.filter { $0 != " " }.split(separator: "=").map(String.init) }
        return pairs.contains { $0.first == home && $0.last != home } ? nil : RegionID(home)
    }

    /// The trace's home if it is among `regions`, or else the first of them.
    package static func primary(among regions: [String], home: RegionID?) -> String {
        regions.first { $0 == home?.name } ?? regions[0]
    }
}
