import APIClient
import Console
import Foundation
import NIOCore
import Primitives
import Synchronization

/// Reads a local file or the standard input in pieces, on a thread of its own so that a slow disk or
/// pipe blocks nobody; the reader waits while two pieces are unread. Of a sparse file the extents are
/// read alone, each behind its head (`Sparse`).
final class LocalReader: Sendable {
    private let descriptor: Int32
    private let isOwn: Bool
    /// A regular file. It is read up to the size that it had when it was opened.
    private let content: LocalContent?
    private let truncated = Atomic(false)
    private let name: String
    private let operation: String
    /// Nil where there are no holes.
    let extents: LocalExtents?
    /// The bytes that it has added to the progress. Nil once they are withdrawn.
    private let counted = Mutex<Int?>(0)
    static let pieceBytes = 1 << 18

    init(input descriptor: Int32, _ operation: String) {
        self.descriptor = descriptor
        self.operation = operation
        name = "standard input"
        isOwn = false
        content = nil
        extents = nil
    }

    /// Nil where it can not be opened; `errno` says why.
    init?(pipe path: String, _ operation: String) {
        descriptor = open(path, O_RDONLY | O_CLOEXEC)
        self.operation = operation
        name = path
        isOwn = true
        content = nil
        extents = nil
        if descriptor < 0 { return nil }
    }

    init(_ content: LocalContent, name: String, _ operation: String) {
        descriptor = content.descriptor
        self.operation = operation
        self.name = name
        self.content = content
        isOwn = false
        extents = content.status.isThin ? LocalExtents(content.descriptor, size: content.status.size) : nil
    }

    deinit { if isOwn, descriptor >= 0 { close(descriptor) } }

    /// Nil for a stream, and for an empty file: those in /proc have content but no size.
    private var size: UInt64? { content.flatMap { $0.status.size > 0 ? $0.status.size : nil } }
    /// The number of bytes that `buffers` gives, if that is known.
    var length: UInt64? { extents?.encodedBytes ?? size }
    /// Whether `buffers` failed because the file shrank.
    var wasTruncated: Bool { truncated.load(ordering: .relaxed) }
    var truncation: CommandFailure { CommandFailure(operation, name, "it was truncated while being read", hint: "retry the upload") }

    struct Buffers: AsyncSequence, Sendable {
        let reader: LocalReader
        let progress: ProgressLine

        struct AsyncIterator: AsyncIteratorProtocol {
            let reader: LocalReader
            let progress: ProgressLine
            private var extent = 0
            /// Of the file; what lies before it has been given.
            private var offset: UInt64 = 0
            private var left: UInt64 = 0
            private var isOver = false

            init(_ reader: LocalReader, _ progress: ProgressLine) {
                self.reader = reader
                self.progress = progress
            }

            mutating func next() async throws -> ByteBuffer? {
                if let extents = reader.extents {
                    guard !isOver else { return nil }
                    guard left > 0 else { return begin(extents) }
                } else {
                    left = (reader.size ?? .max) - offset
                    guard left > 0 else { return nil }
                }
                let limit = Int(Swift.min(left, UInt64(LocalReader.pieceBytes)))
                guard let buffer = try await reader.read(limit, at: reader.content == nil ? nil : offset) else {
                    guard reader.length != nil else { return nil }
                    reader.truncated.store(true, ordering: .relaxed)
                    throw reader.truncation
                }
                offset += UInt64(buffer.readableBytes)
                left -= UInt64(buffer.readableBytes)
                reader.count(buffer.readableBytes, in: progress)
                return buffer
            }

            /// The head of the next extent, or of the end. Holes count as done.
            private mutating func begin(_ extents: LocalExtents) -> ByteBuffer {
                isOver = extent == extents.data.count
                let next = isOver ? extents.size..<extents.size : extents.data[extent]
                reader.count(Int(clamping: next.lowerBound - offset), in: progress)
                (offset, left, extent) = (next.lowerBound, UInt64(next.count), extent + 1)
                return Sparse.head(offset: offset, length: left)
            }
        }

        func makeAsyncIterator() -> AsyncIterator { AsyncIterator(reader, progress) }
    }

    func buffers(_ progress: ProgressLine) -> Buffers { Buffers(reader: self, progress: progress) }

    /// Takes its bytes out of the progress, before another reader sends the file again.
    func withdraw(from progress: ProgressLine) { progress.subtract(counted.withLock { $0.take() } ?? 0) }

    private func count(_ bytes: Int, in progress: ProgressLine) {
        counted.withLock { counted in
            guard let sum = counted else { return }
            counted = sum + bytes
            progress.add(bytes)
        }
    }

    private func read(_ limit: Int, at offset: UInt64?) async throws -> ByteBuffer? {
        try await withCheckedThrowingContinuation { continuation in
            DispatchQueue.global().async {
                var buffer = ByteBufferAllocator().buffer(capacity: limit)
                var result = -1
                var problem: Int32 = EINTR
                while result < 0, problem == EINTR {
                    _ = buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: limit) { space in
                        let count =
                            offset.map { pread(self.descriptor, space.baseAddress!, limit, off_t($0)) }
                            ?? Foundation.read(self.descriptor, space.baseAddress!, limit)
                        problem = count < 0 ? errno : 0
                        result = count
                        return max(0, count)
                    }
                }
                if result < 0 {
                    continuation.resume(throwing: CommandFailure(self.operation, self.name, String(cString: strerror(problem))))
                } else {
                    continuation.resume(returning: result == 0 ? nil : buffer)
                }
            }
        }
    }
}

/// Where the bytes of a local file with holes lie: SEEK_DATA and SEEK_HOLE of lseek(2).
struct LocalExtents: Sendable {
    let data: [Range<UInt64>]
    let size: UInt64

    /// A file in more pieces is stored as if it had no holes.
    private static let limit = 1 << 16
    // From <unistd.h>; Glibc's module does not show them.
    static let seekData: Int32 = 3
    private static let seekHole: Int32 = 4

    /// Nil where there are no holes, or the file system does not tell.
    init?(_ descriptor: Int32, size: UInt64) {
        var found: [Range<UInt64>] = []
        var offset: off_t = 0
        while offset < off_t(size) {
            let begin = lseek(descriptor, offset, Self.seekData)
            // None follows: a hole to the end.
            if begin < 0, errno == ENXIO { break }
            guard begin >= 0 else { return nil }
            let end = lseek(descriptor, begin, Self.seekHole)
            guard end > begin, found.count < Self.limit else { return nil }
            found.append(UInt64(begin)..<min(UInt64(end), size))
            offset = end
        }
        found.removeAll { $0.isEmpty }
        guard found != [0..<size] else { return nil }
        data = found
        self.size = size
    }

    var encodedBytes: UInt64 { data.reduce(UInt64(Sparse.headBytes)) { $0 + UInt64(Sparse.headBytes) + UInt64($1.count) } }
}
