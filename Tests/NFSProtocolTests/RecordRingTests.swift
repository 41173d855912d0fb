import NFSProtocol
import Testing

@Suite struct RecordRingTests {
    private static let length = 200_000

    /// A record of one byte over and over, which comes in pieces.
    private func receive(_ byte: UInt8, _ ring: inout RecordRing, length: Int = length) throws -> [UInt8] {
        var assembler = RecordAssembler(limit: 1 << 20)
        let bytes = withUnsafeBytes(of: RecordAssembler.mark(length).bigEndian) { Array($0) } + repeatElement(byte, count: length)
        return try [0..<100, 100..<length / 2, length / 2..<bytes.count].flatMap { piece in
            try bytes[piece].withUnsafeBytes { try assembler.append($0, ring: &ring) }
        }[0]
    }

    private func address(_ record: [UInt8]) -> UInt { record.withUnsafeBytes { UInt(bitPattern: $0.baseAddress) } }

    @Test func memoryGoesRound() throws {
        var ring = RecordRing(limit: 3 * Self.length)
        let addresses = try (0..<9).map { address(try receive($0, &ring, length: Self.length + Int($0) * 4)) }
        #expect(Set(addresses).count == 3 && addresses[..<6] == addresses[3...])
    }

    @Test func whatIsStillInUseStaysAsItIs() throws {
        var ring = RecordRing(limit: 2 * Self.length)
        let parts = try (0..<7).map { try receive($0, &ring).dropFirst(10) }
        for (byte, part) in parts.enumerated() { #expect(part == repeatElement(UInt8(byte), count: Self.length - 10).map(\.self)[...]) }
    }

    @Test func itIsBoundedAndEmptiesItself() throws {
        var ring = RecordRing(limit: 1 << 20)
        _ = try receive(0, &ring, length: 1_000)
        #expect(ring.bytes == 0)
        for round in 0..<30 {
            let length = [1 << 20, 140_000, 400_000, 140_000][round % 4]
            #expect(try receive(1, &ring, length: length).capacity < 2 * length && ring.bytes < 2 << 20 + 8_192)
        }
        for _ in 0..<299 { ring.tick() }
        #expect(ring.bytes >= 1 << 20)
        ring.tick()
        #expect(ring.bytes == 0)
    }
}
