package import FileAPI
import Namespace
import Primitives

/// What a session has staged, in the form in which it was staged: the same changes made again on the same tree give the same numbers and
/// the same tree. Whoever keeps it loses nothing with the node's memory (docs/formats/nfs.md).
struct VolumeJournal {
    /// Changes after which it begins anew with what has become of them; where more is staged, half as many as that.
    private static let changesKept = 8_192

    private(set) var generation: UInt64 = 1
    /// The session as it was when this began. What it stands on and its numbers have not changed since.
    private(set) var start: NamespaceState
    private(set) var changes: [NamespaceCommand] = []
    /// The last commit that was begun: the session's version then, and the first generation that has the commit's tree.
    private(set) var attempt: (after: VersionID, generation: UInt64)?
    /// The newest generation that is known to be on a disk; nil if nobody writes this journal.
    var durableGeneration: UInt64?
    /// The last version that the session has loaded, if it has published others since without moving to them.
    var loaded: (version: VersionID, tree: NamespaceTree)?
    /// The volume's replica is leaving this node, so further changes might never be published.
    var isSealed = false

    init(start: NamespaceState) { self.start = start }

    /// `staged`: the session after it; `count`: changes since the session has moved.
    mutating func append(_ change: NamespaceCommand, _ staged: NamespaceState, count: UInt64) {
        changes.append(change)
        if changes.count >= max(Self.changesKept, Int(clamping: count / 2)) { begin(staged) }
    }

    mutating func begin(_ staged: NamespaceState) {
        generation += 1
        start = staged
        changes = []
    }

    mutating func beginAttempt(_ staged: NamespaceState, after version: VersionID) {
        begin(staged)
        attempt = (version, generation)
    }

    var hasDurableAttempt: Bool { attempt.map { $0.generation <= durableGeneration ?? 0 } ?? false }
}

/// The trees that a crash could restore from a journal's file. Their chunks must be kept, even if the session has dropped them since.
struct JournalPins {
    /// Beyond this many failed writes in a row, those in the middle are assumed not to have reached the disk.
    private static let capacity = 64

    /// The last one known to be durable comes first. A write that failed may have reached the disk nevertheless.
    private var offered: [(end: JournalPart.Place?, tree: NamespaceTree)] = []

    var trees: [NamespaceTree] { offered.map(\.tree) }

    mutating func offer(_ tree: NamespaceTree, at end: JournalPart.Place?) {
        if offered.last?.tree.records.isIdentical(to: tree.records) == true { offered.removeLast() }
        if offered.count == Self.capacity { offered.remove(at: Self.capacity / 2) }
        offered.append((end, tree))
    }

    mutating func noteDurable(_ place: JournalPart.Place) {
        if let index = offered.lastIndex(where: { $0.end == place }) { offered.removeFirst(index) }
    }
}

/// A part of a journal as values: what makes bytes of it takes its time, and does that elsewhere.
package struct JournalSource: Sendable {
    struct Start {
        let version: VersionID
        let base: NamespaceTree
        let staged: NamespaceState
        let numbers: SessionNumbers?
        /// A commit whose outcome is not known.
        let attempt: (tree: NamespaceTree, after: VersionID)?
    }

    /// Nil where it goes on from a part that was had before.
    let start: Start?
    let changes: [NamespaceCommand]
    let end: JournalPart.Place

    package var part: JournalPart {
        var entries: [[UInt8]] = []
        if let start {
            entries.append(JournalEntry.bytes(of: start.version, start.numbers?.pairs ?? []))
            if let (tree, version) = start.attempt {
                entries += start.staged.session(on: tree).pieces(beyond: start.base).map { JournalEntry.piece.bytes($0) }
                entries.append(JournalEntry.attemptMark + version.xdrBytes)
            }
            entries += start.staged.pieces(beyond: start.attempt?.tree ?? start.base).map { JournalEntry.piece.bytes($0) }
        }
        entries += changes.map { JournalEntry.change.bytes($0.xdrBytes) }
        return JournalPart(entries: entries, beginsAnew: start != nil, end: end)
    }
}

/// | tag | entry | body |
/// |---|---|---|
/// | 1 | start, the first one | version of the format (1), the version that the session stands on, and how objects are shown, in pairs |
/// | 2 | piece | what the session has beyond that version (`NamespaceState.pieces`) |
/// | 3 | change | a `NamespaceCommand` |
enum JournalEntry: UInt32 {
    case start = 1
    case piece = 2
    case change = 3

    static let format: UInt32 = 1
    /// Starts an empty piece with no next inode. The tree up to there is that of a commit, made on the version that follows the mark.
    static let attemptMark = piece.bytes([UInt8](repeating: 0, count: 8))

    static func attempt(in entry: [UInt8]) -> VersionID? {
        guard entry.count == attemptMark.count + 8, entry.starts(with: attemptMark) else { return nil }
        return VersionID(entry.suffix(8).reduce(0) { $0 << 8 | UInt64($1) })
    }

    func bytes(_ body: [UInt8]) -> [UInt8] {
        var writer = XDRWriter(reserving: body.count + 4)
        writer.write(rawValue)
        writer.write(fixed: body)
        return writer.bytes
    }

    static func bytes(of version: VersionID, _ pairs: [SessionNumbers.Pair]) -> [UInt8] {
        var writer = XDRWriter(reserving: 20 + pairs.count * 16)
        writer.write(JournalEntry.start.rawValue)
        writer.write(format)
        writer.write(version)
        writer.write(UInt32(pairs.count))
        for pair in pairs {
            writer.write(pair.first)
            writer.write(pair.now)
        }
        return writer.bytes
    }

