import Primitives

/// A commit's rename of a directory.
struct DirectoryRename: Hashable, Sendable {
    /// The place that the directory has left.
    let place: EntryName
    let id: InodeID
    /// The version that the commit was merged onto.
    let after: VersionID
    /// When the session last changed the directory, which is no earlier than the rename.
    let time: WallTime
}

/// The latest renames of a volume's directories, oldest first. It is empty below feature level 20.
///
/// Ranks create `tmp/` and fill it, one renames it, and they commit in any order. A commit that arrives after the rename finds no `tmp/`
/// in any version. This log shows that its directory was the one that has been renamed.
struct RenameLog: Hashable, Sendable {
    static let capacity = 256

    private(set) var renames: [DirectoryRename] = []

    mutating func append(_ new: [DirectoryRename]) {
        if !new.isEmpty { renames = Array((renames + new).suffix(Self.capacity)) }
    }

    /// The renames that a session on `base` has not seen, by the place that they have left.
    func renames(since base: VersionID) -> [EntryName: [DirectoryRename]] {
        Dictionary(grouping: renames.filter { $0.after >= base }, by: \.place)
    }
}

extension DirectoryRename: XDRCodable {
    func encode(to writer: inout XDRWriter) {
        writer.write(place)
        writer.write(id)
        writer.write(after)
        writer.write(time)
    }

    init(from reader: inout XDRReader) throws(XDRError) {
        self.init(place: try reader.value(), id: try reader.value(), after: try reader.value(), time: try reader.value())
    }
}

extension RenameLog: XDRCodable {
    func encode(to writer: inout XDRWriter) { writer.write(renames) }
    init(from reader: inout XDRReader) throws(XDRError) { self.init(renames: try reader.array(limit: Self.capacity)) }
}
