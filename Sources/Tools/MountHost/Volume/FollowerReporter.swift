import APIClient
import APISchema
import AtollClient
import FileAPI
import Foundation
import Primitives
import Synchronization

/// Reports to the mount's node which version a follower shows. A failure is ignored: the next report follows within seconds.
final class FollowerReporter: Sendable {
    private static let interval = Duration.seconds(5)

    private let id = UUID().uuidString
    private let volume: FilesystemID
    private let name: String
    private let tag: String?
    private let endpoint: SessionEndpoint
    private let nodes: RegionNodes
    private let state: Mutex<(version: VersionID, revision: UInt64?, sequence: UInt64)>

    init(volume: FilesystemID, name: String, tag: VersionTag?, version: VersionID, endpoint: SessionEndpoint, nodes: RegionNodes) {
        (self.volume, self.name, self.tag) = (volume, String(decoding: name.utf8.prefix(500), as: UTF8.self), tag?.name)
        (self.endpoint, self.nodes) = (endpoint, nodes)
        state = Mutex((version, tag?.revision, 0))
    }

    /// Runs until it is cancelled. It is independent of the moves, so a follower that is stuck stays listed.
    func run() async {
        var round = 0
        while !Task.isCancelled {
            // The mount's node may be cut off from the cluster, and keep serving it. The others take turns to get a copy.
            let others = nodes.candidates.map(\.address).filter { $0 != endpoint.link.node.address }.sorted()
            if !others.isEmpty { Task { [other = others[round % others.count]] in await send(hasEnded: false, to: other) } }
            round += 1
            let isSent = await send(hasEnded: false)
            try? await Task.sleep(for: isSent ? Self.interval : .seconds(1))
        }
    }

    /// Call once programs see `version`. `cursor` is that of the watch which reported it.
    func moved(to version: VersionID, cursor: UInt64?) async {
        state.withLock { ($0.version, $0.revision) = (version, tag == nil ? nil : cursor) }
        await send(hasEnded: false)
    }

    func end() async { await send(hasEnded: true) }

    @discardableResult
    private func send(hasEnded: Bool, to address: String? = nil) async -> Bool {
        let (version, revision, sequence) = state.withLock { state in
            state.sequence += 1
            return state
        }
        var report = FollowerReport(
            id: id, name: name, region: RegionID(nodes.region), tag: tag, version: version,
            sequence: hasEnded ? UInt64(Int64.max) : sequence)
        (report.revision, report.hasEnded) = (revision, hasEnded)
        return (try? await nodes.node(address ?? endpoint.link.node.address).probe.report(report, of: volume)) != nil
    }
}
