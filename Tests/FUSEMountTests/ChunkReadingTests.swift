import FileAPI
import Foundation
import NIOCore
import Primitives
import Synchronization
import TestSupport
import Testing

@testable import FUSEMount

/// Reading through a mount that keeps chunks on the disk: what the node is asked for, and that nothing wrong is read.
@Suite struct ChunkReadingTests {
    private static let chunk = 100_000
    private let scratch = ScratchFolder()
    private let file: FileOfBytes
    private let bytes: [UInt8]

    init() {
        var chance = SeededGenerator(seed: 6)
        bytes = chance.bytes((5 << 20) + 12_345)
        file = FileOfBytes(bytes)
        file.state.withLock { $0.chunk = Self.chunk }
    }

    /// A mount as it is after a start: it remembers nothing itself.
    private func mount(_ kind: FilesystemKind) throws -> (files: MountedFiles, chunks: ChunkCache) {
        let chunks = try ChunkCache(directory: scratch.path, limit: 64 << 20)
        return (MountedFiles(endpoint: file, options: MountOptions(kind: kind, source: "test"), chunks: chunks), chunks)
    }

    private func open(_ files: MountedFiles) async throws -> UInt64 {
        try await files.open(try await files.lookup(NodeTable.root, Array("f".utf8)).number, flags: O_RDONLY).handle
    }

    private func read(_ files: MountedFiles, _ open: UInt64, _ offset: Int, _ length: Int) async throws -> [UInt8] {
        try await files.read(open, offset: UInt64(offset), length: UInt32(length)).flatMap { Array($0.readableBytesView) }
    }

    /// As programs do it, 128 KiB at a time.
    private func whole(_ files: MountedFiles) async throws -> [UInt8] {
        let open = try await open(files)
        var seen: [UInt8] = []
        while true {
            let piece = try await read(files, open, seen.count, 128 << 10)
            seen += piece
            if piece.count < 128 << 10 { return seen }
        }
    }

    /// Bytes that the node was asked for since the last time.
    private func asked() -> Int {
        file.state.withLock { state in
            defer { state.reads = [] }
            return state.reads.reduce(0) { $0 + Int($1.length) }
        }
    }

    @Test(arguments: [FilesystemKind.nfs, .volume]) func theSecondReadAsksForNothing(kind: FilesystemKind) async throws {
        let first = try mount(kind)
        #expect(try await whole(first.files) == bytes)
        // Each chunk once, though requests do not end where chunks do.
        #expect(asked() == bytes.count)
        #expect(first.chunks.statistics.fetchedBytes == UInt64(bytes.count))
        first.chunks.flush()
        let second = try mount(kind)
        #expect(try await whole(second.files) == bytes)
        #expect(asked() == 0)
        #expect(second.chunks.statistics.fetched == 0 && second.chunks.statistics.foundBytes >= UInt64(bytes.count))
        // Each mount was told once of what chunks it is made.
        #expect(file.state.withLock { $0.lists } == 2)
    }

    /// Of another region short files too: what is asked beside the open saves the wait for the read.
    @Test(arguments: ["far", "near"]) func shortFiles(region: String) async throws {
        let short = Array(bytes.prefix(250_000))
        file.replace(short)
        var costs: [Int] = []
        for _ in 0..<2 {
            let chunks = try ChunkCache(directory: scratch.path, limit: 64 << 20)
            var options = MountOptions(kind: .nfs, source: "test")
            (options.region, options.home) = (region, "near")
            let files = MountedFiles(endpoint: file, options: options, chunks: chunks)
            #expect(try await read(files, try await open(files), 0, 1 << 20) == short)
            costs.append(asked())
            chunks.flush()
        }
        // Without chunks as much is asked for as the kernel wants.
        #expect(costs == (region == "far" ? [250_000, 0] : [1 << 20, 1 << 20]))
        #expect(file.state.withLock { $0.lists } == (region == "far" ? 2 : 0))
    }

    /// Of a new content what is new is asked for.
    @Test func aChangedFileCostsWhatHasChanged() async throws {
        let first = try mount(.nfs)
        #expect(try await whole(first.files) == bytes)
        first.chunks.flush()
        _ = asked()
        var changed = bytes
        changed[3_050_000] ^= 0xff
        file.replace(changed)
        #expect(try await whole(first.files) == changed)
        #expect(asked() == Self.chunk)
    }

    /// Damage on the disk costs another request.
    @Test func damagedChunksAreAskedForAgain() async throws {
        let first = try mount(.volume)
        #expect(try await whole(first.files) == bytes)
        first.chunks.flush()
        _ = asked()
        let files = scratch.files
        for (index, file) in files.enumerated() where index % 3 == 0 {
            var content = try [UInt8](Data(contentsOf: URL(fileURLWithPath: file.path)))
            content[content.count / 2] ^= 4
            try Data(content).write(to: URL(fileURLWithPath: file.path))
        }
        let second = try mount(.volume)
        #expect(try await whole(second.files) == bytes)
        let damaged = second.chunks.statistics.damaged
        #expect(damaged == UInt64((files.count + 2) / 3))
        #expect(asked() > 0 && second.chunks.statistics.fetched == damaged)
    }

