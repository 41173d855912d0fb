import FileAPI
import FileService
import S3Protocol

/// CreateMultipartUpload, UploadPart, UploadPartCopy and AbortMultipartUpload.
struct MultipartWrites: Sendable {
    let call: S3Call
    private var request: S3Request { call.request }

    func create() async throws -> Reply {
        guard try !ObjectKey(request.key).isDirectory else { throw ObjectWrites.directoryWithContent }
        let upload = Upload(new: request.key)
        var record = ObjectRecord()
        (record.key, record.headers) = (request.key, try ObjectRecord.headers(of: request))
        record.tags = try TagSet(request)
        if let algorithm = try request.header("x-amz-checksum-algorithm").map(Checksum.Algorithm.init(named:)) {
            let types = (algorithm == .crc64nvme ? [] : ["COMPOSITE"]) + (algorithm.isCRC ? ["FULL_OBJECT"] : [])
            let type = request.header("x-amz-checksum-type") ?? types[0]
            guard types.contains(type) else { throw S3Error(.invalidRequest, "The checksum type does not suit the algorithm.") }
            (record.algorithm, record.isComposite) = (algorithm, type == "COMPOSITE")
        }
        let change = Change { [record] tree, _ in try await KeyEditor(tree: tree).putDirectory(upload.path, record) }
        try await call.writer.apply(change, to: call.bucket)
        let fields = [XML("Bucket", text: request.bucket), XML("Key", text: request.key), XML("UploadId", text: upload.id)]
        var reply = Reply(XML("InitiateMultipartUploadResult", fields))
        (reply["x-amz-checksum-algorithm"], reply["x-amz-checksum-type"]) = (record.algorithm?.rawValue.uppercased(), record.checksumType)
        return reply
    }

    func uploadPart() async throws -> Reply {
        let (upload, number) = (try Upload(request), try request.partNumber())
        let declared = try await call.reading(upload.record).algorithm
        let change = Change { tree, temporary in
            guard try await tree.ifPresent(.rename(from: temporary, to: upload.path(ofPart: number), noReplace: false)) != nil else {
                throw Upload.missing
            }
        }
        if let source = call.source {
            let range = request.amzHeaders["x-amz-copy-source-range"]
            let record = try await source.transfer(change, call, range: range, computing: declared) { _, _ in }
            return Reply(XML("CopyPartResult", [record.timeElement, record.tagElement, record.checksumElement]))
        }
        let payload = Payload(request: request)
        let algorithm = try payload.algorithm() ?? declared
        guard algorithm == declared ?? algorithm else {
            throw S3Error(.invalidRequest, "The part's checksum algorithm differs from the upload's.")
        }
        let record = try await call.writer.upload(change, to: call.bucket, size: request.objectSize()) {
            try await payload.read(computing: algorithm, $0)
        }
        return record.reply()
    }

    func abort() async throws -> Reply {
        let upload = try Upload(request)
        let change = Change { tree, _ in
            try await upload.record(in: tree)
            try await tree.remove(upload.path, recursive: true)
        }
        try await call.writer.apply(change, to: call.bucket)
        return Reply(status: 204)
    }
}
