import APISchema
import Console
import Encryption
import Primitives
import Transfers

/// `atoll backup --new-key-file`: replaces a store's key, or copies its backups to an encrypted store.
package enum KeyJobs {
    private static let operation = "backup"

    /// Wraps the data key with `new`. No object changes.
    package static func replaceKey(of place: BackupPlace, with new: BackupPlace, json: Bool) async throws {
        guard let newKey = new.key else { preconditionFailure("a replacement needs a key") }
        // Opening for writing would create a store in a mistyped place.
        _ = try await place.openBase(writing: false, operation)
        let base = try await place.openBase(writing: true, operation)
        var marker = try await StoreMarker(in: base, operation)
        // After an interruption, the marker may have the new key already.
        let keys = marker.wrappedKey?.hasPrefix(newKey.id) == true ? [newKey] : place.key.map { [$0] } ?? []
        guard let dataKey = try marker.dataKey(with: keys, of: place.location, operation) else {
            throw StoreMarker.notEncrypted(place.location, operation)
        }
        marker.wrappedKey = newKey.wrap(dataKey)
        try await base.write(marker.bytes, to: .marker)
        try await base.write(marker.bytes, to: .markerCopy)
        guard json else { return Terminal.line("\(place.location) now opens with key \(newKey.id), and with no other.") }
        Show.json { writer in writer.object { $0.field("key", newKey.id) } }
    }

    /// Copies every backup under its number, and verifies the copies. It changes nothing in `place`, and resumes an earlier run.
    package static func copy(_ place: BackupPlace, to destination: BackupPlace, json: Bool) async throws {
        let source = try await place.open(operation)
        _ = try await Manifest.load(nil, from: source, operation)
        let overlap = CommandFailure.usage(
            operation, destination.location, "it is not separate from \(place.location)", hint: "copy to a new directory or prefix")
        guard !place.overlaps(destination) else { throw overlap }
        let target = try await destination.open(writing: true, operation)
        // A copy made with another tool has the same data key.
        guard target.id != source.id else { throw overlap }
        let ids = try await source.backups()
        try await resumable(operation) {
            var check = BackupCheck(target, operation)
            var needed = NeededKeys(store: source, contents: try await source.contents())
            for id in ids {
                do { try await copy(id, from: source, to: target, &needed) } catch let damage as Damage {
                    throw CommandFailure(
                        operation, source.location, "backup \(id) is damaged: \(damage.cause)",
                        hint: "repair it with a new backup, or delete it with --forget \(id)")
                }
                try await check.verify(try await Manifest.load(id, from: target, operation).filesystems, of: id)
                if !json { Terminal.line("Copied and verified backup \(id).") }
            }
        }
        guard json else { return }
        Show.json { writer in
            writer.object { writer in
                writer.key("copied")
                writer.array { for id in ids { $0.value(id) } }
            }
        }
    }

    private static func copy(_ id: UInt64, from source: any BackupStore, to target: any BackupStore, _ needed: inout NeededKeys)
        async throws
    {
        let bytes = try await source.read(.manifest(id)) ?? []
        let manifest = try Manifest(id: id, decoding: bytes)
        let earlier = try await target.read(.manifest(id))
        guard earlier == nil || earlier == bytes else {
            throw CommandFailure(operation, target.location, "it has another backup \(id)", hint: "copy to a new directory or prefix")
        }
        let before = needed.keys
        try await needed.add(manifest)
        let digests: [Digest] = needed.keys.subtracting(before).compactMap { if case .object(let digest) = $0 { digest } else { nil } }
        let progress = ProgressLine("copy backup \(id)", total: nil)
        defer { progress.end() }
        try await digests.concurrentMap { digest in
            let object = try await source.object(digest)
            if try await !target.holds(digest, size: UInt64(object.count)) { try await target.write(object, to: .object(digest)) }
            progress.add(object.count)
        }
        if earlier == nil { try await target.write(bytes, to: .manifest(id)) }
    }
}
