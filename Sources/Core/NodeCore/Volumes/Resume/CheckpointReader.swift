import FileAPI
import Namespace
import Primitives

/// Rebuilds a volume session from the parts of a checkpoint. It verifies each seal before it decodes what the seal covers.
struct CheckpointReader {
    let id: UInt64
    private(set) var summary: CheckpointSummary
    private let anchor: NamespaceTree
    private var chain: Digest
    /// Set from the first part that needs a seal; all later ones need one too.
    private var checksSeals = false
    private var last = CheckpointPart.start

    private var base: NamespaceTree
    private var staged: NamespaceTree?
    private var settled: NamespaceTree?
    private var published = PublishedObjects()
    private var numbers = SessionNumbers()
    private var retired = OrderedTable<InodeID, VolumeSession.Retired>()

    /// The hold and the version that the first part names.
    static func start(of part: [UInt8]) throws(XDRError) -> (id: UInt64, anchor: VersionID) {
        var reader = XDRReader(part.dropLast(Digest.byteCount))
        let (kind, format) = (try reader.uint32(), try reader.uint32())
        guard kind == CheckpointPart.start.rawValue else { throw .badValue(what: "first part of a checkpoint", value: UInt64(kind)) }
        guard format == Checkpoint.format else { throw .badValue(what: "format of a checkpoint", value: UInt64(format)) }
        return (try reader.uint64(), try reader.value())
    }

    init(first part: [UInt8], id: UInt64, anchor: VersionRecord, now: Instant) {
        (self.id, self.anchor, base) = (id, anchor.tree, anchor.tree)
        chain = Checkpoint.link(.zero, part.dropLast(Digest.byteCount))
        summary = CheckpointSummary(anchor: anchor.id, base: anchor.tree, reloads: 0, chain: chain, parts: 1, bytes: part.count, began: now)
    }

    /// Whether the next part cannot be read without the hold's key.
    func needsKey(for part: [UInt8]) -> Bool {
        var reader = XDRReader(part)
        return checksSeals || (try? reader.uint32()).flatMap(CheckpointPart.init)?.needsSeal == true
    }

    /// Returns true after the last part, with which it has replaced the state of `volume`.
    mutating func take(_ part: [UInt8], key: Digest?, into volume: inout VolumeSession) throws(XDRError) -> Bool {
        let signed = part.dropLast(Digest.byteCount)
        var reader = XDRReader(signed)
        let tag = try reader.uint32()
        guard let kind = CheckpointPart(rawValue: tag), kind != .start, tag >= last.rawValue || last == .published && kind == .base else {
            throw .badValue(what: "part that may come here", value: UInt64(tag))
        }
        (chain, checksSeals, last) = (Checkpoint.link(chain, signed), checksSeals || kind.needsSeal, kind)
        if checksSeals {
            let expected = key.map { SHA256.authenticate(chain.bytes, key: $0).bytes } ?? []
            // In constant time.
            guard !expected.isEmpty, zip(expected, part.suffix(Digest.byteCount)).reduce(0, { $0 | ($1.0 ^ $1.1) }) == 0 else {
                throw .badValue(what: "seal of a checkpoint", value: UInt64(tag))
            }
        }
        if tag <= CheckpointPart.published.rawValue {
            (summary.chain, summary.parts, summary.bytes) = (chain, summary.parts + 1, summary.bytes + part.count)
        }
        switch kind {
        case .start: break
        case .numbers:
            while reader.remaining > 0 { numbers.add([SessionNumbers.Pair(first: try reader.value(), now: try reader.value())]) }
        case .retired:
            let (shown, inode): (InodeID, InodeID) = (try reader.value(), try reader.value())
            var tree = retired[shown]?.tree ?? anchor
            try tree.put(piece: reader.rest())
            retired[shown] = VolumeSession.Retired(tree: tree, inode: inode)
        case .base: try base.put(piece: reader.rest())
        case .published: try published.put(piece: reader.rest())
        case .staged:
            staged = staged ?? base
            try staged?.put(piece: reader.rest())
        case .settled:
            settled = settled ?? staged ?? base
            try settled?.put(piece: reader.rest())
        case .end: try finish(&reader, &volume)
        }
        return kind == .end
    }

    private mutating func finish(_ reader: inout XDRReader, _ volume: inout VolumeSession) throws(XDRError) {
        let (nextInode, lastChange, fresh) = (try reader.uint64(), try reader.uint64(), try reader.uint64())
        let (changes, reloads, commit) = (try reader.uint64(), try reader.uint64(), try reader.uint64())
        let version: VersionID = try reader.value()
        let origin = SnapshotOrigin(version: try reader.value(), ownVersions: try reader.array(limit: SnapshotOrigin.limit))
        let open: [InodeID] = try reader.array()
        try reader.finish()
        var session = volume.staged.session(on: staged ?? base)
        guard max(changes, reloads, commit, version.rawValue, origin.version.rawValue) < 1 << 62,
            session.setCounters(nextInode: nextInode, lastChange: lastChange)
        else { throw .badValue(what: "counter of a session", value: nextInode) }
        (summary.base, summary.generations, summary.reloads, summary.commit) = (base, published.generationCount, reloads, commit)
        summary.firstBytes = summary.bytes
        guard volume.pinned == nil else { return }
        published.endRestore(base: base)
        numbers.continueFreshNumbers(after: fresh)
        (volume.base, volume.staged, volume.published, volume.numbers, volume.retired) = (base, session, published, numbers, retired)
        (volume.version, volume.origin, volume.changes, volume.reloads) = (version, origin, changes, reloads)
        summary.freshNumbers = numbers.fresh
        for orphan in session.orphans(beyond: base) { volume.orphans[numbers.first(orphan)] = orphan }
        volume.openFiles = OpenFiles(open, staged: session.tree, settled: settled ?? session.tree)
    }
}
