import HTTPTypes
import HummingbirdCore
import S3Protocol

/// The supported operations. A request that asks for any other feature is refused, never served without it.
enum S3Operation {
    case listBuckets, createBucket, headBucket, deleteBucket, getBucketLocation, getBucketVersioning
    case listObjects, getObject, getObjectTagging, putObject, deleteObject, deleteObjects
    case createUpload, uploadPart, completeUpload, abortUpload, listParts, listUploads

    /// Query parameters that do not select an operation.
    private static let arguments: Set<String> = [
        "list-type", "prefix", "delimiter", "marker", "max-keys", "continuation-token", "start-after", "fetch-owner", "encoding-type",
        "key-marker", "upload-id-marker", "max-uploads", "max-parts", "part-number-marker", "max-buckets", "bucket-region",
        "AWSAccessKeyId", "Expires", "Signature", "content-type", "content-md5",
    ]
    private static let unsupportedHeaders = [
        "acl", "storage-class", "server-side-encryption", "copy-source-server-side-encryption", "object-lock-", "bucket-object-lock-",
        "grant-", "tagging", "website-redirect-location", "write-offset-bytes", "if-match-", "rename-",
    ].map { "x-amz-" + $0 }
    /// Values of those headers that request nothing.
    private static let defaults: Set<String> = ["", "private", "bucket-owner-full-control", "standard", "false", "copy", "replace"]

    /// The parameters that select the operation, sorted.
    static func subresources(of request: S3Request) -> [(name: String, value: String)] {
        request.parameters.filter { !arguments.contains($0.name) && !$0.name.lowercased().hasPrefix("x-") }.sorted { $0.name < $1.name }
    }

    init(_ request: S3Request) throws {
        for (name, value) in request.amzHeaders where Self.unsupportedHeaders.contains(where: name.hasPrefix) {
            guard Self.defaults.contains(value.lowercased()) else { throw S3Error(.notImplemented, "Atoll does not support \(name).") }
        }
        let selectors = Self.subresources(of: request).filter { !$0.name.hasPrefix("response-") && $0 != ("versionId", "null") }
        let selector = selectors.map(\.name).joined(separator: "&")
        let method = request.http.method
        switch (method, request.key.isEmpty, selector) {
        case (.get, true, ""): self = request.bucket.isEmpty ? .listBuckets : .listObjects
        case (.put, true, ""): self = .createBucket
        case (.head, true, ""): self = .headBucket
        case (.delete, true, ""): self = .deleteBucket
        case (.get, true, "location"): self = .getBucketLocation
        case (.get, true, "versioning"): self = .getBucketVersioning
        case (.get, true, "uploads"): self = .listUploads
        case (.post, true, "delete"): self = .deleteObjects
        case (.get, false, ""), (.head, false, ""): self = .getObject
        case (.get, false, "tagging"): self = .getObjectTagging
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
