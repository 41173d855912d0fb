/// How a file is opened.
package enum FileMode: Hashable, Sendable {
    case read, readWrite
    /// Creates a file, and fails if it exists.
    case create
}

/// A disk's capacity and free space, in bytes.
package struct DiskSpace: Hashable, Sendable {
    package var capacity: UInt64
    package var free: UInt64
    package init(capacity: UInt64, free: UInt64) {
        self.capacity = capacity
        self.free = free
    }
}

/// The storage layer's interface to the disk. `POSIXFileSystem` is the real implementation, `FileFaults` injects faults for tests, and
/// `StorageSimulation` models pages, caches and power failures.
///
/// Implementations guarantee only the following:
/// - A write is durable once a later `OpenFile.sync` has returned.
/// - A created, renamed or removed name is durable once a later `syncDirectory` has returned.
/// - A rename is atomic.
///
/// Any subset of the unsynced changes may survive a crash.
package protocol FileSystem: Sendable {
    func open(_ path: String, _ mode: FileMode) throws(StorageError) -> any OpenFile
    /// Creates one directory. Succeeds if it exists.
    func makeDirectory(_ path: String) throws(StorageError)
    /// The names in a directory, in byte order, without `.` and `..`.
    func names(_ path: String) throws(StorageError) -> [String]
    func exists(_ path: String) -> Bool
    /// Removes a file. Succeeds if it does not exist. Open handles remain readable.
    func remove(_ path: String) throws(StorageError)
    func removeEmptyDirectory(_ path: String)
    func rename(_ from: String, to: String) throws(StorageError)
    func syncDirectory(_ path: String) throws(StorageError)
    /// The capacity and free space of the file system that contains `path`.
    func space(_ path: String) throws(StorageError) -> DiskSpace
    /// Locks a directory exclusively. Throws `.locked` if it is locked already.
    func lock(_ directory: String) throws(StorageError) -> any DirectoryHold
    /// The name of the SQLite VFS for this file system, or nil for the default one.
    var databaseSystem: String? { get }
}

/// An open file: positioned reads and writes, from any thread. It is closed with its last reference, so a
/// reader can continue after the file is removed.
package protocol OpenFile: AnyObject, Sendable {
    func size() throws(StorageError) -> UInt64
    /// Reads until `out` is full or the file ends. Returns the number of bytes read.
    func read(at offset: UInt64, into out: UnsafeMutableRawBufferPointer) throws(StorageError) -> Int
    /// Reads consecutive bytes into several buffers, like preadv(2), until they are full or the file ends.
    func read(at offset: UInt64, scattering parts: [UnsafeMutableRawBufferPointer]) throws(StorageError) -> Int
    /// Fills `parts` without the page cache, if that is possible and worthwhile. Otherwise returns false.
    func readDirect(at offset: UInt64, scattering parts: [UnsafeMutableRawBufferPointer]) -> Bool
    /// Writes the parts consecutively, starting at `offset`. After an error, any number of bytes may have been written.
    func write(_ parts: [UnsafeRawBufferPointer], at offset: UInt64) throws(StorageError)
    /// Writes without the page cache if possible. Address, length and offset are multiples of `UncachedBlocks.size`.
    func writeDirect(_ blocks: UnsafeRawBufferPointer, at offset: UInt64) throws(StorageError)
    /// Makes everything written so far durable, with the size that is needed to read it.
    func sync() throws(StorageError)
    func truncate(to length: UInt64) throws(StorageError)
    /// Starts writing a range to the disk, without waiting, so that a later sync finds little to do.
    func startWriteback(at offset: UInt64, count: Int)
}

extension OpenFile {
    package func read(at offset: UInt64, scattering parts: [UnsafeMutableRawBufferPointer]) throws(StorageError) -> Int {
        try readEach(parts, at: offset)
    }
    package func readDirect(at offset: UInt64, scattering parts: [UnsafeMutableRawBufferPointer]) -> Bool { false }
    package func writeDirect(_ blocks: UnsafeRawBufferPointer, at offset: UInt64) throws(StorageError) { try write([blocks], at: offset) }

    /// Implements `read(at:scattering:)` with one read for each part.
    func readEach(_ parts: [UnsafeMutableRawBufferPointer], at offset: UInt64) throws(StorageError) -> Int {
        var done = 0
        for part in parts {
            let count: Int = try read(at: offset + UInt64(done), into: part)
            done += count
            if count < part.count { break }
        }
        return done
    }
}

