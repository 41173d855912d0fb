internal import APISchema
internal import Catalog
internal import FileAPI
internal import FileService
internal import HTTPTypes
internal import HummingbirdCore
internal import NodeAPI
internal import Primitives

/// File systems as things of the catalog: create, clone, look up, rename, delete.
extension APIRoutes {
    /// The fields of a request that creates or clones a file system.
    private static let creationFields: [String] = [
        "kind", "name", "environment", "region", "mode", "owner", "durability", "max_lag_s", "max_lag_bytes", "replicas_per_region",
        "voter_regions", "copies_per_region", "version", "background_commit_s", "kept_versions", "kept_age_s", "quota_bytes", "root_owner",
        "root_group", "root_permissions", "quota_files", "replicate_to", "on_demand",
    ]

    var filesystems: [APIRoute] {
        lifecycleRoutes + retentionRoutes + versionRoutes + quotaRoutes + regionRoutes + contentRoutes + [warmRoute]
            + FollowerRoutes(self).all + trashRoutes + snapshotRoutes + restoreRoutes + CutoverRoutes(routes: self).all
    }

    private var lifecycleRoutes: [APIRoute] {
        [
            APIRoute(
                method: .post, path: "/v1/filesystems", name: "createFilesystem",
                about: "Creates a file system, or returns the existing one (mode create_if_missing).", takes: .json,
                takesSchema: "FilesystemRequest", givesSchema: "Filesystem", status: 201, otherStatuses: [(.ok, .json)]
            ) { try await createFilesystem($0) },
            APIRoute(
                method: .post, path: "/v1/filesystems/{id}/clones", name: "cloneFilesystem",
                about:
                    "Clones this file system, or a version or snapshot of it, into a new file system of either kind. Data is copied only where the clone's placement requires it.",
                takes: .json, takesSchema: "CloneRequest", givesSchema: "Filesystem", status: 201
            ) { try await cloneFilesystem($0) },
            filesystemList,
            APIRoute(
                method: .get, path: "/v1/filesystems/{id}", name: "getFilesystem", about: "One file system.",
                query: [.init(name: "content", type: "boolean", about: "ask the file system's leader for `may_lack_content`")],
                givesSchema: "Filesystem"
            ) { request in
                let found = try await record(request, write: false)
                var report = FilesystemReport(found)
                report.mayLackContent = try await mayLackContent(found, request)
                return .json(report)
            },
            APIRoute(
                method: .patch, path: "/v1/filesystems/{id}", name: "renameFilesystem",
                about: "Renames a file system, changes its quota, or both.", takes: .json, takesSchema: "FilesystemChange",
                givesSchema: "Filesystem"
            ) { try await changeFilesystem($0) },
            APIRoute(
                method: .delete, path: "/v1/filesystems/{id}", name: "deleteFilesystem",
                about: "Moves a file system to the trash. The name is reusable immediately; its sessions fail with stale.",
                query: [.init(name: "permanent", type: "boolean", about: "skip the trash; needs an admin token")], gives: .none, status: 204
            ) { request in
                let record = try await record(request, write: true)
                try Self.require(record.environment, write: true, request)
                let isPermanent = try request.flag("permanent")
                guard !isPermanent || request.principal.isAdmin else {
                    throw FileFailure(
                        .permissionDenied, operation: "delete", object: record.id.description,
                        cause: "only an admin token can skip the trash", hint: "delete it without `permanent`")
                }
                if isPermanent { RequestAudit.current?.note(detail: "permanent") }
                _ = try await releaseName(
                    isPermanent ? .deleteFilesystem(.id(record.id), allowMissing: false) : .trashFilesystem(record.id), request)
                return Response(status: .noContent)
            },
        ]
    }

    private func changeFilesystem(_ request: APIRequest) async throws -> Response {
        let json = try await request.json(knownFields: ["name"] + QuotaChange.fields)
        let before = try await record(request, write: true)
        try Self.require(before.environment, write: true, request)
        let quota = try QuotaChange(json: json)
        var after = before
        if json["name"] != nil || quota.isEmpty {
            let outcome = try await releaseName(.renameFilesystem(.id(before.id), to: try json.string("name")), request)
            if case .filesystem(let renamed, _) = outcome { after = renamed } else { after = try await record(request, write: true) }
        }
        do {
            if !quota.isEmpty { try await setQuota(quota, of: before.id, request) }
        } catch {
            // The name and the quota are in different logs, so the rename is undone by hand.
            if let name = before.name, after.name != name {
                _ = try? await releaseName(.renameFilesystem(.id(before.id), to: name), request.restarted)
            }
            throw error
        }
        return .json(FilesystemReport(after))
    }

    private func createFilesystem(_ request: APIRequest) async throws -> Response {
        let json = try await request.json(knownFields: Self.creationFields)
        guard let kind = FilesystemKind.allCases.first(where: { $0.word == json["kind"]?.text }) else {
            throw JSON.invalid("kind", "must be nfs or volume")
        }
        let (record, created) = try await makeFilesystem(kind, json, origin: nil, request)
        if created {
            do {
                try await setRemainingLimits(json, of: record.id, request)
            } catch {
                _ = try? await releaseName(.deleteFilesystem(.id(record.id), allowMissing: true), request.restarted)
                throw error
            }
        }
        var report = FilesystemReport(record)
        report.wasCreated = created
        return .json(status: created ? .created : .ok, report)
    }

