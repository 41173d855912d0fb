import Catalog
import FileAPI
import HTTPAPI
import NodeAPI
import Primitives
import S3Protocol

/// The file systems that a token sees as buckets.
struct Buckets: Sendable {
    static let ownerID = "atoll"
    static let owner = [XML("ID", text: ownerID), XML("DisplayName", text: ownerID)]
    /// The region that S3 clients see. Every node serves every bucket, and accepts signatures for any region.
    static let region = "us-east-1"
    static let addressingHint = "Virtual-hosted requests need the endpoint's DNS name in the nodes' setting s3.domains."

    let service: any NodeService
    let token: AccessToken
    let audit: S3Audit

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

    /// Refuses a request that could be read both as path style and as virtual-hosted.
    func checkAddressing(of request: S3Request) async throws {
        if request.isForwarded {
            guard request.header(S3Forwarder.virtualHostHeader) != request.virtualHost else { return }
            throw S3Error(.invalidRequest, "The nodes disagree about the host name. Give all of them the same s3.domains.")
        }
        guard case .unknown(let host, let candidates) = request.style else { return }
        let catalog = await service.catalog()
        for name in candidates where lookUp(name, in: catalog).map({ token.allows($0, write: false) }) == true {
            throw S3Error(
                .invalidRequest,
                "The host name starts with the bucket '\(name)', so the request is ambiguous. Add \(host.dropFirst(name.count + 1)) "
                    + "to the nodes' s3.domains for virtual-hosted requests, or \(host) for path-style requests.")
        }
    }

    func head() -> Reply {
        var reply = Reply()
        reply["x-amz-bucket-region"] = Self.region
        return reply
    }

    func list(_ request: S3Request) async throws -> Reply {
        let (prefix, after) = (request.query("prefix") ?? "", request.query("continuation-token") ?? "")
        let limit = try request.number("max-buckets", default: .max)
        guard limit > 0 else { throw S3Error(.invalidArgument, "max-buckets must be at least 1.") }
        let catalog = await service.freshCatalog()
        let readable = Set(environments(catalog)).flatMap { catalog.filesystems(of: nil, in: $0) }.filter { token.allows($0, write: false) }
        let named = readable.filter { $0.name?.hasPrefix(prefix) == true && lookUp($0.label, in: catalog)?.id == $0.id }
        let wanted = request.query("bucket-region") ?? Self.region == Self.region ? named.filter { $0.label > after } : []
        let page = wanted.sorted { $0.label < $1.label }.prefix(limit)
        let buckets = page.map {
            XML(
                "Bucket",
                [XML("Name", text: $0.label), XML("CreationDate", text: $0.created.xmlDate), XML("BucketRegion", text: Self.region)])
        }
        let next = wanted.count > limit ? page.last.map { XML("ContinuationToken", text: $0.label) } : nil
        let fields = [XML("Owner", Self.owner), XML("Buckets", buckets), next, request.query("prefix").map { XML("Prefix", text: $0) }]
        return Reply(XML("ListAllMyBucketsResult", fields))
    }

    /// A virtual-hosted PutObject for an unknown domain has the same method and path as CreateBucket.
    private static func checkCreation(_ request: S3Request) async throws {
        let message = "The request's path names a bucket, but it has an object's body or headers. " + addressingHint
        guard request.header("content-length") ?? request.header("transfer-encoding") ?? "0" != "0" else {
            let ofObjects = ["x-amz-meta-", "x-amz-copy-source", "x-amz-checksum-", "x-amz-tagging"]
            let isObject =
                request.query("x-id") == "PutObject" || request.amzHeaders.keys.contains { ofObjects.contains(where: $0.hasPrefix) }
            if isObject { throw S3Error(.invalidRequest, message) }
            return
        }
        do {
            let document = try await Payload(request: request).document("CreateBucketConfiguration", computing: nil)
            // LocationConstraint has no children. Clients send their configured region in it, and a volume is in every region.
            if let other = document.children.first(where: { !$0.children.isEmpty }) {
                throw S3Error(.notImplemented, "Atoll does not support \(other.name.prefix(40)) in CreateBucket.")
            }
        } catch let error as S3Error where [.malformedXML, .maxMessageLengthExceeded].contains(error.code) {
            throw S3Error(error.code, message)
        }
    }

    /// Creates a volume. As in AWS's us-east-1, a bucket that the caller already has is no error.
    func create(_ request: S3Request) async throws -> Reply {
        try await Self.checkCreation(request)
        let name = request.bucket
        if case .unknown(let host, let candidates) = request.style, candidates.contains(name) {
            throw S3Error(.invalidBucketName, "This bucket would make requests to \(host) ambiguous. First add that name to s3.domains.")
        }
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
        try await audit.change("createBucket", of: AuditEvent.name(.volume, environment, name), by: token) {
            try await change(.createFilesystem(volume))
        }
        return reply
    }

    func delete(_ bucket: FilesystemRecord) async throws -> Reply {
        guard token.allows(bucket.environment, write: true) else { throw Self.needsEnvironment }
        let isEmpty = try await Tree(bucket.id, service, readOnly: true).closing { tree in
            // A node that cannot reach the volume's leader would see an old version.
            if bucket.kind == .volume { try await tree.ifPresent(.reload(.latest, discard: true)) }
            return try await tree.holdsNoData()
        }
        guard isEmpty else { throw S3Error(.bucketNotEmpty, "The bucket has objects, or special files or names that S3 does not list.") }
        try await audit.change("deleteBucket", of: AuditEvent.name(of: bucket), by: token) {
            try await change(.trashFilesystem(bucket.id))
        }
        return Reply(status: 204)
    }

    private static let needsEnvironment = S3Error(.accessDenied, "Creating or deleting a bucket needs write access to its environment.")

    private func change(_ action: CatalogAction) async throws {
        try S3Responder.pauses?.check("change", "bucket")
        let result = try await service.change(CatalogCommand(at: .now(), by: token.id.description, action: action), within: .seconds(30))
        do { _ = try result.get() } catch { throw FileFailure(error) }
    }
}
