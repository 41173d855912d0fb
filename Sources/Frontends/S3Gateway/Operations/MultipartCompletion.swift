import APISchema
import FileAPI
import FileService
import Primitives
import S3Protocol

/// CompleteMultipartUpload. The object shares the chunks of its parts, so no content is copied.
struct MultipartCompletion: Sendable {
    private static let smallestPart: UInt64 = 5 << 20

    private let call: S3Call
    private let upload: Upload
    private var request: S3Request { call.request }

    init(_ call: S3Call) throws { (self.call, upload) = (call, try Upload(call.request)) }

    func run() async throws -> Reply {
        let (key, conditions, listed) = (try ObjectKey(request.key), Conditions(request), try await listedParts())
        var change = Change { tree, temporary in
            try await upload.record(in: tree)
            try await KeyEditor(tree: tree).publish(temporary, as: key, if: conditions)
            try await tree.remove(upload.path, recursive: true)
        }
        change.fill = { tree, path in
            let created = try await upload.record(in: tree)
            let parts = try await listed.concurrently { try await part($0.number, matching: $0.element, in: tree) }
            let record = try combine(parts.map(\.record), created)
            try await tree.concatenate(parts.map(\.file), to: path)
            return record
        }
        let record: ObjectRecord
        do { record = try await call.writer.apply(change, to: call.bucket) } catch let error as S3Error where error.code.status < 500 {
            // A client retries if the response to its first attempt is lost.
            guard let done = try await call.reading({ try await $0.object(key)?.record }), done.upload == upload.id,
                done.etag == Self.etag(of: listed.map { $0.element["ETag"] ?? "" })
            else { throw error }
            record = done
        }
        let fields = [
            XML("Location", text: request.rawPath), XML("Bucket", text: request.bucket), XML("Key", text: request.key), record.tagElement,
            record.checksumElement, record.checksumType.map { XML("ChecksumType", text: $0) },
        ]
        return Reply(XML("CompleteMultipartUploadResult", fields))
    }

    private func listedParts() async throws -> [(number: Int, element: XML)] {
        // Here a checksum header describes the object, not the body.
        let elements = try await Payload(request: request).document("CompleteMultipartUpload", computing: nil).all("Part")
        let numbers = elements.compactMap { Int($0["PartNumber"] ?? "") }
        guard Upload.partNumbers.contains(numbers.count), numbers.count == elements.count else {
            throw S3Error(.malformedXML, "The request must list 1 to 10,000 parts, each with a PartNumber.")
        }
        guard zip(numbers, numbers.dropFirst()).allSatisfy({ $0 < $1 }) else {
            throw S3Error(.invalidPartOrder, "The parts must be listed in ascending order.")
        }
        return zip(numbers, elements).map { ($0, $1) }
    }

    private func part(_ number: Int, matching element: XML, in tree: Tree) async throws -> S3Object {
        guard let part = try await tree.object(at: upload.path(ofPart: number)),
            element["ETag"]?.filter({ $0 != "\"" }) == part.record.etag,
            part.record.algorithm.flatMap({ element[$0.element] }) ?? part.record.checksum == part.record.checksum,
            part.record.size <= S3Request.sizeLimit
        else { throw S3Error(.invalidPart, "Part \(number) was not uploaded, or has another ETag or checksum.") }
        return part
    }

    private static func etag(of tags: [String]) -> String {
        Hex.encode(Checksum.Algorithm.md5.of(tags.flatMap { Hex.decode($0.filter(\.isHexDigit)) ?? [] })) + "-\(tags.count)"
    }

    private func combine(_ parts: [ObjectRecord], _ created: ObjectRecord) throws -> ObjectRecord {
        guard parts.dropLast().allSatisfy({ $0.size >= Self.smallestPart }) else {
            throw S3Error(.entityTooSmall, "Every part except the last must have at least 5 MiB.")
        }
        var record = created
        (record.key, record.upload, record.size) = (nil, upload.id, parts.reduce(0) { $0 + $1.size })
        record.etag = Self.etag(of: parts.map(\.etag))
        record.parts = PartLayout(parts.map(\.size))
        if let size = request.header("x-amz-mp-object-size"), UInt64(size) != record.size {
            throw S3Error(.invalidRequest, "x-amz-mp-object-size differs from the size of the parts, \(record.size).")
        }
        if let algorithm = record.algorithm {
            let sums = parts.map { (crc: $0.checksum.flatMap(Base64.decode) ?? [], size: $0.size) }
            record.checksum =
                record.isComposite
                ? Base64.encode(algorithm.of(sums.flatMap(\.crc))) + "-\(parts.count)" : algorithm.combining(sums).map(Base64.encode)
        }
        let payload = Payload(request: request)
        guard let given = try payload.algorithm(), let value = payload.checksum(given.header) else { return record }
        guard given == record.algorithm else { throw S3Error(.invalidRequest, "The upload was not created with this checksum algorithm.") }
        guard [value, "\(value)-\(parts.count)"].contains(record.checksum) else {
            throw S3Error(.badDigest, "The object does not match \(given.header).")
        }
        return record
    }
}
