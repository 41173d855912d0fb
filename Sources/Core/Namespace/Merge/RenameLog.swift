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

extension NamespaceTree {
    private static let examinedEntriesMax = 10_000
    /// A rank's last write comes just before the rename, so the clocks need a margin.
    private static let clockMarginNanoseconds: Int64 = 100_000_000

    /// The renames whose directories have a file that was written after them. Its writer still saw the old name, and meant a directory of
    /// that name, such as the next step's. The search is bounded, because a rename must not cost as much as its tree.
    func renamesWithLaterWrites(_ renames: [DirectoryRename]) -> [DirectoryRename] {
        var budget = Self.examinedEntriesMax
        return renames.filter { rename in
            var pending = [rename.id]
            while budget > 0, let directory = pending.popLast() {
                for entry in (try? readDirectory(directory, limit: budget).entries) ?? [] {
                    budget -= 1
                    if entry.type == .directory { pending.append(entry.inode) }
                    guard entry.type == .file, let file = inode(entry.inode) else { continue }
                    let written = min(file.modified, file.changed)
                    if written > rename.time, written.nanoseconds &- rename.time.nanoseconds > Self.clockMarginNanoseconds { return true }
                }
            }
            return false
        }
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
