// The levels at which the catalog's commands changed their effect. A log keeps its entries indefinitely, and each must be applied by the
// rules of the level that the cluster had then. Only the catalog's own state may check these levels.
extension FeatureLevel {
    /// Placement that spreads replicas and chunks over zones.
    static let zones = FeatureLevel(9)
    /// A volume's content on all nodes of a region.
    static let spreadContent = FeatureLevel(10)
    /// Volumes that name a region without a replica: one on demand, or one whose nodes were removed.
    static let emptyRegions = FeatureLevel(14)
    /// Plans that give a draining node a vote, in a group that has lost its majority.
    static let rebuildsOnDrainingNodes = FeatureLevel(14)
    /// The catalog records that a drain has finished, so that later moves do not reopen it.
    static let recordedDrains = FeatureLevel(19)
}
