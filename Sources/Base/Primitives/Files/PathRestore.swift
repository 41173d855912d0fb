/// A request to give one path the state that it had in a version of a volume, or in a snapshot.
package struct PathRestore: Hashable, Sendable, XDRCodable {
    package static let pathBytes = 4_096

    package var version: VersionID
    /// From the root, without a leading slash. Symbolic links in it are not followed.
    package var path: [UInt8]
    /// A free path that receives the restored tree instead of `path`.
    package var target: [UInt8]?
    /// Adds only what is missing, and neither replaces nor removes anything.
    package var onlyMissing: Bool
    /// For a deletion that took several commits of a volume: the version before its last step. Each entry then returns as it last was.
    package var through: VersionID?

    package init(version: VersionID, path: [UInt8], target: [UInt8]? = nil, onlyMissing: Bool = false) {
        (self.version, self.path, self.target, self.onlyMissing) = (version, path, target, onlyMissing)
    }

    package func encode(to writer: inout XDRWriter) {
        writer.write(version)
        writer.write(opaque: path)
        writer.write(target != nil)
        if let target { writer.write(opaque: target) }
        writer.write(onlyMissing)
        writer.write(through)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        version = try reader.value()
        path = Array(try reader.opaque(limit: Self.pathBytes))
        target = try reader.bool() ? Array(try reader.opaque(limit: Self.pathBytes)) : nil
        onlyMissing = try reader.bool()
        through = try reader.optional(VersionID.self)
    }
}

/// What a restore did. The counts are of entries: files, directories and links.
package struct RestoreOutcome: Hashable, Sendable, XDRCodable {
    package var added: UInt64 = 0
    /// Includes directories whose mode, owner or extended attributes were restored.
    package var replaced: UInt64 = 0
    package var removed: UInt64 = 0
    /// With `onlyMissing`: entries that differ from the version, and were left as they are.
    package var skipped: UInt64 = 0
    /// The content of the added and replaced files.
    package var bytes: UInt64 = 0
    /// For a volume, the latest version before and after the restore. They are equal if nothing changed.
    package var previous = VersionID(0)
    package var version = VersionID(0)

    package init() {}

    package var changes: UInt64 { added + replaced + removed }

    package func encode(to writer: inout XDRWriter) {
        for count in [added, replaced, removed, skipped, bytes] { writer.write(count) }
        writer.write(previous)
        writer.write(version)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        (added, replaced, removed) = (try reader.uint64(), try reader.uint64(), try reader.uint64())
        (skipped, bytes) = (try reader.uint64(), try reader.uint64())
        (previous, version) = (try reader.value(), try reader.value())
    }
}
