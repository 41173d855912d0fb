import FileAPI
import Glibc
import NIOCore
import Primitives
import Synchronization
import TestSupport
import Testing

@testable import FUSEMount

/// What a mount asks for while files are read, and what it keeps.
@Suite struct ReadingTests {
    private let file: FileOfBytes
    private let mount: MountedFiles
    private let bytes: [UInt8]

    init() {
        var chance = SeededGenerator(seed: 5)
        // An odd end, within a block.
        bytes = chance.bytes((5 << 20) + 12_345)
        file = FileOfBytes(bytes)
        mount = MountedFiles(endpoint: file, options: MountOptions(kind: .nfs, source: "nfs/test"))
    }

    private func open(_ flags: Int32 = O_RDONLY) async throws -> (number: UInt64, handle: UInt64) {
        let number = try await mount.lookup(NodeTable.root, Array("f".utf8)).number
        return (number, try await mount.open(number, flags: flags).handle)
    }

    private func read(_ open: UInt64, _ offset: Int, _ length: Int) async throws -> [UInt8] {
        try await mount.read(open, offset: UInt64(offset), length: UInt32(length)).flatMap { Array($0.readableBytesView) }
    }

    private var reads: [(offset: UInt64, length: UInt32)] { file.state.withLock { $0.reads } }

    /// The kernel asks for 128 KiB at a time; the node is asked for 1 MiB, and for nothing twice.
    @Test func aFileThatIsReadInOrder() async throws {
        let open = try await open().handle
        var seen: [UInt8] = []
        while true {
            let piece = try await read(open, seen.count, 128 << 10)
            seen += piece
            if piece.count < 128 << 10 { break }
        }
        #expect(seen == bytes)
        #expect(reads.count <= 9, "\(reads)")
        let asked = reads.reduce(0) { $0 + Int($1.length) }
        #expect(asked < bytes.count + ContentCache.block, "\(asked) bytes were asked for")
        // Again, from what is kept.
        let before = reads.count
        #expect(try await read(open, 1_000_003, 70_000) == Array(bytes[1_000_003..<1_070_003]))
        #expect(reads.count == before)
    }

    /// Nothing is read ahead of a program that jumps; what lies around is kept.
    @Test func aFileThatIsReadAtRandom() async throws {
        let open = try await open().handle
        var chance = SeededGenerator(seed: 9)
        for _ in 0..<200 {
            let place = chance.below(bytes.count / 4_096) * 4_096
            #expect(try await read(open, place, 4_096) == Array(bytes[place..<min(place + 4_096, bytes.count)]))
        }
        let blocks = (bytes.count + ContentCache.block - 1) / ContentCache.block
        #expect(reads.count <= blocks, "\(reads.count) reads of \(blocks) blocks")
    }

    /// A read that follows writes uses the writers' handle, which each writer in turn can close before the read arrives.
    @Test func aReadOutlastsSeveralWriters() async throws {
        let open = try await open().handle
        file.state.withLock { $0.lateReads = 5 }
        #expect(try await read(open, 1_000_003, 100) == Array(bytes[1_000_003..<1_000_103]))
    }

    @Test func aReadWhoseHandleIsAlwaysClosedFails() async throws {
        // Before the open, so that no readahead can have cached the bytes.
        file.state.withLock { $0.lateReads = .max }
        let open = try await open().handle
        await #expect(throws: FileFailure.self) { try await read(open, 4_000_003, 100) }
    }

    @Test func whatIsWrittenIsRead() async throws {
        let (number, reader) = try await open()
        _ = try await read(reader, 100_000, 4_096)
        let writer = try await mount.open(number, flags: O_RDWR).handle
        _ = try await mount.write(writer, offset: 100_010, ByteBuffer(string: "new"))
        var expected = Array(bytes[100_000..<100_020])
        expected.replaceSubrange(10..<13, with: Array("new".utf8))
        #expect(try await read(reader, 100_000, 20) == expected)
        try await mount.flush(number)
        #expect(try await read(reader, 100_000, 20) == expected)
        #expect(try await read(writer, 100_000, 20) == expected)
    }

