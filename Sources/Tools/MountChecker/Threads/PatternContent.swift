import Foundation
import Primitives

/// A failed system call, or a result that the model does not permit.
struct MountViolation: Error, CustomStringConvertible {
    let description: String

    init(_ description: String) { self.description = description }

    /// Returns `result`, or throws with the text of `errno` if it is negative.
    @discardableResult
    static func require<Number: SignedInteger>(_ result: Number, _ call: StaticString, _ name: String) throws -> Number {
        guard result < 0 else { return result }
        let cause = String(cString: strerror(errno))
        throw MountViolation("\(name): \(call) failed: \(cause)")
    }
}

/// The source of every byte that the threaded check writes: `fileSizeMax` zeros, followed by seeded random bytes without a zero.
///
/// Each write takes its data from a random position, so the model stores positions rather than data and compares with `memcmp`.
final class PatternTable: @unchecked Sendable {
    static let fileSizeMax = 20_000_000
    private static let randomCount = 24_000_000

    /// Never written after `init`.
    private let bytes: UnsafeMutableRawPointer

    init(seed: UInt64) {
        bytes = calloc(Self.fileSizeMax + Self.randomCount, 1)
        var random = SeededGenerator(seed: seed)
        var offset = Self.fileSizeMax
        while offset < Self.fileSizeMax + Self.randomCount {
            (bytes + offset).assumingMemoryBound(to: UInt64.self).pointee = random.next() | 0x0101_0101_0101_0101
            offset += 8
        }
    }

    deinit { free(bytes) }

    /// Returns new content for `range` of a file.
    static func extent(_ range: Range<Int>, _ random: inout SeededGenerator) -> PatternExtent {
        let position = fileSizeMax + random.below(randomCount - range.count)
        return PatternExtent(start: range.lowerBound, end: range.upperBound, shift: position - range.lowerBound)
    }

    /// Returns the address of the byte that `extent` has at a file offset.
    func address(of extent: PatternExtent, at offset: Int) -> UnsafeRawPointer { UnsafeRawPointer(bytes + offset + extent.shift) }

    /// Writes `range` of `extent` at its offset, or at the end of the file if the descriptor has `O_APPEND`.
    func write(_ extent: PatternExtent, _ range: Range<Int>, to descriptor: Int32, appending: Bool = false, name: String) throws {
        let data = address(of: extent, at: range.lowerBound)
        let result = appending ? Foundation.write(descriptor, data, range.count) : pwrite(descriptor, data, range.count, range.lowerBound)
        try MountViolation.require(result, "write", name)
        guard result == range.count else { throw MountViolation("\(name): write accepted only \(result) of \(range.count) bytes") }
    }
}

/// A range of a file in which the byte at offset `n` is byte `n + shift` of the `PatternTable`. A shift of 0 is a hole.
struct PatternExtent: Sendable {
    var start: Int
    var end: Int
    var shift: Int

    var range: Range<Int> { start..<end }
}

/// The content of a file, as sorted extents that cover `0..<PatternTable.fileSizeMax`. Everything past the end of the file is a hole.
struct PatternContent: Sendable {
    private var extents = [PatternExtent(start: 0, end: PatternTable.fileSizeMax, shift: 0)]

    /// Returns the extents of `range`, clipped to it.
    func slice(_ range: Range<Int>) -> [PatternExtent] {
        guard !range.isEmpty else { return [] }
        var found = Array(extents[index(of: range.lowerBound)...index(of: range.upperBound - 1)])
        found[0].start = range.lowerBound
        found[found.count - 1].end = range.upperBound
        return found
    }

    /// `new` must be sorted and contiguous.
    mutating func overwrite(with new: [PatternExtent]) {
        guard let start = new.first?.start, let end = new.last?.end, start < end else { return }
        let (first, last) = (index(of: start), index(of: end - 1))
        var replacement = new
        if extents[first].start < start {
            replacement.insert(PatternExtent(start: extents[first].start, end: start, shift: extents[first].shift), at: 0)
        }
        if extents[last].end > end { replacement.append(PatternExtent(start: end, end: extents[last].end, shift: extents[last].shift)) }
        extents.replaceSubrange(first...last, with: replacement)
    }

