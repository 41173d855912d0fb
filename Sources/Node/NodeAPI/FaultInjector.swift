package import FileAPI

/// A fault between the regions of a local cluster.
package struct RegionFault: Sendable, Hashable {
    package enum Kind: String, Sendable, CaseIterable {
        case isolate, partition, slow, kill

        package var regionCount: Int { self == .partition || self == .slow ? 2 : 1 }
    }

    package var kind: Kind
    package var regions: [String]
    /// The round-trip time that `slow` adds.
    package var roundTripMilliseconds: Double

    package init(kind: Kind, regions: [String], roundTripMilliseconds: Double = 0) {
        self.kind = kind
        self.regions = regions
        self.roundTripMilliseconds = roundTripMilliseconds
    }
}

/// The round-trip time that a local cluster's map gives the link between two regions.
package struct MapLink: Sendable, Hashable {
    package var regions: [String]
    /// Zero if the cluster has no map.
    package var roundTripMilliseconds: Double

    package init(regions: [String], roundTripMilliseconds: Double) {
        self.regions = regions
        self.roundTripMilliseconds = roundTripMilliseconds
    }
}

/// A change to a local cluster's map.
package enum MapEdit: Sendable, Hashable {
    /// Sets these links and keeps the others.
    case links([MapLink])
    /// Replaces the map with the content of a map file.
    case table(String)
}

/// Injects faults into the local cluster that a node belongs to, and changes its map.
package protocol FaultInjector: Sendable {
    /// The link faults in effect, and a `kill` for each region whose nodes are all stopped.
    func active() -> [RegionFault]
    func inject(_ fault: RegionFault) async throws(FileFailure)
    /// Clears link faults, resumes paused nodes and restarts stopped ones.
    func heal() async throws(FileFailure)
    /// The map's name, and a link for each pair of the cluster's regions.
    func map() throws(FileFailure) -> (name: String, links: [MapLink])
    /// Returns a description of each link that changed.
    func changeMap(_ edit: MapEdit) async throws(FileFailure) -> [String]
}
