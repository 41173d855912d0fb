import APISchema
import Encryption
import Primitives

/// The data keys of a store's packs in a bucket. The operator's key wraps each of them (docs/formats/encryption.md).
///
/// `keys.json` holds them, so that a wrong key is noticed while the bucket is unreachable. The prefix holds each as `keys/ID`, so that
/// another node can adopt the packs. A key is in the prefix before any pack there needs it, and is never deleted.
final class PackKeys: @unchecked Sendable {
    private static let folder = "keys/"
    private static let wrappedLimit: UInt64 = 1_024
    private static let currentField = "current"

    private struct Entry {
        let key: EncryptionKey
        let wrapped: String
    }

    /// The id of the key of new packs.
    let currentID: String
    private let path: String
    private let options: BucketOptions
    private let master: EncryptionKey

    private let monitor = Monitor()
    private var entries: [String: Entry]
    private var saved: Set<String> = []
    /// The keys that the prefix is known to hold, wrapped by `master`.
    private var published: Set<String> = []

    private static func path(in directory: String) -> String { directory + "/keys.json" }

    /// Nil if the store is not encrypted. Wraps the data keys again if one of the previous keys had wrapped them.
    /// Without `keys.json`, it reads the keys of `uploaded` from the bucket, so that a wrong key is refused then too.
    static func open(
        _ directory: String, _ options: BucketOptions, uploaded: () throws(StorageError) -> [RemotePack], system: any FileSystem
    ) throws(StorageError) -> PackKeys? {
        let path = path(in: directory)
        var (currentID, entries, isChanged) = (String?.none, [String: Entry](), !system.exists(path))
        if system.exists(path) {
            let corrupt = StorageError.invalid(
                operation: "open \(path)", what: "the file is corrupt; remove it, and the node reads its data keys from the bucket")
            guard let json = MetadataFile.parse(try system.file(path, .read).read(at: 0, count: 1 << 20)), case .object(let members) = json
            else { throw corrupt }
            for id in members.map(\.name) where id != currentField {
                let wrapped = json[id]?.text ?? ""
                let key: EncryptionKey
                do { key = try EncryptionKey(unwrapping: wrapped, with: options.keys) } catch {
                    throw error == .corrupt ? corrupt : .key(location: options.store.location + options.prefix, cause: "\(error)")
                }
                guard key.id == id else { throw corrupt }
                let isCurrent = wrapped.hasPrefix(options.keys[0].id)
                entries[id] = Entry(key: key, wrapped: isCurrent ? wrapped : options.keys[0].wrap(key))
                isChanged = isChanged || !isCurrent
            }
            currentID = json[currentField]?.text
            guard entries[currentID ?? ""] != nil else { throw corrupt }
        }
        guard let master = options.keys.first else { return nil }
        for id in try currentID == nil ? uploaded().compactMap(\.keyID) : [] where entries[id] == nil {
            let name = options.prefix + folder + id
            let wrapped = try options.store.get(name, range: 0..<wrappedLimit).map { String(decoding: $0.array, as: UTF8.self) }
            let key: EncryptionKey
            do { key = try EncryptionKey(unwrapping: wrapped ?? "", with: options.keys) } catch {
                guard error == .corrupt else { throw .key(location: options.store.location + options.prefix, cause: "\(error)") }
                throw .invalid(
                    operation: "open \(path)", what: "it is missing, and so is a valid \(name); restore one, or replace the node")
            }
            (currentID, entries[key.id]) = (key.id, Entry(key: key, wrapped: master.wrap(key)))
        }
        if currentID == nil {
            let key = options.newKey()
            (currentID, entries[key.id]) = (key.id, Entry(key: key, wrapped: master.wrap(key)))
        }
        let keys = PackKeys(currentID: currentID ?? "", path: path, options: options, master: master, entries: entries)
        if isChanged { try keys.save(system) } else { keys.saved = Set(entries.keys) }
        return keys
    }

    private init(currentID: String, path: String, options: BucketOptions, master: EncryptionKey, entries: [String: Entry]) {
        (self.currentID, self.path, self.options, self.master, self.entries) = (currentID, path, options, master, entries)
    }

    /// Whether the prefix is known to hold all data keys, wrapped by the operator's current key.
    var isPublished: Bool { monitor.withLock { published.count == entries.count } }

    /// The data key of the pack `object`. An unknown one is read from the prefix of that object.
    func key(_ id: String, of object: String) throws(StorageError) -> EncryptionKey {
        if let known = monitor.withLock({ entries[id] }) { return known.key }
        let name = object.prefix(upTo: object.lastIndex(of: "/").map { object.index(after: $0) } ?? object.startIndex) + Self.folder + id
        func failure(_ cause: String) -> StorageError { .objectStore("cannot decrypt \(options.store.location)\(object): \(cause)") }
        guard let wrapped = try read(String(name)) else { throw failure("its data key \(name) is missing") }
        let key: EncryptionKey
        do { key = try EncryptionKey(unwrapping: wrapped, with: options.keys) } catch {
            throw failure(error == .corrupt ? "\(name) is corrupt" : "\(error); add that key to object_store.previous_key_files")
        }
        guard key.id == id else { throw failure("\(name) holds another key") }
        let entry = Entry(key: key, wrapped: master.wrap(key))
        monitor.withLock { if entries[id] == nil { entries[id] = entry } }
        return key
    }

    /// Makes all data keys durable, on the disk and in the prefix. The caller has checked the prefix's claim.
    /// With `verifying`, it also reads those that it has written before: a delayed request may have replaced one.
    func publish(_ store: ChunkStore, verifying: Bool = false) throws(StorageError) {
        if monitor.withLock({ saved.count < entries.count }), let ledger = store.bucket?.ledger {
            ledger.lock()
            defer { ledger.unlock() }
            try store.requireOpen()
            try save(store.system)
        }
        let due = monitor.withLock { entries.filter { verifying || !published.contains($0.key) }.sorted { $0.key < $1.key } }
        for (id, entry) in due where store.options.mutant != .dataKeyNotPublished {
            let name = options.prefix + Self.folder + id
            if try read(name) != entry.wrapped {
                monitor.withLock { _ = published.remove(id) }
                try options.store.put(Array(entry.wrapped.utf8), to: name)
            }
            monitor.withLock { _ = published.insert(id) }
        }
    }

    private func read(_ name: String) throws(StorageError) -> String? {
        try options.store.get(name, range: 0..<Self.wrappedLimit).map { String(decoding: $0.array, as: UTF8.self) }
    }

    private func save(_ system: any FileSystem) throws(StorageError) {
        let all = monitor.withLock { entries.sorted { $0.key < $1.key } }
        let members: [(name: String, value: JSON)] = all.map { ($0.key, .string($0.value.wrapped)) }
        try system.replace(path, with: MetadataFile.bytes([(Self.currentField, .string(currentID))] + members))
        monitor.withLock { saved = Set(all.map(\.key)) }
    }
}
