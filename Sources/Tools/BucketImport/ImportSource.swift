import Console
import FileAPI
import NIOCore
import Primitives
import S3Client
import Transfers

/// The bucket of an import.
struct ImportSource: Sendable {
    /// An object, and the file that it becomes.
    struct Item: Sendable {
        let object: BucketClient.Object
        let etag: String
        let modified: WallTime
        let path: FilePath
        /// A key that ends in a slash.
        let isDirectory: Bool

        /// Differs whenever the object's content does.
        var fingerprint: [UInt8] { Array("\(etag) \(object.size)".utf8) }
    }

    private static let operation = "volume import"
    /// Ranges of one object that are read ahead.
    private static let readAhead = 3

    let url: String
    private let destination: FilePath
    private let client: BucketClient
    /// The key of the only object, if the URL names one.
    private let onlyKey: String?

    /// Fails soon if the bucket is unreachable or has nothing at the URL. A prefix takes precedence over an object of its name.
    init(_ text: String, into destination: FilePath, isAnonymous: Bool) async throws {
        func connect(_ url: String, retry: BucketClient.Retry) throws -> BucketClient {
            do { return try BucketClient(reading: BucketAddress(url: url), isAnonymous: isAnonymous, retry: retry) } catch {
                throw CommandFailure.usage(Self.operation, text, error.description)
            }
        }
        let probe = try connect(text, retry: .brief)
        let prefix = probe.address.description
        let listing = try await Self.probe(probe) { try !$0.list(prefix: "", limit: 1, escapesKeys: true).isEmpty }
        self.destination = destination
        if case .success(true) = listing {
            client = try connect(prefix, retry: .persistent)
            (url, onlyKey) = (prefix, nil)
            return
        }
        // The URL as it was typed, because a key is not normalized.
        if !probe.address.prefix.isEmpty, text + "/" == prefix, let slash = text.lastIndex(of: "/") {
            let (parent, key) = (String(text[...slash]), String(text[slash...].dropFirst()))
            if case .success(true) = try await Self.probe(connect(parent, retry: .brief), { try $0.object(key) != nil }) {
                client = try connect(parent, retry: .persistent)
                (url, onlyKey) = (text, key)
                return
            }
        }
        guard case .failure(let refusal) = listing else {
            throw CommandFailure(Self.operation, text, "it has no objects", hint: "name a bucket, or a directory or an object in it")
        }
        throw CommandFailure(Self.operation, text, refusal.description, hint: Self.accessHint(probe))
    }

    /// Returns a refusal, and throws any other failure.
    private static func probe(_ client: BucketClient, _ body: @escaping @Sendable (BucketClient) throws -> Bool) async throws -> Result<
        Bool, BucketFailure
    > {
        try await BucketCalls.call(client, operation, client.address.description) { client in
            do { return .success(try body(client)) } catch let failure as BucketFailure where failure.status == 403 {
                return .failure(failure)
            }
        }
    }

    private static func accessHint(_ client: BucketClient) -> String {
        client.isAnonymous
            ? "the request was not signed; for a private bucket, set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
            : "check the keys and their permissions; for a public bucket, pass --no-sign-request"
    }

    func forEachPage(_ body: ([Item]) async throws -> Void) async throws {
        if let onlyKey {
            guard let object = try await call({ try $0.object(onlyKey) }) else {
                throw CommandFailure(Self.operation, url, "it was deleted during the import")
            }
            return try await body([item(object)])
        }
        var token: String?
        repeat {
            let page = try await call { [token] in try $0.page(prefix: "", after: token, escapesKeys: true) }
            try await body(page.objects.map(item))
            token = page.next
        } while token != nil
    }

    /// A key that no path represents exactly is refused, because two such keys could become one file.
    private func item(_ object: BucketClient.Object) throws -> Item {
        var names = object.key.utf8.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false).map(Array.init)
        let isDirectory = names.last?.isEmpty == true && object.size == 0
        if isDirectory { names.removeLast() }
        let path = FilePath(components: destination.components + names)
        guard FilePath(path.bytes) == path, names.allSatisfy({ $0.count <= 255 }), path.components.first != FilePath.s3Staging.name else {
            throw failure(object, "its key is not a valid path", hint: "rename it, or import another prefix")
        }
        guard let etag = object.etag, let modified = object.modified else {
            throw failure(object, "the listing lacks its ETag or time", hint: "")
        }
        return Item(object: object, etag: etag, modified: modified, path: path, isDirectory: isDirectory)
    }

    private struct Archived: Error {}

    /// Passes the content to `body` in order. Fails if the object is no longer the listed one. Returns false if it is archived, which
    /// a listing cannot show: an archived object may have been restored, and Intelligent-Tiering archives without a change of class.
    func read(_ item: Item, _ body: (UInt64, ByteBuffer) async throws -> Void) async throws -> Bool {
        let (size, step) = (item.object.size, UInt64(TreeSession.transferBytes))
        var (reads, requested, done) = ([Task<ByteBuffer, any Error>](), UInt64(0), UInt64(0))
        defer { for read in reads { read.cancel() } }
        while done < size {
            while reads.count < Self.readAhead, requested < size {
                let range = requested..<min(size, requested + step)
                reads.append(Task { try await read(range, of: item) })
                requested = range.upperBound
            }
            let next = reads.removeFirst()
            let bytes: ByteBuffer
            do {
                bytes = try await withTaskCancellationHandler(operation: { try await next.value }, onCancel: { next.cancel() })
            } catch is Archived { return false }
            try await body(done, bytes)
            done += UInt64(bytes.readableBytes)
        }
        return true
    }

    private func read(_ range: Range<UInt64>, of item: Item) async throws -> ByteBuffer {
        let bytes: ByteBuffer? = try await BucketCalls.call(client, Self.operation, name(of: item.object)) { client in
            do throws(BucketFailure) { return try client.get(item.object.key, range: range, ifMatch: item.etag) } catch {
                if error.code == "InvalidObjectState" { throw Archived() }
                if error.status == 403 { throw failure(item.object, error.description, hint: Self.accessHint(client)) }
                guard error.status == 412 else { throw error }
                return nil
            }
        }
        guard let bytes, bytes.readableBytes == range.count else {
            throw failure(item.object, "it changed during the import", hint: "run the same command again to resume")
        }
        return bytes
    }

    /// The object's URL.
    func location(of object: BucketClient.Object) -> String { client.address.description + object.key }

    private func name(of object: BucketClient.Object) -> String { Terminal.escaped(location(of: object)) }

    func failure(_ object: BucketClient.Object, _ cause: String, hint: String) -> CommandFailure {
        CommandFailure(Self.operation, name(of: object), cause, hint: hint)
    }

    private func call<Value: Sendable>(_ body: @escaping @Sendable (BucketClient) throws -> Value) async throws -> Value {
        try await BucketCalls.call(client, Self.operation, url, body)
    }
}
