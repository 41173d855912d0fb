import FileAPI
import Namespace
import Primitives

/// One part of a checkpoint: a kind, a body and a seal (docs/formats/wire.md#resumable-sessions).
///
/// The parts up to `published` are kept from one checkpoint to the next, which appends what has been committed since. The others
/// are replaced each time.
enum CheckpointPart: UInt32 {
    case start = 1, numbers, retired, base, published
    case staged, settled, end

    /// These can name chunks. A client that could forge them could read any chunk whose hash it knows.
    var needsSeal: Bool { ![.start, .numbers, .end].contains(self) }
}

/// What the node remembers of a checkpoint, to continue it.
struct CheckpointSummary: Sendable {
    /// The version against which its trees are encoded.
    var anchor: VersionID
    var base: NamespaceTree
    var generations = 0
    var reloads: UInt64
    /// `SessionNumbers.fresh` when the chain began. It grows when a file of an earlier view is opened, which the chain then lacks.
    var freshNumbers: UInt64?
    /// The sequence number of the last commit that it includes.
    var commit: UInt64 = 0
    /// The hash, the number and the size of the parts that a later checkpoint keeps.
    var chain = Digest.zero
    var parts: UInt32 = 0
    var bytes = 0
    /// Their size and number when the chain began, and that time.
    var firstBytes = 0
    var firstParts: UInt32 = 0
    var began: Instant
    /// False if a part needs a seal, and the volume had no key for it yet.
    var isSealed = true
    /// The generation of `HeldContent` that has its uncommitted chunks, and whether there are any. 0 if that is unknown.
    var generation: UInt64 = 0
    var hasHeldContent = false
}

/// The state of a volume session as bytes: exact, with its inode numbers, times and counters. It has no handles and no unflushed writes.
struct Checkpoint: Sendable {
    static let format: UInt32 = 1
    private static let pairsPerPart = 16_384

    private(set) var summary: CheckpointSummary
    /// How many parts of the previous checkpoint precede `parts`.
    let kept: UInt32
    private(set) var parts: [[UInt8]] = []
    private var chain: Digest
    private let key: Digest?

    /// Continues `previous`, or begins a chain on `anchor` if that is nil.
    init(
        _ volume: VolumeSession, id: UInt64, key: Digest?, after previous: CheckpointSummary?, anchor: VersionRecord, commit: UInt64,
        content: ContentToHold?, time: WallTime, now: Instant
    ) {
        summary = previous ?? CheckpointSummary(anchor: anchor.id, base: anchor.tree, reloads: volume.reloads, began: now)
        (kept, chain, self.key) = (summary.parts, summary.chain, key)
        summary.freshNumbers = volume.numbers?.fresh
        (summary.generation, summary.hasHeldContent) = (content?.generation ?? 0, content?.hasChunks ?? false)
        if previous == nil { appendStart(volume, id: id, anchor: anchor) }
        for piece in volume.base.pieces(beyond: summary.base) { append(.base, piece) }
        let earlier = previous.map { (base: $0.base, generations: $0.generations) }
        for piece in volume.published.pieces(base: volume.base, since: earlier) { append(.published, piece) }

        (summary.base, summary.generations, summary.commit) = (volume.base, volume.published.generationCount, commit)
        (summary.chain, summary.parts) = (chain, kept + UInt32(parts.count))
        summary.bytes += parts.reduce(0) { $0 + $1.count }
        if previous == nil { (summary.firstBytes, summary.firstParts) = (summary.bytes, summary.parts) }

        if volume.pinned == nil {
            for piece in volume.staged.tree.pieces(beyond: volume.base) { append(.staged, piece) }
            for piece in volume.settledTree(at: time).pieces(beyond: volume.staged.tree) { append(.settled, piece) }
        }
        appendEnd(volume)
    }

    private mutating func appendStart(_ volume: VolumeSession, id: UInt64, anchor: VersionRecord) {
        var start = XDRWriter()
        start.write(Self.format)
        start.write(id)
        start.write(anchor.id)
        append(.start, start.bytes)
        let pairs = volume.numbers?.pairs ?? []
        for first in stride(from: 0, to: pairs.count, by: Self.pairsPerPart) {
            var writer = XDRWriter()
            for pair in pairs[first..<min(pairs.count, first + Self.pairsPerPart)] {
                writer.write(pair.first)
                writer.write(pair.now)
            }
            append(.numbers, writer.bytes)
        }
        for (shown, past) in volume.retired {
            let pieces = anchor.tree.replacing(past.inode, from: past.tree).pieces(beyond: anchor.tree)
            for piece in pieces.isEmpty ? [[]] : pieces { append(.retired, shown.xdrBytes + past.inode.xdrBytes + piece) }
        }
    }

    private mutating func appendEnd(_ volume: VolumeSession) {
        var end = XDRWriter()
        for number in [volume.staged.counters.nextInode, volume.staged.counters.lastChange, volume.numbers?.fresh ?? 0] {
            end.write(number)
        }
        for number in [volume.changes, volume.reloads, summary.commit] { end.write(number) }
        end.write(volume.version)
        end.write(volume.origin.version)
        end.write(volume.origin.ownVersions)
        end.write(volume.openFiles.ids)
        append(.end, end.bytes)
    }

    private mutating func append(_ kind: CheckpointPart, _ body: [UInt8]) {
        let part = kind.rawValue.bigEndianBytes + body
        chain = Self.link(chain, part[...])
        if key == nil, kind.needsSeal { summary.isSealed = false }
        parts.append(part + (key.map { SHA256.authenticate(chain.bytes, key: $0) } ?? .zero).bytes)
    }

    static func link(_ chain: Digest, _ part: ArraySlice<UInt8>) -> Digest { SHA256.hash(chain.bytes + SHA256.hash(part).bytes) }
}

extension UInt32 {
    fileprivate var bigEndianBytes: [UInt8] { [24, 16, 8, 0].map { (shift: UInt32) in UInt8(truncatingIfNeeded: self >> shift) } }
}
