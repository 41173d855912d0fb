internal import APISchema
package import NIOCore
internal import NIOHTTP1
package import Primitives
internal import S3Protocol

/// The operations on a bucket that nodes and backups need. Keys are relative to the address's prefix. Calls block.
package struct BucketClient: Sendable {
    package struct Retry: Sendable {
        /// For callers that have another replica, or that try again by themselves.
        package static let brief = Retry(attempts: 5, time: .seconds(5))
        package static let persistent = Retry(attempts: 10, time: .seconds(90))

        let attempts: Int
        /// No attempt starts after this time.
        let time: Duration
    }

    package struct Object: Sendable {
        package let key: String
        package let size: UInt64
        package let etag: String?
        /// In whole seconds.
        package let modified: WallTime?
    }

    private typealias Call = BucketConnection.Call

    package let address: BucketAddress
    private let connection: BucketConnection
    /// Whether other programs wrote the objects, which may then have a `Content-Encoding`.
    private var isForeign = false

    /// Checks that there are credentials, but sends nothing.
    package init(_ address: BucketAddress, credentialsFile: String? = nil, retry: Retry) throws(BucketFailure) {
        self.address = address
        connection = try BucketConnection(address, keys: KeyProvider(file: credentialsFile, address), retry: retry)
    }

    /// For a bucket that may be public. Requests are not signed if `isAnonymous`, or if the user has no AWS identity.
    package init(reading address: BucketAddress, isAnonymous: Bool, retry: Retry) throws(BucketFailure) {
        var keys: KeyProvider?
        do throws(BucketFailure) { keys = isAnonymous ? nil : try KeyProvider(file: nil, address) } catch {
            guard error.code == BucketIdentity.missingCode else { throw error }
        }
        self.address = address
        connection = try BucketConnection(address, keys: keys, retry: retry)
        isForeign = true
    }

    package var isAnonymous: Bool { connection.keys == nil }

    /// Whether the keys are those of a role. They expire, so they must not be copied to a file.
    package var usesRole: Bool { connection.keys?.usesRole == true }

    /// The server verifies the SHA-256 of the bytes.
    package func put(_ bytes: [UInt8], to key: String) throws(BucketFailure) {
        _ = try connection.send(Call(method: .PUT, key: key, body: bytes))
    }

    /// Returns false if the key has other content. Atomic only on servers that support `If-None-Match`.
    package func create(_ bytes: [UInt8], at key: String) throws(BucketFailure) -> Bool {
        do throws(BucketFailure) {
            if try head(key) == nil { _ = try connection.send(Call(method: .PUT, key: key, headers: ["if-none-match": "*"], body: bytes)) }
        } catch {
            if error.status == 501 { try put(bytes, to: key) } else if error.status != 412 { throw error }
        }
        // A retry may have been refused because of its own first attempt.
        return try get(key) == ByteBuffer(bytes: bytes)
    }

    /// Nil if there is no such object. A range must not be empty; it is cut at the end of the object.
    package func get(_ key: String, range: Range<UInt64>? = nil, ifMatch: String? = nil) throws(BucketFailure) -> ByteBuffer? {
        var call = Call(method: .GET, key: key, responseLimit: max(range?.count ?? 1 << 30, 64 << 10))
        call.headers["if-match"] = ifMatch
        call.acceptsGzip = isForeign && range != nil
        call.headers["range"] = range.map { "bytes=\($0.lowerBound)-\($0.upperBound - 1)" }
        do throws(BucketFailure) { return try sendUnlessMissing(call) } catch {
            guard error.status == 416 else { throw error }
            return ByteBuffer()
        }
    }

    /// What a listing would say of one object, for a caller who may not list. Nil if there is no such object.
    package func object(_ key: String) throws(BucketFailure) -> Object? {
        guard let headers = try head(key) else { return nil }
        let length = headers.first(name: "x-goog-stored-content-length") ?? headers.first(name: "content-length")
        guard let size = length.flatMap({ UInt64($0) }) else {
            throw BucketFailure("\(address.origin) did not return the object's size")
        }
        let modified = headers.first(name: "last-modified").flatMap { WallTime(httpDate: $0) }
        return Object(key: key, size: size, etag: headers.first(name: "etag"), modified: modified)
    }

    /// Nil if there is no such object.
    private func head(_ key: String) throws(BucketFailure) -> HTTPHeaders? {
        do throws(BucketFailure) { return try connection.response(to: Call(method: .HEAD, key: key, acceptsGzip: isForeign)).headers } catch
        {
            guard error.status == 404 else { throw error }
            return nil
        }
    }

    /// Returns false if there is no such source.
    package func copy(_ source: String, to key: String) throws(BucketFailure) -> Bool {
        let origin = PercentCoding.encode("/\(address.bucket)/\(address.prefix)\(source)".utf8, keepSlash: true)
        return try sendUnlessMissing(Call(method: .PUT, key: key, headers: ["x-amz-copy-source": origin])) != nil
    }

    package func delete(_ key: String) throws(BucketFailure) { _ = try sendUnlessMissing(Call(method: .DELETE, key: key)) }

    /// Deletes an object by its version id, which leaves no delete marker in a versioned bucket. That takes `s3:DeleteObjectVersion`,
    /// and Object Lock forbids it, so it falls back to `delete`. Returns false if that has left a delete marker.
    package func erase(_ key: String) throws(BucketFailure) -> Bool {
        guard let headers = try head(key) else { return true }
        if let version = headers.first(name: "x-amz-version-id") {
            do throws(BucketFailure) {
                _ = try connection.send(Call(method: .DELETE, key: key, query: [("versionId", version)]))
                // An upload that was retried has several versions.
                if try head(key) == nil { return true }
            } catch {
                if error.isTransient { throw error }
            }
        }
        return try connection.response(to: Call(method: .DELETE, key: key)).headers.first(name: "x-amz-delete-marker") != "true"
    }

    /// In key order. Stops after the page that reaches `limit`.
    package func list(prefix: String, limit: Int = .max, escapesKeys: Bool = false) throws(BucketFailure) -> [(key: String, size: UInt64)] {
        var objects: [(key: String, size: UInt64)] = []
        var token: String?
        repeat {
            let page = try page(prefix: prefix, after: token, escapesKeys: escapesKeys, limit: limit)
            objects += page.objects.map { ($0.key, $0.size) }
            token = page.next
        } while token != nil && objects.count < limit
        return objects
    }

    /// One page of a listing. `escapesKeys` is needed for keys with characters that XML cannot carry.
    package func page(prefix: String, after token: String?, escapesKeys: Bool = false, limit: Int = .max) throws(BucketFailure) -> (
        objects: [Object], next: String?
    ) {
        let invalid = BucketFailure("\(address.origin) returned an invalid listing; check that it is an S3 endpoint")
        var call = Call(method: .GET, key: nil, query: [("list-type", "2"), ("prefix", address.prefix + prefix)])
        if let token { call.query.append(("continuation-token", token)) }
        if limit < 1_000 { call.query.append(("max-keys", "\(limit)")) }
        if escapesKeys { call.query.append(("encoding-type", "url")) }
        guard let page = XML(parsing: Array(buffer: try connection.send(call))), page.name == "ListBucketResult" else { throw invalid }
        var objects: [Object] = []
        let isEscaped = page["EncodingType"] == "url"
        for entry in page.all("Contents") {
            guard let text = entry["Key"],
                let key = isEscaped ? PercentCoding.decode(text.replacing("+", with: " ")[...]) : Array(text.utf8),
                key.starts(with: (address.prefix + prefix).utf8), let size = UInt64(entry["Size"] ?? "")
            else { throw invalid }
            let modified = entry["LastModified"].flatMap { WallTime(amzDate: $0.prefix(19).filter { !"-:".contains($0) } + "Z") }
            let name = String(decoding: key.dropFirst(address.prefix.utf8.count), as: UTF8.self)
            objects.append(Object(key: name, size: size, etag: entry["ETag"], modified: modified))
        }
        guard page["IsTruncated"] == "true" else { return (objects, nil) }
        guard let next = page["NextContinuationToken"], next != token else { throw invalid }
        return (objects, next)
    }

    /// A 404 for a missing bucket, or from a proxy, says nothing about the object.
    private func sendUnlessMissing(_ call: Call) throws(BucketFailure) -> ByteBuffer? {
        do throws(BucketFailure) { return try connection.send(call) } catch {
            guard error.code == "NoSuchKey" else { throw error }
            return nil
        }
    }
}
