package import Primitives

/// What two commits did to each other. The raw values are wire numbers.
package enum ConflictReason: UInt32, Sendable, Hashable, CaseIterable {
    /// Both changed the file; the later content stands.
    case bothEdited = 1
    /// The later commit removed a file that the earlier had changed; it is removed.
    case deletedAfterEdit = 2
    /// The later commit changed a file that the earlier had removed; it is back.
    case editedAfterDelete = 3
    /// Both gave the name to something; the later thing has it.
    case nameTaken = 4
    /// The later commit removed a directory that the earlier had filled; it stays.
    case directoryKept = 5
    /// The later commit put something into a directory that the earlier had removed; it is back.
    case directoryRestored = 6
    /// Both renamed it; it is where the later put it.
    case renamedTwice = 7
    /// Two renames would have put directories into each other; the later was not done.
    case directoryCycle = 8
    /// The earlier commit removed a file of which the later changed no content, and the version that
    /// had the content is no longer kept: it stays removed.
    case contentGone = 9
    /// The later commit removed a file that the earlier had renamed; it stays under its new name.
    case removedAfterRename = 10
    /// Recovered changes were set aside, because their `Footprint` has changed since. Requires feature level 16.
    case outdated = 11
    /// Changes were set aside, because another mount is or was the exclusive writer. Requires feature level 16.
    case fenced = 12
    /// Both gave the name to something; the earlier commit's directory has moved to a free name. Requires feature level 16.
    case directoryMoved = 13
    /// The later commit removed a path that no longer had that object. This and the following require feature level 20.
    case removedTwice = 14
    /// The later commit renamed a path that no longer had that object.
    case notRenamed = 15
    /// The later commit added to a directory that the earlier had renamed; the entries are under the new name.
    case directoryFollowed = 16
    /// Both created the directory, with different permissions or extended attributes; the earlier ones stay.
    case attributesDiffer = 17
    /// The later commit changed a file whose names no longer refer to one file, or are not all of its names.
    case linksDiffer = 18
    /// The later commit set attributes of a path that no longer had that object.
    case attributesDropped = 19
    /// The later commit changed the time of a file, but not the bytes that it saw; the earlier commit's content stays.
    case touchedAfterEdit = 20
    /// As `directoryMoved`, to a name that begins with a dot.
    case directoryHidden = 21
    /// The later commit replaced all files that it saw in a directory with new ones; those that the earlier had added stay.
    case directoryMixed = 22
    /// The later commit renamed a directory, and has taken along files that the earlier wrote into it after that rename.
    case writtenAfterRename = 23

    var setsAside: Bool { self == .outdated || self == .fenced }

    /// Whether the later commit has left the earlier one's files and names as they were.
    var isHarmless: Bool {
        [.removedTwice, .notRenamed, .attributesDiffer, .attributesDropped, .touchedAfterEdit, .directoryMixed].contains(self)
    }

    package var sentence: String {
        switch self {
        case .bothEdited: "modified by both commits; the later change wins"
        case .deletedAfterEdit: "removed or replaced after another commit modified it"
        case .editedAfterDelete: "changed after another commit removed or renamed it; restored"
        case .nameTaken: "both commits used this name for different files; the later commit wins"
        case .directoryKept: "not removed because another commit added entries to it"
        case .directoryRestored: "restored because its entries were changed after another commit removed or renamed it"
        case .renamedTwice: "renamed by both commits; the later rename wins"
        case .directoryCycle: "not moved because another commit moved its new parent into it"
        case .contentGone: "not restored because its content is no longer retained"
        case .removedAfterRename: "removed under its old name; kept under the new name from another commit"
        case .directoryMoved: "both commits used this name; the earlier one's directory is now beside it, as NAME.conflict-vN"
        case .directoryHidden: "both commits used this name; the earlier one's directory is now beside it, as .NAME.conflict-vN"
        case .directoryMixed: "its files were replaced, but those that another commit had added are still there"
        case .writtenAfterRename: "has files that another commit wrote under its old name after it was renamed"
        case .removedTwice: "not removed because another commit had already removed or renamed it"
        case .notRenamed: "not renamed because another commit had already removed or renamed it"
        case .directoryFollowed: "renamed by another commit; what was written into it is under its new name"
        case .attributesDiffer: "created by both commits with different owners or permissions; the earlier ones stay"
        case .linksDiffer: "changed after another commit changed its hard links; its names may now differ in content"
        case .attributesDropped: "attributes not set because another commit removed or renamed it"
        case .touchedAfterEdit: "touched or rewritten unchanged after another commit modified it; that commit's content stays"
        case .outdated: "set aside: recovered after others had changed the same directories"
        case .fenced: "set aside: another mount had become the exclusive writer"
        }
    }
}

/// A conflict that a commit met, and what lost.
package struct ConflictRecord: Hashable, Sendable {
    /// Grows; 0 if the conflict is not listed.
    package var id: UInt64
    /// Of a path that is longer than 65,536 bytes the end.
    package var path: [UInt8]
    package var reason: ConflictReason
    /// The commit that met it, its time and its author.
    package var version: VersionID
    package var time: WallTime
    package var author: String
    /// The version and inode that lost. That version is kept until the conflict is resolved or goes.
    package var losing: Losing?
    /// Only of changes that were set aside: the version that they were made on. `version` and `losing` are then the one that has them,
    /// and `path` is the directory that contains them all.
    package var base: VersionID?

    package static let pathBytes = 65_536

    /// Whether the volume keeps a version for it.
    package var keepsVersion: Bool { losing != nil || base != nil }

    package struct Losing: Hashable, Sendable {
        package let version: VersionID
        package let id: InodeID
        package let inode: Inode
        package init(version: VersionID, id: InodeID, inode: Inode) {
            self.version = version
            self.id = id
            self.inode = inode
        }
    }
}

