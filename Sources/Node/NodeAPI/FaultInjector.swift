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

/// Injects faults into the local cluster that a node belongs to.
package protocol FaultInjector: Sendable {
    /// The link faults in effect, and a `kill` for each region whose nodes are all stopped.
    func active() -> [RegionFault]
    func inject(_ fault: RegionFault) async throws(FileFailure)
    /// Clears link faults, resumes paused nodes and restarts stopped ones.
    func heal() async throws(FileFailure)
}
