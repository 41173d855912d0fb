internal import APISchema
import FileAPI
import FileService
import HTTPAPI
import HTTPTypes
import HummingbirdCore
import Primitives
import S3Protocol

/// GetObject, HeadObject and GetObjectAcl.
struct ObjectReads {
    let call: S3Call
    private var request: S3Request { call.request }

    func get() async throws -> Reply {
        let tree = try await Tree(call.bucket, call.service, readOnly: true)
        do {
            var reply = try await get(from: tree, attempts: 8)
            reply.tree = tree
            return reply
        } catch {
            await tree.close()
            throw error
        }
    }

    func acl() async throws -> Reply {
        _ = try await call.object()
        return Reply(BucketSetting.privateACL)
    }

    private func get(from tree: Tree, attempts: Int) async throws -> Reply {
        let object = try await tree.existingObject(request.key)
        var (reply, range) = try head(of: object.record)
        guard request.http.method == .get, !range.isEmpty else { return reply }
        if request.isForwarded, call.bucket.kind == .nfs, range.count > Tree.windowBytes { return Reply(status: S3Forwarder.declined) }
        do {
            reply.stream = try await ObjectReader(object.file, range, in: tree).stream
        } catch let error as S3Error where error == Tree.changed && attempts > 1 {
            return try await get(from: tree, attempts: attempts - 1)
        }
        return reply
    }

    /// The bytes that `partNumber` or the Range header selects.
    private func selection(of record: ObjectRecord) throws -> ByteRange {
        guard request.query("partNumber") != nil else {
            let appliesRange = request.header("if-range").map { $0 == record.quotedTag || $0 == record.modified.httpDate } ?? true
            return ByteRange.parse(appliesRange ? request.header("range") : nil, size: record.size)
        }
        let number = try request.partNumber()
        guard request.header("range") == nil else { throw S3Error(.invalidRequest, "A request cannot have both Range and partNumber.") }
        guard let range = record.parts?.range(ofPart: number) ?? (number == 1 ? 0..<record.size : nil) else {
            let details = [XML("PartNumberRequested", text: number), XML("ActualPartCount", text: record.parts?.count ?? 1)]
            throw S3Error(.invalidPartNumber, "The object has no part \(number).", details: details)
        }
        return range.isEmpty ? .whole : .part(range)
    }

    private func head(of record: ObjectRecord) throws -> (Reply, Range<UInt64>) {
        let isModified = try Conditions(request).allowsRead(of: record)
        let wanted = try selection(of: record)
        var reply = record.reply(withChecksum: isModified && wanted == .whole && request.header("x-amz-checksum-mode") == "ENABLED")
        reply["Last-Modified"] = record.modified.httpDate
        guard isModified else {
            reply.status = 304
            for name in ["cache-control", "expires"] { reply[name] = record.headers[name] }
            return (reply, 0..<0)
        }
        var range = 0..<record.size
        switch wanted {
        case .whole: break
        case .unsatisfiable:
            let details = [XML("RangeRequested", text: request.header("range") ?? ""), XML("ActualObjectSize", text: record.size)]
            throw S3Error(.invalidRange, "The range is not satisfiable: the object has \(record.size) bytes.", details: details)
        case .part(let part):
            (range, reply.status) = (part, 206)
            reply["Content-Range"] = "bytes \(part.lowerBound)-\(part.upperBound - 1)/\(record.size)"
        }
        if request.query("partNumber") != nil { reply["x-amz-mp-parts-count"] = record.parts.map { "\($0.count)" } }
        if case let count = record.tags.tags.count, count > 0 { reply["x-amz-tagging-count"] = "\(count)" }
        reply["Content-Type"] = request.key.utf8.last == .slash ? "application/x-directory" : "binary/octet-stream"
        for (name, value) in record.headers { reply[name] = value }
        for name in ObjectRecord.standardHeaders { if let value = request.query("response-" + name) { reply[name] = value } }
        (reply["Content-Length"], reply["Accept-Ranges"], reply["X-Content-Type-Options"]) = ("\(range.count)", "bytes", "nosniff")
        return (reply, range)
    }
}
