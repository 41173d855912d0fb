import Console
import FileAPI
import NIOCore
import Primitives
import S3Client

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
    private var client: BucketClient

    /// Fails soon if the bucket is unreachable or the prefix is empty.
    init(_ url: String, into destination: FilePath) async throws {
        do { client = try BucketClient(BucketAddress(url: url), retry: .brief) } catch {
            throw CommandFailure.usage(Self.operation, url, error.description)
        }
        (self.url, self.destination) = (client.address.description, destination)
        guard try await call({ try !$0.list(prefix: "", limit: 1, escapesKeys: true).isEmpty }) else {
            throw CommandFailure(Self.operation, self.url, "it has no objects", hint: "name a bucket, or a directory in it")
        }
        client = try BucketClient(client.address, retry: .persistent)
    }

    func forEachPage(_ body: ([Item]) async throws -> Void) async throws {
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

    /// Passes the content to `body` in order. Fails if the object is no longer the listed one.
    func read(_ item: Item, _ body: (UInt64, ByteBuffer) async throws -> Void) async throws {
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
            let bytes = try await withTaskCancellationHandler(operation: { try await next.value }, onCancel: { next.cancel() })
            try await body(done, bytes)
            done += UInt64(bytes.readableBytes)
        }
    }

    private func read(_ range: Range<UInt64>, of item: Item) async throws -> ByteBuffer {
        let bytes: ByteBuffer? = try await call { client in
            do throws(BucketFailure) { return try client.get(item.object.key, range: range, ifMatch: item.etag) } catch {
                guard error.status == 412 else { throw error }
                return nil
            }
        }
        guard let bytes, bytes.readableBytes == range.count else {
            throw failure(item.object, "it changed during the import", hint: "run the same command again to resume")
        }
        return bytes
    }

    func failure(_ object: BucketClient.Object, _ cause: String, hint: String) -> CommandFailure {
        CommandFailure(Self.operation, Terminal.escaped(url + object.key), cause, hint: hint)
    }

    private func call<Value: Sendable>(_ body: @escaping @Sendable (BucketClient) throws -> Value) async throws -> Value {
        try await BucketStore.call(client, Self.operation, url, body)
    }
}
