internal import Foundation
package import Workloads

/// The text of a user's input file: UTF-8, or UTF-16 with a byte order mark (BOM). The result has no BOM, and its lines end in LF
/// whether the file uses LF, CRLF or CR.
package enum InputText {
    /// Reads at most `sizeMax` bytes, so an endless pipe or device is refused like a large file.
    package static func read(_ path: String, sizeMax: Int = SettingsFile.sizeMax) throws(SettingsError) -> String {
        try decode(bytes(path, sizeMax: sizeMax), name: path)
    }

    package static func bytes(_ path: String, sizeMax: Int) throws(SettingsError) -> [UInt8] {
        func unreadable() -> SettingsError {
            SettingsError(file: path, line: 1, key: "", reason: "cannot be read: \(String(cString: strerror(errno)))")
        }
        guard let file = fopen(path, "rb") else { throw unreadable() }
        defer { fclose(file) }
        var bytes: [UInt8] = []
        var block = [UInt8](repeating: 0, count: 1 << 16)
        while feof(file) == 0 {
            let count = fread(&block, 1, 1 << 16, file)
            guard ferror(file) == 0 else { throw unreadable() }
            bytes += block[..<count]
            guard bytes.count <= sizeMax else { throw tooLarge(path, sizeMax: sizeMax) }
        }
        return bytes
    }

    package static func tooLarge(_ name: String, sizeMax: Int) -> SettingsError {
        SettingsError(file: name, line: 1, key: "", reason: "the file is too large", hint: "the limit is \(sizeMax) bytes")
    }

    package static func decode(_ bytes: [UInt8], name: String) throws(SettingsError) -> String {
        let text: String?
        if bytes.starts(with: [0xFF, 0xFE]) || bytes.starts(with: [0xFE, 0xFF]) {
            let high = bytes[0] == 0xFF ? 1 : 0
            var units: [UInt16] = []
            for index in stride(from: 0, to: bytes.count - 1, by: 2) {
                let upper = UInt16(bytes[index + high]) << 8
                units.append(upper | UInt16(bytes[index + 1 - high]))
            }
            text = bytes.count.isMultiple(of: 2) ? String(validating: units, as: UTF16.self) : nil
        } else {
            text = String(validating: bytes, as: UTF8.self)
        }
        // Binary files, UTF-32 and UTF-16 without a BOM can pass validation, but their first line contains NULs.
        guard let text, !text.utf8.prefix(while: { $0 != 0x0A }).contains(0) else {
            throw SettingsError(file: name, line: 1, key: "", reason: "is not UTF-8 text", hint: "save it as UTF-8, or UTF-16 with a BOM")
        }
        return normalized(text)
    }

    /// Removes a leading BOM and converts CRLF and CR to LF.
    package static func normalized(_ text: String) -> String {
        let bytes = text.utf8.dropFirst(text.unicodeScalars.first == "\u{FEFF}" ? 3 : 0)
        var out: [UInt8] = []
        out.reserveCapacity(bytes.count)
        var previous: UInt8 = 0
        for byte in bytes {
            if byte != 0x0A || previous != 0x0D { out.append(byte == 0x0D ? 0x0A : byte) }
            previous = byte
        }
        return String(decoding: out, as: UTF8.self)
    }
}
