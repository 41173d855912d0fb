import Console
import Foundation
import NIOCore
import Primitives
import S3Client
import Synchronization
import Transfers

/// A backup store in an S3 bucket, with the layout of a directory store.
///
/// A bucket has no locks. Runs on one machine exclude each other locally. Between machines, a manifest is created conditionally, so
/// that one backup never replaces another.
struct BucketStore: BackupStore {
    let location: String
    private(set) var id = ""
    let isBucket = true
    private let operation: String
    private var client: BucketClient
    /// The sizes of the objects that `holds` may rely on. One listing replaces a request for each object.
    private let inventory = Inventory()

    private final class Inventory: Sendable {
        let listing = Mutex<Task<Void, any Error>?>(nil)
        let sizes = Mutex<[Digest: UInt64]>([:])
    }

    /// With a marker, it opens the store for writing, and an empty prefix becomes a new store.
    init(_ url: String, creating new: StoreMarker?, _ operation: String) async throws {
        let writing = new != nil
        (location, self.operation) = (url, operation)
        // A wrong endpoint fails soon. Once the server has responded, outages are retried for longer.
        do { client = try BucketClient(BucketAddress(url: url), retry: .brief) } catch {
            throw CommandFailure.usage(operation, url, error.description)
        }
        if let bytes = new?.bytes, try await call({ try $0.list(prefix: "", limit: 2).allSatisfy { $0.key.isEmpty } }) {
            _ = try await call { try $0.create(bytes, at: StoreMarker.name) }
        }
        guard let marker = try await call({ try $0.get(StoreMarker.name) }) else {
            throw writing
                ? CommandFailure(
                    operation, url, "it is neither empty nor an Atoll backup", hint: "choose a new prefix; \(StoreMarker.missingHint)")
                : CommandFailure(
                    operation, url, "it is not an Atoll backup", hint: "name a prefix that `atoll backup` wrote; \(StoreMarker.missingHint)"
                )
        }
        id = try StoreMarker(Array(buffer: marker), of: url, operation).id
        client = try BucketClient(client.address, retry: .persistent)
        if writing { try lock("write", otherwise: "another backup is writing to it") }
    }

    func lockForRestore(_ backup: UInt64) throws {
        try lock("restore-\(backup)", otherwise: "another restore of backup \(backup) is running")
    }

    func read(_ key: StoreKey) async throws -> [UInt8]? { try await call { try $0.get(key.path).map { Array(buffer: $0) } } }

    /// Checks only the size, or every incremental backup would download all data.
    func holds(_ digest: Digest, size: UInt64) async throws -> Bool {
        let listing = inventory.listing.withLock { listing in
            let task =
                listing
                ?? Task {
                    try await list("objects/") { key, size in
                        if case .object(let digest) = key { inventory.sizes.withLock { $0[digest] = size } }
                    }
                }
            listing = task
            return task
        }
        try await withTaskCancellationHandler {
            try await listing.value
        } onCancel: {
            listing.cancel()
            inventory.listing.withLock { $0 = nil }
        }
        return inventory.sizes.withLock { $0[digest] == size }
    }

    func contents() async throws -> [(key: StoreKey, size: UInt64)] {
        var found: [(key: StoreKey, size: UInt64)] = []
        for folder in ["objects/", "slices/"] { try await list(folder) { found.append(($0, $1)) } }
        return found
    }

    /// A large folder is listed by its 256 subfolders, to bound the memory of each listing.
    private func list(_ folder: String, _ body: (StoreKey, UInt64) -> Void) async throws {
        func visit(_ objects: [(key: String, size: UInt64)]) {
            for object in objects { if let key = StoreKey(path: object.key) { body(key, object.size) } }
        }
        let limit = 100_000
        let first = try await call { try $0.list(prefix: folder, limit: limit) }
        guard first.count >= limit else { return visit(first) }
        for shard in UInt8.min ... .max { visit(try await call { try $0.list(prefix: "\(folder)\(Hex.encode([shard]))/") }) }
    }

    func delete(_ key: StoreKey) async throws { try await call { try $0.delete(key.path) } }

    func write(_ bytes: [UInt8], to key: StoreKey) async throws {
        guard case .manifest = key else {
            try await call { try $0.put(bytes, to: key.path) }
            if case .object(let digest) = key { inventory.sizes.withLock { $0[digest] = UInt64(bytes.count) } }
            return
        }
        guard try await call({ try $0.create(bytes, at: key.path) }) else {
            throw CommandFailure(operation, location, "another backup finished at the same time", hint: "run this one again")
        }
    }

    func backups() async throws -> [UInt64] {
        let prefix = "backups/"
        let keys = try await call { try $0.list(prefix: prefix).map(\.key) }
        return keys.compactMap { UInt32($0.dropFirst(prefix.count)) }.map { UInt64($0) }.sorted()
    }

    private func call<Value: Sendable>(_ body: @escaping @Sendable (BucketClient) throws -> Value) async throws -> Value {
        try await BucketCalls.call(client, operation, location, body)
    }

    /// Binds a name in the abstract socket namespace, which the kernel releases when the process ends.
    private func lock(_ purpose: String, otherwise cause: String) throws {
        let file = socket(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        var address = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: "\0atoll-backup-\(id)-\(purpose)".utf8) }
        let status = withUnsafeBytes(of: &address) {
            bind(file, $0.baseAddress!.assumingMemoryBound(to: sockaddr.self), socklen_t($0.count))
        }
        guard status != 0, errno == EADDRINUSE else { return }
        throw CommandFailure(operation, location, cause, hint: "wait until that one ends")
    }
}
