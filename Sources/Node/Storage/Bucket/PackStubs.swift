import Chunks
import Primitives

/// A pack in the bucket. Every upload has a new nonce, so a delayed request can never overwrite or delete a later upload.
struct RemotePack: Hashable, Sendable {
    let number: UInt64
    let nonce: UInt64
    let size: UInt64

    var name: String { "\(PackFiles.digits(number))-\(Hex.encode(nonceBytes))" }
    var nonceBytes: [UInt8] { withUnsafeBytes(of: nonce.bigEndian) { Array($0) } }

    func key(in prefix: String) -> String { "\(prefix)\(name).pack" }
}

/// The local records of confirmed uploads. A stub, `packs/NUMBER.stub`, holds the nonce (8 bytes) and a copy of the pack's footer.
/// With the stubs, a store opens and rebuilds its index while the bucket is unreachable.
struct PackStubs: Sendable {
    private static let nonceSize = 8

    let directory: String
    let system: any FileSystem

    func path(_ number: UInt64) -> String { "\(directory)/\(PackFiles.digits(number)).stub" }

    func write(_ pack: RemotePack, footer: [UInt8]) throws(StorageError) {
        try system.replace(path(pack.number), with: pack.nonceBytes + footer)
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
            size <= Self.nonceSize + PackFooter.size(entries: PackFooter.maximumEntries),
            let bytes = try file.readIfReadable(at: 0, count: Int(size)), bytes.count == size
        else { return nil }
        return bytes.withUnsafeBytes { stub in
            let footer = stub.part(Self.nonceSize, stub.count - Self.nonceSize)
            let offset = footer.uint64(at: footer.count - PackFooter.trailerSize)
            guard offset < 1 << 62, let entries = try? PackFooter.entries(footer, at: offset) else { return nil }
            return (RemotePack(number: number, nonce: stub.uint64(at: 0), size: offset + UInt64(footer.count)), entries)
        }
    }
}
