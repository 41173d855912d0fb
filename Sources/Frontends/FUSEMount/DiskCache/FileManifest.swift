import FileAPI
import FileService
import NIOCore
import Primitives

/// A file to cache. To be cached whole, it must be one whose content does not change.
protocol FileSource: Sendable {
    func perform(_ build: @Sendable (FilePath) -> FileOperation) async throws(FileFailure) -> (value: FileValue, data: ByteBuffer?)
    func close(_ handle: HandleID) async
}

extension FileSource {
    /// Runs `body` with a handle for `read`.
    func reading<Value>(_ body: (HandleID) async throws -> Value) async throws -> Value {
        let handle = try await perform { .open(path: $0, mode: .read) }.value.opened().handle
        // A task of its own, because the caller may be cancelled.
        defer { Task { await close(handle) } }
        return try await body(handle)
    }

    /// `range` must be within the file.
    func read(_ range: Range<UInt64>, by handle: HandleID) async throws(FileFailure) -> ByteBuffer {
        var bytes = ByteBuffer()
        for offset in stride(from: range.lowerBound, to: range.upperBound, by: Int(FileManifest.runBytes)) {
            let length = UInt32(min(FileManifest.runBytes, range.upperBound - offset))
            let part = try await perform { _ in .read(handle: handle, offset: offset, length: length) }.data
            guard let part, part.readableBytes == length else { throw FileValue.unexpected }
            if length == range.count { return part }
            bytes.writeImmutableBuffer(part)
        }
        return bytes
    }
}

/// A file that the kernel knows.
struct NodeSource: FileSource {
    let calls: SessionCalls
    let number: UInt64

    func perform(_ build: @Sendable (FilePath) -> FileOperation) async throws(FileFailure) -> (value: FileValue, data: ByteBuffer?) {
        let reply = try await calls.perform(on: [number]) { build($0[0].path) }
        return (reply.value, reply.data)
    }

    func close(_ handle: HandleID) async { _ = try? await calls.ask(.close(handle: handle, abandon: true)) }
}

/// Everything that determines the content of a file. What neither `head` nor `extents` cover is zeros.
struct FileManifest: Sendable {
    /// Smaller files are not cached whole.
    static let sizeThreshold: UInt64 = 1 << 20
    /// The largest read request.
    static let runBytes: UInt64 = 4 << 20
    /// The namespace stores at most this many of a file's first bytes itself (docs/formats).
    private static let inlineBytes: UInt64 = 4_096
    /// Files with more extents, or with a smaller mean extent, are not cached whole: listing them would delay their first open.
    private static let (extentLimit, finestMean): (Int, UInt64) = (1 << 20, 16 << 10)
    static let fragmented = "a file is too fragmented"

    let size: UInt64
    let extents: [Extent]
    /// The first bytes, unless an extent covers all that could be inline.
    let head: ByteBuffer
    /// Equal keys mean equal content. Only a node gives out the extents, so a mount learns no key of a file that it may not read.
    let key: Digest

    init(size: UInt64, extents: [Extent], head: ByteBuffer) {
        (self.size, self.extents, self.head) = (size, extents, head)
        var writer = XDRWriter()
        writer.write(size)
        writer.write(opaque: Array(buffer: head))
        for extent in extents { extent.encode(to: &writer) }
        key = SHA256.hash(writer.bytes)
    }

    /// Nil if the file is too fragmented.
    static func load(from source: some FileSource) async throws -> FileManifest? {
        var (extents, first, end) = ([Extent](), FileExtents?.none, UInt64(0))
        repeat {
            let value = try await source.perform { [end] in .extents(path: $0, offset: end, limit: FileExtents.limit) }.value
            guard case .extents(let page) = value, page.isSound, page.end > end || page.size == 0, page.extents.first?.offset ?? end >= end,
                first.map({ ($0.change, $0.size) == (page.change, page.size) }) ?? true
            else { throw FileValue.unexpected }
            (first, end) = (first ?? page, page.end)
            extents += page.extents
            guard extents.count <= min(extentLimit, 4 * Int(FileExtents.limit) + Int(page.size / finestMean)) else { return nil }
        } while end < first?.size ?? 0
        var head = ByteBuffer()
        if case let length = min(inlineBytes, end), extents.first.map({ $0.offset > 0 || $0.end < length }) ?? true {
            head = try await source.reading { try await source.read(0..<length, by: $0) }
        }
        return FileManifest(size: end, extents: extents, head: head)
    }

    /// False if reads would bypass the chunk cache, or get over an eighth of the content from parts of chunks, which it does not store.
    var suitsChunkCache: Bool {
        let pages = stride(from: 0, to: extents.count, by: Int(ExtentLists.asked)).map {
            Array(extents[$0...].prefix(Int(ExtentLists.asked)))
        }
        let skipped = extents.reduce(0) { $0 + (ChunkCache.keeps($1) ? 0 : $1.length) }
        return skipped <= max(size / 8, Self.sizeThreshold)
            && !pages.contains { ExtentLists.isTooFine(extents: $0.count, bytes: UInt64($0.range.count)) }
    }

    /// Splits extents into runs without holes. A run takes one request, unless it is a single extent that is longer.
    static func runs(of extents: [Extent]) -> [[Extent]] {
        var runs: [[Extent]] = []
        for extent in extents {
            if let last = runs.last?.range, last.upperBound == extent.offset, extent.end - last.lowerBound <= runBytes {
                runs[runs.count - 1].append(extent)
            } else {
                runs.append([extent])
            }
        }
        return runs
    }

    /// Runs `body` for each run, four at a time.
    func forEachRun(_ body: @escaping @Sendable ([Extent]) async throws -> Void) async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            for (index, run) in Self.runs(of: extents).enumerated() {
                if index >= 4 { try await group.next() }
                try Task.checkCancellation()
                group.addTask { try await body(run) }
            }
            try await group.waitForAll()
        }
    }
}

extension Extent {
    var isWholeChunk: Bool { chunkOffset == 0 && length == UInt64(chunk.length) }
}

extension [Extent] {
    /// The bytes from the first extent to the last. There must be one.
    var range: Range<UInt64> { self[0].offset..<self[count - 1].end }
}

extension ByteBuffer {
    func isContent(of chunk: ChunkReference) -> Bool { withUnsafeReadableBytes { SHA256.hash($0) } == chunk.id }
}
