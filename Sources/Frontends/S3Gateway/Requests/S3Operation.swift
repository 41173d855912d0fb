import HTTPTypes
import HummingbirdCore
import S3Protocol

/// The supported operations. A request that asks for any other feature is refused, never served without it.
enum S3Operation {
    case listBuckets, createBucket, headBucket, deleteBucket, getBucketSetting(BucketSetting)
    case listObjects, getObject, putObject, deleteObject, deleteObjects
    case getObjectTagging, putObjectTagging, deleteObjectTagging, getObjectACL, putACL, getObjectLock
    case createUpload, uploadPart, completeUpload, abortUpload, listParts, listUploads

    /// Whether the body is content, which may take any time to arrive.
    var isUpload: Bool {
        switch self {
        case .putObject, .uploadPart: true
        default: false
        }
    }

    /// Query parameters that do not select an operation.
    private static let arguments: Set<String> = [
        "list-type", "prefix", "delimiter", "marker", "max-keys", "continuation-token", "start-after", "fetch-owner", "encoding-type",
        "key-marker", "upload-id-marker", "max-uploads", "max-parts", "part-number-marker", "max-buckets", "bucket-region",
        "AWSAccessKeyId", "Expires", "Signature", "content-type", "content-md5", "version-id-marker",
    ]
    private static let unsupportedHeaders = [
        "acl", "storage-class", "server-side-encryption", "copy-source-server-side-encryption", "object-lock-", "bucket-object-lock-",
        "grant-", "bucket-namespace", "website-redirect-location", "write-offset-bytes", "if-match-", "rename-",
    ].map { "x-amz-" + $0 }
    /// Values of those headers that request nothing.
    private static let defaults: Set<String> = ["", "private", "bucket-owner-full-control", "standard", "false", "global"]

    /// The parameters that select the operation, sorted.
    static func subresources(of request: S3Request) -> [(name: String, value: String)] {
        request.parameters.filter { !arguments.contains($0.name) && !$0.name.lowercased().hasPrefix("x-") }.sorted { $0.name < $1.name }
    }

    /// Refuses the headers that it would be harmful to ignore.
    private static func checkHeaders(of request: S3Request) throws {
        let headers = request.amzHeaders
        for (name, value) in headers where unsupportedHeaders.contains(where: name.hasPrefix) {
            if name == "x-amz-grant-full-control", value.filter({ $0 != "\"" }) == "id=\(Buckets.ownerID)" { continue }
            guard defaults.contains(value.lowercased()) else { throw S3Error(.notImplemented, "Atoll does not support \(name).") }
        }
        for (name, value) in headers where name.hasSuffix("-expected-bucket-owner") && !name.hasPrefix("x-amz-meta-") {
            guard value == Buckets.ownerID else { throw S3Error(.accessDenied, "The owner of every bucket is '\(Buckets.ownerID)'.") }
        }
        if request.http.method == .put, request.header("content-range") != nil {
            throw S3Error(.notImplemented, "Atoll does not support Content-Range: a PUT replaces the whole object.")
        }
        if headers["x-amz-copy-source-range"] != nil, request.query("uploadId") == nil {
            throw S3Error(.invalidArgument, "Only UploadPartCopy takes x-amz-copy-source-range.")
        }
    }

    init(_ request: S3Request) throws {
        try Self.checkHeaders(of: request)
        let selectors = Self.subresources(of: request).filter { !$0.name.hasPrefix("response-") && $0 != ("versionId", "null") }
        let selector = selectors.map(\.name).joined(separator: "&")
        let method = request.http.method
        guard !request.bucket.isEmpty || (request.key.isEmpty && selector.isEmpty && request.query("list-type") == nil) else {
            throw S3Error(.invalidRequest, "The request names no bucket. " + Buckets.addressingHint)
        }
        if method == .get, request.key.isEmpty, case let names = selectors.filter({ $0.name != "id" }), names.count == 1,
            let setting = BucketSetting(rawValue: names[0].name)
        {
            self = .getBucketSetting(setting)
            return
        }
        switch (method, request.key.isEmpty, selector) {
        case (.get, true, ""): self = request.bucket.isEmpty ? .listBuckets : .listObjects
        case (.put, true, ""): self = .createBucket
        case (.head, true, ""): self = .headBucket
        case (.delete, true, ""): self = .deleteBucket
        case (.get, true, "versions"): self = .listObjects
        case (.get, true, "uploads"): self = .listUploads
        case (.post, true, "delete"): self = .deleteObjects
        case (.get, false, ""), (.head, false, ""), (.get, false, "partNumber"), (.head, false, "partNumber"): self = .getObject
        case (.get, false, "tagging"): self = .getObjectTagging
        case (.put, false, "tagging"): self = .putObjectTagging
        case (.delete, false, "tagging"): self = .deleteObjectTagging
        case (.get, false, "acl"): self = .getObjectACL
        case (.put, _, "acl"): self = .putACL
        case (.get, false, "retention"), (.get, false, "legal-hold"): self = .getObjectLock
        case (.put, false, ""): self = .putObject
        case (.delete, false, ""): self = .deleteObject
        case (.post, false, "uploads"): self = .createUpload
        case (.put, false, "partNumber&uploadId"): self = .uploadPart
        case (.post, false, "uploadId"): self = .completeUpload
        case (.delete, false, "uploadId"): self = .abortUpload
        case (.get, false, "uploadId"): self = .listParts
        case (_, _, ""): throw S3Error(.methodNotAllowed, "\(method) is not allowed on this resource.")
        default: throw S3Error(.notImplemented, "Atoll does not support \(method) with ?\(selector.prefix(100)).")
        }
    }
}
