import APISchema
import HummingbirdCore
import NIOCore
import Primitives
import S3Protocol

/// Receives consecutive parts of an object.
typealias Emit = (ByteBuffer) async throws -> Void

/// The body of a request, decoded and verified against every digest that the client sent.
struct Payload: Sendable {
    private static let documentLimit: UInt64 = 4 << 20

    let request: S3Request

    /// A checksum in a header or a presigned URL. The JavaScript SDK puts that of no bytes into every URL, which says nothing.
    func checksum(_ name: String) -> String? {
        if let value = request.header(name) { return value }
        guard let algorithm = Checksum.Algorithm(rawValue: String(name.dropFirst("x-amz-checksum-".count))) else { return nil }
        return request.amzHeaders[name].flatMap { $0 == Base64.encode(algorithm.of([])) ? nil : $0 }
    }

    /// The algorithm of the request's checksum header or trailer.
    func algorithm() throws -> Checksum.Algorithm? {
        let names = Set(
            request.amzHeaders.keys.filter { checksum($0) != nil } + [request.header("x-amz-trailer")?.lowercased() ?? ""])
        let prefix = "x-amz-checksum-"
        let words = names.filter { $0.hasPrefix(prefix) }.map { String($0.dropFirst(prefix.count)) }
            .filter { !["algorithm", "type", "mode"].contains($0) }
        guard words.count <= 1 else { throw S3Error(.invalidRequest, "A request may have only one x-amz-checksum- header.") }
        return try words.first.map(Checksum.Algorithm.init(named:))
    }

    /// Emits the body in windows. They are valid only if it returns. `algorithm` is computed, and verified if the client sent a value.
    func read(computing algorithm: Checksum.Algorithm?, _ emit: Emit) async throws -> ObjectRecord {
        let size = try request.objectSize()
        var (decoder, sha256) = try encoding()
        let md5 = try request.header("content-md5").map { text in
            guard let bytes = Base64.decode(text), bytes.count == 16 else { throw S3Error(.invalidDigest, "Content-MD5 is not valid.") }
            return bytes
        }
        var digest = ContentDigest(algorithm)
        let signed = sha256.map { _ in Checksum(.sha256) }
        var window = ByteBuffer()
        var pieces = request.http.body.makeAsyncIterator()
        while true {
            let piece: ByteBuffer?
            do { piece = try await pieces.next() } catch { throw error as? S3Error ?? Self.incomplete }
            guard let piece else { break }
            var full: [ByteBuffer] = []
            func take(_ bytes: UnsafeRawBufferPointer) {
                var rest = bytes[...]
                while !rest.isEmpty {
                    if window.readableBytes == 0 { window.reserveCapacity(min(Tree.windowBytes, Int(size ?? 1 << 16))) }
                    let part = UnsafeRawBufferPointer(rebasing: rest.prefix(Tree.windowBytes - window.readableBytes))
                    rest = rest.dropFirst(window.writeBytes(part))
                    guard window.readableBytes == Tree.windowBytes else { continue }
                    full.append(window)
                    window = ByteBuffer()
                }
                digest.update(bytes)
                signed?.update(bytes)
            }
            try piece.withUnsafeReadableBytes { if decoder == nil { take($0) } else { try decoder?.feed($0, emit: take) } }
            guard digest.size <= size ?? S3Request.sizeLimit else { throw size == nil ? S3Error.tooLarge : Self.incomplete }
            for window in full { try await emit(window) }
        }
        let trailers = try decoder?.finish() ?? [:]
        guard digest.size == size ?? digest.size else { throw Self.incomplete }
        guard signed?.finish() == sha256 else { throw S3Error(.xAmzContentSHA256Mismatch, "The body does not match x-amz-content-sha256.") }
        let record = digest.finish()
        if let md5, Hex.encode(md5) != record.etag { throw S3Error(.badDigest, "The body does not match Content-MD5.") }
        try verifyChecksum(of: record, trailers: trailers)
        if window.readableBytes > 0 { try await emit(window) }
        return record
    }

    /// Reads an XML body with this root element.
    func document(_ name: String, computing algorithm: Checksum.Algorithm?) async throws -> XML {
        let tooLarge = S3Error(.maxMessageLengthExceeded, "The request body exceeds \(Self.documentLimit) bytes.")
        guard try request.objectSize() ?? 0 <= Self.documentLimit else { throw tooLarge }
        var bytes: [UInt8] = []
        _ = try await read(computing: algorithm) { window in
            bytes += window.readableBytesView
            guard bytes.count <= Self.documentLimit else { throw tooLarge }
        }
        guard let document = XML(parsing: bytes), document.name == name else {
            throw S3Error(.malformedXML, "The body is not a well-formed \(name) document.")
        }
        return document
    }

    static let incomplete = S3Error(.incompleteBody, "The body does not have the declared length.")

    private func encoding() throws -> (decoder: ChunkedDecoder?, sha256: [UInt8]?) {
        switch (request.header("x-amz-content-sha256") ?? SignatureV4.unsignedPayload, request.signature) {
        case (SignatureV4.unsignedPayload, _): return (nil, nil)
        case ("STREAMING-UNSIGNED-PAYLOAD-TRAILER", _): return (ChunkedDecoder(signer: nil, seed: ""), nil)
        case ("STREAMING-AWS4-HMAC-SHA256-PAYLOAD", let signature?), ("STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER", let signature?):
            return (ChunkedDecoder(signer: signature.signer, seed: signature.value), nil)
        case (let text, _):
            guard let hash = Digest(hex: text) else { throw S3Error(.invalidArgument, "x-amz-content-sha256 has an unsupported value.") }
            return (nil, hash.bytes)
        }
    }

    private func verifyChecksum(of record: ObjectRecord, trailers: [String: String]) throws {
        guard let algorithm = record.algorithm, try self.algorithm() == algorithm else { return }
        guard let given = (checksum(algorithm.header) ?? trailers[algorithm.header]).flatMap(Base64.decode),
            given.count == algorithm.byteCount
        else { throw S3Error(.invalidRequest, "The value of \(algorithm.header) is missing or invalid.") }
        guard Base64.encode(given) == record.checksum else { throw S3Error(.badDigest, "The body does not match \(algorithm.header).") }
    }
}

/// Computes the ETag and the checksum of new content.
struct ContentDigest {
    private(set) var size: UInt64 = 0
    private let algorithm: Checksum.Algorithm?
    private let md5 = Checksum(.md5)
    private let checksum: Checksum?

    init(_ algorithm: Checksum.Algorithm?) { (self.algorithm, checksum) = (algorithm, algorithm.map(Checksum.init)) }

    mutating func update(_ bytes: UnsafeRawBufferPointer) {
        size += UInt64(bytes.count)
        md5.update(bytes)
        checksum?.update(bytes)
    }

    func finish() -> ObjectRecord {
        var record = ObjectRecord(etag: Hex.encode(md5.finish()), size: size)
        (record.algorithm, record.checksum) = (algorithm, checksum.map { Base64.encode($0.finish()) })
        return record
    }
}

extension Checksum.Algorithm {
    init(named name: String) throws {
        guard let known = Self(rawValue: name.lowercased()) else {
            throw S3Error(.notImplemented, "Atoll does not support the checksum algorithm \(name.prefix(40)).")
        }
        self = known
    }
}