    /// Whether there is nothing after the start but a piece with the two counters alone.
    static func haveNoChanges(_ entries: [[UInt8]]) -> Bool {
        entries.dropFirst().allSatisfy { $0.count == 20 && $0.starts(with: piece.bytes([])) }
    }

    static func readStart(_ entry: [UInt8]) throws(XDRError) -> (version: VersionID, pairs: [SessionNumbers.Pair]) {
        var reader = XDRReader(entry)
        let tag = try reader.uint32()
        guard tag == JournalEntry.start.rawValue else { throw .badValue(what: "start of a journal", value: UInt64(tag)) }
        let format = try reader.uint32()
        guard format == Self.format else { throw .badValue(what: "version of a journal that this program reads", value: UInt64(format)) }
        let version = try reader.value(VersionID.self)
        var pairs: [SessionNumbers.Pair] = []
        for _ in 0..<(try reader.count(limit: SessionNumbers.capacity, minimumSize: 16)) {
            pairs.append(SessionNumbers.Pair(first: try reader.value(), now: try reader.value()))
        }
        try reader.finish()
        return (version, pairs)
    }
}

extension VolumeSessions {
    /// As `journal(of:after:)`, for the caller that writes it to disk. `place` confirms that the journal is durable up to there.
    mutating func journalToWrite(of session: SessionID, after place: JournalPart.Place?) -> JournalSource? {
        guard let source = journal(of: session, after: place), let tree = clients[session]?.volume.staged.tree else { return nil }
        _ = clients.update(session) {
            if let place { $0.journalPins.noteDurable(place) }
            let known = $0.volume.journal?.durableGeneration
            $0.volume.journal?.durableGeneration = place?.generation ?? known ?? 0
            $0.journalPins.offer(tree, at: source.end)
        }
        return source
    }

    /// What a session's journal has beyond `place`, and all of it where it has begun anew since. Nil where there is no such session.
    func journal(of session: SessionID, after place: JournalPart.Place?) -> JournalSource? {
        guard let volume = clients[session]?.volume, let journal = volume.journal else { return nil }
        let had = place.flatMap { $0.generation == journal.generation ? min($0.count, journal.changes.count) : nil }
        let start = JournalSource.Start(
            version: journal.loaded?.version ?? volume.version, base: journal.loaded?.tree ?? volume.base, staged: journal.start,
            numbers: volume.numbers, attempt: journal.attempt.flatMap { attempt in volume.pending.map { ($0.tree, attempt.after) } })
        return JournalSource(
            start: had == nil ? start : nil,
            changes: Array(journal.changes[(had ?? 0)...]),
            end: JournalPart.Place(generation: journal.generation, count: journal.changes.count))
    }
}

extension VolumeClient {
    /// The trees whose chunks the session keeps from garbage collection.
    var trees: [NamespaceTree] {
        volume.trees + journalPins.trees.filter { !$0.records.isIdentical(to: volume.staged.tree.records) }
    }
}

extension VolumeSession {
    /// A session with a journal: one that goes on with what `entries` hold, or a new one where there are none.
    static func journaled(_ entries: [[UInt8]], _ state: NamespaceState, _ options: SessionOptions, at time: WallTime)
        throws(FileFailure) -> VolumeSession
    {
        func refuse(_ code: FileFailure.Code, _ cause: String, _ hint: String) -> FileFailure {
            FileFailure(
                code, operation: FileFailure.Step.openSession.rawValue, object: "journal of staged changes", cause: cause, hint: hint)
        }
        var options = options
        var pairs: [SessionNumbers.Pair] = []
        if let first = entries.first {
            let version: VersionID
            do throws(XDRError) { (version, pairs) = try JournalEntry.readStart(first) } catch { throw refuse(.corrupt, "\(error)", "") }
            guard version <= state.version else {
                throw refuse(.unavailable, "its base version \(version) has not reached this node yet", "try again")
            }
            options.startsAt = version
        }
        guard var session = VolumeSession(state, options: options) else {
            throw refuse(.corrupt, "its base version \(options.startsAt ?? state.version) is no longer retained", "")
        }
        // These changes were acknowledged, and the quota may have been lowered since.
        session.staged.setSessionQuota(bytes: nil, inodes: nil)
        var attempt: VersionID?
        for entry in entries.dropFirst() {
            if let version = JournalEntry.attempt(in: entry) {
                attempt = version
                session.pending = PendingCommit(number: 0, stamp: nil, envelope: [], tree: session.staged.tree, placed: [])
                continue
            }
            do throws(XDRError) { try session.take(entry) } catch { throw refuse(.corrupt, "\(error)", "") }
        }
        session.staged.setSessionQuota(bytes: state.settings.maximumBytes, inodes: state.settings.maximumInodes)
        session.numbers = SessionNumbers(pairs)
        let isEmpty = attempt == nil && session.staged.tree.records.isIdentical(to: session.base.records)
        session.changes = isEmpty ? 0 : UInt64(max(1, entries.count))
        session.staged.skipNumbers(at: time)
        session.journal = VolumeJournal(start: session.staged)
        if let attempt { session.journal?.beginAttempt(session.staged, after: attempt) }
        return session
    }

    private mutating func take(_ entry: [UInt8]) throws(XDRError) {
        var reader = XDRReader(entry)
        let tag = try reader.uint32()
        switch JournalEntry(rawValue: tag) {
        case .piece: try staged.put(piece: Array(reader.rest()))
        case .change:
            let change = try reader.value(NamespaceCommand.self)
            try reader.finish()
            // It succeeded once, on the same tree.
            if case .failure(let error) = staged.apply(change) {
                throw .badValue(what: "change that can be made again (\(error))", value: 0)
            }
        case .start, nil: throw .badValue(what: "entry that may come here", value: UInt64(tag))
        }
    }
}
