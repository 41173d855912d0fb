import Primitives

/// Reads a snapshot piece by piece. It believes nothing: what comes out has the digest that the
/// writer stated, or nothing comes out. Memory is bounded by what the pieces hold.
package struct SnapshotDecoder {
    /// No piece is larger.
    package static let pieceBytes = 1 << 20

    private var pieces = 0
    private var header: (settings: NamespaceSettings, nextInode: UInt64, lastChange: UInt64, lastConflict: UInt64, isSession: Bool)?
    private var builder = NamespaceTree.Records.Builder()
    private var statistics = NamespaceStatistics()
    private var live: NamespaceTree?
    private var references = ReferenceTable()
    private var conflicts: [ConflictRecord] = []
    private var tags = TagTable()
    private var tagLog = TagLog()
    private var writers = WriterTable()
    private var renameLog = RenameLog()
    private var lifetimes = SnapshotLifetimes()
    private var writeState = WriteState()
    private var undo = UndoHistory()
    /// Newest first; the last one's tree is still being changed into what it was.
    private var versions: [VersionRecord] = []
    private var tree: NamespaceTree?
    private var expected: NamespaceDigest?
    private let findPage: ((PageReference) -> AddressedPage?)?

    /// With `pages`, which returns the root page that a reference names, it reads a manifest.
    package init(pages: ((PageReference) -> AddressedPage?)? = nil) { findPage = pages }

    package mutating func consume(_ piece: [UInt8]) throws(SnapshotError) {
        defer { pieces += 1 }
        guard piece.count <= Self.pieceBytes else { throw fault("\(piece.count) bytes exceeds the limit of \(Self.pieceBytes)") }
        do throws(XDRError) {
            var reader = XDRReader(piece)
            guard try reader.uint32() == SnapshotItem.magic else { throw .badValue(what: "start of a piece", value: 0) }
            let version = try reader.uint32()
            guard version == (findPage == nil ? SnapshotItem.formatVersion : SnapshotItem.manifestVersion) else {
                throw .badValue(what: "version of the format", value: UInt64(version))
            }
            let number = try reader.uint32()
            guard number == UInt32(pieces) else { throw .badValue(what: "piece that comes next", value: UInt64(number)) }
            while reader.remaining > 0 { try item(&reader) }
        } catch { throw fault("\(error)") }
    }

    /// The state, once every piece was consumed.
    package consuming func finish() throws(SnapshotError) -> NamespaceState {
        guard let header, let expected, let live, !versions.isEmpty else { throw fault("the snapshot is truncated") }
        var history = VersionHistory()
        for version in versions.reversed() {
            guard history.versions.last.map({ $0.id < version.id }) ?? true else { throw fault("versions out of order") }
            history.append(version)
        }
        var state = NamespaceState(
            tree: live, settings: header.settings, nextInode: header.nextInode, lastChange: header.lastChange, history: history,
            isSession: header.isSession)
        (state.tags, state.tagLog, state.writers, state.renameLog) = (tags, tagLog, writers, renameLog)
        (state.snapshotLifetimes, state.writeState) = (lifetimes, writeState)
        state.references = references
        state.undo = undo
        state.conflictLog = ConflictLog(records: conflicts, lastID: header.lastConflict)
        let actual = state.namespaceDigest
        guard actual == expected else { throw fault("the digest is \(actual), expected \(expected)") }
        return state
    }

    private func fault(_ cause: String) -> SnapshotError { SnapshotError(piece: pieces, cause: cause) }

    private mutating func item(_ reader: inout XDRReader) throws(XDRError) {
        let tag = try reader.uint32()
        guard let item = SnapshotItem(rawValue: tag), (item == .header) == (header == nil), expected == nil else {
            throw .badValue(what: "item that may come here", value: UInt64(tag))
        }
        if item != .header, item != .record, item != .root, live == nil {
            live = NamespaceTree(records: builder.finish(), statistics: statistics)
        }
        switch item {
        case .header:
            let settings = try reader.value(NamespaceSettings.self)
            header = (settings, try reader.uint64(), try reader.uint64(), try reader.uint64(), try reader.bool())
            builder = NamespaceTree.Records.Builder(salt: settings.salt)
        case .record:
            let key = try reader.value(NamespaceKey.self)
            let record = try reader.value(NamespaceRecord.self)
            guard live == nil, builder.append(key, record) else { throw .badValue(what: "record in order", value: key.inode) }
            if case .attributes(let inode) = record { statistics.add(inode) }
        case .reference:
            let key = try reader.value(ReferenceKey.self)
            references.add(InodeID(key.first), key.second, times: try reader.uint32())
        case .conflict: conflicts.append(try reader.value())
        case .tags: tags = try reader.value()
        case .tagMove: tagLog.moves.append(try reader.value())
        case .writers: writers = try reader.value()
        case .renames: renameLog = try reader.value()
        case .undo: undo = try reader.value()
        case .undoVersion: try undo.decodeEntry(from: &reader)
        case .lifetimes: lifetimes = try reader.value()
        case .writeState: writeState = try reader.value()
        case .version: try version(&reader)
        case .delta: try delta(&reader)
        case .root: try root(&reader)
        case .end:
            try closeVersion()
            expected = try reader.value()
        }
    }

    private mutating func version(_ reader: inout XDRReader) throws(XDRError) {
        try closeVersion()
        // The tree starts as that of the next newer version.
        guard let newer = versions.last?.tree ?? live else { throw .badValue(what: "version before the tree", value: 0) }
        tree = newer
        versions.append(
            VersionRecord(
                id: try reader.value(), time: try reader.value(), info: try reader.value(), digest: try reader.value(),
                filesChanged: try reader.uint64(), bytesAdded: try reader.uint64(), tree: newer))
    }

    /// The first root is the live tree's, and each later one is that of the version before it.
    private mutating func root(_ reader: inout XDRReader) throws(XDRError) {
        let reference = try reader.value(PageReference.self)
        guard live == nil || tree != nil, let root = findPage?(reference), root.reference == reference, root.salt == header?.settings.salt
        else { throw .badValue(what: "stored root page", value: reference.address.words.0) }
        let found = NamespaceTree(
            records: NamespaceTree.Records(root: root.page, count: reference.records, salt: root.salt), statistics: try reader.value())
        if live == nil { live = found } else { tree = found }
    }

    private mutating func delta(_ reader: inout XDRReader) throws(XDRError) {
        let key = try reader.value(NamespaceKey.self)
        let record = try reader.optional(NamespaceRecord.self)
        guard tree != nil else { throw .badValue(what: "delta after a version", value: key.inode) }
        tree!.replace(key, with: record)
    }

    private mutating func closeVersion() throws(XDRError) {
        guard let done = tree, let version = versions.popLast() else { return }
        guard done.digest == version.digest else { throw .badValue(what: "tree of a version", value: version.id.rawValue) }
        versions.append(
            VersionRecord(
                id: version.id, time: version.time, info: version.info, digest: version.digest, filesChanged: version.filesChanged,
                bytesAdded: version.bytesAdded, tree: done))
        tree = nil
    }
}
