import FileAPI
import Glibc
import NIOCore
import Primitives
import Synchronization
import TestSupport
import Testing

@testable import FUSEMount

/// What a mount tells a node while files are written.
@Suite struct WritingTests {
    private let file = FileOfBytes([])
    private let mount: MountedFiles

    init() { mount = MountedFiles(endpoint: file, options: MountOptions(kind: .nfs, source: "nfs/test")) }

    private func open() async throws -> (number: UInt64, handle: UInt64) {
        let number = try await mount.lookup(NodeTable.root, Array("f".utf8)).number
        return (number, try await mount.open(number, flags: O_RDWR).handle)
    }

    private func read(_ open: UInt64, _ range: Range<Int>) async throws -> [UInt8] {
        try await mount.read(open, offset: UInt64(range.lowerBound), length: UInt32(range.count)).flatMap { Array($0.readableBytesView) }
    }

    private var writes: Int { file.state.withLock { $0.writes } }

    /// Small writes one behind the other are one request.
    @Test func writesThatFollowEachOtherAreGathered() async throws {
        let (number, open) = try await open()
        for index in 0..<1_000 {
            let piece = ByteBuffer(repeating: UInt8(truncatingIfNeeded: index), count: 4_096)
            #expect(try await mount.write(open, offset: UInt64(index * 4_096), piece) == 4_096)
        }
        #expect(try await mount.status(number).size == 1_000 * 4_096)
        try await mount.flush(number)
        #expect(writes == 4)
        let content = file.state.withLock { $0.bytes }
        #expect(content.count == 1_000 * 4_096)
        #expect(stride(from: 0, to: content.count, by: 4_096).allSatisfy { content[$0] == UInt8(truncatingIfNeeded: $0 / 4_096) })
    }

    /// Whatever overlaps, and whenever the node answers: what is read is what was written, and so is the file in the end.
    @Test(arguments: Tier.cases(1..<20 as Range<UInt64>, quick: 5)) func randomWrites(seed: UInt64) async throws {
        let (number, open) = try await open()
        var chance = SeededGenerator(seed: seed)
        var model: [UInt8] = []
        for step in 0..<300 {
            switch chance.below(10) {
            case 0: try await mount.flush(number)
            case 1, 2:
                let start = chance.below(model.count + 1)
                let range = start..<min(model.count, start + chance.below(300_000))
                #expect(try await read(open, range) == Array(model[range]))
            default:
                let offset = chance.below(3) == 0 ? model.count : chance.below(model.count + 100_000)
                let bytes = [UInt8](
                    repeating: UInt8(truncatingIfNeeded: step + 1), count: 1 + chance.below(chance.below(4) == 0 ? 1 << 20 : 9_000))
                if model.count < offset + bytes.count { model += [UInt8](repeating: 0, count: offset + bytes.count - model.count) }
                model.replaceSubrange(offset..<offset + bytes.count, with: bytes)
                _ = try await mount.write(open, offset: UInt64(offset), ByteBuffer(bytes: bytes))
            }
        }
        try await mount.close(open, owner: 0)
        #expect(file.state.withLock { $0.bytes } == model)
    }

    /// The kernel computes the offset of an append from its own size, so it must have the true one when the open returns.
    @Test(arguments: ["first, and what another host wrote; ", "cut; "]) func anOpenGivesTheKernelTheSize(other: String) async throws {
        file.replace(Array("first; ".utf8))
        let number = try await mount.lookup(NodeTable.root, Array("f".utf8)).number
        let kernel = KernelSize(7, of: mount, ignoredProbes: 2)
        file.replace(Array(other.utf8))
        let open = try await mount.open(number, flags: O_WRONLY | O_APPEND).handle
        _ = try await mount.write(open, offset: kernel.size, ByteBuffer(string: "mine"), appends: true)
        try await mount.close(open, owner: 0)
        #expect(String(decoding: file.state.withLock { $0.bytes }, as: UTF8.self) == other + "mine")
    }

    @Test func anOpenFailsIfTheKernelKeepsAnOldSize() async throws {
        let number = try await mount.lookup(NodeTable.root, Array("f".utf8)).number
        _ = KernelSize(0, of: mount, ignoredProbes: .max)
        file.replace(Array("longer".utf8))
        #expect(await #expect(throws: FileFailure.self) { try await mount.open(number, flags: O_RDONLY) }?.code == .stale)
        #expect(mount.openCount == 0)
    }

    /// Attributes that a node told before it had the last write come when the write is done: the file must not end where it did.
    @Test func attributesFromBeforeAFlush() async throws {
        let (number, open) = try await open()
        _ = try await mount.write(open, offset: 0, ByteBuffer(string: "a line"))
        let before = file.state.withLock { state in
            state.holdsStats = true
            return state.stats
        }
        let late = Task { try await mount.status(number).size }
        while file.state.withLock({ $0.stats }) == before { await Task.yield() }
        try await mount.flush(number)
        file.state.withLock { $0.holdsStats = false }
        #expect(try await late.value == 6)
        _ = try await mount.write(open, offset: 6, ByteBuffer(string: ", another"), appends: true)
        try await mount.close(open, owner: 0)
        #expect(String(decoding: file.state.withLock { $0.bytes }, as: UTF8.self) == "a line, another")
    }

    /// A log that is never closed is in the file after a while; a refusal waits for the program.
    @Test(.timeLimit(.minutes(1))) func whatStaysOpenIsFlushed() async throws {
        let (number, open) = try await open()
        let task = Task { await mount.opens.writer.flushInBackground(after: .milliseconds(20)) }
        defer { task.cancel() }
        _ = try await mount.write(open, offset: 0, ByteBuffer(string: "a line"))
        while file.state.withLock({ $0.bytes }) != Array("a line".utf8) { await Task.yield() }
        file.state.withLock { $0.refusal = .noSpace }
        let before = file.state.withLock { $0.refused }
        _ = try await mount.write(open, offset: 6, ByteBuffer(string: "another"))
        while file.state.withLock({ $0.refused }) == before { await Task.yield() }
        await #expect(throws: FileFailure.self) { try await mount.synchronize(number) }
    }

    /// fallocate(2) of a file that is being written to: what was written stays, and what is appended goes behind the new end.
    @Test func roomIsAskedFor() async throws {
        let (number, open) = try await open()
        _ = try await mount.write(open, offset: 0, ByteBuffer(string: "text"))
        try await mount.ranges.allocate(number, mode: 0, offset: 2, length: 6)
        #expect(try await mount.status(number).size == 8)
        // FALLOC_FL_KEEP_SIZE.
        try await mount.ranges.allocate(number, mode: 1, offset: 0, length: 100)
        #expect(try await mount.status(number).size == 8)
        _ = try await mount.write(open, offset: 8, ByteBuffer(string: "end"), appends: true)
        try await mount.close(open, owner: 0)
        #expect(String(decoding: file.state.withLock { $0.bytes }, as: UTF8.self) == "text\0\0\0\0end")
        // FALLOC_FL_COLLAPSE_RANGE, and a hole without FALLOC_FL_KEEP_SIZE.
        for mode: Int32 in [0x08, 0x02] {
            await #expect(throws: FileFailure.self) { try await mount.ranges.allocate(number, mode: mode, offset: 0, length: 4_096) }
        }
    }
}
