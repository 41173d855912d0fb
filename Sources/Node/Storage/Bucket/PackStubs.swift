import Chunks
import Encryption
import Primitives

/// A pack in the bucket. Every upload has a new nonce, so a delayed request can never overwrite or delete a later upload.
struct RemotePack: Hashable, Sendable {
    let number: UInt64
    let nonce: UInt64
    /// Of the plaintext.
    let size: UInt64
    /// The id of its data key. Nil if it is not encrypted.
    let keyID: String?

    var name: String { "\(PackFiles.digits(number))-\(Hex.encode(nonceBytes))" }
    var nonceBytes: [UInt8] { withUnsafeBytes(of: nonce.bigEndian) { Array($0) } }

    func key(in prefix: String) -> String { "\(prefix)\(name)\(keyID.map { "." + $0 } ?? "").pack" }

    static func keyID(inName key: String) -> String? {
        guard key.hasSuffix(".pack") else { return nil }
        let end = key.dropLast(".pack".count).suffix(17)
        return end.first == "." && EncryptionKey.isID(String(end.dropFirst())) ? String(end.dropFirst()) : nil
    }
}

/// The local records of confirmed uploads. A stub, `packs/NUMBER.stub`, holds the nonce (8 bytes), the key id (8 bytes) if the pack
/// is encrypted, and a copy of the pack's footer. With the stubs, a store opens and rebuilds its index while the bucket is unreachable.
struct PackStubs: Sendable {
    private static let nonceSize = 8
    private static let keyIDSize = 8

    let directory: String
    let system: any FileSystem

    func path(_ number: UInt64) -> String { "\(directory)/\(PackFiles.digits(number)).stub" }

    func write(_ pack: RemotePack, footer: [UInt8]) throws(StorageError) {
        try system.replace(path(pack.number), with: pack.nonceBytes + (pack.keyID.flatMap { Hex.decode($0) } ?? []) + footer)
    }

    func remove(_ number: UInt64) throws(StorageError) {
        try system.remove(path(number))
        try system.syncDirectory(directory)
    }

    /// Nil if the stub is corrupt.
    func read(_ number: UInt64) throws(StorageError) -> (pack: RemotePack, entries: [PackEntry])? {
        let file = try system.file(path(number), .read)
        let size = try file.size()
        guard size >= Self.nonceSize + PackFooter.size(entries: 0),
            size <= Self.nonceSize + Self.keyIDSize + PackFooter.size(entries: PackFooter.maximumEntries),
            let bytes = try file.readIfReadable(at: 0, count: Int(size)), bytes.count == size
        else { return nil }
        return bytes.withUnsafeBytes { stub in
            let offset = stub.uint64(at: stub.count - PackFooter.trailerSize)
            // The footer's length and checksum show where it starts.
            for start in [Self.nonceSize, Self.nonceSize + Self.keyIDSize] where offset < 1 << 62 {
                let footer = stub.part(start, stub.count - start)
                guard let entries = try? PackFooter.entries(footer, at: offset) else { continue }
                let keyID = start == Self.nonceSize ? nil : Hex.encode(Array(bytes[Self.nonceSize..<start]))
                return (RemotePack(number: number, nonce: stub.uint64(at: 0), size: offset + UInt64(footer.count), keyID: keyID), entries)
            }
            return nil
        }
    }
}