    /// Somebody writes the file after it was told of what it is made: nothing is read that it never had.
    @Test func aListThatIsOld() async throws {
        let (files, _) = try mount(.nfs)
        let open = try await open(files)
        #expect(try await read(files, open, 0, 10) == Array(bytes.prefix(10)))
        let others = bytes.map { ~$0 }
        file.replace(others)
        #expect(try await read(files, open, 3_000_000, 200_000) == Array(others[3_000_000..<3_200_000]))
    }

    /// A node that knows nothing of it, and one that does not answer for a while: it goes as without.
    @Test func withoutLists() async throws {
        file.state.withLock { $0.chunk = nil }
        let (files, chunks) = try mount(.volume)
        #expect(try await whole(files) == bytes)
        #expect(try await whole(files) == bytes)
        #expect(chunks.statistics.fetched == 0 && chunks.statistics.found == 0)
        #expect(file.state.withLock { $0.lists } == 1)
    }

    /// A file of a thousand patches is read as it is.
    @Test func crumbsAreLeftOut() async throws {
        file.state.withLock { $0.chunk = 4_096 }
        let (files, chunks) = try mount(.nfs)
        #expect(try await whole(files) == bytes)
        #expect(chunks.statistics.fetched == 0 && scratch.files.isEmpty)
        #expect(file.state.withLock { $0.lists } == 1)
    }

    /// What this mount writes is read at once, and never from what was kept before.
    @Test func whatIsWrittenIsRead() async throws {
        let (files, _) = try mount(.volume)
        #expect(try await whole(files) == bytes)
        let number = try await files.lookup(NodeTable.root, Array("f".utf8)).number
        let writer = try await files.open(number, flags: O_RDWR).handle
        _ = try await files.write(writer, offset: 2_000_000, ByteBuffer(string: "new"))
        var changed = bytes
        changed.replaceSubrange(2_000_000..<2_000_003, with: Array("new".utf8))
        #expect(try await read(files, writer, 1_999_990, 20) == Array(changed[1_999_990..<2_000_010]))
        try await files.close(writer, owner: 1)
        await files.release(writer)
        #expect(try await whole(files) == changed)
    }

    /// Holes, content in the namespace and parts of chunks are read as they are; a chunk of which a part is wanted may be there.
    @Test func filesThatArePatched() async throws {
        let chunks = try ChunkCache(directory: scratch.path, limit: 64 << 20)
        let piece = Array(bytes.prefix(Self.chunk))
        let chunk = ChunkReference(id: SHA256.hash(piece), length: UInt32(piece.count))
        func extent(_ offset: UInt64, _ length: UInt64, _ from: UInt32) -> Extent {
            Extent(offset: offset, length: length, chunk: chunk, chunkOffset: from)
        }
        var content = [UInt8](repeating: 0, count: 5_000)
        content += piece[20_000..<30_000]
        content += [UInt8](repeating: 0, count: 5_000)
        content += piece
        content += piece
        let list = FileExtents(
            change: 1, size: UInt64(content.count),
            extents: [extent(5_000, 10_000, 20_000), extent(20_000, 100_000, 0), extent(120_000, 100_000, 0)], end: UInt64(content.count))
        let parts = Mutex<[Range<UInt64>]>([])
        func read(_ range: Range<UInt64>) async throws -> [UInt8]? {
            try await chunks.read(range, of: list) { part throws(FileFailure) in
                parts.withLock { $0.append(part) }
                return ByteBuffer(bytes: content[Int(part.lowerBound)..<Int(part.upperBound)])
            }.map { Array($0.readableBytesView) }
        }
        var seen = try await read(1_000..<150_000)
        #expect(seen == Array(content[1_000..<150_000]))
        // The chunk that is there twice is asked for once.
        #expect(parts.withLock { $0 } == [1_000..<120_000])
        chunks.flush()
        parts.withLock { $0 = [] }
        seen = try await read(1_000..<500_000)
        #expect(seen == Array(content[1_000...]))
        #expect(parts.withLock { $0 } == [1_000..<5_000, 15_000..<20_000])
        // Bytes that are not what the list says are none of its file.
        for file in scratch.files { unlink(file.path) }
        let other = FileExtents(change: 1, size: 100_000, extents: [extent(0, 100_000, 0)], end: 100_000)
        let wrong = try await chunks.read(0..<10, of: other) { _ throws(FileFailure) in ByteBuffer(repeating: 1, count: 100_000) }
        #expect(wrong == nil)
    }
}
