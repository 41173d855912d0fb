/// Addresses that begin alike: `10.1.0.0/16`, `fd00::/8` (CIDR, RFC 4632 §3.1, RFC 4291 §2.3), or a single one, without a length.
package struct IPNetwork: Hashable, Sendable {
    /// 4 bytes or 16, of which the first `length` bits count.
    private let address: [UInt8]
    private let length: Int

    package init?(_ text: String) {
        let parts = text.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
        guard let address = parts.first.flatMap(Self.bytes) else { return nil }
        self.address = address
        guard parts.count == 2 else {
            length = address.count * 8
            return
        }
        guard let length = Int(parts[1]), "\(length)" == parts[1], (0...address.count * 8).contains(length) else { return nil }
        self.length = length
    }

    /// False for what is no address.
    package func contains(_ text: String) -> Bool {
        guard let other = Self.bytes(text[...]), other.count == address.count else { return false }
        let (whole, rest) = (length / 8, length % 8)
        guard other[..<whole] == address[..<whole] else { return false }
        return rest == 0 || (other[whole] ^ address[whole]) >> UInt8(8 - rest) == 0
    }

    /// An address of IPv4 that is written as one of IPv6 (`::ffff:192.0.2.1`, as a socket for both tells it) is the former.
    private static func bytes(_ text: Substring) -> [UInt8]? {
        if let address = dotted(text) { return address }
        // One `::` stands for the groups of zeros that are missing.
        let halves = text.split(separator: "::", omittingEmptySubsequences: false)
        guard halves.count <= 2, let first = groups(halves[0], isEnd: halves.count == 1) else { return nil }
        guard halves.count == 2 else { return first.count == 16 ? first : nil }
        guard let last = groups(halves[1], isEnd: true), first.count + last.count <= 14 else { return nil }
        let address = first + [UInt8](repeating: 0, count: 16 - first.count - last.count) + last
        let isMapped = address[..<12] == [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff]
        return isMapped ? Array(address[12...]) : address
    }

    /// Groups of 16 bits; the last two may be written as an address of IPv4.
    private static func groups(_ text: Substring, isEnd: Bool) -> [UInt8]? {
        guard !text.isEmpty else { return [] }
        var bytes: [UInt8] = []
        let words = text.split(separator: ":", omittingEmptySubsequences: false)
        for (place, word) in words.enumerated() {
            if isEnd, place == words.count - 1, let address = dotted(word) {
                bytes += address
            } else {
                guard word.utf8.count <= 4, word.first?.isHexDigit == true, let group = UInt16(word, radix: 16) else { return nil }
                bytes += [UInt8(group >> 8), UInt8(group & 0xff)]
            }
        }
        return bytes
    }

    private static func dotted(_ text: Substring) -> [UInt8]? {
        let words = text.split(separator: ".", omittingEmptySubsequences: false)
        // No zeros in front, which some read as octal numbers.
        let bytes = words.compactMap { word in UInt8(word).flatMap { "\($0)" == word ? $0 : nil } }
        return words.count == 4 && bytes.count == 4 ? bytes : nil
    }
}
