import FileAPI
import FileService
import HTTPAPI
import HTTPTypes
import HummingbirdCore
import S3Protocol

/// GetObject, HeadObject and GetObjectTagging.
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

    /// No object has tags, but the AWS CLI reads them before a multipart copy.
    func tags() async throws -> Reply {
        _ = try await call.reading { try await $0.existingObject(request.key) }
        return Reply(XML("Tagging", [XML("TagSet", [])]))
    }

    private func get(from tree: Tree, attempts: Int) async throws -> Reply {
        let object = try await tree.existingObject(request.key)
        var (reply, range) = try head(of: object.record)
        guard request.http.method == .get, !range.isEmpty else { return reply }
        guard case .opened(let handle, _)? = try await tree.ifPresent(.open(path: object.file.path, mode: .read)) else {
            guard attempts > 1 else { throw S3Error(.slowDown, "The object keeps being replaced.") }
            return try await get(from: tree, attempts: attempts - 1)
        }
        // The first window is read before the status is sent, so that unavailable content is an error and not a short body.
        let middle = min(range.lowerBound + UInt64(Tree.windowBytes), range.upperBound)
        let first = try await tree.read(handle, window: range.lowerBound..<middle)
        reply.stream = { emit in
            try await emit(first)
            try await tree.read(handle, middle..<range.upperBound, emit)
        }
        return reply
    }

    private func head(of record: ObjectRecord) throws -> (Reply, Range<UInt64>) {
        let isModified = try Conditions(request).allowsRead(of: record)
        let appliesRange = request.header("if-range").map { $0 == record.quotedTag || $0 == record.modified.httpDate } ?? true
        let wanted = ByteRange.parse(appliesRange ? request.header("range") : nil, size: record.size)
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
        case .unsatisfiable: throw S3Error(.invalidRange, "The range is not satisfiable: the object has \(record.size) bytes.")
        case .part(let part):
            (range, reply.status) = (part, 206)
            reply["Content-Range"] = "bytes \(part.lowerBound)-\(part.upperBound - 1)/\(record.size)"
        }
        reply["Content-Type"] = request.key.utf8.last == .slash ? "application/x-directory" : "binary/octet-stream"
        for (name, value) in record.headers { reply[name] = value }
        for name in ObjectRecord.standardHeaders { if let value = request.query("response-" + name) { reply[name] = value } }
        (reply["Content-Length"], reply["Accept-Ranges"], reply["X-Content-Type-Options"]) = ("\(range.count)", "bytes", "nosniff")
        return (reply, range)
    }
}
