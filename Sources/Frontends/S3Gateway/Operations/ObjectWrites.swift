import Catalog
import Primitives
import S3Protocol

/// PutObject and CopyObject.
struct ObjectWrites: Sendable {
    static let directoryWithContent = S3Error(.invalidArgument, "A key that ends in a slash is a directory, and cannot have content.")

    let call: S3Call
    private var request: S3Request { call.request }

    func put() async throws -> Reply {
        let (key, headers) = (try ObjectKey(request.key), try ObjectRecord.headers(of: request))
        if let source = call.source {
            let record = try await copy(source, to: key, headers)
            return Reply(XML("CopyObjectResult", [record.timeElement, record.tagElement, record.checksumElement]))
        }
        let payload = Payload(request: request)
        let algorithm = try payload.algorithm()
        @Sendable func receive(_ emit: Emit) async throws -> ObjectRecord {
            var record = try await payload.read(computing: algorithm, emit)
            record.headers = headers
            return record
        }
        if key.isDirectory { return try await putDirectory(key, receive { _ in throw Self.directoryWithContent }).reply() }
        let change = Change(to: key, if: Conditions(request))
        return try await call.writer.upload(change, to: call.bucket, size: request.objectSize(), from: receive).reply()
    }

    private func putDirectory(_ key: ObjectKey, _ record: ObjectRecord) async throws -> ObjectRecord {
        let change = Change { tree, _ in
            try Conditions(request).checkWrite(over: await tree.object(key)?.record)
            try await KeyEditor(tree: tree).putDirectory(key.path, record)
        }
        try await call.writer.apply(change, to: call.bucket)
        return record
    }

    private func copy(_ source: CopySource, to key: ObjectKey, _ given: [String: String]) async throws -> ObjectRecord {
        let directive = request.amzHeaders["x-amz-metadata-directive"] ?? "COPY"
        guard ["COPY", "REPLACE"].contains(directive) else { throw S3Error(.invalidArgument, "The metadata directive is unknown.") }
        @Sendable func headers(_ original: [String: String]) -> [String: String] { directive == "COPY" ? original : given }
        let algorithm = try request.header("x-amz-checksum-algorithm").map(Checksum.Algorithm.init(named:))
        let sharesChunks = source.bucket.id == call.bucket && algorithm == nil
        if sharesChunks, directive == "COPY", source.key.utf8.elementsEqual(request.key.utf8) {
            throw S3Error(.invalidRequest, "An object can be copied to itself only with the metadata directive REPLACE.")
        }
        if key.isDirectory {
            let original = try await Tree(source.bucket.id, call.service, readOnly: true).closing(after: source.object).record
            guard original.size == 0 else { throw Self.directoryWithContent }
            var record = ObjectRecord()
            record.headers = headers(original.headers)
            return try await putDirectory(key, record)
        }
        var change = Change(to: key, if: Conditions(request))
        guard sharesChunks else { return try await source.transfer(change, call, computing: algorithm, headers: headers) }
        change.readsBucket = true
        change.fill = { tree, path in
            let original = try await source.object(in: tree)
            try await tree.concatenate(original.record.size == 0 ? [] : [original.file], to: path)
            var record = original.record
            (record.headers, record.upload) = (headers(record.headers), nil)
            return record
        }
        return try await call.writer.apply(change, to: call.bucket)
    }
}
