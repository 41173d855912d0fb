import Console
import Primitives

/// Where backups are kept: content-addressed objects and numbered manifests (docs/formats/backup.md).
protocol BackupStore: Sendable {
    /// The store's location, for messages.
    var location: String { get }
    /// Random, and constant for the life of the store.
    var id: String { get }
    /// A bucket has no lock across machines, and reading from it is expensive.
    var isBucket: Bool { get }

    /// The name and the size that an object has in `contents` and for `delete`. They differ from its own in an encrypted store.
    func stored(_ key: StoreKey) -> StoreKey
    func storedSize(_ size: UInt64) -> UInt64
    /// Nil if there is no such key.
    func read(_ key: StoreKey) async throws -> [UInt8]?
    /// Atomic. Writing a manifest first makes all earlier writes durable.
    func write(_ bytes: [UInt8], to key: StoreKey) async throws
    /// The numbers of the manifests, ascending.
    func backups() async throws -> [UInt64]
    /// Whether a new backup may refer to the object without writing it.
    func holds(_ digest: Digest, size: UInt64) async throws -> Bool
    /// The objects and slice indexes. Files with other names are left out.
    func contents() async throws -> [(key: StoreKey, size: UInt64)]
    /// A missing key is no error. Deleting a manifest is durable.
    func delete(_ key: StoreKey) async throws
    /// Excludes other restores of one backup, which would write to the same staging file systems.
    func lockForRestore(_ backup: UInt64) throws
}

enum StoreKey: Hashable, Sendable {
    /// Content, named by its SHA-256.
    case object(Digest)
    /// A `SliceIndex`.
    case slice(Digest)
    case manifest(UInt64)
    /// The `DeletionNotice` of a bucket.
    case deletionNotice
    /// The numbers that an unfinished run is deleting.
    case unfinishedDeletion
    case marker
    case markerCopy

    /// Parses the path of an object or a slice index.
    init?(path: String) {
        guard let digest = path.split(separator: "/").last.flatMap({ Digest(hex: String($0)) }),
            let key = [StoreKey.object(digest), .slice(digest)].first(where: { $0.path == path })
        else { return nil }
        self = key
    }

    var path: String {
        switch self {
        case .object(let digest): "objects/\(digest.hex.prefix(2))/\(digest.hex)"
        case .slice(let digest): "slices/\(digest.hex.prefix(2))/\(digest.hex)"
        case .manifest(let number): "backups/\(number)"
        case .deletionNotice: "deletion.json"
        case .unfinishedDeletion: "deleting.json"
        case .marker: StoreMarker.name
        case .markerCopy: StoreMarker.copyName
        }
    }
}

/// Part of a backup is missing or corrupt.
struct Damage: Error {
    var cause: String

    func failure(_ operation: String, _ store: any BackupStore, backup: UInt64) -> CommandFailure {
        CommandFailure(
            operation, store.location, "backup \(backup) is damaged: \(cause)",
            hint: "use another copy of the directory, or choose another backup with --from")
    }
}

extension BackupStore {
    func stored(_ key: StoreKey) -> StoreKey { key }
    func storedSize(_ size: UInt64) -> UInt64 { size }

    /// The backups that an interrupted run had begun to delete. Their numbers stay valid for `--forget`, and are not reused.
    func unfinishedDeletions() async throws -> [UInt64] {
        guard let bytes = try await read(.unfinishedDeletion) else { return [] }
        return String(decoding: bytes, as: UTF8.self).split { !$0.isNumber }.compactMap { UInt32($0) }.map { UInt64($0) }
    }

    /// Reads an object and checks its SHA-256.
    func object(_ digest: Digest) async throws -> [UInt8] {
        let key = StoreKey.object(digest)
        guard let bytes = try await read(key) else { throw Damage(cause: "\(stored(key).path) is missing") }
        guard SHA256.hash(bytes) == digest else { throw Damage(cause: "\(stored(key).path) does not match its SHA-256") }
        return bytes
    }

    /// Whether the object is present and intact. A new backup therefore never depends on a corrupt object, but replaces it.
    func isIntact(_ digest: Digest) async throws -> Bool { try await read(.object(digest)).map { SHA256.hash($0) } == digest }

    /// Reads an object that is an XDR array.
    func list<Element: XDRCodable>(_ digest: Digest, of type: Element.Type) async throws -> [Element] {
        var reader = XDRReader(try await object(digest))
        do {
            let elements = try reader.array(type)
            try reader.finish()
            return elements
        } catch {
            throw Damage(cause: "\(stored(.object(digest)).path) cannot be decoded: \(error)")
        }
    }
}
