internal import APISchema
internal import Catalog
internal import FileAPI
internal import HTTPTypes
internal import HummingbirdCore
internal import NodeAPI
internal import Primitives

/// Where the content of a file system is, by the nodes' own answers.
extension APIRoutes {
    var contentRoutes: [APIRoute] {
        [
            contentRoute,
            APIRoute(
                method: .get, path: "/v1/filesystems/{id}/unreachable", name: "getUnreachable",
                about: "The files and versions with content that the last survey found on no reachable node.",
                query: [.init(name: "version", type: "integer", about: "list the files of this version; default: the newest")],
                givesSchema: "Unreachable", prefersLeader: true
            ) { request in
                let (id, version) = (try await record(request, write: false).id, try request.number("version"))
                return .json(try await service.unreachable(in: id, at: version.map { VersionID($0) }, within: request.within * 3 / 4))
            },
        ]
    }

    var contentRoute: APIRoute {
        APIRoute(
            method: .get, path: "/v1/filesystems/{id}/content", name: "getContent",
            about: "Whether all content of a file system is on reachable nodes, and in more than one copy.",
            query: [.init(name: "max_age_ms", type: "integer", about: "survey again unless the last survey began within so long")],
            givesSchema: "Content", prefersLeader: true
        ) { request in
            let id = try await record(request, write: false).id
            let age = try request.number("max_age_ms").map { Duration.milliseconds(min($0, 86_400_000)) }
            return .json(try await service.content(of: id, maxAge: age, within: request.within * 3 / 4))
        }
    }

    /// Whether a stored file may be unreadable. The leader is asked only once a node has been removed, or if the request says so.
    func mayLackContent(_ record: FilesystemRecord, _ request: APIRequest) async throws -> Bool {
        let catalog = await service.catalog()
        let hasRemovals = catalog.nodes.values.contains { $0.state == .removed }
        if hasRemovals, !record.isSettled || record.settledNodes != catalog.nodesRevision { return true }
        let isAsked = try request.flag("content")
        guard isAsked || hasRemovals else { return false }
        func lacksContent(_ query: [(name: Substring, value: Substring)], within: Duration) async -> Bool? {
            let body = try? await forwarder.call(
                contentRoute, on: record.id, json: "", query: query, for: request, within: within, service: service)
            return body.flatMap { try? ContentHealth(json: JSONParser.parse($0)) }.map { $0.unreachableChunks > 0 }
        }
        // A new survey of a large file system takes too long. The last one serves, unless a corrupt chunk was found since.
        if isAsked, let result = await lacksContent([("max_age_ms", "0")], within: .seconds(4)) { return result }
        return await lacksContent([], within: .seconds(isAsked ? 10 : 2)) ?? true
    }
}
