package import Primitives

extension SeededGenerator {
    /// Random content. This target is optimised, unlike the test targets, where a loop over megabytes takes seconds.
    package mutating func bytes(_ count: Int) -> [UInt8] {
        let words = (0..<(count + 7) / 8).map { _ in next().littleEndian }
        return words.withUnsafeBytes { Array($0.prefix(count)) }
    }
}
