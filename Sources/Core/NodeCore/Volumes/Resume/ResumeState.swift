import FileAPI
import FileServer
import Namespace
import Primitives

/// The node's side of a resumable volume session (docs/internals/mount.md#failover).
///
/// The client holds a checkpoint of the session and every change since. Three rules make those enough to rebuild it:
/// - only sequenced changes alter the session, and each is applied once;
/// - at most one commit is published between two checkpoints, and the volume's hold keeps its outcome;
/// - no change follows a move to another version before the client has confirmed a checkpoint of that version.
struct ResumeState {
    /// Results that are kept for retransmissions.
    private static let resultsMax = 8_192

    /// Of the hold.
    var id: UInt64
    let proposedKey: Digest
    /// The highest sequence number seen, and the lowest that is still accepted.
    private(set) var sequence: UInt64 = 0
    private var floor: UInt64 = 0
    private var results = OrderedTable<UInt64, Result<FileValue, FileFailure>>()

    /// Ranks the sessions of one hold. A replay counts only with its first number, because its client may give it up and go back.
    private(set) var order: UInt64 = 0
    private(set) var firstOrder: UInt64 = 0
    /// A client has used the session for more than a replay.
    private(set) var isInUse = false
    /// The time of the last change, and what it was when a new client adopted the changes of a dead one.
    private(set) var lastChange: WallTime?
    var interrupted: WallTime?
    var silence = ClientSilence()

    /// The last commit that was published, by its sequence number.
    private(set) var published: (number: UInt64, receipt: CommitReceipt)?
    /// The client's checkpoint, and a newer one that it is fetching.
    var confirmed: CheckpointSummary?
    var offered: Checkpoint?
    /// A new client has adopted the session, and has none of its checkpoints.
    var isAdopted = false
    /// The checkpoint that this session is being rebuilt from.
    var restoring: CheckpointReader?
    var isRestored = false
    /// The restored changes may name chunks that only other nodes have.
    var lacksContent = false
    /// The generation of `HeldContent` that checkpoints add to: a sequence number of this session, or 0 before its first checkpoint.
    var generation: UInt64 = 0

    var isRenewing = false
    var isCommittingSilently = false
    var isReleased = false
    /// The hold is not renewed before this time, so that a commit can carry the renewal instead.
    var nextRenewal = Instant.zero

    init(id: UInt64, key: Digest) { (self.id, proposedKey) = (id, key) }

    /// A commit is proposed under the first number, and under the second if the volume refuses its content patches.
    static func logNumbers(ofCommit sequence: UInt64) -> ClosedRange<UInt64> { sequence * 2...sequence * 2 + 1 }

    /// Whether the client's checkpoint lacks a published commit.
    var isBehindCommit: Bool { published?.number ?? 0 > confirmed?.commit ?? 0 }

    /// The result that the change had before, or a refusal if its client no longer waits for it. Nil if it is to be applied.
    mutating func admit(_ mark: SequenceMark, _ operation: FileOperation, at time: WallTime) -> Result<FileValue, FileFailure>? {
        (sequence, floor) = (max(sequence, mark.number), max(floor, mark.floor))
        if firstOrder == 0 { (firstOrder, order) = (mark.number, mark.number) }
        if !mark.isReplay { (order, isInUse) = (sequence, true) }
        if operation.changesTree { lastChange = mark.isReplay ? min(mark.time, time) : time }
        while let first = results.first, first.key < floor { _ = results.removeFirst() }
        if let result = results[mark.number] { return result }
        guard mark.number >= floor else {
            return .failure(FileFailure(.busy, operation, "its client has withdrawn it"))
        }
        guard results.count < Self.resultsMax || mark.number == floor else {
            return .failure(FileFailure(.overloaded, operation, "too many changes are unacknowledged"))
        }
        return nil
    }

    mutating func record(_ result: Result<FileValue, FileFailure>, of mark: SequenceMark) { results[mark.number] = result }

    mutating func notePublished(_ number: UInt64, _ commit: VolumeCommit) {
        let receipt = CommitReceipt(
            version: commit.version, digest: commit.digest, conflicts: commit.conflicts.map(ConflictSummary.init), completeRegions: [],
            changes: max(1, commit.filesChanged))
        (published, interrupted) = ((number, receipt), nil)
    }
}

extension FileOperation {
    /// A replay gives these their original times.
    fileprivate var changesTree: Bool {
        switch self {
        case .resume, .write, .commit, .open: false
        case .flush, .sync, .close: true
        default: isChange
        }
    }
}
