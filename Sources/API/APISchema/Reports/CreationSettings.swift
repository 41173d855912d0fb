/// Settings that a file system gets when it is created. Nil means the default in a request, and an older version in a report or backup.
package struct CreationSettings: Hashable, Sendable {
    package var replicasPerRegion: UInt32?
    package var voterRegions: UInt32?
    package var copiesPerRegion: UInt32?
    package var backgroundCommitSeconds: UInt32?
    /// The regions that store a volume; empty for all that are not `onDemand`.
    package var replicateTo: [String] = []
    package var onDemand: [String] = []

    package var hasRegions: Bool { !replicateTo.isEmpty || !onDemand.isEmpty }

    package init(
        replicasPerRegion: UInt32? = nil, voterRegions: UInt32? = nil, copiesPerRegion: UInt32? = nil,
        backgroundCommitSeconds: UInt32? = nil
    ) {
        (self.replicasPerRegion, self.voterRegions) = (replicasPerRegion, voterRegions)
        (self.copiesPerRegion, self.backgroundCommitSeconds) = (copiesPerRegion, backgroundCommitSeconds)
    }

    package init(json: JSON) {
        func field(_ name: String) -> UInt32? { json[name]?.uint64.flatMap { UInt32(exactly: $0) } }
        self.init(
            replicasPerRegion: field("replicas_per_region"), voterRegions: field("voter_regions"),
            copiesPerRegion: field("copies_per_region"), backgroundCommitSeconds: field("background_commit_s"))
        replicateTo = json["replicate_to"]?.list?.compactMap(\.text) ?? []
        onDemand = json["on_demand"]?.list?.compactMap(\.text) ?? []
    }

    package func writeFields(to writer: inout JSONWriter) {
        if hasRegions {
            writer.field("replicate_to", strings: replicateTo)
            writer.field("on_demand", strings: onDemand)
        }
        if let replicasPerRegion { writer.field("replicas_per_region", replicasPerRegion) }
        if let voterRegions { writer.field("voter_regions", voterRegions) }
        if let copiesPerRegion { writer.field("copies_per_region", copiesPerRegion) }
        if let backgroundCommitSeconds { writer.field("background_commit_s", backgroundCommitSeconds) }
    }
}
