import Catalog
import FileAPI
import FileService
import HTTPAPI
import NIOCore
import S3Protocol

/// The object that `x-amz-copy-source` names.
struct CopySource: Sendable {
    let bucket: FilesystemRecord
    let key: String
    private let conditions: Conditions

    /// Nil if the request is not a copy.
    init?(_ request: S3Request, _ buckets: Buckets) async throws {
        guard let header = request.amzHeaders["x-amz-copy-source"] else { return nil }
        let (path, query) = S3Request.cut(header, at: "?")
        guard ["", "versionId=null"].contains(query) else { throw S3Error(.notImplemented, "Atoll does not support object versions.") }
        let object = try S3Request.object(at: path)
        guard !object.key.isEmpty else { throw S3Error(.invalidArgument, "x-amz-copy-source must be BUCKET/KEY.") }
        (bucket, key) = (try await buckets.find(object.bucket, write: false), object.key)
        conditions = Conditions(request, prefix: "x-amz-copy-source-")
    }

    func object(in tree: Tree) async throws -> S3Object {
        let object = try await tree.existingObject(key)
        guard try conditions.allowsRead(of: object.record) else { throw Conditions.failed }
        return object
    }

    /// Reads the source, or the range that the header `range` selects, and applies `change` with that content.
    /// `describe` sets the copy's headers and tags, given the source's record.
    func transfer(
        _ change: Change, _ call: S3Call, range header: String? = nil, computing algorithm: Checksum.Algorithm?,
        describe: @escaping @Sendable (inout ObjectRecord, ObjectRecord) -> Void
    ) async throws -> ObjectRecord {
        try await Tree(bucket.id, call.service, readOnly: true).closing { tree in
            let source = try await object(in: tree)
            let range = try Self.range(header, size: source.record.size)
            guard range.count <= S3Request.sizeLimit else { throw S3Error.tooLarge }
            return try await call.writer.upload(change, to: call.bucket, size: UInt64(range.count)) { emit in
                // An object keeps its checksum algorithm, but a part has that of its upload.
                var digest = ContentDigest(call.request.query("uploadId") == nil ? algorithm ?? source.record.algorithm : algorithm)
                if !range.isEmpty {
                    try await ObjectReader(source.file, range, in: tree).stream { window in
                        window.withUnsafeReadableBytes { digest.update($0) }
                        try await emit(window)
                    }
                }
                var record = digest.finish()
                describe(&record, source.record)
                return record
            }
        }
    }

    private static func range(_ header: String?, size: UInt64) throws -> Range<UInt64> {
        guard let header else { return 0..<size }
        guard case .part(let range) = ByteRange.parse(header, size: size), header == "bytes=\(range.lowerBound)-\(range.upperBound - 1)"
        else { throw S3Error(.invalidArgument, "x-amz-copy-source-range must be bytes=FIRST-LAST, within the source's \(size) bytes.") }
        return range
    }
}