    /// Close-to-open: another host's write is seen by the next open, and where its attributes are told.
    @Test func whatOthersWriteIsRead() async throws {
        let (number, first) = try await open()
        _ = try await read(first, 200_000, 10)
        file.replace(bytes.map { ~$0 })
        let second = try await mount.open(number, flags: O_RDONLY).handle
        #expect(try await read(second, 200_000, 10) == bytes[200_000..<200_010].map { ~$0 })
        file.replace(bytes + bytes)
        _ = try await mount.status(number)
        #expect(try await read(second, bytes.count - 5, 10) == Array(bytes.suffix(5) + bytes.prefix(5)))
    }

    /// A session's change and one that was committed by another session may have the same number.
    @Test func changesOfOneNumber() async throws {
        let (number, first) = try await open()
        _ = try await read(first, 200_000, 10)
        file.state.withLock { state in
            state.bytes = bytes.map { ~$0 }
            state.time = WallTime(nanoseconds: 1)
        }
        let second = try await mount.open(number, flags: O_RDONLY)
        #expect(!second.keepsCache)
        #expect(try await read(second.handle, 200_000, 10) == bytes[200_000..<200_010].map { ~$0 })
        #expect(try await mount.open(number, flags: O_RDONLY).keepsCache)
    }

    /// One who waits for what another has asked for can be ended.
    @Test func aReaderThatIsGivenUp() async throws {
        let open = try await open().handle
        file.state.withLock { $0.isSilent = true }
        let first = Task { try await read(open, 1 << 20, 4_096) }
        let second = Task { try await read(open, 1 << 20, 4_096) }
        second.cancel()
        await #expect(throws: FileFailure.self) { try await second.value }
        first.cancel()
        await #expect(throws: FileFailure.self) { try await first.value }
        file.state.withLock { $0.isSilent = false }
        #expect(try await read(open, 1 << 20, 10) == Array(bytes[(1 << 20)..<(1 << 20) + 10]))
    }

    /// As `cmp` reads them, each with the widest window, and more slowly than they come.
    @Test(arguments: [1, 2, 3, 8]) func filesThatAreReadInTurnsComeOnce(files: Int) {
        let cache = ContentCache()
        let (step, size) = (1 << 19, 128 << 20)
        let piece = ByteBuffer(repeating: 1, count: ContentCache.run * ContentCache.block)
        var (asked, most, window) = (0, 0, Int(ReadAhead.first))
        func answer(_ request: ContentCache.Request) {
            asked += Int(request.length)
            cache.end(request, piece)
            most = max(most, cache.bytes)
        }
        for next in stride(from: step, through: size, by: step) {
            for file in 0..<UInt64(files) {
                let content = ContentCache.Content(node: file, state: 0)
                #expect(cache.admit(content, next - step..<next, size: size))
                while case .missing(let request) = cache.find(content, next - step..<next) { answer(request) }
                for request in cache.missing(content, next..<min(size, next + window), size: size, of: file) { answer(request) }
            }
            window = min(Int(ReadAhead.most), window * 2)
        }
        // Of many, the first take more than their share while the windows of the others still grow.
        #expect(asked - files * size <= (files < 8 ? 0 : ContentCache.aheadLimit))
        #expect(most <= ContentCache.limit)
    }

    @Test func whatIsKeptIsBounded() async throws {
        let cache = ContentCache()
        let piece = ByteBuffer(repeating: 1, count: ContentCache.run * ContentCache.block)
        for node in 0..<200 as Range<UInt64> {
            let content = ContentCache.Content(node: node, state: 0)
            if case .missing(let request) = cache.find(content, 0..<piece.readableBytes) { cache.end(request, piece) }
            #expect(cache.bytes <= ContentCache.limit)
        }
        guard case .here = cache.find(ContentCache.Content(node: 199, state: 0), 0..<100) else {
            Issue.record("the last one is gone")
            return
        }
        guard case .missing = cache.find(ContentCache.Content(node: 0, state: 0), 0..<100) else {
            Issue.record("the first one is still there")
            return
        }
    }
}
