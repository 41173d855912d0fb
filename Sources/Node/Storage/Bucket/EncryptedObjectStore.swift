import Encryption

/// Encrypts the packs whose names carry a key id, and passes other objects through. Ranges and sizes are those of the plaintext.
///
/// A segment that fails authentication reads as zeros. Its chunks then fail their hashes, and are quarantined and repaired like any
/// corrupt chunk, while the rest of the pack stays readable. A wrong key cannot have that effect, because a key is chosen by its id.
struct EncryptedObjectStore: ObjectStore {
    private static let purpose = "pack"

    let base: any ObjectStore
    /// Nil if no key is configured.
    let keys: PackKeys?

    var location: String { base.location }

    func put(_ bytes: [UInt8], to key: String) throws(StorageError) { try base.put(try envelope(of: key)?.seal(bytes) ?? bytes, to: key) }

    func get(_ key: String, range: Range<UInt64>) throws(StorageError) -> SharedBytes? {
        guard let envelope = try envelope(of: key) else { return try base.get(key, range: range) }
        let segments = Envelope.sealedRange(range)
        guard let sealed = try base.get(key, range: segments) else { return nil }
        let plain = sealed.withMemory { envelope.open(segments: $0, at: segments.lowerBound).plain }
        return SharedBytes(plain.dropFirst(Int(range.lowerBound % UInt64(Envelope.segmentBytes))).prefix(range.count))
    }

    func copy(_ source: String, to key: String) throws(StorageError) -> Bool {
        precondition(RemotePack.keyID(inName: source) == RemotePack.keyID(inName: key), "a copy keeps the key of \(source)")
        return try base.copy(source, to: key)
    }

    func delete(_ key: String) throws(StorageError) { try base.delete(key) }

    func erase(_ key: String) throws(StorageError) -> Bool { try base.erase(key) }

    func list(prefix: String) throws(StorageError) -> [StoredObject] {
        try base.list(prefix: prefix).map {
            RemotePack.keyID(inName: $0.key) == nil ? $0 : StoredObject(key: $0.key, size: Envelope.plainSize($0.size))
        }
    }

    private func envelope(of object: String) throws(StorageError) -> Envelope? {
        guard let id = RemotePack.keyID(inName: object) else { return nil }
        guard let keys else { throw .objectStore("\(location)\(object) is encrypted; set object_store.key_file on this node") }
        return Envelope(key: try keys.key(id, of: object), purpose: Self.purpose)
    }
}
