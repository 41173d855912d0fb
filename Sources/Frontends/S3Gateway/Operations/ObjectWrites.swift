import Catalog
import Primitives
import S3Protocol

/// PutObject and CopyObject.
struct ObjectWrites: Sendable {
    static let directoryWithContent = S3Error(.invalidArgument, "A key that ends in a slash is a directory, and cannot have content.")

    let call: S3Call
    private var request: S3Request { call.request }

    func put() async throws -> Reply {
        let (key, headers, tags) = (try ObjectKey(request.key), try ObjectRecord.headers(of: request), try TagSet(request))
        if let source = call.source {
            let record = try await copy(source, to: key, headers, tags)
            return Reply(XML("CopyObjectResult", [record.timeElement, record.tagElement, record.checksumElement]))
        }
        let payload = Payload(request: request)
        let algorithm = try payload.algorithm()
        @Sendable func receive(_ emit: Emit) async throws -> ObjectRecord {
            var record = try await payload.read(computing: algorithm, emit)
            (record.headers, record.tags) = (headers, tags)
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

    /// Whether a copy takes its metadata or tagging from the request instead of from the source.
    private func replaces(_ subject: String) throws -> Bool {
        let directive = request.amzHeaders["x-amz-\(subject)-directive"] ?? "COPY"
        guard ["COPY", "REPLACE"].contains(directive) else { throw S3Error(.invalidArgument, "The \(subject) directive is unknown.") }
        return directive == "REPLACE"
    }

    private func copy(_ source: CopySource, to key: ObjectKey, _ headers: [String: String], _ tags: TagSet) async throws -> ObjectRecord {
        let (replacesHeaders, replacesTags) = (try replaces("metadata"), try replaces("tagging"))
        @Sendable func describe(_ copy: inout ObjectRecord, _ original: ObjectRecord) {
            (copy.headers, copy.tags) = (replacesHeaders ? headers : original.headers, replacesTags ? tags : original.tags)
        }
        let algorithm = try request.header("x-amz-checksum-algorithm").map(Checksum.Algorithm.init(named:))
        let sharesChunks = source.bucket.id == call.bucket && algorithm == nil
        if sharesChunks, !replacesHeaders, source.key.utf8.elementsEqual(request.key.utf8) {
            throw S3Error(.invalidRequest, "An object can be copied to itself only with the metadata directive REPLACE.")
        }
        if key.isDirectory {
            let original = try await Tree(source.bucket.id, call.service, readOnly: true).closing(after: source.object).record
            guard original.size == 0 else { throw Self.directoryWithContent }
            var record = ObjectRecord()
            describe(&record, original)
            return try await putDirectory(key, record)
        }
        var change = Change(to: key, if: Conditions(request))
        guard sharesChunks else { return try await source.transfer(change, call, computing: algorithm, describe: describe) }
        change.readsBucket = true
        change.fill = { tree, path in
            let original = try await source.object(in: tree)
            try await tree.concatenate(original.record.size == 0 ? [] : [original.file], to: path)
            var record = original.record
            record.upload = nil
            describe(&record, original.record)
            return record
        }
        return try await call.writer.apply(change, to: call.bucket)
    }
}
