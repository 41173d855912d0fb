import Chunks
import Primitives
import Testing

@Suite struct ChunkerTests {
    private static let small = ChunkPolicy.contentDefined(minimum: 64, average: 256, maximum: 1_024)

    /// The definition, byte by byte, without any of the tricks.
    private static func plain(_ bytes: [UInt8], minimum: Int, average: Int, maximum: Int) -> [Int] {
        let bits = average.trailingZeroBitCount
        func mask(_ bits: Int) -> UInt64 { (0..<bits).reduce(0) { $0 | 1 << UInt64(62 - $1) } }
        var lengths: [Int] = []
        var length = 0
        var hash: UInt64 = 0
        for byte in bytes {
            length += 1
            if length <= minimum { continue }
            hash = (hash << 1) &+ Gear.words[Int(byte)]
            if hash & mask(length <= average ? bits + 2 : bits - 2) == 0 || length == maximum {
                lengths.append(length)
                length = 0
                hash = 0
            }
        }
        return length > 0 ? lengths + [length] : lengths
    }

    @Test(arguments: [1, 2, 3, 4, 5] as [UInt64]) func agreesWithThePlainDefinition(seed: UInt64) {
        let bytes = ChunkScriptTests.random(seed: seed, count: 20_000 + Int(seed))
        #expect(ChunkScriptTests.lengths(of: bytes, Self.small) == Self.plain(bytes, minimum: 64, average: 256, maximum: 1_024))
    }

    /// Where the processor rolls 64 bytes at once: cuts at each place of a block, and hashes that are carried over many.
    @Test(arguments: [256, 4_096]) func agreesOverManyBlocks(average: Int) {
        let bytes = ChunkScriptTests.random(seed: UInt64(average), count: 400_000)
        let lengths = ChunkScriptTests.lengths(of: bytes, .contentDefined(minimum: 64, average: average, maximum: 4 * average))
        #expect(lengths == Self.plain(bytes, minimum: 64, average: average, maximum: 4 * average))
        if average == 256 { #expect(Set(lengths.map { $0 % 64 }).count == 64) }
    }

    /// Lengths around the ends of blocks and of the padding, at any address.
    @Test(arguments: SHA256.Method.supported) func manyDigestsAreThoseOfEachAlone(method: SHA256.Method) {
        var chance = SeededGenerator(seed: 5)
        ChunkScriptTests.random(seed: 5, count: 80_000).withUnsafeBytes { bytes in
            for round in 0..<330 {
                let messages = (0..<round % 41).map { _ in
                    let length =
                        [0, 0, 64, 128, 4_096, 65_536][chance.below(6)] + [0, 1, 55, 56, 63, chance.below(3_000)][chance.below(6)]
                    return bytes.part(chance.below(1_000), length)
                }
                #expect(SHA256.hash(each: messages, by: method) == messages.map { SHA256.hash($0) })
            }
        }
        let nothing = UnsafeRawBufferPointer(start: nil, count: 0)
        #expect(SHA256.hash(each: [nothing, nothing], by: method) == [SHA256.hash(nothing), SHA256.hash(nothing)])
    }

    @Test(arguments: 0..<20 as Range<UInt64>) func piecesDoNotMatter(seed: UInt64) {
        var generator = SeededGenerator(seed: seed)
        let policy: ChunkPolicy = seed % 5 == 4 ? .fixed(512) : Self.small
        var bytes = ChunkScriptTests.random(seed: seed, count: 8_000)
        if seed % 3 == 0 { bytes.replaceSubrange(1_000..<4_000, with: repeatElement(0, count: 3_000)) }
        let whole = ChunkScriptTests.lengths(of: bytes, policy)
        var chunker = Chunker(policy)
        var lengths: [Int] = []
        var position = 0
        while position < bytes.count {
            let count = min(1 + generator.below([1, 7, 300, 5_000][generator.below(4)]), bytes.count - position)
            bytes[position..<position + count].withUnsafeBytes { lengths += chunker.feed($0) }
            position += count
        }
        let last = chunker.finish()
        if last > 0 { lengths.append(last) }
        #expect(lengths == whole)
        #expect(lengths.reduce(0, +) == bytes.count)
        #expect(chunker.finish() == 0, "a finished chunker is new")
    }

    @Test func spansAreBytesToo() {
        let bytes = ChunkScriptTests.random(seed: 9, count: 3_000)
        var one = Chunker(Self.small)
        var other = Chunker(Self.small)
        #expect(one.next(in: bytes.span) == bytes.withUnsafeBytes { other.next(in: $0) })
        #expect(one.next(in: [UInt8]().span) == nil)
    }

    @Test func checksumsContinue() {
        var generator = SeededGenerator(seed: 3)
        let bytes = ChunkScriptTests.random(seed: 3, count: 300)
        for _ in 0..<200 {
            let a = generator.below(301)
            let b = a + generator.below(301 - a)
            let whole = bytes[..<b].withUnsafeBytes { CRC32C.checksum($0) }
            let first = bytes[..<a].withUnsafeBytes { CRC32C.checksum($0) }
            #expect(bytes[a..<b].withUnsafeBytes { CRC32C.update(first, $0) } == whole)
        }
    }

    /// Every single bit of a frame counts, and no length of it crashes the decoder.
    @Test func damagedFramesAreRefused() {
        let payload = ChunkScriptTests.random(seed: 4, count: 40)
        let frame = ChunkFrame.bytes(codec: .stored, rawLength: 40, id: SHA256.hash(payload), payload: payload)
        for bit in 0..<(ChunkFrame.headerSize + payload.count) * 8 {
            var bad = frame
            bad[bit / 8] ^= 1 << UInt8(bit % 8)
            #expect(throws: FrameProblem.self) { try bad.withUnsafeBytes { _ = try ChunkFrame(verifying: $0) } }
        }
        for count in 0..<ChunkFrame.headerSize + payload.count {
            #expect(throws: FrameProblem.truncated) { try frame[..<count].withUnsafeBytes { _ = try ChunkFrame(verifying: $0) } }
        }
    }

    @Test func damagedFootersAreRefused() throws {
        let entries = [PackEntry(offset: 64, rawLength: 9, storedLength: 9, codec: .stored, id: .zero)]
        let footer = PackFooter.bytes(at: 136, entries: entries)
        #expect(try footer.withUnsafeBytes { try PackFooter.entries($0, at: 136) } == entries)
        for bit in 0..<footer.count * 8 {
            var bad = footer
            bad[bit / 8] ^= 1 << UInt8(bit % 8)
            #expect(throws: PackProblem.self) { try bad.withUnsafeBytes { _ = try PackFooter.entries($0, at: 136) } }
        }
        for count in 0..<footer.count {
            #expect(throws: PackProblem.self) { try footer[..<count].withUnsafeBytes { _ = try PackFooter.entries($0, at: 136) } }
        }
    }
}