/// An exclusive lock on a directory. It lasts until `release` is called or the process exits.
package protocol DirectoryHold: AnyObject, Sendable {
    /// Releases the lock. Idempotent.
    func release()
}

extension FileSystem where Self == POSIXFileSystem {
    /// The file system of this machine.
    package static var posix: POSIXFileSystem { POSIXFileSystem() }
}

/// Operations built from the protocol's requirements.
extension FileSystem {
    func file(_ path: String, _ mode: FileMode) throws(StorageError) -> File { File(path, try open(path, mode)) }

    /// Creates a directory and its ancestors durably, because losing a directory's name loses its content. Existing directories are
    /// synced too: a process may have been killed just after creating them.
    func makeDirectories(_ path: String) throws(StorageError) {
        guard let parent = Self.parent(of: path) else { return }
        try makeDirectories(parent)
        if !exists(path) { try makeDirectory(path) }
        do throws(StorageError) { try syncDirectory(parent) } catch {
            // This process cannot have changed a directory that it may not read or write.
            guard case .io(_, _, let code) = error, SystemCall.meansForbidden(code) else { throw error }
        }
    }

    /// Writes a small file so that after a crash it has the old or the new content, whole.
    func replace(_ path: String, with bytes: [UInt8]) throws(StorageError) {
        let temporary = path + ".tmp"
        try remove(temporary)
        let file = try file(temporary, .create)
        try file.write(bytes, at: 0)
        try file.sync()
        try rename(temporary, to: path)
        if let parent = Self.parent(of: path) { try syncDirectory(parent) }
    }

    private static func parent(of path: String) -> String? {
        guard path != "/", let slash = path.lastIndex(of: "/") else { return nil }
        return slash == path.startIndex ? "/" : String(path[..<slash])
    }
}

/// An open file with its path, and convenience methods.
final class File: Sendable {
    let path: String
    private let handle: any OpenFile
    private let readsDirectly: Bool

    init(_ path: String, _ handle: any OpenFile, readsDirectly: Bool = false) {
        self.path = path
        self.handle = handle
        self.readsDirectly = readsDirectly
    }

    /// The same file, for reads that should not fill the page cache.
    var direct: File { File(path, handle, readsDirectly: true) }

    func size() throws(StorageError) -> UInt64 { try handle.size() }
    func read(at offset: UInt64, into out: UnsafeMutableRawBufferPointer) throws(StorageError) -> Int {
        if readsDirectly, handle.readDirect(at: offset, scattering: [out]) { return out.count }
        return try handle.read(at: offset, into: out)
    }
    func read(at offset: UInt64, scattering parts: [UnsafeMutableRawBufferPointer]) throws(StorageError) -> Int {
        if readsDirectly, handle.readDirect(at: offset, scattering: parts) { return parts.reduce(0) { $0 + $1.count } }
        return try handle.read(at: offset, scattering: parts)
    }
    func write(_ parts: [UnsafeRawBufferPointer], at offset: UInt64) throws(StorageError) { try handle.write(parts, at: offset) }
    func writeDirect(_ blocks: UnsafeRawBufferPointer, at offset: UInt64) throws(StorageError) {
        try handle.writeDirect(blocks, at: offset)
    }
    func sync() throws(StorageError) { try handle.sync() }
    func truncate(to length: UInt64) throws(StorageError) { try handle.truncate(to: length) }
    func startWriteback(at offset: UInt64, count: Int) { handle.startWriteback(at: offset, count: count) }

    /// Reads `count` bytes at `offset`, or fewer if the file ends.
    func read(at offset: UInt64, count: Int) throws(StorageError) -> [UInt8] {
        var failure: StorageError?
        let bytes = [UInt8](unsafeUninitializedCapacity: count) { buffer, initialized in
            do throws(StorageError) {
                initialized = try read(at: offset, into: UnsafeMutableRawBufferPointer(buffer))
            } catch { failure = error }
        }
        if let failure { throw failure }
        return bytes
    }

    func write(_ bytes: [UInt8], at offset: UInt64) throws(StorageError) {
        try bytes.withBytes { buffer throws(StorageError) in try write([buffer], at: offset) }
    }
}
