internal import APIClient
internal import APISchema
internal import Catalog
internal import FileAPI
internal import HTTPTypes
internal import HummingbirdCore
internal import NodeAPI
internal import Primitives

/// The mounts that follow a volume. Each reports to its own node, and a listing asks every node of the volume's regions.
struct FollowerRoutes: Sendable {
    private static let pollInterval = Duration.milliseconds(250)

    private let routes: APIRoutes
    private let table = FollowerTable()

    init(_ routes: APIRoutes) { self.routes = routes }

    var all: [APIRoute] {
        [
            APIRoute(
                method: .get, path: "/v1/filesystems/{id}/followers", name: "listFollowers",
                about: "The mounts that follow a volume, each with its region and the version that it shows.",
                query: [
                    .init(name: "tag", type: "string", about: "only the followers of this tag"),
                    .init(name: "version", type: "integer", about: "wait until all of them show this version"),
                    .init(name: "wait_ms", type: "integer", about: "how long to wait (default 20,000; at most 25,000)"),
                    .init(name: "local", type: "boolean", about: "only the reports that this node has received"),
                ], givesSchema: "Followers"
            ) { .json(try await list($0)) },
            APIRoute(
                method: .post, path: "/v1/filesystems/{id}/followers", name: "reportFollower",
                about: "Reports the version that a follower shows. Mounts call it every five seconds.", takes: .json, gives: .none,
                takesSchema: "Follower", status: 204
            ) { request in
                try await receive(request)
                return Response(status: .noContent)
            },
        ]
    }

    private func volume(_ request: APIRequest) async throws(FileFailure) -> FilesystemRecord {
        let record = try await routes.record(request, write: false)
        guard record.kind == .volume else {
            throw FileFailure(
                .wrongKind, operation: "look up followers", object: record.id.description, cause: "a network file system has no versions",
                hint: "name a volume")
        }
        return record
    }

    private func receive(_ request: APIRequest) async throws {
        let (volume, sent) = (try await volume(request).id, try FollowerReport(json: try await request.json()))
        if let tag = sent.tag, !VersionTag.isValid(name: tag) { throw FileFailure.invalidTag(tag) }
        for (field, text) in [("name", sent.name), ("region", sent.region.name)] where text.utf8.count > 512 {
            throw JSON.invalid(field, "must be at most 512 bytes")
        }
        // The list shows only a hash of the id, so its readers cannot impersonate a follower.
        let id = String(SHA256.hash(Array("\(volume) \(sent.id)".utf8)).hex.prefix(32))
        var report = FollowerReport(
            id: id, name: sent.name, region: sent.region, tag: sent.tag, version: sent.version, sequence: sent.sequence)
        (report.revision, report.hasEnded) = (sent.revision, sent.hasEnded)
        table.record(report, of: volume)
    }

    private func list(_ request: APIRequest) async throws -> FollowerList {
        let (volume, tag, version) = (try await volume(request), try request.argument("tag"), try request.number("version"))
        if let tag, !VersionTag.isValid(name: tag) { throw FileFailure.invalidTag(tag) }
        let milliseconds = try request.number("wait_ms") ?? 20_000
        guard milliseconds <= 25_000 else { throw JSON.invalid("wait_ms", "must be at most 25,000") }
        if try request.flag("local") { return local(volume, in: await routes.service.status().region) }
        let end = ContinuousClock.now + min(.milliseconds(milliseconds), request.within * 2 / 3)
        let peers = Peers(connections: routes.forwarder.client, for: request)
        // A follower that has seen neither a move nor its rollback is on the right version, and will still leave it.
        var revision: UInt64 = 0
        if let tag, version != nil { revision = try await self.revision(of: tag, volume, peers) }
        while true {
            var list = await collect(volume, peers)
            if let tag { list.followers.removeAll { $0.tag != tag } }
            for index in list.followers.indices { list.followers[index].isMoving = list.followers[index].revision ?? .max < revision }
            guard let version, !list.isComplete(on: VersionID(version)), .now < end else { return list }
            try await Task.sleep(for: Self.pollInterval)
        }
    }

    /// This node may have no replica.
    private func revision(of tag: String, _ volume: FilesystemRecord, _ peers: Peers) async throws(FileFailure) -> UInt64 {
        for member in await routes.service.status().liveMembers(among: volume.plan.replicas.map(\.node)).prefix(3) {
            guard let tags = await peers.call(member, within: .seconds(6), { try await $0.tags(of: volume.id) }) else { continue }
            guard let found = tags.first(where: { $0.name == tag }) else { throw .unknownTag(tag) }
            return found.revision
        }
        throw FileFailure(
            .unavailable, operation: "look up", object: "tag '\(tag)'", cause: "no replica answers", hint: "see `atoll status`")
    }

    private func local(_ volume: FilesystemRecord, in region: RegionID) -> FollowerList {
        let isComplete = table.isComplete(forVolumeCreated: volume.created)
        return FollowerList(followers: table.reports(of: volume.id), unknownRegions: isComplete ? [] : [region.name])
    }

    /// A region is unknown until the reports that a dead node had would have expired. One without a live node stays unknown, because
    /// it may be cut off and still serve its followers.
    private func collect(_ volume: FilesystemRecord, _ peers: Peers) async -> FollowerList {
        let status = await routes.service.status()
        let nodes = await routes.service.catalog().nodes.values.filter { $0.state != .removed && volume.policy.scope.mayHold($0.region) }
        let members = status.liveMembers(among: nodes.map(\.id))
        let lists = await withTaskGroup(of: FollowerList.self) { group in
            for member in members where member.id != status.node {
                group.addTask {
                    await peers.call(member, within: ClusterSurvey.timeout) { try await $0.followers(of: volume.id, local: true) }
                        ?? FollowerList(followers: [], unknownRegions: [member.region.name])
                }
            }
            var lists = volume.policy.scope.mayHold(status.region) ? [local(volume, in: status.region)] : []
            for await list in group { lists.append(list) }
            return lists
        }
        let silent = Set(nodes.map(\.region)).subtracting(members.map(\.region) + [status.region]).map(\.name)
        // A node that was removed meanwhile counts too.
        let asked = Set(members.map(\.id))
        let absent = status.members.filter { !asked.contains($0.id) && volume.policy.scope.mayHold($0.region) }
        let lost = absent.filter { $0.downFor.map { $0 < FollowerTable.lifetime } ?? false }.map(\.region.name)
        let newest = Dictionary(lists.flatMap(\.followers).map { ($0.id, $0) }) { $0.sequence < $1.sequence ? $1 : $0 }
        let followers = newest.values.filter { !$0.hasEnded }.sorted { ($0.region.name, $0.name, $0.id) < ($1.region.name, $1.name, $1.id) }
        return FollowerList(followers: followers, unknownRegions: Set(silent + lost + lists.flatMap(\.unknownRegions)).sorted())
    }
}
