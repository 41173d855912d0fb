package import FileAPI
package import Primitives

/// Space accounting of volumes, from this node's replicas. The results are nil where the node has no replica of the volume.
package protocol VolumeUsageService: Sendable {
    func usage(of volume: FilesystemID) async -> VolumeUsage?
    /// What a prune at `time` would remove.
    func estimate(_ rule: PruneRule, of volume: FilesystemID, at time: WallTime) async -> PruneEstimate?
}

/// For nodes of tests, which have no replicas.
extension VolumeUsageService {
    package func usage(of volume: FilesystemID) async -> VolumeUsage? { nil }
    package func estimate(_ rule: PruneRule, of volume: FilesystemID, at time: WallTime) async -> PruneEstimate? { nil }
}