package enum ConflictResolution: Hashable, Sendable {
    /// Lets the losing version go.
    case dismiss
    /// Puts a copy of what lost at a path (nil: its own path with `.conflict-vN` added), replacing
    /// nothing, as a commit.
    case restore(path: [UInt8]?, CommitInfo)
    /// Commits changes that were set aside. Requires feature level 16.
    case apply(CommitInfo)
}

/// The conflicts that nobody has resolved, oldest first. The oldest go when there are too many: they were answered to the commit and
/// are in the history while it lasts. Those that lose nothing are counted apart, so they never push out one that keeps a version.
/// Changes that were set aside exist nowhere else, so their records never go by themselves, and have their own limit.
package struct ConflictLog: Sendable {
    static let setAsideMax = 1_000

    package private(set) var records = PagedArray<ConflictRecord>()
    private(set) var lastID: UInt64 = 0
    package private(set) var setAsideCount = 0

    init(records: [ConflictRecord] = [], lastID: UInt64 = 0) {
        self.records = PagedArray(records)
        self.lastID = lastID
        setAsideCount = records.count { $0.base != nil }
    }

    mutating func append(_ record: ConflictRecord, limit: UInt32) -> UInt64 {
        guard limit > 0 || record.base != nil else { return 0 }
        lastID += 1
        var record = record
        record.id = lastID
        records.append(record)
        if record.base != nil { setAsideCount += 1 }
        return lastID
    }

    /// Gives ids to the first `limit` conflicts that lose nothing. One that is listed already keeps its record, because a mount that has
    /// not reloaded may repeat it with every commit.
    mutating func list(withoutLoss conflicts: inout [ConflictRecord], limit: UInt32) {
        let positions = conflicts.indices.filter { !conflicts[$0].keepsVersion }.prefix(Int(limit))
        guard !positions.isEmpty else { return }
        var listed: [[UInt8]: [ConflictRecord]] = [:]  // looked up only
        for record in records where !record.keepsVersion { listed[record.path, default: []].append(record) }
        for position in positions {
            let conflict = conflicts[position]
            conflicts[position].id = listed[conflict.path]?.first { $0.reason == conflict.reason }?.id ?? append(conflict, limit: limit)
        }
    }

    /// Call after a commit's records have been appended.
    mutating func trim(to limit: UInt32) {
        guard records.count - setAsideCount > Int(limit) else { return }
        for keepsVersion in [true, false] {
            let isCounted = { (record: ConflictRecord) in record.base == nil && record.keepsVersion == keepsVersion }
            var surplus = records.count(where: isCounted) - Int(limit)
            while surplus > 0, isCounted(records[0]) {
                records.removeFirst()
                surplus -= 1
            }
            guard surplus > 0 else { continue }
            let last = records.filter(isCounted)[surplus - 1].id
            records.removeAll { isCounted($0) && $0.id <= last }
        }
    }

    package subscript(_ id: UInt64) -> ConflictRecord? { records.first { $0.id == id } }

    /// The record of the changes that were set aside as this version.
    func setAside(as version: VersionID) -> ConflictRecord? { records.first { $0.base != nil && $0.version == version } }

    mutating func remove(_ id: UInt64) {
        if self[id]?.base != nil { setAsideCount -= 1 }
        records.removeAll { $0.id == id }
    }

    /// Ascending, without repetition.
    var pinnedVersions: [VersionID] {
        var pinned: [VersionID] = []
        let all: [VersionID] = records.compactMap { $0.losing?.version } + records.compactMap { $0.base }
        for version in all.sorted() where pinned.last != version { pinned.append(version) }
        return pinned
    }
}

extension ConflictRecord: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(id)
        writer.write(opaque: path)
        writer.write(reason.rawValue)
        writer.write(version)
        writer.write(time)
        writer.write(author)
        writer.write(losing)
        if reason.setsAside { writer.write(base ?? version) }
    }
    package init(from reader: inout XDRReader) throws(XDRError) {
        id = try reader.uint64()
        path = Array(try reader.opaque(limit: Self.pathBytes))
        reason = try reader.choice("reason of a conflict")
        version = try reader.value()
        time = try reader.value()
        author = try reader.string(limit: CommitInfo.authorBytes)
        losing = try reader.optional()
        base = reason.setsAside ? try reader.value(VersionID.self) : nil
    }
}

extension ConflictRecord.Losing: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(version)
        writer.write(id)
        writer.write(inode)
    }
    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(version: try reader.value(), id: try reader.value(), inode: try reader.value())
    }
}

extension ConflictResolution: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        switch self {
        case .dismiss: writer.write(UInt32(0))
        case .restore(let path, let info):
            writer.write(UInt32(1))
            writer.write(path != nil)
            if let path { writer.write(opaque: path) }
            writer.write(info)
        case .apply(let info):
            writer.write(UInt32(2))
            writer.write(info)
        }
    }
    package init(from reader: inout XDRReader) throws(XDRError) {
        let tag = try reader.uint32()
        switch tag {
        case 0: self = .dismiss
        case 1: self = .restore(path: try reader.bool() ? Array(try reader.opaque(limit: 65_536)) : nil, try reader.value())
        case 2: self = .apply(try reader.value())
        default: throw .badValue(what: "resolution of a conflict", value: UInt64(tag))
        }
    }
}
