import Console
import FileAPI
import Foundation
import Primitives

/// An open local file, read at given offsets. Its calls block.
final class LocalContent: Sendable {
    let descriptor: Int32
    /// Of the file that was opened, which may be newer than the one that was listed.
    let status: FileStatus
    private let item: PutVerb.Item
    private let operation: String

    /// Nil if the name has vanished since it was listed, or is no longer that of a regular file.
    init?(_ item: PutVerb.Item, _ operation: String) throws {
        // O_NONBLOCK: the name may have become a FIFO.
        let descriptor = open(item.local, O_RDONLY | O_CLOEXEC | O_NONBLOCK | (item.isSource ? 0 : O_NOFOLLOW))
        guard descriptor >= 0 else {
            guard [ENOENT, ENOTDIR, ELOOP, ENXIO].contains(errno) else { throw LocalFiles.failure(operation, item.local) }
            return nil
        }
        guard let status = FileStatus(descriptor: descriptor), status.isFile else {
            close(descriptor)
            return nil
        }
        self.descriptor = descriptor
        self.status = status
        self.item = item
        self.operation = operation
    }

    deinit { close(descriptor) }

    var hasHoles: Bool { status.isThin && LocalExtents(descriptor, size: status.size) != nil }

    /// The whole file. Nil if it is too large for a batch, or has grown since it was opened.
    func small() throws -> [UInt8]? {
        guard status.size <= ChangeBatch.fileLimit else { return nil }
        let size = Int(status.size)
        let bytes = try read(at: 0, upTo: size + 1, atLeast: size)
        return bytes.count <= size ? bytes : nil
    }

    /// Returns fewer than `minimum` bytes only at the end of the file.
    func read(at offset: UInt64, upTo limit: Int, atLeast minimum: Int) throws -> [UInt8] {
        try [UInt8](unsafeUninitializedCapacity: limit) { buffer, done in
            done = 0
            while done < limit {
                let count = pread(descriptor, buffer.baseAddress! + done, limit - done, off_t(offset) + off_t(done))
                if count < 0, errno == EINTR { continue }
                guard count >= 0 else { throw LocalFiles.failure(operation, item.local) }
                done += count
                if count == 0 || done >= minimum { return }
            }
        }
    }

    /// Whether `range` of the file equals the whole chunks of `extents`, with zeros between them.
    func matches(_ extents: [Extent], in range: Range<UInt64>) throws -> Bool {
        var offset = range.lowerBound
        for extent in extents {
            guard extent.chunkOffset == 0, extent.length == UInt64(extent.chunk.length) else { return false }
            guard try isZero(from: offset, to: extent.offset) else { return false }
            let length = Int(extent.length)
            guard SHA256.hash(try read(at: extent.offset, upTo: length, atLeast: length)) == extent.chunk.id else { return false }
            offset = max(offset, extent.end)
        }
        return try isZero(from: offset, to: range.upperBound)
    }

    /// Local holes are skipped without reading them.
    private func isZero(from start: UInt64, to end: UInt64) throws -> Bool {
        var offset = start
        while offset < end {
            let data = lseek(descriptor, off_t(offset), LocalExtents.seekData)
            if data < 0, errno == ENXIO { return lseek(descriptor, 0, SEEK_END) >= off_t(end) }
            if data >= 0 { offset = UInt64(data) }
            guard offset < end else { break }
            let length = Int(min(end - offset, UInt64(LocalReader.pieceBytes)))
            let bytes = try read(at: offset, upTo: length, atLeast: length)
            guard bytes.count == length, bytes.allSatisfy({ $0 == 0 }) else { return false }
            offset += UInt64(length)
        }
        return true
    }
}
