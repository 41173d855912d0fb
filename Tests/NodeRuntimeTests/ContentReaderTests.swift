import Chunks
import FileServer
import Foundation
import NIOCore
import Primitives
import Storage
import TestSupport
import Testing

@testable import NodeRuntime

/// What is read of files whose content lies in chunks, in inline bytes, and nowhere.
@Suite struct ContentReaderTests {
    private let path = NSTemporaryDirectory() + "atoll-reader-\(UUID().uuidString)"

    /// Parts of chunks with holes between them, over inline bytes; each range by one thread and by several, from the disk and from memory.
    @Test func everyRangeIsThatOfTheFile() throws {
        defer { try? FileManager.default.removeItem(atPath: path) }
        let store = try ChunkStore(path)
        defer { try? store.close() }
        var generator = SeededGenerator(seed: 1)
        let under = generator.bytes(300_000)
        var file = [UInt8](repeating: 0, count: 3 << 20)
        file.replaceSubrange(0..<under.count, with: under)
        var extents: [Extent] = []
        var position = 100_000
        while position < file.count - 300_000 {
            let chunk = generator.bytes(20_000 + generator.below(230_000))
            let start = generator.below(10_000)
            let part = Array(chunk[start...])
            extents.append(
                Extent(
                    offset: UInt64(position), length: UInt64(part.count), chunk: try store.put(chunk), chunkOffset: UInt32(start)))
            file.replaceSubrange(position..<position + part.count, with: part)
            position += part.count + (generator.below(3) == 0 ? generator.below(200_000) : 0)
        }
        for threads in [1, 2, 4] {
            let reader = ContentReader(store: store, threads: threads)
            for _ in 0..<40 {
                let offset = generator.below(file.count - 1)
                let length = generator.below(min(file.count - offset, 2 << 20)) + 1
                guard case .bytes(let read) = try reader.read(extents, under: under, at: UInt64(offset), UInt32(length)) else {
                    Issue.record("chunks are missing at \(offset)")
                    continue
                }
                #expect(read == ByteBuffer(bytes: file[offset..<offset + length]), "\(length) bytes at \(offset)")
            }
        }
        // All of it has been read by now, and is behind the inline bytes.
        let kept = ContentReader(store: store).kept(extents, at: 1 << 20, 60_000)
        #expect(kept.map { $0.readableBytesView.elementsEqual(file[1 << 20..<(1 << 20) + 60_000]) } == true)
    }

    @Test func missingChunksAreNamedOnceAndNothingIsServed() throws {
        defer { try? FileManager.default.removeItem(atPath: path) }
        let store = try ChunkStore(path)
        defer { try? store.close() }
        var generator = SeededGenerator(seed: 2)
        let there = try store.put(generator.bytes(400_000))
        let gone = ChunkReference(id: SHA256.hash([1]), length: 400_000)
        let extents = [gone, there, gone].enumerated().map { index, chunk in
            Extent(offset: UInt64(index) * 400_000, length: 400_000, chunk: chunk, chunkOffset: 0)
        }
        for threads in [1, 4] {
            let reader = ContentReader(store: store, threads: threads)
            guard case .missing(let missing) = try reader.read(extents, under: [], at: 0, 1_200_000) else {
                Issue.record("it was served without its chunks")
                continue
            }
            #expect(missing == [gone])
            #expect(reader.kept(extents, at: 0, 1_000) == nil)
        }
    }

    /// Written a moment ago it is read without the disk.
    @Test func whatWasWrittenIsInMemory() throws {
        defer { try? FileManager.default.removeItem(atPath: path) }
        let store = try ChunkStore(path)
        defer { try? store.close() }
        var generator = SeededGenerator(seed: 3)
        let content = generator.bytes(1 << 20)
        let stage = Stage(store: store)
        try stage.write(SharedBytes(content), at: 0, overwrites: false)
        guard case .extents(let extents, _) = try stage.finish(inPlace: false, inlineLimit: 0) else {
            Issue.record("it is not in chunks")
            return
        }
        // As the data plane does once it has answered.
        stage.keepStored()
        let kept = ContentReader(store: store).kept(extents, at: 0, 1 << 20)
        #expect(kept.map { $0.readableBytesView.elementsEqual(content) } == true)
    }
}
