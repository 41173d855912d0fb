internal import APISchema
internal import Catalog
internal import FileAPI
internal import FileService
internal import HTTPTypes
internal import HummingbirdCore
internal import NodeAPI
internal import Primitives

/// The version history of a volume: its size, its retention, and pruning it.
extension APIRoutes {
    var retentionRoutes: [APIRoute] {
        [
            APIRoute(
                method: .get, path: "/v1/filesystems/{id}/usage", name: "getVolumeUsage",
                about: "Live bytes, history bytes and retention of a volume, from this node's replica.", givesSchema: "VolumeUsage"
            ) { try await getUsage($0) },
            retentionRoute,
            APIRoute(
                method: .post, path: "/v1/filesystems/{id}/prune", name: "pruneVolume",
                about:
                    "Drops old versions and undo history now, and keeps the retention. Requires the right to delete the volume.",
                takes: .json,
                takesSchema: "PruneRequest", givesSchema: "Pruned"
            ) { try await pruneVolume($0) },
        ]
    }

    private var retentionRoute: APIRoute {
        APIRoute(
            method: .patch, path: "/v1/filesystems/{id}/retention", name: "configureRetention",
            about: "Changes which versions a volume keeps, from its next commit on. Requires the right to delete the volume.",
            takes: .json, takesSchema: "Retention", givesSchema: "RetentionInEffect", prefersLeader: true
        ) { try await configureRetention($0) }
    }

    private func getUsage(_ request: APIRequest) async throws -> Response {
        let volume = try await volumeRecord(request, manage: false)
        let usage: VolumeUsage = try await volumeUsage(volume.id)
        return .json(usage)
    }

    private func volumeUsage(_ volume: FilesystemID) async throws -> VolumeUsage {
        guard let usage = await service.usage(of: volume) else { throw Self.noReplica(of: volume) }
        return usage
    }

    private func configureRetention(_ request: APIRequest) async throws -> Response {
        let volume = try await volumeRecord(request, manage: true)
        let json = try await request.json(knownFields: RetentionChange.fields)
        let wanted = try RetentionChange(json: json)
        guard !wanted.isEmpty else { throw JSON.invalid("body", "give kept_versions, kept_age_s or both") }
        try await changeSettings(.configureRetention(wanted), of: volume.id, request)
        let usage: VolumeUsage = try await volumeUsage(volume.id)
        return .json(usage.retention)
    }

    private func pruneVolume(_ request: APIRequest) async throws -> Response {
        let volume = try await volumeRecord(request, manage: true)
        let json = try await request.json(knownFields: PruneRule.fields + ["dry_run"])
        let rule = try PruneRule(json: json)
        let isDryRun = try json.bool("dry_run")
        if isDryRun { RequestAudit.current?.note(detail: "dry run") }
        // Opening the session brings the local replica up to date for the estimate.
        let session = try await service.session(on: volume.id, within: request.within).ending(at: request.deadline)
        return try await session.closing { session async throws -> Response in
            guard let removed = await service.estimate(rule, of: volume.id, at: WallTime.now()) else { throw Self.noReplica(of: volume.id) }
            if !isDryRun { try await session.perform(.prune(rule)) }
            return .json(PruneReport(removed: removed, isDryRun: isDryRun))
        }
    }

    /// Changes the retention from a route that any node serves, with or without a replica.
    func setRetention(_ wanted: RetentionChange, of volume: FilesystemID, _ request: APIRequest) async throws {
        let json = JSONWriter.text { writer in writer.object { wanted.writeFields(to: &$0) } }
        try await forwarder.call(retentionRoute, on: volume, json: json, for: request, service: service)
    }

    /// The volume of `{id}`. Dropping history destroys data, so `manage` requires the same rights as deleting the volume.
    func volumeRecord(_ request: APIRequest, manage: Bool) async throws -> FilesystemRecord {
        let found = try await record(request, write: manage)
        if manage { try Self.require(found.environment, write: true, request) }
        guard found.kind == .volume else {
            throw FileFailure(
                .wrongKind, operation: "look up versions", object: found.id.description, cause: "a network file system has no versions",
                hint: "name a volume")
        }
        return found
    }
}