    private func cloneFilesystem(_ request: APIRequest) async throws -> Response {
        let json = try await request.json(knownFields: Self.creationFields + ["resume"])
        let resumes: Bool = try json.bool("resume")
        let source = try await record(request, write: false)
        let version = try await resolve(try json.versionReference("version"), in: source.id, request)
        var kind = source.kind
        if json["kind"] != nil {
            guard let named = FilesystemKind.allCases.first(where: { $0.word == json["kind"]?.text }) else {
                throw JSON.invalid("kind", "must be nfs or volume")
            }
            kind = named
        }
        _ = try json.string("name")
        guard json["mode"] == nil else { throw JSON.invalid("mode", "not allowed: a clone is always a new file system") }
        // What cannot be cloned is told before anything is made.
        var session = try await service.session(
            on: source.id, options: SessionOptions(readOnly: true, version: version), within: request.within)
        session.within = max(request.within, .seconds(600))
        return try await session.closing { session async throws -> Response in
            let made: FilesystemRecord
            if resumes, let earlier = try await earlierClone(of: source, kind, json, request) {
                made = earlier
            } else {
                made = try await makeFilesystem(kind, json, origin: source, request).record
            }
            do {
                try await session.perform(.clone(into: made.id, version: version))
                try await setRemainingLimits(json, of: made.id, request.restarted)
            } catch  where !resumes {
                _ = try? await releaseName(.deleteFilesystem(.id(made.id), allowMissing: true), request.restarted)
                throw error
            }
            var report = FilesystemReport(made)
            report.wasCreated = true
            return .json(status: .created, report)
        }
    }

    /// The clone that an earlier request with this name has begun. Its log refuses to fill it a second time.
    private func earlierClone(of source: FilesystemRecord, _ kind: FilesystemKind, _ json: JSON, _ request: APIRequest) async throws
        -> FilesystemRecord?
    {
        let environment = Self.environment(try json.string("environment", default: "main"))
        try Self.require(environment, write: true, request)
        let found = try? await service.catalog().find(.name(try json.string("name"), kind, environment), "clone")
        return found?.options.origin == source.id ? found : nil
    }

    /// The catalog has no field for an age limit or a file quota, and cannot tell a hard limit of 1,000 versions from the default. A new
    /// file system gets these through its own log.
    private func setRemainingLimits(_ json: JSON, of id: FilesystemID, _ request: APIRequest) async throws {
        let wanted: RetentionChange = try RetentionChange(json: json)
        var remaining = RetentionChange()
        if let age = wanted.ageSeconds, age > 0 { remaining.ageSeconds = age }
        if id.kind == .volume, wanted.versions == Retention.standard.versions {
            remaining.versions = wanted.versions
        }
        if !remaining.isEmpty { try await setRetention(remaining, of: id, request) }
        if let files = try QuotaChange(json: json).files, files > 0 { try await setQuota(QuotaChange(files: files), of: id, request) }
    }

    /// Creates what the request describes, or finds it.
    private func makeFilesystem(_ kind: FilesystemKind, _ json: JSON, origin: FilesystemRecord?, _ request: APIRequest) async throws -> (
        record: FilesystemRecord, created: Bool
    ) {
        let environment = Self.environment(try json.string("environment", default: "main"))
        try Self.require(environment, write: true, request)
        let name: String? = json["name"] == nil ? nil : try json.string("name")
        let mode = try Self.creationMode(json)
        let catalog = await service.catalog()
        let status = await service.status()
        // A clone takes no key: a second attempt could not tell whether the first has finished filling it.
        let (high, low) = IdempotencyKey.identity(origin == nil ? try IdempotencyKey(request) : nil)
        let table = PlanFilesystem.table(catalog, status)
        var policy = try Self.policy(kind, json)
        policy.scope = try RegionScope(json, changing: (kind == .volume ? origin?.policy.scope : nil) ?? .everywhere, among: table.regions)
        if let origin, !policy.scope.isWithin(origin.policy.scope) {
            throw FileFailure(
                .notPermitted, operation: "clone", object: "'\(origin.label)'", cause: "it is restricted to \(origin.policy.scope.names)",
                hint: "clone it into a volume within those regions")
        }
        let region = try policy.scope.home(named: json["region"] == nil ? nil : try json.string("region"), near: status.region, table)
        let plan = try PlanFilesystem.plan(
            kind, name: name ?? "", home: region, policy: policy, group: GroupID(high ^ low), table: table)
        var options = FilesystemOptions()
        if origin == nil { options.version = try json.small("version", default: options.version) }
        options.backgroundCommitSeconds = try json.small("background_commit_s", default: options.backgroundCommitSeconds)
        let retention = try RetentionChange(json: json)
        guard kind == .volume || (retention.ageSeconds ?? 0) == 0 else {
            throw JSON.invalid("kept_age_s", "a network file system has no versions")
        }
        if let versions = retention.versions, versions > 0 { options.keptVersions = versions }
        options.quotaBytes = try QuotaChange(json: json).bytes ?? options.quotaBytes
        options.origin = origin?.id
        options.root = try Self.rootDirectory(json)
        guard options.root == nil || origin == nil else { throw JSON.invalid("root_owner", "a clone has the root directory of its source") }
        let wanted = FilesystemRequest(
            kind: kind, name: name, environment: environment, mode: mode, high: high, low: low, region: region, policy: policy, plan: plan,
            options: options,
            expectedVersion: origin == nil ? try json.small("version", default: 0) : 0)
        let id = FilesystemID(kind: kind, high: high, low: low)
        do throws(FileFailure) {
            guard case .filesystem(let record, let created) = try await change(.createFilesystem(wanted), request) else {
                throw FileFailure(
                    .ioError, operation: "\(kind.word) create", object: name ?? "", cause: "unexpected response from the catalog")
            }
            return (record, created || record.id == id)
        } catch {
            // Only an earlier attempt with the same idempotency key can have taken the id.
            guard [.exists, .conflict].contains(error.code), let earlier = await service.catalog().filesystems[id], earlier.isActive,
                earlier.name == name, earlier.environment == environment
            else { throw error }
            return (earlier, true)
        }
    }