    private func index(of offset: Int) -> Int {
        var (low, high) = (0, extents.count - 1)
        while low < high {
            let middle = (low + high) / 2
            if extents[middle].end <= offset { low = middle + 1 } else { high = middle }
        }
        return low
    }
}

/// The sizes and bytes that a file had during an interval.
///
/// A read is not atomic with respect to writes, and a crash may keep any part of the unsynced writes. Each byte is therefore checked
/// separately: it must have a value that it had at some time in the interval.
struct PermittedContent: Sendable {
    var sizes: ClosedRange<Int>
    /// The content at the end of the interval.
    var newest: [PatternExtent]
    /// The content that was overwritten or truncated during the interval.
    var overwritten: [PatternExtent]

    var sizeText: String { sizes.count == 1 ? "\(sizes.lowerBound)" : "\(sizes.lowerBound) to \(sizes.upperBound)" }

    /// Describes the fault in the result of a read of `range`. Returns nil if the result is permitted.
    func fault(in data: UnsafeRawBufferPointer, readFrom range: Range<Int>, _ table: PatternTable) -> String? {
        let end = range.lowerBound + data.count
        if end < min(range.upperBound, sizes.lowerBound) || !data.isEmpty && end > sizes.upperBound {
            return "got \(data.count) bytes, but the size must be \(sizeText)"
        }
        guard let base = data.baseAddress, let offset = firstWrongOffset(base, range.lowerBound..<end, table) else { return nil }
        func hex(_ bytes: UnsafeRawPointer, _ count: Int) -> String {
            UnsafeRawBufferPointer(start: bytes, count: count).map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
        }
        let found = "offset \(offset) holds \(hex(base + offset - range.lowerBound, min(8, end - offset)))"
        guard let extent = newest.first(where: { $0.range.contains(offset) }) else { return found }
        let expected = hex(table.address(of: extent, at: offset), min(8, extent.end - offset))
        let others = overwritten.count { $0.range.contains(offset) }
        return "\(found), expected \(expected)" + (others == 0 ? "" : " or one of \(others) earlier values")
    }

    private func firstWrongOffset(_ data: UnsafeRawPointer, _ range: Range<Int>, _ table: PatternTable) -> Int? {
        guard !range.isEmpty else { return nil }
        let origin = range.lowerBound
        let matched: UnsafeMutableRawPointer = calloc(range.count, 1)
        defer { free(matched) }
        func match(_ extents: [PatternExtent]) {
            for extent in extents {
                let (start, end) = (max(extent.start, origin), min(extent.end, range.upperBound))
                guard start < end, memcmp(data + start - origin, table.address(of: extent, at: start), end - start) == 0 else { continue }
                memset(matched + start - origin, 1, end - start)
            }
        }
        func nextUnmatched(from offset: Int) -> Int? {
            memchr(matched + offset - origin, 0, range.upperBound - offset).map { origin + ($0 - matched) }
        }
        match(newest)
        guard nextUnmatched(from: origin) != nil else { return nil }
        match(overwritten)
        // The remaining bytes are in torn writes, or are wrong.
        var position = origin
        while let offset = nextUnmatched(from: position) {
            position = offset
            for extents in [newest, overwritten] {
                for extent in extents where extent.start <= offset && offset < extent.end {
                    let limit = min(extent.end, range.upperBound) - offset
                    position = max(
                        position, offset + Self.commonPrefix(data + offset - origin, table.address(of: extent, at: offset), limit))
                }
            }
            if position == offset { return offset }
        }
        return nil
    }

    private static func commonPrefix(_ first: UnsafeRawPointer, _ second: UnsafeRawPointer, _ limit: Int) -> Int {
        var count = 0
        for step in [256, 1] {
            while count + step <= limit, memcmp(first + count, second + count, step) == 0 { count += step }
        }
        return count
    }
}
