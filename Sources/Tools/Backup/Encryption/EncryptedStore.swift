import Console
import Encryption
import Primitives

/// Encrypts everything in a store except its marker, and conceals the digests in its names (docs/formats/encryption.md).
/// An object is bound to its name. One that fails authentication reads as empty, which every reader treats as corrupt.
struct EncryptedStore: BackupStore {
    let base: any BackupStore
    let dataKey: EncryptionKey
    let operation: String

    var location: String { base.location }
    var id: String { base.id }
    var isBucket: Bool { base.isBucket }

    func stored(_ key: StoreKey) -> StoreKey {
        switch key {
        case .object(let digest): .object(dataKey.conceal(digest))
        case .slice(let digest): .slice(dataKey.conceal(digest))
        default: key
        }
    }

    func storedSize(_ size: UInt64) -> UInt64 { Envelope.sealedSize(size) }

    func read(_ key: StoreKey) async throws -> [UInt8]? {
        let name = stored(key)
        return try await base.read(name).map { Envelope(key: dataKey, purpose: name.path).open($0) ?? [] }
    }

    func write(_ bytes: [UInt8], to key: StoreKey) async throws {
        precondition(key != .marker, "the marker of an encrypted store changes only with its key")
        // A server that ignores If-None-Match lets two first backups each create a marker, with different data keys.
        if case .manifest = key, try StoreMarker(try await base.read(.marker) ?? [], of: location, operation).id != id {
            throw CommandFailure(operation, location, "another run has replaced \(StoreMarker.name)", hint: "run this one again")
        }
        let name = stored(key)
        try await base.write(Envelope(key: dataKey, purpose: name.path).seal(bytes), to: name)
    }

    func holds(_ digest: Digest, size: UInt64) async throws -> Bool {
        guard isBucket else { return try await isIntact(digest) }
        return try await base.holds(dataKey.conceal(digest), size: storedSize(size))
    }

    func backups() async throws -> [UInt64] { try await base.backups() }
    func contents() async throws -> [(key: StoreKey, size: UInt64)] { try await base.contents() }
    func delete(_ key: StoreKey) async throws { try await base.delete(key) }
    func lockForRestore(_ backup: UInt64) throws { try base.lockForRestore(backup) }
}
