import APISchema
import Console
import Encryption

/// The file that identifies a backup store and its format, and holds the data key of an encrypted one.
struct StoreMarker {
    static let name = "atoll-backup.json"
    /// A second copy in an encrypted store, all of which is lost without the data key.
    static let copyName = "atoll-backup-copy.json"
    static let missingHint = "if it has \(copyName), copy that to \(name)"
    /// A store keeps version 1 until it holds tagged versions, whose objects an older program would delete as unused, or a volume
    /// with regions, which it would restore everywhere.
    static let taggedVersion: UInt64 = 2
    private static let encryptedVersion: UInt64 = 3

    private let version: UInt64
    let id: String
    var wrappedKey: String?

    init(version: UInt64, id: String) { (self.version, self.id) = (version, id) }

    /// The marker of a new store.
    init(encryptedWith key: EncryptionKey?) {
        self.init(version: key == nil ? 1 : Self.encryptedVersion, id: DirectoryStore.randomName())
        wrappedKey = key?.wrap(.random())
    }

    /// Refuses a marker of another store, beside which the copy may be all that is left of the data key.
    init(in store: any BackupStore, _ operation: String) async throws {
        try self.init(try await store.read(.marker) ?? [], of: store.location, operation)
        guard let bytes = try await store.read(.markerCopy), let copy = try? StoreMarker(bytes, of: store.location, operation),
            copy.id != id || wrappedKey == nil
        else { return }
        throw CommandFailure(
            operation, store.location, "\(Self.name) and \(Self.copyName) belong to different backup directories",
            hint: "save both, then give both names to the one with which --verify succeeds")
    }

    init(_ bytes: [UInt8], of location: String, _ operation: String) throws {
        let json = try? JSONParser.parse(bytes)
        let found = json?["format"]?.text == "atoll-backup" ? json?["version"]?.uint64 ?? 0 : 0
        guard found <= Self.encryptedVersion else {
            throw CommandFailure(
                operation, location, "it has backup format \(found), and this program supports format \(Self.encryptedVersion)",
                hint: "upgrade atoll")
        }
        let wrapped = json?["key"]?.text
        guard found >= 1, let id = json?["id"]?.text, id.utf8.count == 16, UInt64(id, radix: 16) != nil,
            (wrapped != nil) == (found == Self.encryptedVersion)
        else { throw Self.damaged(location, operation) }
        self.init(version: found, id: id)
        wrappedKey = wrapped
    }

    var bytes: [UInt8] {
        let key = wrappedKey.map { #", "key": "\#($0)""# } ?? ""
        return Array((#"{"format": "atoll-backup", "version": \#(version), "id": "\#(id)"\#(key)}"# + "\n").utf8)
    }

    /// Nil if the store is not encrypted.
    func dataKey(with keys: [EncryptionKey], of location: String, _ operation: String) throws -> EncryptionKey? {
        guard let wrappedKey else { return nil }
        do { return try EncryptionKey(unwrapping: wrappedKey, with: keys) } catch {
            guard error != .corrupt else { throw Self.damaged(location, operation) }
            throw CommandFailure(operation, location, error.description, hint: "name its key with --key-file")
        }
    }

    static func notEncrypted(_ location: String, _ operation: String) -> CommandFailure {
        CommandFailure(
            operation, location, "it is not encrypted",
            hint: "omit the key, or convert it with `atoll backup \(location) --copy-to NEW --new-key-file KEY`")
    }

    private static func damaged(_ location: String, _ operation: String) -> CommandFailure {
        CommandFailure(operation, location, "\(name) is damaged", hint: "use another copy of that file, such as \(copyName)")
    }
}
