import FileAPI
import Primitives
import Synchronization

/// For one file system, the objects that hold the parts of chunks which its last backup saved. It spares reading them from the cluster
/// again, and is not needed to restore.
final class SliceIndex: Sendable {
    private static let capacity = 8 << 20

    private let key: StoreKey
    private let earlier: [Digest: Digest]
    private let used = Mutex<[Digest: Digest]>([:])

    static func key(of name: QualifiedName) -> StoreKey { .slice(SHA256.hash(Array(name.description.utf8))) }

    /// A missing or corrupt index is empty.
    init(of name: QualifiedName, in store: any BackupStore) async throws {
        key = Self.key(of: name)
        let (bytes, size) = (try await store.read(key) ?? [], Digest.byteCount)
        var pairs: [Digest: Digest] = [:]
        if bytes.count % (2 * size) == size, SHA256.hash(Array(bytes.dropFirst(size))) == Digest(bytes.prefix(size)) {
            for start in stride(from: size, to: bytes.count, by: 2 * size) {
                pairs[Digest(bytes[start..<start + size])] = Digest(bytes[start + size..<start + 2 * size])
            }
        }
        earlier = pairs
    }

    func object(of extent: Extent) -> Digest? { earlier[Self.identity(extent)] }

    func record(_ object: Digest, of extent: Extent) {
        let identity = Self.identity(extent)
        used.withLock { if $0.count < Self.capacity { $0[identity] = object } }
    }

    /// Replaces the stored index by the slices that were recorded, unless they are the same.
    func save(to store: any BackupStore) async throws {
        let pairs = used.withLock { $0 }
        guard pairs != earlier else { return }
        let body = pairs.flatMap { $0.key.bytes + $0.value.bytes }
        try await store.write(SHA256.hash(body).bytes + body, to: key)
    }

    private static func identity(_ extent: Extent) -> Digest {
        var writer = XDRWriter()
        writer.write(extent.chunk.id)
        writer.write(extent.chunkOffset)
        writer.write(extent.length)
        return SHA256.hash(writer.bytes)
    }
}
