/// A name for a version of a volume.
package struct VersionTag: Hashable, Sendable {
    package static let nameBytes = 64
    /// Tags per volume.
    package static let limit = 1_000
    /// Keeps the empty version while a backup is restored. It does not count toward `limit`.
    package static let restoreName = "atoll-restore-empty"
    package static let nameRule = "use 1 to 64 of A-Z a-z 0-9 . _ -, starting with a letter or digit, and not a number such as 3 or v3"

    package let name: String
    package let version: VersionID
    /// Grows with every move of any tag of the volume. It orders the moves, because a tag can return to an older version.
    package let revision: UInt64

    package init(name: String, version: VersionID, revision: UInt64) {
        self.name = name
        self.version = version
        self.revision = revision
    }

    package static func isValid(name: String) -> Bool {
        func isDigit(_ byte: UInt8) -> Bool { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte) }
        func isAlphanumeric(_ byte: UInt8) -> Bool { isDigit(byte) || (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte | 0x20) }
        guard let first = name.utf8.first, isAlphanumeric(first), name.utf8.count <= nameBytes else { return false }
        let number = name.utf8.dropFirst(first == UInt8(ascii: "v") ? 1 : 0)
        return name.utf8.allSatisfy { isAlphanumeric($0) || "._-".utf8.contains($0) } && (number.isEmpty || !number.allSatisfy(isDigit))
    }
}

extension VersionTag: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(name)
        writer.write(version)
        writer.write(revision)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(name: try reader.string(limit: Self.nameBytes), version: try reader.value(), revision: try reader.uint64())
    }
}

/// Creates, moves or deletes a tag.
package struct TagChange: Hashable, Sendable {
    package let name: String
    /// Nil deletes the tag.
    package let version: VersionID?
    /// If set, the change fails unless the tag is on this version.
    package let expected: VersionID?

    package init(_ name: String, to version: VersionID?, expected: VersionID? = nil) {
        self.name = name
        self.version = version
        self.expected = expected
    }
}

extension TagChange: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(name)
        writer.write(version)
        writer.write(expected)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(try reader.string(limit: VersionTag.nameBytes), to: try reader.optional(), expected: try reader.optional())
    }
}

/// A version as a user names it.
package enum VersionReference: Hashable, Sendable {
    case number(VersionID)
    case tag(String)

    /// Parses `3`, `v3` or a tag's name.
    package init?(_ text: String) {
        if VersionTag.isValid(name: text) {
            self = .tag(text)
        } else if let number = UInt64(text.dropFirst(text.hasPrefix("v") ? 1 : 0)) {
            self = .number(VersionID(number))
        } else {
            return nil
        }
    }
}
