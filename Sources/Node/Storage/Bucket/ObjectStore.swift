package import Encryption
import Primitives

/// A bucket, as the chunk store uses it. Calls block for a bounded time and throw `.objectStore`.
///
/// A change that returns is durable. One that throws may have taken effect, or may take effect later.
package protocol ObjectStore: Sendable {
    /// A URL for messages, ending in a slash.
    var location: String { get }

    /// Returns only after the store has verified a checksum of the bytes.
    func put(_ bytes: [UInt8], to key: String) throws(StorageError)
    /// Returns nil if there is no such object, and fewer bytes if it ends early.
    func get(_ key: String, range: Range<UInt64>) throws(StorageError) -> SharedBytes?
    /// Copies within the store. Returns false if there is no such source.
    func copy(_ source: String, to key: String) throws(StorageError) -> Bool
    /// Idempotent.
    func delete(_ key: String) throws(StorageError)
    /// As `delete`, but a versioned bucket keeps no trace of the object if it allows that. Returns false if it keeps a delete marker.
    func erase(_ key: String) throws(StorageError) -> Bool
    /// All objects with the prefix, in key order.
    func list(prefix: String) throws(StorageError) -> [StoredObject]
}

extension ObjectStore {
    /// For a store without versions.
    package func erase(_ key: String) throws(StorageError) -> Bool {
        try delete(key)
        return true
    }
}

package struct StoredObject: Hashable, Sendable {
    package let key: String
    package let size: UInt64

    package init(key: String, size: UInt64) {
        self.key = key
        self.size = size
    }
}

/// Settings of a chunk store that keeps its sealed packs in a bucket.
package struct BucketOptions: Sendable {
    package internal(set) var store: any ObjectStore
    /// Starts the key of every pack. It belongs to one data directory (`PrefixClaim`).
    package let prefix: String
    /// The id of that data directory.
    package let owner: UInt64
    /// The object that a refusal named. While that is the newest conflict, the store claims the prefix regardless.
    package var takeOver: String?
    /// Bound of the packs and fetched blocks on the local disk.
    package let cacheBytes: UInt64
    /// Packs that were sealed for their age can be tiny. Those below `bytes` are merged once there are `count` of them.
    package var smallPacks: (bytes: UInt64, count: Int) = (1 << 20, 256)
    /// Size of a ranged read.
    package var blockBytes: UInt64 = 4 << 20
    /// Blocks fetched ahead of a sequential reader.
    package var readaheadBlocks = 4
    /// Age at which the active pack is sealed although it is not full.
    package var sealAfter: Duration = .seconds(60)
    /// How long a write waits for an upload to free space.
    package var backlogTimeout: Duration = .seconds(20)
    /// How long cold reads fail without a request after one has failed.
    package var readBackoff: Duration = .seconds(2)
    /// The operator's key, and then the keys that it replaces. Empty if packs are not encrypted.
    package var keys: [EncryptionKey] = []
    /// Makes a data key. The simulator seeds it.
    package var newKey: @Sendable () -> EncryptionKey = { .random() }
    /// Makes keys unique. The simulator seeds it.
    package var nonce: @Sendable () -> UInt64 = { SystemCall.random() }

    package init(store: any ObjectStore, prefix: String, owner: UInt64, cacheBytes: UInt64) {
        self.store = store
        self.prefix = prefix
        self.owner = owner
        self.cacheBytes = cacheBytes
    }
}

package struct BucketStatistics: Hashable, Sendable {
    /// Bytes of the packs in the bucket.
    package var storedBytes: UInt64 = 0
    /// The part of those that is not encrypted, with the packs that are waiting to be deleted.
    package var unencryptedBytes: UInt64 = 0
    /// Whether the bucket holds the data keys, wrapped by the operator's current key. Nil without a key.
    package var areKeysPublished: Bool?
    /// Bytes on the local disk, including the backlog.
    package var localBytes: UInt64 = 0
    /// Bytes of the packs that are not uploaded yet, and the value at which writes stop.
    package var backlogBytes: UInt64 = 0
    package var backlogLimit: UInt64 = 0
    package var pendingDeletions = 0
    package var uploadedBytes: UInt64 = 0
    package var downloadedBytes: UInt64 = 0
    package var adoptedPacks: UInt64 = 0
    /// How many of the latest deletions of claims, in a row, have left a delete marker in a versioned bucket.
    package var retainedClaims = 0
    /// The error of the last upload and of the last cold read; nil after a success.
    package var uploadFailure: StorageError?
    package var readFailure: StorageError?
}
