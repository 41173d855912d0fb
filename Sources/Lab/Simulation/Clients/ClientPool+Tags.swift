import FileAPI
import Namespace
import NodeCore
import Primitives

/// Where a client has moved its tag.
struct TagHistory {
    /// In order.
    var acknowledged: [UInt64] = []
    /// These moves may take effect at any time.
    var unanswered: [UInt64] = []

    static func name(_ client: Int) -> String { "client\(client)" }

    /// A rebuild may have lost the last moves.
    func allows(_ version: UInt64?, wasRebuilt: Bool) -> Bool {
        guard let version else { return acknowledged.isEmpty || wasRebuilt }
        return version == acknowledged.last || unanswered.contains(version) || wasRebuilt && acknowledged.contains(version)
    }
}

// Clients that tag versions and prune the history. A tag is where its client last moved it, and its version is never dropped.
extension ClientPool {
    mutating func makeRetentionJob(_ index: Int) -> Job? {
        let plan = clients[index].plan
        guard plan.tagPercent + plan.prunePercent > 0, let version = clients[index].volume.version else { return nil }
        let draw = clients[index].chance.below(100)
        if draw < plan.prunePercent { return Job(.prune(keep: UInt32(1 + clients[index].chance.below(6)))) }
        guard draw < plan.prunePercent + plan.tagPercent else { return nil }
        guard clients[index].chance.below(2) == 0 else { return Job(.tags) }
        return Job(.tag(client: index, version: version - min(version, UInt64(clients[index].chance.below(3)))))
    }

    mutating func tagMoved(_ index: Int, to version: UInt64, _ world: inout World) {
        clients[index].tag.acknowledged.append(version)
        world.statistics.coverage.features.insert(.tags)
    }

    mutating func checkTag(of index: Int, among tags: [VersionTag], _ world: inout World) {
        world.statistics.checks.count(.volume)
        let found = tags.first { $0.name == TagHistory.name(index) }?.version.rawValue
        let (tag, volume) = (clients[index].tag, world.filesystems[clients[index].plan.filesystem])
        guard !tag.allows(found, wasRebuilt: volume.survivingVersion != nil) else { return }
        func words(_ version: UInt64?) -> String { version.map { "v\($0)" } ?? "no version" }
        world.violate(
            .volume, "\(volume.name): client \(index) moved its tag to \(words(tag.acknowledged.last)), and it is on \(words(found))")
    }

    mutating func checkTags(_ files: FilesMachine, _ place: Int, _ world: inout World) {
        for client in clients where client.plan.filesystem == place && client.plan.tagPercent > 0 {
            checkTag(of: client.index, among: files.namespace.tags.all, &world)
        }
    }

}
