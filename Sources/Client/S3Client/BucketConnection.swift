internal import APISchema
internal import AsyncHTTPClient
internal import Foundation
internal import NIOCore
internal import NIOHTTP1
internal import NIOPosix
internal import NIOSSL
internal import Primitives
internal import S3Protocol
internal import Synchronization

/// Signs and sends requests to one bucket, and retries transient failures with exponential backoff and jitter. Calls block.
final class BucketConnection: Sendable {
    struct Call {
        let method: HTTPMethod
        let key: String?
        var query: [(name: String, value: String)] = []
        var headers: [String: String] = [:]
        var body: [UInt8] = []
        var responseLimit = 16 << 20
        /// Without this, Google Cloud Storage decompresses an object that is stored with `Content-Encoding: gzip`, and ignores `Range`.
        /// It also returns a weak ETag, which no `If-Match` accepts.
        var acceptsGzip = false
    }

    private static let transientCodes: Set<String> = [
        "RequestTimeout", "SlowDown", "InternalError", "ServiceUnavailable", "OperationAborted", "ConditionalRequestConflict",
        "XAmzContentSHA256Mismatch", "IncompleteBody", "BadDigest",
    ]

    /// It changes when the server names another region for the bucket.
    private let current: Mutex<BucketAddress>
    /// Nil if requests are not signed.
    let keys: KeyProvider?
    private let retry: BucketClient.Retry
    /// Reads of objects have a short idle timeout, so that a node turns to another replica within a request's deadline.
    private let reads: HTTPClient
    private let others: HTTPClient

    init(_ address: BucketAddress, keys: KeyProvider?, retry: BucketClient.Retry) throws(BucketFailure) {
        var tls = TLSConfiguration.makeClientConfiguration()
        if let file = address.caFile {
            guard let roots = try? NIOSSLCertificate.fromPEMFile(file) else { throw BucketFailure("cannot read certificates from \(file)") }
            tls.trustRoots = .certificates(roots)
        }
        let proxy = try HTTPSProxy.selected(for: address.origin)
        func client(idleSeconds: Int64) -> HTTPClient {
            var configuration = HTTPClient.Configuration(tlsConfiguration: tls, redirectConfiguration: .disallow)
            configuration.timeout = .init(connect: .seconds(5), read: .seconds(idleSeconds), write: .seconds(idleSeconds))
            configuration.connectionPool = .init(idleTimeout: .seconds(5), concurrentHTTP1ConnectionsPerHostSoftLimit: 256)
            configuration.connectionPool.retryConnectionEstablishment = false
            configuration.proxy = proxy
            configuration.httpVersion = .http1Only
            configuration.http1_1ConnectionDebugInitializer = {
                $0.setOption(.recvAllocator, value: AdaptiveRecvByteBufferAllocator(minimum: 4_096, initial: 16_384, maximum: 256 << 10))
            }
            return HTTPClient(eventLoopGroupProvider: .singleton, configuration: configuration)
        }
        current = Mutex(address)
        (self.keys, self.retry) = (keys, retry)
        (reads, others) = (client(idleSeconds: 8), client(idleSeconds: 30))
    }

    deinit {
        for client in [reads, others] { client.shutdown { _ in withExtendedLifetime(client) {} } }
    }

    /// Returns the body of a successful response.
    func send(_ call: Call) throws(BucketFailure) -> ByteBuffer { try response(to: call).body }

    func response(to call: Call) throws(BucketFailure) -> BucketExchange.Response {
        var call = call
        let payload = SHA256.hash(call.body).hex
        // A bucket with Object Lock refuses uploads without it.
        if call.method == .PUT, call.headers["x-amz-copy-source"] == nil {
            call.headers["content-md5"] = Base64.encode(Checksum.Algorithm.md5.of(call.body))
        }
        let deadline = ContinuousClock.now + retry.time
        var attempt = 1
        while true {
            do throws(BucketFailure) { return try sendOnce(call, payload: payload) } catch {
                guard error.isTransient, attempt < retry.attempts, ContinuousClock.now < deadline else { throw error }
            }
            Thread.sleep(forTimeInterval: 0.1 * Double(1 << min(attempt - 1, 6)) * .random(in: 0.5...1.5))
            attempt += 1
        }
    }

