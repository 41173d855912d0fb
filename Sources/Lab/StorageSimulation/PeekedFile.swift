import ReplicaStorage
import Storage

/// The result of `SimulatedFileSystem.peek`. It can only be read.
final class PeekedFile: OpenFile, @unchecked Sendable {
    private let path: String
    private let bytes: FileBytes

    init(_ path: String, _ bytes: FileBytes) { (self.path, self.bytes) = (path, bytes) }

    func size() -> UInt64 { UInt64(bytes.cached.count) }

    func read(at offset: UInt64, into out: UnsafeMutableRawBufferPointer) throws(StorageError) -> Int {
        let start = min(Int(offset), bytes.cached.count)
        let count = min(out.count, bytes.cached.count - start)
        if bytes.isUnreadable(start, start + count) { throw .io(operation: "read", path: path, errno: 5) }
        bytes.cached.withUnsafeBytes { source in
            if count > 0 { out.copyMemory(from: UnsafeRawBufferPointer(rebasing: source[start..<start + count])) }
        }
        return count
    }

    func write(_ parts: [UnsafeRawBufferPointer], at offset: UInt64) throws(StorageError) {
        throw .io(operation: "write", path: path, errno: 9)
    }

    func truncate(to length: UInt64) throws(StorageError) { throw .io(operation: "truncate", path: path, errno: 9) }
    func sync() {}
    func startWriteback(at offset: UInt64, count: Int) {}
}

extension LeafOptions {
    init(on disk: SimulatedFileSystem, cacheBytes: Int = .max) {
        self.init(cacheBytes: cacheBytes)
        open = { path throws(StorageError) in try disk.peek(path) }
    }
}
