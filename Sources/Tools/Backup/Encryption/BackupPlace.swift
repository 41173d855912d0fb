import Console
import Encryption
import Foundation
import S3Client

/// A directory or an `s3://` URL, and the key that the user gave for it.
package struct BackupPlace: Sendable {
    let location: String
    let key: EncryptionKey?

    package init(_ location: String, keyFile: String?, _ operation: String) throws {
        self.location = location
        do throws(KeyError) { key = try keyFile.map { path throws(KeyError) in try EncryptionKey(file: path) } } catch {
            throw CommandFailure.usage(operation, location, error.description)
        }
    }

    /// With `writing`, an empty place becomes a new store, which is encrypted if there is a key.
    /// A key for an unencrypted store is an error: its provider must not be able to turn encryption off.
    func open(writing: Bool = false, _ operation: String) async throws -> any BackupStore {
        let base = try await openBase(writing: writing, operation)
        let marker = try await StoreMarker(in: base, operation)
        guard let dataKey = try marker.dataKey(with: key.map { [$0] } ?? [], of: location, operation) else {
            guard key == nil else { throw StoreMarker.notEncrypted(location, operation) }
            if writing { try await requireMatchingMarker(base, operation) { !Self.looksEncrypted($0) } }
            return base
        }
        let store = EncryptedStore(base: base, dataKey: dataKey, operation: operation)
        try await requireMatchingMarker(store, operation) { !$0.isEmpty }
        if writing, try await base.read(.markerCopy) != marker.bytes { try await base.write(marker.bytes, to: .markerCopy) }
        return store
    }

    /// With another store's marker, intact backups would look damaged, and new ones would get another key or none.
    private func requireMatchingMarker(_ store: any BackupStore, _ operation: String, opens: ([UInt8]) -> Bool) async throws {
        let ids = try await store.backups()
        for id in ids.reversed() where try await store.read(.manifest(id)).map(opens) ?? true { return }
        guard !ids.isEmpty else { return }
        throw CommandFailure(
            operation, location, "no file in backups/ opens with its \(StoreMarker.name)",
            hint: "restore the marker that belongs to this place; if it does, the files are damaged, so back up to a new place")
    }

    /// A plain manifest is text that starts with 64 hexadecimal digits, and damage rarely leaves none of that.
    private static func looksEncrypted(_ manifest: [UInt8]) -> Bool { manifest.prefix(64).count { $0 >= 0x80 } >= 8 }

    /// Whether deleting one of the two places would delete the other.
    func overlaps(_ other: BackupPlace) -> Bool { components.starts(with: other.components) || other.components.starts(with: components) }

    private var components: [Substring] {
        guard !location.hasPrefix(BucketAddress.scheme) else { return location.split(separator: "/") }
        // Links are resolved in the part of the path that exists.
        var resolved = URL(fileURLWithPath: "/")
        for name in LocalFiles.absolute(location).split(separator: "/") {
            resolved = resolved.appendingPathComponent(String(name)).resolvingSymlinksInPath()
        }
        return ["/"] + resolved.path.split(separator: "/")
    }

    /// The stored bytes, without decryption.
    func openBase(writing: Bool, _ operation: String) async throws -> any BackupStore {
        let marker = writing ? StoreMarker(encryptedWith: key) : nil
        if location.hasPrefix(BucketAddress.scheme) { return try await BucketStore(location, creating: marker, operation) }
        guard let marker else { return try DirectoryStore(reading: location, operation) }
        return try DirectoryStore.writing(location, creating: marker, operation)
    }
}
