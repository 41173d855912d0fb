import Catalog
import FileAPI
import HTTPAPI
import NodeAPI
import Primitives
import S3Protocol

/// The file systems that a token sees as buckets.
struct Buckets: Sendable {
    static let owner = [XML("ID", text: "atoll"), XML("DisplayName", text: "atoll")]

    let service: any NodeService
    let token: AccessToken

    /// A bucket's name has no environment, so the token's scopes are searched in order. An id needs no search.
    private func lookUp(_ name: String, in catalog: CatalogState) -> FilesystemRecord? {
        let found = environments(catalog).compactMap { try? catalog.find(FilesystemSelector(name, kind: nil, environment: $0), "") }
        return found.first { token.allows($0, write: false) } ?? found.first
    }

    private func environments(_ catalog: CatalogState) -> [EnvironmentName] {
        token.scopes.compactMap { scope in
            switch scope {
            case .clusterAdmin: .main
            case .environment(let name, _): name
            case .filesystem(let id, _): catalog.filesystems[id]?.environment
            }
        }
    }

    func find(_ name: String, write: Bool) async throws -> FilesystemRecord {
        if let failure = service.catalogFailure { throw failure }
        guard let record = lookUp(name, in: await service.catalog { lookUp(name, in: $0) != nil }) else {
            throw S3Error(.noSuchBucket, "No volume or network file system is named '\(CatalogName.shown(name))'.")
        }
        guard token.allows(record, write: write) else {
            throw S3Error(.accessDenied, "The token has no \(write ? "write" : "read") access to this bucket.")
        }
        return record
    }

    func list(prefix: String) async -> Reply {
        let catalog = await service.freshCatalog()
        let readable = Set(environments(catalog)).flatMap { catalog.filesystems(of: nil, in: $0) }.filter { token.allows($0, write: false) }
        let named = readable.filter { $0.name?.hasPrefix(prefix) == true && lookUp($0.label, in: catalog)?.id == $0.id }
        let buckets = named.sorted { $0.label < $1.label }.map {
            XML("Bucket", [XML("Name", text: $0.label), XML("CreationDate", text: $0.created.xmlDate)])
        }
        return Reply(XML("ListAllMyBucketsResult", [XML("Owner", Self.owner), XML("Buckets", buckets)]))
    }

    /// Creates a volume. As in AWS's us-east-1, a bucket that the caller already has is no error.
    func create(_ name: String) async throws -> Reply {
        let catalog = await service.freshCatalog()
        var reply = Reply()
        reply["Location"] = "/" + name
        guard lookUp(name, in: catalog) == nil else {
            _ = try await find(name, write: true)
            return reply
        }
        guard CatalogName.isValid(name) else { throw S3Error(.invalidBucketName, "The bucket name is not valid: \(CatalogName.rule).") }
        guard let environment = environments(catalog).first(where: { token.allows($0, write: true) }) else { throw Self.needsEnvironment }
        let status = await service.status()
        let (high, low) = (UInt64.random(in: .min ... .max), UInt64.random(in: .min ... .max))
        let policy = ReplicationPolicy.standard(.volume)
        let plan = try PlanFilesystem.plan(
            .volume, name: name, home: status.region, policy: policy, group: GroupID(high ^ low),
            table: PlanFilesystem.table(catalog, status))
        let volume = FilesystemRequest(
            kind: .volume, name: name, environment: environment, mode: .createIfMissing, high: high, low: low, region: status.region,
            policy: policy, plan: plan)
        try await change(.createFilesystem(volume))
        return reply
    }

    func delete(_ bucket: FilesystemRecord) async throws -> Reply {
        guard token.allows(bucket.environment, write: true) else { throw Self.needsEnvironment }
        let isEmpty = try await Tree(bucket.id, service, readOnly: true).closing { tree in
            // A node that cannot reach the volume's leader would see an old version.
            if bucket.kind == .volume { try await tree.ifPresent(.reload(.latest, discard: true)) }
            return try await tree.isEmpty(.root)
        }
        guard isEmpty else { throw S3Error(.bucketNotEmpty, "The bucket is not empty.") }
        try await change(.deleteFilesystem(.id(bucket.id), allowMissing: true))
        return Reply(status: 204)
    }

    private static let needsEnvironment = S3Error(.accessDenied, "Creating or deleting a bucket needs write access to its environment.")

    private func change(_ action: CatalogAction) async throws {
        let result = try await service.change(CatalogCommand(at: .now(), by: token.id.description, action: action), within: .seconds(30))
        do { _ = try result.get() } catch { throw FileFailure(error) }
    }
}
