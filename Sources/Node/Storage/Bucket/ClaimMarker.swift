import Primitives

/// An empty object whose key names the data directory that owns a prefix, and a point in that directory's history.
/// No two claims share a key, so a delayed request cannot undo a later claim.
struct ClaimMarker: Hashable, Comparable, Sendable {
    static let folder = "owner/"

    let directory: UInt64
    /// Counts the directory's claims. 0 means that it has made none.
    let generation: UInt64
    /// Distinguishes two copies of a directory that have reached the same generation.
    let nonce: UInt64

    var name: String { "\(Self.hex(directory))-\(PackFiles.digits(generation))-\(Self.hex(nonce))" }

    func key(in prefix: String) -> String { prefix + Self.folder + name }

    static func < (a: ClaimMarker, b: ClaimMarker) -> Bool { (a.generation, a.nonce, a.directory) < (b.generation, b.nonce, b.directory) }

    /// The markers in a listing of `prefix`, oldest first.
    static func all(in objects: [StoredObject], prefix: String) -> [ClaimMarker] {
        let start = (prefix + folder).utf8
        return objects.filter { $0.key.utf8.starts(with: start) }
            .compactMap { ClaimMarker(name: String(decoding: $0.key.utf8.dropFirst(start.count), as: UTF8.self)) }.sorted()
    }

    private static func hex(_ value: UInt64) -> String { Hex.encode(withUnsafeBytes(of: value.bigEndian) { Array($0) }) }
}

extension ClaimMarker {
    init?(name: String) {
        let fields = name.split(separator: "-")
        guard fields.count == 3, let directory = UInt64(fields[0], radix: 16), let generation = UInt64(fields[1]), generation < 1 << 62,
            let nonce = UInt64(fields[2], radix: 16)
        else { return nil }
        self.init(directory: directory, generation: generation, nonce: nonce)
        guard self.name == name else { return nil }
    }
}
