import FileServer
import Foundation
import NIOCore
import Primitives
import Storage
import Testing

@testable import NodeRuntime

/// A batch's payload in a real stage and store.
@Suite struct PackedContentTests {
    @Test func filesAreCutFromChunksOf64KiB() throws {
        let path = NSTemporaryDirectory() + "atoll-packed-\(UUID().uuidString)"
        defer { try? FileManager.default.removeItem(atPath: path) }
        let store = try ChunkStore(path)
        defer { try? store.close() }
        var generator = SeededGenerator(seed: 1)
        let lengths = [10, 40_000, 0, 65_536, 32, 33, 50_000]
        let files = lengths.map { length in (0..<length).map { _ in UInt8(truncatingIfNeeded: generator.next()) } }
        func stored(inlineLimit: UInt32) throws -> StoredContent {
            let stage = Stage(store: store)
            try stage.write(SharedBytes(files.flatMap { $0 }), at: PackedContent.stageOffset, overwrites: true)
            return try stage.finish(inPlace: false, inlineLimit: inlineLimit)
        }
        guard case .extents(let extents, _) = try stored(inlineLimit: 0), case .inline(let bytes) = try stored(inlineLimit: .max) else {
            Issue.record("the stages have other forms")
            return
        }
        #expect(extents.map { Int($0.chunk.length) } == [65_536, 65_536, lengths.reduce(0, +) - 131_072])
        var content = PackedContent(extents: extents, bytes: bytes, inlineLimit: 32)
        var chunked: [(bytes: [UInt8], extents: [Extent])] = []
        for file in files {
            let next = content.next(length: file.count)
            if case .extents(let parts, _) = next { chunked.append((file, parts)) } else { #expect(next == .inline(file)) }
        }
        #expect(chunked.map(\.bytes.count) == lengths.filter { $0 > 32 })
        // One read of all files, last first.
        var expected: [UInt8] = []
        var layout: [Extent] = []
        for file in chunked.reversed() {
            for var part in file.extents {
                part.offset += UInt64(expected.count)
                layout.append(part)
            }
            expected += file.bytes
        }
        guard case .bytes(let read) = try ContentReader(store: store).read(layout, under: [], at: 5, UInt32(expected.count - 10)) else {
            Issue.record("chunks are missing")
            return
        }
        #expect(read.readableBytesView.elementsEqual(expected.dropFirst(5).dropLast(5)))
    }

    @Test(arguments: [[110_000], [10, 65_537, 524_288, 40_000, 0, 30_000, 200_000, 7]])
    func largeFilesGetTheChunksThatTheyWouldGetAlone(lengths: [Int]) throws {
        let path = NSTemporaryDirectory() + "atoll-packed-\(UUID().uuidString)"
        defer { try? FileManager.default.removeItem(atPath: path) }
        let store = try ChunkStore(path)
        defer { try? store.close() }
        var generator = SeededGenerator(seed: 2)
        let files = lengths.map { length in (0..<length).map { _ in UInt8(truncatingIfNeeded: generator.next()) } }
        let ranges = lengths.indices.map { lengths[..<$0].reduce(0, +)..<lengths[...$0].reduce(0, +) }
        let stage = Stage(store: store)
        try stage.write(batch: SharedBytes(files.flatMap { $0 }), files: ranges.filter { $0.count > 65_536 })
        guard case .extents(let extents, _) = try stage.finish(inPlace: false, inlineLimit: 0) else {
            Issue.record("the stage has no chunks")
            return
        }
        var content = PackedContent(extents: extents)
        for file in files where !file.isEmpty {
            let stored = content.next(length: file.count)
            guard case .extents(let parts, _) = stored,
                case .bytes(let read) = try ContentReader(store: store).read(parts, under: [], at: 0, UInt32(file.count))
            else {
                Issue.record("chunks are missing")
                return
            }
            #expect(read.readableBytesView.elementsEqual(file))
            guard file.count > 65_536 else { continue }
            let alone = Stage(store: store)
            try alone.write(SharedBytes(file), at: 0, overwrites: false)
            #expect(try alone.finish(inPlace: false, inlineLimit: 0) == stored)
        }
    }
}