    /// Nil where it is as it always was.
    private static func rootDirectory(_ json: JSON) throws(FileFailure) -> RootDirectory? {
        let standard = RootDirectory()
        let root = RootDirectory(
            owner: try json.small("root_owner", default: standard.owner), group: try json.small("root_group", default: standard.group),
            mode: try json.small("root_permissions", default: standard.mode))
        return root == standard ? nil : root
    }

    private static func creationMode(_ json: JSON) throws(FileFailure) -> CreationMode {
        switch try json.string("mode", default: "create_fail_if_exists") {
        case "create_fail_if_exists": return .createFailIfExists
        case "create_if_missing": return .createIfMissing
        case "ephemeral":
            guard let owner = AppID(try json.string("owner")) else { throw JSON.invalid("owner", "must be the id of an app") }
            return .ephemeral(owner: owner)
        default: throw JSON.invalid("mode", "must be create_fail_if_exists, create_if_missing or ephemeral")
        }
    }

    private static func policy(_ kind: FilesystemKind, _ json: JSON) throws(FileFailure) -> ReplicationPolicy {
        var policy = ReplicationPolicy.standard(kind)
        policy.replicasPerRegion = try json.small("replicas_per_region", default: policy.replicasPerRegion)
        policy.voterRegions = try json.small("voter_regions", default: policy.voterRegions)
        policy.copiesPerRegion = try json.small("copies_per_region", default: policy.copiesPerRegion)
        switch try json.string("durability", default: "") {
        case "": break
        case "region": policy.durability = .region
        case "majority": policy.durability = .majority
        case "all": policy.durability = .all
        case "bounded":
            let seconds = json["max_lag_s"] == nil ? nil : try json.real("max_lag_s")
            guard seconds.map({ (0.1...86_400).contains($0) }) ?? true else { throw JSON.invalid("max_lag_s", "must be 0.1 to 86400") }
            let bytes = try json.optionalUnsigned("max_lag_bytes")
            guard seconds != nil || bytes != nil else {
                throw JSON.invalid("durability", "bounded needs max_lag_s or max_lag_bytes")
            }
            policy.durability = .bounded(lag: seconds.map { .milliseconds(Int64(($0 * 1_000).rounded())) }, bytes: bytes)
            return policy
        default: throw JSON.invalid("durability", "must be region, majority, all or bounded")
        }
        guard json["max_lag_s"] == nil, json["max_lag_bytes"] == nil else {
            throw JSON.invalid("max_lag_s", "max_lag_s and max_lag_bytes require bounded durability")
        }
        return policy
    }
}

extension FilesystemReport {
    init(_ record: FilesystemRecord) {
        let regions = (record.storingRegions.map(\.name) + record.policy.scope.onDemand.map { "\($0) (on demand)" }).joined(separator: ", ")
        self.init(
            id: record.id, name: record.name, environment: APIRoutes.text(record.environment), region: record.region,
            location: record.kind == .nfs ? record.region.name : regions,
            durability: record.kind == .nfs ? record.plan.statement : "\(record.policy.durability): \(record.plan.statement)",
            created: record.created, createdBy: record.createdBy, owner: record.owner, group: record.group,
            voters: record.plan.voters.map(\.node), learners: record.plan.learners.map(\.node))
        (version, clonedFrom) = (record.options.version, record.options.origin)
        trashed = record.deletion.map { Trashed(at: $0.at, by: $0.by, expires: $0.expires) }
        settings = CreationSettings(
            replicasPerRegion: record.policy.replicasPerRegion, voterRegions: record.policy.voterRegions,
            copiesPerRegion: record.policy.copiesPerRegion, backgroundCommitSeconds: record.options.backgroundCommitSeconds)
        (settings.replicateTo, settings.onDemand) = (record.policy.scope.stored.map(\.name), record.policy.scope.onDemand.map(\.name))
    }
}
