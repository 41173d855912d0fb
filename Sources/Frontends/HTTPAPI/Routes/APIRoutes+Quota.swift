internal import APISchema
internal import Catalog
internal import FileAPI
internal import FileService
internal import HTTPTypes
internal import HummingbirdCore
internal import NodeAPI
internal import Primitives

/// The space that a file system of either kind uses, and its quota.
extension APIRoutes {
    var quotaRoutes: [APIRoute] {
        [
            APIRoute(
                method: .get, path: "/v1/filesystems/{id}/space", name: "getSpace",
                about: "Files, live bytes, history bytes, deduplicated bytes and quota of a file system. Scans its metadata.",
                givesSchema: "Space", prefersLeader: true
            ) { request in
                let id = try await record(request, write: false).id
                guard let space = await service.space(of: id) else { throw Self.noReplica(of: id) }
                return .json(space)
            },
            quotaRoute,
        ]
    }

    private var quotaRoute: APIRoute {
        APIRoute(
            method: .patch, path: "/v1/filesystems/{id}/quota", name: "configureQuota",
            about: "Sets or removes the quota on bytes or files. Requires the right to delete the file system.", takes: .json,
            takesSchema: "Quota", givesSchema: "Quota", prefersLeader: true
        ) { try await configureQuota($0) }
    }

    private func configureQuota(_ request: APIRequest) async throws -> Response {
        let found = try await record(request, write: true)
        try Self.require(found.environment, write: true, request)
        let wanted = try QuotaChange(json: try await request.json(knownFields: QuotaChange.fields))
        guard !wanted.isEmpty else { throw JSON.invalid("body", "give quota_bytes, quota_files or both") }
        try await changeSettings(.configureQuota(wanted), of: found.id, request)
        guard let quota = await service.quota(of: found.id) else { throw Self.noReplica(of: found.id) }
        return .json(quota)
    }

    /// Changes the quota from a route that any node serves, with or without a replica.
    func setQuota(_ wanted: QuotaChange, of id: FilesystemID, _ request: APIRequest) async throws {
        let json = JSONWriter.text { writer in writer.object { wanted.writeFields(to: &$0) } }
        try await forwarder.call(quotaRoute, on: id, json: json, for: request, service: service)
    }

    func changeSettings(_ operation: FileOperation, of id: FilesystemID, _ request: APIRequest) async throws {
        try await SettingsLock.holding(id, within: request.within) {
            let session = try await service.session(on: id, within: request.within).ending(at: request.deadline)
            _ = try await session.closing { try await $0.perform(operation) }
        }
    }

    static func noReplica(of id: FilesystemID) -> FileFailure {
        FileFailure(
            .unavailable, operation: "measure", object: id.description,
            cause: "this node holds no replica of the \(id.kind.noun), or is still loading it",
            hint: "use a node that does")
    }
}
