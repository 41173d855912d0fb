package import Primitives

/// The regions that may have a volume. The default is that all of them store it.
package struct RegionScope: Hashable, Sendable {
    package static let everywhere = RegionScope()
    package static let regionLimit = 256

    /// The regions with metadata and durable content, by name. Empty stands for all that are not `onDemand`, including future ones.
    package let stored: [RegionID]
    /// The regions with metadata and a cache of content, by name.
    package let onDemand: [RegionID]
    /// From a change of the regions until the content is verified in its new places.
    package internal(set) var isChanging = false
    /// During a change: the regions that have lost a role. They keep each chunk until its new holders have confirmed it.
    package internal(set) var former: [RegionID] = []

    package init(stored: [RegionID] = [], onDemand: [RegionID] = []) {
        self.stored = Set(stored).sorted()
        self.onDemand = Set(onDemand).sorted()
    }

    /// Without the state of a change.
    package var target: RegionScope { isChanging ? RegionScope(stored: stored, onDemand: onDemand) : self }

    package func stores(_ region: RegionID) -> Bool { stored.isEmpty ? !onDemand.contains(region) : stored.contains(region) }
    /// Whether clients in the region may use the volume.
    package func admits(_ region: RegionID) -> Bool { stored.isEmpty || stored.contains(region) || onDemand.contains(region) }
    /// Whether anything of the volume may be in the region now.
    package func mayHold(_ region: RegionID) -> Bool { admits(region) || former.contains(region) }

    /// Whether every region that this admits is admitted by `other` too.
    package func isWithin(_ other: RegionScope) -> Bool {
        other.stored.isEmpty || !stored.isEmpty && (stored + onDemand).allSatisfy(other.admits)
    }

    /// The admitted regions of a restricted volume, for messages.
    package var names: String { (stored + onDemand).map(\.name).joined(separator: ", ") }

    /// Why a volume with this plan cannot have these regions. Each needs a replica, unless it `mayBeEmpty`.
    package func fault(of plan: ReplicaPlan, mayBeEmpty: (RegionID) -> Bool) -> String? {
        if let both = stored.first(where: onDemand.contains) { return "\(both) cannot be both replicated and on demand" }
        if !stores(plan.home) { return "its home \(plan.home) must be one of the regions that store it" }
        if let empty = (stored + onDemand).first(where: { !plan.regions.contains($0) && !mayBeEmpty($0) }) {
            return "no node of \(empty) is up and accepts data"
        }
        return plan.voterRegions.allSatisfy(stores) && plan.regions.allSatisfy(admits) ? nil : "its plan has replicas outside its regions"
    }
}

extension RegionScope: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(stored)
        writer.write(onDemand)
        writer.write(isChanging)
        writer.write(former)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        stored = try reader.array(limit: Self.regionLimit)
        onDemand = try reader.array(limit: Self.regionLimit)
        isChanging = try reader.bool()
        former = try reader.array(limit: CatalogLimits.nodes)
    }
}

extension FilesystemRecord {
    /// The regions with replicas and durable content.
    package var storingRegions: [RegionID] { plan.regions.filter(policy.scope.stores) }

    /// Whether a change of regions cannot complete: a planned voter is down before the replicas have moved, or the plan has fallen back to
    /// the former regions because the new voters were removed.
    package func isRegionChangeStuck(isUp: (NodeID) -> Bool) -> Bool {
        guard policy.scope.isChanging else { return false }
        return plan.voters.contains { !policy.scope.stores($0.region) || !isSettled && !isUp($0.node) }
    }

    /// Whether clients in the region may open sessions. The former regions still have all content while a change is stuck. Their commits
    /// need copies in the new regions, as at any time during a change.
    package func serves(_ region: RegionID, isUp: (NodeID) -> Bool) -> Bool {
        policy.scope.admits(region) || policy.scope.former.contains(region) && isRegionChangeStuck(isUp: isUp)
    }
}
