package import FileTrace
package import Primitives

extension Trace {
    /// Where a client is on a map.
    package func region(of client: Int, home: RegionID, others: [RegionID], map: RegionMap) -> RegionID? {
        func distance(_ region: RegionID) -> (Duration, RegionID) { (map.roundTrip(home, region) ?? .zero, region) }
        let byDistance = others.sorted { distance($0) < distance($1) }
        return switch clients[client].region {
        case "home": home
        case "near": byDistance.first ?? home
        case "far": byDistance.last ?? home
        case let name: ([home] + others).first { $0.name == name }
        }
    }
}
