import Chunks
import Foundation
import Primitives
import Testing

@testable import Storage

/// Long reads, and the checksums that verify them.
@Suite struct ScanTests {
    private static let pack = "packs/0000000001.pack"
    private static let wrongBlobs = [0, 3, 16, 4_000].map { "UPDATE checksums SET crc64 = zeroblob(\($0))" }
    private let scratch: Scratch
    private let bytes = Sample.random(1, 3 << 20)

    init() throws { scratch = try Scratch() }

    private func open() throws -> ChunkStore {
        var options = ChunkStoreOptions()
        options.cacheBytes = 0
        return try ChunkStore(scratch.path, options: options)
    }

    private func write(_ bytes: [UInt8], to store: ChunkStore) throws -> [Extent] {
        let ingest = ChunkIngest(store)
        try ingest.feed(bytes)
        return try ingest.finish()
    }

    private func scan(_ extents: [Extent], _ range: Range<Int>, _ store: ChunkStore) throws -> (bytes: [UInt8], missing: [ChunkReference]) {
        var out = [UInt8](repeating: 7, count: range.count)
        let missing = try out.withUnsafeMutableBytes { try store.read(extents, at: UInt64(range.lowerBound), into: $0, isScan: true) }
        return (out, missing)
    }

    private func evictPages() {
        let file = Glibc.open(scratch.path + "/" + Self.pack, O_RDONLY)
        fsync(file)
        posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED)
        close(file)
    }

    /// Flips one bit of a chunk on the disk, and returns its new bytes.
    @discardableResult private func corrupt(_ extent: Extent, in store: ChunkStore) throws -> [UInt8] {
        let start = Int(try #require(try store.locate(extent.chunk.id)).offset) + ChunkFrame.headerSize
        try scratch.flip(Self.pack, at: start + 1_000)
        return Array(try scratch.bytes(Self.pack)[start..<start + Int(extent.length)])
    }

    @Test func theChecksumIsCRC64XZ() { #expect(Array("123456789".utf8).withUnsafeBytes(CRC64.checksum) == 0x995D_C9BB_DF19_39FA) }

    @Test(arguments: [true, false]) func everyRangeReadsBack(isCached: Bool) throws {
        let store = try open()
        var expected = bytes + Sample.text(2, 600_000) + bytes.prefix(1 << 20)
        var extents = try write(expected, to: store)
        // A hole, and an extent that uses only the front of its chunk.
        let (hole, cut) = (extents.remove(at: 2), extents[3])
        extents[3] = Extent(offset: cut.offset, length: cut.length - 9, chunk: cut.chunk, chunkOffset: 0)
        for range in [Int(hole.offset)..<Int(hole.end), Int(cut.end) - 9..<Int(cut.end)] {
            expected.replaceSubrange(range, with: [UInt8](repeating: 0, count: range.count))
        }
        for range in [expected.indices, 1..<expected.count - 1, Int(extents[1].offset)..<Int(extents[5].end), 700_001..<700_002] {
            if !isCached { evictPages() }
            let read = try scan(extents, range, store)
            #expect(read.missing == [] && SHA256.hash(read.bytes) == SHA256.hash(Array(expected[range])), "\(range)")
        }
        try store.close()
    }

    @Test(arguments: [true, false], [true, false]) func corruptionIsQuarantined(hasChecksums: Bool, isCached: Bool) throws {
        let store = try open()
        let extents = try write(bytes, to: store)
        if !hasChecksums { try store.index.database.execute("DELETE FROM checksums") }
        // The read covers the first of them only in part.
        let bad = [extents[0], extents[4]]
        for extent in bad { try corrupt(extent, in: store) }
        if !isCached { evictPages() }
        #expect(try scan(extents, 5_000..<bytes.count, store).missing == bad.map(\.chunk))
        #expect(try Set(store.quarantined()) == Set(bad.map(\.chunk.id)))
        #expect(try store.index.checksum(bad[0].chunk.id) == nil)
        try store.close()
    }

    @Test(arguments: ["DROP TRIGGER drop_checksum; DROP TABLE checksums", "UPDATE checksums SET crc64 = 1"] + wrongBlobs)
    func theHashDecidesUntilAScrubRestoresTheChecksums(damage: String) throws {
        let first = try open()
        let extents = try write(bytes, to: first)
        let checksum = try #require(try first.index.checksum(extents[1].chunk.id))
        try first.index.database.execute(damage)
        try first.close()
        let store = try open()
        #expect(try SHA256.hash(scan(extents, bytes.indices, store).bytes) == SHA256.hash(bytes))
        #expect(try store.scrub(budget: 1 << 30).findings == [] && store.quarantined() == [])
        #expect(try store.index.checksum(extents[1].chunk.id) == checksum)
        try store.close()
    }

    private func read(_ extents: [Extent], _ range: Range<Int>, _ store: ChunkStore) throws -> [UInt8]? {
        var out = [UInt8](repeating: 7, count: range.count)
        return try out.withUnsafeMutableBytes { try store.read(extents, at: UInt64(range.lowerBound), into: $0) }.isEmpty ? out : nil
    }

    @Test func aShortReadVerifiesItsBlocksAndNoOthers() throws {
        let store = try open()
        let extents = try write(bytes, to: store)
        let (start, end) = (Int(extents[1].offset), Int(extents[1].end))
        try corrupt(extents[1], in: store)
        // The flipped bit is in the first block.
        #expect(try read(extents, start + 16_384..<start + 20_000, store) == Array(bytes[start + 16_384..<start + 20_000]))
        #expect(try read(extents, end - 10..<end + 10, store) == Array(bytes[end - 10..<end + 10]))
        #expect(try store.quarantined() == [])
        #expect(try read(extents, start + 16_383..<start + 20_000, store) == nil)
        #expect(try store.quarantined() == [extents[1].chunk.id])
        try store.close()
    }

    @Test func noShortReadReturnsAFlippedBit() throws {
        let store = try open()
        var chance = SeededGenerator(seed: 9)
        for seed in 0..<40 as Range<UInt64> {
            let content = Sample.random(100 + seed, 32_768 + chance.below(3) * 16_384 + chance.below(3))
            let extents = try write(content, to: store)
            let flipped = seed % 4 == 0 ? Int(extents[0].length) - 1 : chance.below(Int(extents[0].length))
            try scratch.flip(
                Self.pack, at: Int(try #require(try store.locate(extents[0].chunk.id)).offset) + ChunkFrame.headerSize + flipped)
            #expect(try read(extents, chance.below(flipped + 1)..<flipped + 1, store) == nil, "seed \(seed)")
        }
        try store.close()
    }

    @Test func aChunkEntersTheCacheOnceItIsReadOften() throws {
        let store = try ChunkStore(scratch.path)
        let extents = try write(bytes, to: store)
        for extent in extents {
            let range = Int(extent.offset) + 100..<Int(extent.offset) + 200
            #expect(try read(extents, range, store) == Array(bytes[range]))
        }
        #expect(try store.statistics().cacheBytes == 0)
        for _ in 0..<100 { #expect(try read(extents, 100..<200, store) == Array(bytes[100..<200])) }
        #expect(try store.statistics().cacheBytes == Int(extents[0].length))
        try store.close()
    }

    /// Pieces that start and end inside checksum blocks, as when chunks span requests.
    @Test(arguments: [true, false]) func oneScanInPiecesCachesNothing(isScan: Bool) throws {
        let extents: [Extent]
        do {
            let first = try open()
            extents = try write(bytes, to: first)
            try first.close()
        }
        let store = try ChunkStore(scratch.path)
        evictPages()
        for start in stride(from: 0, to: bytes.count, by: 200_003) {
            let range = start..<min(bytes.count, start + 200_003)
            let piece: [UInt8]? = try isScan ? scan(extents, range, store).bytes : read(extents, range, store)
            #expect(piece.map { SHA256.hash($0) } == SHA256.hash(Array(bytes[range])), "\(range)")
        }
        #expect(try store.statistics().cacheBytes == 0)
        try store.close()
    }

    @Test func aCompressedChunkEntersTheCacheAtItsSecondScan() throws {
        let store = try ChunkStore(scratch.path)
        let text = Sample.text(2, 60_000)
        let extents = try write(text, to: store)
        let id = extents[0].chunk.id
        #expect(try store.locate(id)?.codec == .zstd)
        store.cache.remove(id)
        #expect(try scan(extents, text.indices, store).bytes == text)
        #expect(!store.cache.contains(id))
        #expect(try scan(extents, text.indices, store).bytes == text)
        #expect(store.cache.contains(id))
        try store.close()
    }

    @Test func aScanQuarantinesACorruptCompressedChunk() throws {
        let store = try open()
        let text = Sample.text(2, 60_000)
        let extents = try write(text, to: store)
        let location = try #require(try store.locate(extents[0].chunk.id))
        try scratch.flip(Self.pack, at: Int(location.offset) + ChunkFrame.headerSize + Int(location.storedLength) / 2)
        #expect(try scan(extents, text.indices, store).missing == [extents[0].chunk])
        #expect(try store.quarantined() == [extents[0].chunk.id])
        try store.close()
    }

    @Test func aScatteredReadStopsAtTheEndOfTheFile() throws {
        try scratch.write([1, 2, 3, 4, 5, 6], to: "file")
        let file = try POSIXFileSystem().file(scratch.path + "/file", .read)
        let memory = UnsafeMutableRawBufferPointer.allocate(byteCount: 5, alignment: 1)
        defer { memory.deallocate() }
        let parts = [UnsafeMutableRawBufferPointer(rebasing: memory[3...]), UnsafeMutableRawBufferPointer(rebasing: memory[..<3])]
        #expect(try file.read(at: 1, scattering: parts) == 5)
        #expect(Array(memory) == [4, 5, 6, 2, 3])
        #expect(try file.read(at: 3, scattering: parts) == 3)
        #expect(Array(memory) == [6, 5, 6, 4, 5])
    }

    @Test func theProbeFollowsAGrowingFile() {
        let file = Glibc.open(scratch.path + "/sparse", O_RDWR | O_CREAT, 0o600)
        defer { close(file) }
        let probe = PageCacheProbe(file)
        let byte: [UInt8] = [1]
        for offset in [5_000, 600 << 20] {
            #expect(pwrite(file, byte, 1, offset) == 1)
            #expect(probe.isCached(at: offset))
            #expect(!probe.isCached(at: offset + (100 << 20)))
        }
    }

    /// Older versions have recorded one integer for the whole chunk.
    @Test func aChecksumOfTheWholeChunkStillVerifiesIt() throws {
        let store = try open()
        let content = Sample.random(4, 60_000)
        let extents = try write(content, to: store)
        let whole = content.withUnsafeBytes(CRC64.checksum)
        #expect(try store.index.checksum(extents[0].chunk.id)?.values.last == whole)
        try store.index.database.execute("UPDATE checksums SET crc64 = \(Int64(bitPattern: whole))")
        let recorded = try #require(try store.index.checksum(extents[0].chunk.id))
        #expect(recorded.values == [whole] && content.withUnsafeBytes { recorded.matches($0) })
        #expect(try read(extents, content.indices, store) == content)
        try corrupt(extents[0], in: store)
        #expect(try read(extents, 50_000..<50_010, store) == nil)
        try store.close()
    }

    @Test func aScrubFindsCorruptionThatMatchesTheChecksum() throws {
        let store = try open()
        let extent = try write(bytes, to: store)[1]
        let forged = try corrupt(extent, in: store).withUnsafeBytes { ChunkChecksum(ofVerified: $0) }
        try store.index.add([], checksums: [(extent.chunk.id, try #require(forged))])
        #expect(try store.scrub(budget: 1 << 30).corrupt == [extent.chunk.id])
        try store.close()
    }

    @Test func bytesFromABucketAreHashed() throws {
        let store = try ChunkStore(scratch.path, options: Sample.store(in: TestBucket.make(), cacheBytes: 8 << 20))
        let id = try store.put(Sample.random(3, 40_000)).id
        try store.uploadAll()
        let entry = try #require(try store.entry(id))
        #expect(try store.source(of: entry, isScan: true)?.checksum != nil)
        #expect(store.uncachedReader(entry.location.pack) != nil)
        #expect(try #require(try store.source(of: entry, isScan: true)).checksum == nil)
        try store.close()
    }

    @Test func scansRunBesideAppendsAndCompaction() throws {
        let store = try open()
        let (extents, hash) = (try write(bytes, to: store), SHA256.hash(bytes))
        concurrently(3) { thread in
            #expect(throws: Never.self) {
                for round in 0..<(thread == 0 ? 3 : 20) as Range<UInt64> {
                    if thread == 0 {
                        try store.delete(write(Sample.random(10 + round, 5 << 20), to: store).map(\.chunk.id))
                        for _ in 0..<8 { _ = try store.compact(budget: 1 << 20) }
                    } else {
                        #expect(try SHA256.hash(scan(extents, bytes.indices, store).bytes) == hash)
                    }
                }
            }
        }
        #expect(try store.statistics().movedBytes > 0 && store.quarantined() == [])
        try store.close()
    }

    @Test func aLargeReceivedBatchIsVerifiedAndSurvivesAKill() throws {
        let store = try open()
        let chunks = (0..<11 as Range<UInt64>).map { seed in
            let payload = Sample.random(seed, 150_001)
            return StoredChunk(reference: ChunkReference(id: SHA256.hash(payload), length: 150_001), codec: .stored, payload: payload)
        }
        var bad = chunks
        bad[3].payload[77] ^= 1
        #expect(throws: StorageError.self) { try store.put(bad) }
        #expect(try store.has([chunks[3].reference.id]) == [false])
        try store.put([chunks[0]] + chunks)
        let killed = try scratch.copy()
        try store.close()
        let again = try ChunkStore(killed.path)
        #expect(try again.openFindings == [] && again.statistics().chunks == 11)
        for chunk in chunks { #expect(try again.getStored(chunk.reference.id) == chunk) }
        try again.close()
    }

    @Test func dataThatIsScannedOftenGetsThePageCache() {
        var history = UncachedReader.History()
        let small = (0..<3).map { _ in (0..<100).count { history.count(3, at: UInt64($0)) } }
        let large = (0..<3).map { _ in (0..<5_000).count { history.count(4, at: UInt64($0)) } }
        #expect(small == [0, 0, 100] && large == [0, 0, 0])
    }

    @Test func manyConcurrentReadsDoNotMakeADiskSlow() {
        var gauge = UncachedReader.Gauge()
        let now = ContinuousClock.now
        // About 1 GB/s in total, then about 110 MB/s.
        for _ in 0..<128 { gauge.record(1 << 20, in: .milliseconds(30), inFlight: 32, at: now) }
        #expect(gauge.isFast(at: now))
        for _ in 0..<128 { gauge.record(1 << 20, in: .milliseconds(300), inFlight: 32, at: now) }
        #expect(!gauge.isFast(at: now))
    }

    @Test func aSlowDiskGetsThePageCacheForAWhile() {
        var gauge = UncachedReader.Gauge()
        let now = ContinuousClock.now
        for _ in 0..<256 { gauge.record(1 << 20, in: .milliseconds(2), at: now) }
        #expect(gauge.isFast(at: now))
        for _ in 0..<128 { gauge.record(1 << 20, in: .milliseconds(30), at: now) }
        #expect(!gauge.isFast(at: now + .seconds(299)) && gauge.isFast(at: now + .seconds(300)))
    }
}
