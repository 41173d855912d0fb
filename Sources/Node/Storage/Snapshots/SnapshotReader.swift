import Primitives

/// Reads a snapshot's content from its start, through a buffer of 1 MiB. Nothing that it returned is verified until `finish` succeeds.
package final class SnapshotReader {
    private static let bufferSize = 1 << 20

    private let store: SnapshotStore
    private let info: SnapshotInfo
    private let hash = RunningSHA256()
    private var buffer: ArraySlice<UInt8> = []
    /// Bytes read from the file.
    private var offset: UInt64 = 0
    private var failure: StorageError?

    package init(_ info: SnapshotInfo, in store: SnapshotStore) {
        self.info = info
        self.store = store
    }

    /// The next `count` bytes. Returns fewer at the end, and after an error, which `finish` throws.
    package func read(_ count: Int) -> [UInt8] {
        var bytes: [UInt8] = []
        while bytes.count < count {
            guard !buffer.isEmpty || refill() else { break }
            let part = buffer.prefix(count - bytes.count)
            bytes.append(contentsOf: part)
            buffer = buffer.dropFirst(part.count)
        }
        return bytes
    }

    /// Reads the rest. Throws `.corrupt` if the content is not what was written.
    package func finish() throws(StorageError) {
        while refill() {}
        if let failure { throw failure }
        guard offset == info.length, hash.finish() == info.digest else { throw store.destroyed(info) }
    }

    private func refill() -> Bool {
        guard failure == nil else { return false }
        do throws(StorageError) {
            let bytes = try store.read(info, at: offset, count: Self.bufferSize)
            bytes.withUnsafeBytes { hash.update($0) }
            offset += UInt64(bytes.count)
            buffer = bytes[...]
            return !bytes.isEmpty
        } catch {
            failure = error
            return false
        }
    }
}
