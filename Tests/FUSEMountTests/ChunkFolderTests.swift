import Foundation
import NIOCore
import Primitives
import Testing

@testable import FUSEMount

/// A directory of a test, taken away with it.
final class ScratchFolder: Sendable {
    let path = FileManager.default.temporaryDirectory.appendingPathComponent("atoll-chunks-\(UInt64.random(in: 0 ... .max))").path
    deinit { try? FileManager.default.removeItem(atPath: path) }

    /// Every file below it, with its size.
    var files: [(path: String, bytes: Int)] {
        let names = FileManager.default.enumerator(atPath: path)?.compactMap { $0 as? String } ?? []
        return names.sorted().compactMap { name in
            var status = stat()
            guard lstat(path + "/" + name, &status) == 0, status.st_mode & S_IFMT == S_IFREG else { return nil }
            return (path + "/" + name, Int(status.st_size))
        }
    }
}

/// Chunks on this machine's disk, whatever becomes of the files.
@Suite struct ChunkFolderTests {
    private let scratch = ScratchFolder()

    private func chunk(_ seed: UInt64, _ length: Int = 100_000) -> (bytes: ByteBuffer, reference: ChunkReference) {
        var chance = SeededGenerator(seed: seed)
        let bytes = (0..<length).map { _ in UInt8(truncatingIfNeeded: chance.next()) }
        return (ByteBuffer(bytes: bytes), ChunkReference(id: SHA256.hash(bytes), length: UInt32(length)))
    }

    @Test func whatIsKeptIsFoundByOthers() throws {
        let one = try ChunkFolder(scratch.path, limit: 16 << 20)
        let (bytes, chunk) = chunk(1)
        #expect(one.find(chunk) == nil)
        one.keep(bytes, as: chunk.id)
        one.keep(bytes, as: chunk.id)
        #expect(one.find(chunk) == bytes)
        #expect(try ChunkFolder(scratch.path, limit: 16 << 20).find(chunk) == bytes)
        // For nobody but the user.
        #expect(scratch.files.count == 1)
        var status = stat()
        #expect(lstat(scratch.files[0].path, &status) == 0 && status.st_mode & 0o077 == 0)
        #expect(lstat(one.path, &status) == 0 && status.st_mode & 0o777 == 0o700)
    }

    /// A flipped bit, a torn file, and one that is longer: none is served, and each can be kept anew.
    @Test func whatIsDamagedIsGone() throws {
        let folder = try ChunkFolder(scratch.path, limit: 16 << 20)
        let (bytes, chunk) = chunk(2)
        let whole = Array(bytes.readableBytesView)
        var flipped = whole
        flipped[50_000] ^= 1
        for (round, damaged) in [flipped, Array(whole.prefix(4_096)), whole + [0], []].enumerated() {
            folder.keep(bytes, as: chunk.id)
            let file = try #require(scratch.files.first).path
            try Data(damaged).write(to: URL(fileURLWithPath: file))
            #expect(folder.find(chunk) == nil)
            #expect(scratch.files.isEmpty && folder.damaged == UInt64(round + 1))
        }
        folder.keep(bytes, as: chunk.id)
        #expect(folder.find(chunk) == bytes)
    }

    @Test func theHashDecidesIfTheChecksumDiffers() throws {
        let folder = try ChunkFolder(scratch.path, limit: 16 << 20)
        let (bytes, chunk) = chunk(3)
        folder.keep(bytes, as: chunk.id)
        let file = try #require(CacheDescriptor(scratch.files[0].path, O_RDONLY))
        let checksum = file.attribute(ChunkFolder.checksumAttribute)
        file.setAttribute(ChunkFolder.checksumAttribute, to: 1)
        #expect(folder.find(chunk) == bytes && file.attribute(ChunkFolder.checksumAttribute) == checksum)
    }

    @Test func anIntactFileUnderAnotherNameIsNotServed() throws {
        let folder = try ChunkFolder(scratch.path, limit: 16 << 20)
        for (bytes, chunk) in [chunk(4), chunk(5)] { folder.keep(bytes, as: chunk.id) }
        let paths = scratch.files.map(\.path)
        #expect(rename(paths[0], paths[1]) == 0)
        #expect(folder.find(chunk(4).reference) == nil && folder.find(chunk(5).reference) == nil && folder.damaged == 1)
    }

    /// The least recently used ones give way.
    @Test func itIsBounded() throws {
        let limit = 4 << 20
        let folder = try ChunkFolder(scratch.path, limit: UInt64(limit))
        let old = chunk(1_000)
        folder.keep(old.bytes, as: old.reference.id)
        let file = try #require(scratch.files.first).path
        let past = [timespec(tv_sec: 1_000_000, tv_nsec: 0), timespec(tv_sec: 1_000_000, tv_nsec: 0)]
        #expect(utimensat(AT_FDCWD, file, past, 0) == 0)
        for seed in 0..<100 as Range<UInt64> {
            let (bytes, chunk) = chunk(seed)
            folder.keep(bytes, as: chunk.id)
            #expect(scratch.files.reduce(0) { $0 + $1.bytes } <= limit)
        }
        #expect(folder.notKept == 0)
        #expect(folder.find(old.reference) == nil)
        #expect(folder.find(chunk(99).reference) != nil)
        // As much as may be is there.
        #expect(scratch.files.reduce(0) { $0 + $1.bytes } > limit / 2)
        let large = chunk(3, 1 << 20)
        folder.keep(large.bytes, as: large.reference.id)
        #expect(folder.find(large.reference) == nil && folder.notKept == 1)
    }

    @Test func whereNothingCanBeWritten() throws {
        let folder = try ChunkFolder(scratch.path, limit: 16 << 20)
        try FileManager.default.removeItem(atPath: scratch.path)
        let (bytes, chunk) = chunk(4)
        folder.keep(bytes, as: chunk.id)
        #expect(folder.find(chunk) == nil && folder.notKept == 1)
        // A file in its place, and a directory that others may look into.
        try Data().write(to: URL(fileURLWithPath: scratch.path))
        #expect(throws: MountFailure.self) { try ChunkFolder(scratch.path, limit: 16 << 20) }
        try FileManager.default.removeItem(atPath: scratch.path)
        let open = scratch.path + "/chunks-1"
        try FileManager.default.createDirectory(atPath: open, withIntermediateDirectories: true)
        #expect(chmod(open, 0o755) == 0)
        #expect(throws: MountFailure.self) { try ChunkFolder(scratch.path, limit: 16 << 20) }
    }
}
