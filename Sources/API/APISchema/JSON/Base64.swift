/// Base64 of RFC 4648 §4, padded.
package enum Base64 {
    private static let alphabet = Array("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/".utf8)
    /// The value of each character, or 255.
    private static let digits = (0...255).map { UInt8(digit($0) ?? 255) }

    package static func encode(_ bytes: [UInt8]) -> String {
        let (alphabet, length) = (Self.alphabet, (bytes.count + 2) / 3 * 4)
        return String(unsafeUninitializedCapacity: length) { out in
            for group in 0..<length / 4 {
                var value = 0
                for index in 3 * group..<3 * group + 3 { value = value << 8 | (index < bytes.count ? Int(bytes[index]) : 0) }
                for index in 0..<4 { out[4 * group + index] = alphabet[value &>> (18 - 6 * index) & 63] }
            }
            for index in (4 * bytes.count + 2) / 3..<length { out[index] = UInt8(ascii: "=") }
            return length
        }
    }

    /// Nil where it is not base64; the padding may be missing, and the URL alphabet (§5) is taken too.
    package static func decode(_ text: String) -> [UInt8]? {
        let (digits, characters) = (Self.digits, Array(text.utf8))
        let count = characters.lastIndex { $0 != UInt8(ascii: "=") }.map { $0 + 1 } ?? 0
        let padding = characters.count - count
        guard padding <= 2, count % 4 != 1, padding == 0 || characters.count % 4 == 0 else { return nil }
        var out = [UInt8](repeating: 0, count: count * 3 / 4)
        var (value, bits, written) = (0, 0, 0)
        for index in 0..<count {
            let digit = digits[Int(characters[index])]
            guard digit < 64 else { return nil }
            value = value << 6 | Int(digit)
            bits += 6
            if bits >= 8 {
                bits -= 8
                out[written] = UInt8(truncatingIfNeeded: value &>> bits)
                written += 1
            }
        }
        return value & ((1 << bits) - 1) == 0 ? out : nil
    }

    private static func digit(_ character: UInt8) -> UInt32? {
        switch character {
        case UInt8(ascii: "A")...UInt8(ascii: "Z"): UInt32(character - UInt8(ascii: "A"))
        case UInt8(ascii: "a")...UInt8(ascii: "z"): UInt32(character - UInt8(ascii: "a")) + 26
        case UInt8(ascii: "0")...UInt8(ascii: "9"): UInt32(character - UInt8(ascii: "0")) + 52
        case UInt8(ascii: "+"), UInt8(ascii: "-"): 62
        case UInt8(ascii: "/"), UInt8(ascii: "_"): 63
        default: nil
        }
    }
}
