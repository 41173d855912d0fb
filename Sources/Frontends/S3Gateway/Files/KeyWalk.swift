import APISchema
import FileAPI
import S3Protocol

/// The parameters that all listings of keys share.
struct KeyFilter: Sendable {
    let prefix: [UInt8]
    let delimiter: [UInt8]
    private let isURLEncoded: Bool

    init(_ request: S3Request) throws {
        (prefix, delimiter) = (Array((request.query("prefix") ?? "").utf8), Array((request.query("delimiter") ?? "").utf8))
        isURLEncoded = request.query("encoding-type") != nil
        guard request.query("encoding-type") ?? "url" == "url" else { throw S3Error(.invalidArgument, "encoding-type must be url.") }
    }

    /// The key up to the first delimiter after the prefix; nil if there is none.
    func commonPrefix(of key: [UInt8]) -> [UInt8]? {
        guard !delimiter.isEmpty else { return nil }
        return key.indices.dropFirst(prefix.count).first { key[$0...].starts(with: delimiter) }.map {
            Array(key[..<($0 + delimiter.count)])
        }
    }

    func element(_ name: String, _ key: some Collection<UInt8>) -> XML {
        XML(name, text: isURLEncoded ? PercentCoding.encode(key, keepSlash: true) : String(decoding: key, as: UTF8.self))
    }

    /// The parameters, as a response repeats them.
    var elements: [XML?] {
        [
            element("Prefix", prefix), delimiter.isEmpty ? nil : element("Delimiter", delimiter),
            isURLEncoded ? XML("EncodingType", text: "url") : nil,
        ]
    }
}

/// Walks a tree in the byte order of its keys.
struct KeyWalk {
    struct Item: Sendable {
        let key: [UInt8]
        /// Nil for a common prefix.
        let path: FilePath?
    }

    let tree: Tree
    let directories: SortedDirectories
    let filter: KeyFilter
    /// Only greater keys and prefixes are returned.
    let marker: [UInt8]
    let limit: Int
    /// Bounds the walk, because links can multiply the prefixes exponentially.
    var linkedDirectoriesLeft = 100_000

    mutating func run() async throws -> [Item] {
        let base = Array(filter.prefix[..<(filter.prefix.lastIndex(of: .slash).map { $0 + 1 } ?? 0)])
        guard let path = base.isEmpty ? .root : try? ObjectKey(String(decoding: base, as: UTF8.self)).path else { return [] }
        var items: [Item] = []
        try await visit(KeyDirectory.at(path, in: tree), key: base, &items)
        return items
    }

    private mutating func visit(_ directory: KeyDirectory?, key base: [UInt8], _ items: inout [Item]) async throws {
        guard let directory, let attributes = try await tree.stat(directory.path) else { return }
        if directory.isBehindLink { linkedDirectoriesLeft -= 1 }
        guard linkedDirectoriesLeft > 0 else { throw S3Error(.invalidRequest, "The listing follows too many links. Use a longer prefix.") }
        if base.starts(with: filter.prefix), marker.lexicographicallyPrecedes(base),
            try await tree.object(at: directory.path, isDirectory: true) != nil
        {
            items.append(Item(key: base, path: directory.path))
        }
        let names = try await directories.names(in: attributes, tree)
        for name in names.from({ isWanted(base + $0.bytes) }) {
            let key = base + name.bytes
            guard items.count < limit, key.starts(with: filter.prefix) else { return }
            guard key.count <= ObjectKey.lengthLimit else { continue }
            if let common = filter.commonPrefix(of: key) {
                guard (items.last?.key ?? marker).lexicographicallyPrecedes(common), try await exists(name, in: directory) else { continue }
                items.append(Item(key: common, path: nil))
            } else if key.last == .slash {
                try await visit(directory.child(name.bytes.dropLast(), in: tree), key: key, &items)
            } else if try await exists(name, in: directory) {
                items.append(Item(key: key, path: directory.path.appending(name.bytes)))
            }
        }
    }

    /// Whether a link leads to the kind of object that its name stands for.
    private func exists(_ name: SortedNames.Name, in directory: KeyDirectory) async throws -> Bool {
        guard name.isLink else { return true }
        if name.bytes.last == .slash { return try await directory.child(name.bytes.dropLast(), in: tree) != nil }
        return try await tree.stat(directory.path.appending(name.bytes))?.type == .file
    }

    /// Whether the name, or a key below it, is past both the marker and the start of the prefix.
    private func isWanted(_ key: [UInt8]) -> Bool {
        let passesMarker = marker.lexicographicallyPrecedes(key) || (key.last == .slash && marker.starts(with: key))
        return passesMarker && !key.lexicographicallyPrecedes(filter.prefix)
    }
}
