import Foundation
import Synchronization

/// SplitMix64. The check of hosts imports no module of the package, so that `swiftc` can build it alone.
struct HostRandom: RandomNumberGenerator, Sendable {
    var state: UInt64

    mutating func next() -> UInt64 {
        state &+= 0x9E37_79B9_7F4A_7C15
        var value = (state ^ (state >> 30)) &* 0xBF58_476D_1CE4_E5B9
        value = (value ^ (value >> 27)) &* 0x94D0_49BB_1331_11EB
        return value ^ (value >> 31)
    }

    mutating func split() -> HostRandom { HostRandom(state: next()) }
    mutating func below(_ bound: Int) -> Int { Int(next() >> 1) % bound }
    mutating func oneIn(_ count: Int) -> Bool { below(count) == 0 }
    mutating func pick<Element>(_ elements: [Element]) -> Element { elements[below(elements.count)] }

    /// Returns a file size of at least 8 bytes. Most are small, and a few span several read requests and chunks.
    /// With `oftenLarge`, half of them are large enough for a mount's disk cache.
    mutating func fileSize(oftenLarge: Bool = false) -> Int {
        if oftenLarge, oneIn(2) { return (1 << 20) + below(1_500_000) }
        let draw = below(100)
        if draw < 10 { return 4_096 * (1 + below(8)) }
        return 8 + below(draw < 70 ? 12_000 : draw < 97 ? 200_000 : 1_500_000)
    }
}

/// Self-describing file content without a zero byte.
///
/// The content with serial number `n` is a table of numbered 8-byte words, read from word `n` on. Any word of a file therefore
/// identifies the content that it belongs to, and a comparison is one `memcmp`. A log is one content whose size grows.
struct StampedContent: Sendable, Equatable, CustomStringConvertible {
    static let sizeMax = 8 << 20
    private static let serialCount = 1 << 19
    private static let lastSerial = Atomic(0)

    /// Never written after its initialization.
    nonisolated(unsafe) private static let table: UnsafeRawPointer = {
        let count = serialCount + sizeMax / 8
        let words = UnsafeMutablePointer<UInt64>.allocate(capacity: count)
        var index = 0
        while index < count {
            words[index] = word(UInt64(index))
            index += 1
        }
        return UnsafeRawPointer(words)
    }()

    let serial: Int
    var size: Int

    /// Creates content that differs from all recent content.
    init(size: Int) {
        serial = Self.lastSerial.add(1, ordering: .relaxed).newValue % Self.serialCount
        self.size = size
    }

    var description: String { "content #\(serial) of \(size) bytes" }

    func address(at offset: Int) -> UnsafeRawPointer { Self.table + serial * 8 + offset }

    /// Returns new content that is larger, smaller or of the same size.
    func successor(_ random: inout HostRandom) -> StampedContent { StampedContent(size: random.oneIn(5) ? size : random.fileSize()) }

    /// Describes how a whole file differs from this content. Returns nil if it is equal.
    func difference(from data: UnsafeRawBufferPointer) -> String? { difference(from: data, sizes: size...size) }

    /// Describes why `data`, read from `start`, is not a part of this content with a length in `sizes`. Returns nil if it is.
    func difference(from data: UnsafeRawBufferPointer, at start: Int = 0, sizes: ClosedRange<Int>) -> String? {
        let offset = firstMismatch(in: data, at: start)
        guard offset != nil || !sizes.contains(data.count) else { return nil }
        let length = sizes.count == 1 ? "\(sizes.lowerBound)" : "\(sizes.lowerBound) to \(sizes.upperBound)"
        let summary = "expected \(length) bytes of content #\(serial)\(start > 0 ? " from offset \(start)" : ""), got \(data.count)"
        guard let offset else { return summary }
        return "\(summary); offset \(start + offset) holds \(Self.describe(data, at: offset, start: start))"
    }

    /// Names the origin of the bytes at `offset` of `data`, which was read from file offset `start`.
    static func describe(_ data: UnsafeRawBufferPointer, at offset: Int, start: Int = 0) -> String {
        guard offset < data.count else { return "no bytes" }
        if data[offset] == 0 { return "\(data[offset...].prefix { $0 == 0 }.count) zeros" }
        let aligned = (start + offset + 7) / 8 * 8
        guard aligned - start + 8 <= data.count else { return "other bytes" }
        let value = data.loadUnaligned(fromByteOffset: aligned - start, as: UInt64.self)
        let index = value & 0x7F | value >> 1 & 0x3F80 | value >> 2 & 0x1F_C000
        let origin = Int(index) - aligned / 8
        return word(index) == value && (0...lastSerial.load(ordering: .relaxed)).contains(origin) ? "content #\(origin)" : "misplaced bytes"
    }

    private func firstMismatch(in data: UnsafeRawBufferPointer, at start: Int) -> Int? {
        let count = min(data.count, Self.sizeMax - start)
        guard let base = data.baseAddress, memcmp(base, address(at: start), count) != 0 else { return nil }
        var offset = 0
        for step in [4_096, 1] {
            while offset + step <= count, memcmp(base + offset, address(at: start + offset), step) == 0 { offset += step }
        }
        return offset
    }

    /// The low three bytes hold 21 bits of the index, and the others its hash. The top bit of each byte is set.
    private static func word(_ index: UInt64) -> UInt64 {
        let number = index & 0x7F | (index & 0x3F80) << 1 | (index & 0x1F_C000) << 2
        return number | (index &* 0x9E37_79B9_7F4A_7C15) & ~0xFF_FFFF | 0x8080_8080_8080_8080
    }
}