    private func sendOnce(_ call: Call, payload: String) throws(BucketFailure) -> BucketExchange.Response {
        let address = current.withLock { $0 }
        var headers = try signedHeaders(call, payload: payload, address)
        // Not signed, because proxies rewrite it.
        if call.acceptsGzip { headers.add(name: "accept-encoding", value: "gzip") }
        let url = address.origin + address.path(call.key) + (call.query.isEmpty ? "" : "?" + SignatureV4.canonicalQuery(call.query))
        let response: BucketExchange.Response
        do {
            let request = try HTTPClient.Request(url: url, method: call.method, headers: headers, body: BucketExchange.body(call.body))
            let client = call.method == .GET && call.key != nil ? reads : others
            let exchange = BucketExchange(limit: call.responseLimit, hasBody: call.method != .HEAD)
            response = try client.execute(request: request, delegate: exchange, deadline: .now() + .minutes(10)).wait()
        } catch {
            throw error as? BucketFailure ?? unreachable(error, address)
        }
        let (status, body) = (response.status, response.body)
        let isSuccess = (200..<300).contains(status.code)
        if isSuccess, call.headers["range"] != nil, status != .partialContent, call.headers["range"]?.hasPrefix("bytes=0-") != true {
            throw BucketFailure("\(address.origin) does not support ranged reads")
        }
        // A copy can fail after its status has been sent.
        if isSuccess, call.headers["x-amz-copy-source"] == nil { return response }
        let document = XML(parsing: Array(body.readableBytesView.drop { $0 <= 32 }))
        if isSuccess, document?.name == "CopyObjectResult" { return response }
        let code = document?["Code"] ?? ""
        let message = document?["Message"].map { ": \($0.prefix(300))" } ?? ""
        var failure = BucketFailure("\(address.origin) returned \(status.code) \(code.isEmpty ? status.reasonPhrase : code)\(message)")
        (failure.status, failure.code) = (status.code, code)
        failure.isTransient = isSuccess || [408, 429, 500, 502, 503, 504].contains(status.code) || Self.transientCodes.contains(code)
        if [301, 307, 400].contains(status.code),
            let moved = response.headers.first(name: "x-amz-bucket-region").flatMap({ address.moved(to: $0) })
        {
            current.withLock { $0 = moved }
            failure.isTransient = true
        }
        throw failure
    }

    private func unreachable(_ error: any Error, _ address: BucketAddress) -> BucketFailure {
        var cause = "\(error)"
        let connection = error as? NIOConnectionError
        if let system = (connection?.connectionErrors.first?.error ?? error) as? IOError {
            cause = String(cString: strerror(system.errnoCode))
        } else if connection?.connectionErrors.isEmpty == true {
            cause = "the host name does not resolve"
        } else if let http = error as? HTTPClientError {
            cause = http.shortDescription
        }
        let isUntrusted = cause.contains("CERTIFICATE_VERIFY_FAILED") || cause.contains("failedToValidateHostname")
        var failure = BucketFailure("cannot reach \(address.origin): \(isUntrusted ? "its certificate is not trusted" : cause)")
        failure.isTransient = !isUntrusted
        return failure
    }

    private func signedHeaders(_ call: Call, payload: String, _ address: BucketAddress) throws(BucketFailure) -> HTTPHeaders {
        let now = WallTime(nanoseconds: Int64(time(nil)) * 1_000_000_000)
        guard let credentials = try keys?.keys(at: now) else { return HTTPHeaders(call.headers.map { ($0, $1) }) }
        var fields = call.headers
        fields["host"] = address.host
        fields["x-amz-date"] = now.amzDate
        fields["x-amz-content-sha256"] = payload
        fields["x-amz-security-token"] = credentials.sessionToken
        let sorted = fields.sorted { $0.key < $1.key }.map { (name: $0.key, value: $0.value) }
        let signer = SignatureV4(secret: credentials.secretKey, time: now, region: address.region)
        let signature = signer.sign(
            method: call.method.rawValue, path: address.path(call.key), query: call.query, headers: sorted, payload: payload)
        let authorization =
            "\(SignatureV4.algorithm) Credential=\(credentials.accessKey)/\(signer.scope), "
            + "SignedHeaders=\(sorted.map(\.name).joined(separator: ";")), Signature=\(signature)"
        return HTTPHeaders(sorted.map { ($0.name, $0.value) } + [("authorization", authorization)])
    }
}
