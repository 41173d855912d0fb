/// The bytes of command-line arguments. Swift decodes arguments as UTF-8 and replaces invalid bytes with U+FFFD.
package enum RawArguments {
    /// The original bytes of every argument that was decoded as `text`, in order. Empty if decoding cannot have changed it.
    package static func originals(of text: String) -> [[UInt8]] {
        guard text.unicodeScalars.contains("\u{FFFD}") else { return [] }
        var found: [[UInt8]] = []
        for index in 0..<Int(CommandLine.argc) {
            guard var cursor = CommandLine.unsafeArgv[index] else { break }
            var bytes: [UInt8] = []
            while cursor.pointee != 0 {
                bytes.append(UInt8(truncatingIfNeeded: cursor.pointee))
                cursor += 1
            }
            if String(decoding: bytes, as: UTF8.self).utf8.elementsEqual(text.utf8) { found.append(bytes) }
        }
        return found
    }
}
