import Console
import LocalCluster
import NodeAPI
import Primitives
import SettingsFiles
import Synchronization
import Workloads

/// The positions of regions by name: from a local cluster's map, otherwise from the built-in maps of cloud providers.
final class RegionPlaces: Sendable {
    private let directory: ClusterDirectory?
    /// Parsing the maps would delay the node's start, so it waits for the first use. It is repeated when the cluster's map changes.
    private let cached = Mutex<(map: String?, places: [String: RegionPlace])?>(nil)

    init(_ directory: ClusterDirectory?) { self.directory = directory }

    func all() -> [String: RegionPlace] {
        let map = directory.flatMap { try? LocalFiles.text($0.map) }
        return cached.withLock { cached in
            if let cached, cached.map == map { return cached.places }
            let places = load(map)
            cached = (map, places)
            return places
        }
    }

    private func load(_ map: String?) -> [String: RegionPlace] {
        let builtIn = BuiltinFile.maps.filter { $0.name != "toy" }.compactMap { try? RegionMapFile.parse($0.text, name: $0.name) }
        let own = map.flatMap { try? RegionMapFile.parse($0, name: "map") }
        var places: [String: RegionPlace] = [:]
        for region in (builtIn + [own].compactMap { $0 }).flatMap(\.regions) where region.latitude != 0 || region.longitude != 0 {
            places[region.id.name] = RegionPlace(title: region.title, latitude: region.latitude, longitude: region.longitude)
        }
        return places
    }
}
