import FileAPI
import Primitives

/// The keys that some backups refer to.
struct NeededKeys {
    private let store: any BackupStore
    private let sizes: [StoreKey: UInt64]
    private(set) var keys: Set<StoreKey> = []
    /// Kept apart from `keys`: a file's content may equal a page, as in a backup of a backup, and the page must still be read.
    private var visited: Set<Digest> = []

    init(store: any BackupStore, contents: [(key: StoreKey, size: UInt64)]) {
        self.store = store
        sizes = Dictionary(contents.map { ($0.key, $0.size) }) { first, _ in first }
    }

    mutating func add(_ manifest: Manifest) async throws {
        for saved in manifest.filesystems {
            keys.insert(SliceIndex.key(of: saved.name))
            for page in saved.trees.flatMap(\.pages) where visited.insert(page).inserted {
                keys.insert(.object(page))
                for entry in try await store.list(page, of: Entry.self) {
                    keys.formUnion(entry.extentPages.map(StoreKey.object))
                    try await entry.forEachExtentPage(in: store) { extents in
                        for chunk in extents.map(\.chunk) {
                            let (key, expected) = (store.stored(.object(chunk.id)), store.storedSize(UInt64(chunk.length)))
                            guard let size = sizes[key] else { throw Damage(cause: "\(key.path) is missing") }
                            guard size == expected else { throw Damage(cause: "\(key.path) has \(size) bytes, not \(expected)") }
                            keys.insert(.object(chunk.id))
                        }
                    }
                }
            }
        }
    }
}
