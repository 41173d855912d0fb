import Chunks
import Primitives
import Synchronization

/// A file of records that is written at its end and begun anew now and then: what must be had again after a crash, and is of no use to
/// anybody later. Numbers are big-endian.
///
/// | offset | bytes | field |
/// |---|---|---|
/// | 0 | 8 | magic `ATOLREC1` |
/// | 8 | 4 | salt: random, another in each file |
/// | 12 | 4 | zero |
/// | 16 | | batches, each at a multiple of eight |
///
/// A batch is what was written at once: the next one was written after it was durable. So a sound one behind a bad one proves that the bad
/// one has decayed; without one behind it, it was torn by a crash, and nobody was told that it was there.
///
/// | offset | bytes | field |
/// |---|---|---|
/// | 0 | 4 | CRC-32C of all behind it |
/// | 4 | 4 | the file's salt |
/// | 8 | 8 | number of the batch, from 0 |
/// | 16 | 4 | bytes of the records |
/// | 20 | 4 | zero |
/// | 24 | | records: the length of each (4 bytes), itself, and zeros up to a multiple of four |
package final class RecordFile: Sendable {
    private static let magic: UInt64 = 0x4154_4F4C_5245_4331
    private static let headerSize = 16
    private static let batchHeaderSize = 24
    /// Records that are written anew go into batches of about so many bytes.
    private static let batchBytes = 4 << 20

    private struct Open {
        let file: File
        let salt: UInt32
        var end: UInt64
        var next: UInt64
    }

    package let path: String
    private let directory: String
    private let system: any FileSystem
    /// Once it was begun by this object.
    private let open = Mutex<Open?>(nil)

    package init(_ name: String, in directory: String, system: any FileSystem = .posix) {
        self.directory = directory
        path = directory + "/" + name
        self.system = system
    }

    /// The names in a directory of such files; none where there is no directory.
    package static func names(in directory: String, system: any FileSystem = .posix) throws(StorageError) -> [String] {
        guard system.exists(directory) else { return [] }
        return try system.names(directory).filter { !$0.hasSuffix(".tmp") }
    }

    // MARK: Writing

    /// These take the place of all that was written, durably and in one step.
    package func begin(_ records: [[UInt8]]) throws(StorageError) {
        try open.withLock { (open) throws(StorageError) in
            open = nil
            try system.makeDirectories(directory)
            let temporary = path + ".tmp"
            try system.remove(temporary)
            let salt = UInt32(truncatingIfNeeded: SystemCall.random())
            var made = Open(file: try system.file(temporary, .create), salt: salt, end: UInt64(Self.headerSize), next: 0)
            var header = [UInt8](repeating: 0, count: Self.headerSize)
            header.withUnsafeMutableBytes { header in
                header.put(Self.magic, at: 0)
                header.put(salt, at: 8)
            }
            try made.file.write(header, at: 0)
            var first = 0
            while first < records.count {
                var (last, bytes) = (first, 0)
                while last < records.count, bytes < Self.batchBytes {
                    bytes += records[last].count
                    last += 1
                }
                try Self.write(records[first..<last], to: &made)
                first = last
            }
            try made.file.sync()
            try system.rename(temporary, to: path)
            try system.syncDirectory(directory)
            open = made
        }
    }

    /// Durable on return. Where it throws nothing more can be written before it is begun anew.
    package func append(_ records: [[UInt8]]) throws(StorageError) {
        try open.withLock { (open) throws(StorageError) in
            guard var file = open else { throw .invalid(operation: "append to \(path)", what: "the file is not open") }
            open = nil
            try Self.write(records[...], to: &file)
            try file.file.sync()
            open = file
        }
    }

    /// A file that is not there is fine.
    package func remove() throws(StorageError) {
        try open.withLock { (open) throws(StorageError) in
            open = nil
            guard system.exists(path) else { return }
            try system.remove(path)
            try system.syncDirectory(directory)
        }
    }

    private static func write(_ records: ArraySlice<[UInt8]>, to open: inout Open) throws(StorageError) {
        var content = XDRWriter()
        for record in records { content.write(opaque: record) }
        let size = batchHeaderSize + content.bytes.count
        var batch = [UInt8](repeating: 0, count: batchHeaderSize)
        batch.reserveCapacity(size + 4)
        batch += content.bytes
        batch += [UInt8](repeating: 0, count: (8 - size % 8) % 8)
        let (salt, next) = (open.salt, open.next)
        batch.withUnsafeMutableBytes { batch in
            batch.put(salt, at: 4)
            batch.put(next, at: 8)
            batch.put(UInt32(content.bytes.count), at: 16)
            batch.put(CRC32C.checksum(UnsafeRawBufferPointer(batch).part(4, size - 4)), at: 0)
        }
        try open.file.write(batch, at: open.end)
        open.end += UInt64(batch.count)
        open.next += 1
    }

    // MARK: Reading

    /// What was written since it was begun, in order; nothing where there is no file.
    package func read() throws(StorageError) -> [[UInt8]] {
        guard system.exists(path) else { return [] }
        let file = try system.file(path, .read)
        let bytes = try file.read(at: 0, count: Int(try file.size()))
        guard bytes.count >= Self.headerSize, bytes.withUnsafeBytes({ $0.uint64(at: 0) }) == Self.magic else {
            throw .corrupt(path: path, offset: 0, what: "not a record file")
        }
        let salt = bytes.withUnsafeBytes { $0.uint32(at: 8) }
        var records: [[UInt8]] = []
        var (offset, number) = (Self.headerSize, UInt64(0))
        while let size = Self.batch(at: offset, of: bytes, salt: salt), bytes.withUnsafeBytes({ $0.uint64(at: offset + 8) }) == number {
            do throws(XDRError) {
                var reader = XDRReader(bytes[(offset + Self.batchHeaderSize)..<(offset + size)])
                while reader.remaining > 0 { records.append(Array(try reader.opaque())) }
            } catch { throw .corrupt(path: path, offset: UInt64(offset), what: "\(error)") }
            offset += (size + 7) & ~7
            number += 1
        }
        for later in stride(from: offset + 8, to: bytes.count, by: 8) where Self.batch(at: later, of: bytes, salt: salt) != nil {
            throw .corrupt(path: path, offset: UInt64(offset), what: "a batch does not match its checksum, and more batches follow it")
        }
        return records
    }

    /// Bytes of the sound batch that begins there, without what fills it up; nil where there is none.
    private static func batch(at offset: Int, of bytes: [UInt8], salt: UInt32) -> Int? {
        bytes.withUnsafeBytes { bytes in
            guard offset + batchHeaderSize <= bytes.count, bytes.uint32(at: offset + 4) == salt else { return nil }
            let size = batchHeaderSize + Int(bytes.uint32(at: offset + 16))
            guard offset + size <= bytes.count, CRC32C.checksum(bytes.part(offset + 4, size - 4)) == bytes.uint32(at: offset) else {
                return nil
            }
            return size
        }
    }
}
