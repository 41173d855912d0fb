import Encryption
import Primitives
import Testing

@Suite struct EnvelopeTests {
    private static let segment = Envelope.segmentBytes
    private let key = EncryptionKey(Digest(Array(0..<32)))
    private var envelope: Envelope { Envelope(key: key, purpose: "test") }

    private func bytes(_ count: Int) -> [UInt8] { (0..<count).map { UInt8(truncatingIfNeeded: $0 * 7 + $0 >> 9 | 1) } }

    @Test(arguments: [0, 1, segment - 1, segment, segment + 1, 2 * segment, 2 * segment + 77])
    func opensWhatItSeals(size: Int) {
        let (plain, envelope) = (bytes(size), envelope)
        let sealed = envelope.seal(plain)
        #expect(envelope.open(sealed) == plain)
        #expect(sealed.count == Envelope.sealedSize(UInt64(size)))
        #expect(Envelope.plainSize(UInt64(sealed.count)) == size)
        #expect(sealed != envelope.seal(plain))
    }

    @Test func anyRangeOpensAlone() {
        let plain = bytes(3 * Self.segment + 5)
        let sealed = envelope.seal(plain)
        let bounds = [0, 1, Self.segment - 1, Self.segment, Self.segment + 1, 3 * Self.segment, plain.count]
        for start in bounds {
            for end in bounds where end > start {
                let range = Envelope.sealedRange(UInt64(start)..<UInt64(end))
                let part = sealed.dropFirst(Int(range.lowerBound)).prefix(range.count)
                let opened = part.withUnsafeBytes { envelope.open(segments: $0, at: range.lowerBound) }
                #expect(opened.isAuthentic && opened.plain.dropFirst(start % Self.segment).prefix(end - start) == plain[start..<end])
            }
        }
    }

    @Test func refusesEveryChange() {
        let plain = bytes(2 * Self.segment + 9)
        let (sealed, other, full) = (envelope.seal(plain), envelope.seal(plain), Self.segment + 32)
        for offset in [0, 15, 16, full - 17, full - 1, full, 2 * full + 3, sealed.count - 1] {
            var changed = sealed
            changed[offset] ^= 1
            #expect(envelope.open(changed) == nil)
        }
        for length in [0, 31, 32, full, full + 32, 2 * full, sealed.count - 1] { #expect(envelope.open(Array(sealed[..<length])) == nil) }
        #expect(envelope.open(sealed + [0]) == nil)
        #expect(envelope.open(Array([sealed[full..<2 * full], sealed[..<full], sealed[(2 * full)...]].joined())) == nil)
        #expect(envelope.open(Array([sealed[..<full], other[full...]].joined())) == nil)
        #expect(Envelope(key: key, purpose: "other").open(sealed) == nil)
        #expect(Envelope(key: .random(), purpose: "test").open(sealed) == nil)
    }

    @Test func aCorruptSegmentReadsAsZerosAndSparesTheOthers() {
        let plain = bytes(2 * Self.segment + 9)
        var sealed = envelope.seal(plain)
        sealed[Self.segment + 100] ^= 1
        var expected = plain
        expected.replaceSubrange(Self.segment..<2 * Self.segment, with: [UInt8](repeating: 0, count: Self.segment))
        let opened = sealed.withUnsafeBytes { envelope.open(segments: $0, at: 0) }
        #expect(!opened.isAuthentic && opened.plain == expected)
    }

    @Test func onlyItsKeyUnwrapsADataKey() throws {
        let (data, other) = (EncryptionKey.random(), EncryptionKey.random())
        let wrapped = key.wrap(data)
        #expect(try EncryptionKey(unwrapping: wrapped, with: [other, key]).id == data.id)
        #expect(throws: KeyError.wrongKey(needed: key.id, given: [other.id])) { try EncryptionKey(unwrapping: wrapped, with: [other]) }
        for text in ["", "-", String(wrapped.dropLast(2)), wrapped + "00", String(wrapped.dropFirst())] {
            #expect(throws: KeyError.corrupt) { try EncryptionKey(unwrapping: text, with: [key]) }
        }
    }

    @Test func printingAKeyShowsOnlyItsID() {
        var dumped = ""
        dump(key, to: &dumped)
        #expect("\(key)" == "key \(key.id)" && !dumped.contains("secret"))
    }
}
