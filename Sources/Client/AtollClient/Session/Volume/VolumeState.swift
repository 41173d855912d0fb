import FileAPI
import FileService
import Glibc
import Primitives

/// What a `SessionEndpoint` knows about a volume's session, and what it needs to rebuild that session.
struct VolumeState: Sendable {
    /// Whether the node's session accepts sequenced changes. False until its first checkpoint, and again after it has lost its snapshot.
    var isResumable = false
    /// The parts of the last checkpoint. With `journal` they give the session's present state.
    var checkpoint: [KeptWrite]?
    /// Counts the checkpoints, and the journals that a loss has replaced.
    var journalNumber: UInt64 = 0
    var journal = SessionJournal()
    /// The node needs another checkpoint before the next commit, or has asked for one.
    var wantsCheckpoint = false
    /// Of a session without a checkpoint: its version, as long as it shows exactly that version and no open file shows another.
    var plainVersion: VersionID?

    /// The last sequence number used, and those for which the present session has not replied yet.
    var sequence: UInt64 = 0
    var outstanding: Set<UInt64> = []
    /// The number of the last change that the journal has.
    var lastJournaled: UInt64 = 0
    /// The open files that may write, by their object.
    var writers: [InodeID: [HandleID]] = [:]
    /// The last batch, so that its retry waits for the first attempt.
    var batch: (id: UInt64, work: Uninterrupted<FileReply>)?

    /// Something has changed since the last commit.
    var hasStaged = false
    /// Nothing has changed since the session began. Opening and closing files then stages nothing.
    var isPristine = true
    /// A caller was promised that staged changes survive, so `JournalFile` must follow the journal until they are published.
    var hasSynced = false
    var isAdopted = false
    /// The staged changes include those of a client that has died, so the next commit must not overwrite newer work.
    var isRecovered = false
    /// A program has kept a file open for writing while the client was paused or cut off, and may have been replaced on another host.
    /// Commits do not win conflicts until a reload, or until one leaves no file open.
    var mayBeReplaced = false
    /// The volume has set the session's changes aside. The node refuses further ones, and commits fail, until a reload.
    var setAside: ConflictSummary?
    /// Why the last background commit was refused, if a retry would be too. Syncs fail with it until a commit succeeds.
    var commitRefusal: FileFailure?
    /// Changes in flight whose callers have given up.
    var abandoned = 0
    /// Those of them that may change names.
    var abandonedInTree = 0
    /// The node shows a version of which the client has no checkpoint yet. Replies wait.
    var isMoving = false

    var snapshot = SessionSnapshot()
    /// `SessionStatus.reloads`, as last reported.
    var reloads: UInt64?
    /// A majority of the regions is unreachable, as the node last reported.
    var isCutOff = false

    /// Staged changes were lost. Changes and commits fail until that has been reported.
    var loss: FileFailure?
    /// The session's snapshot could not be rebuilt. Calls fail until a reload.
    var lostView: FileFailure?

    mutating func takeSequence() -> UInt64 {
        sequence += 1
        outstanding.insert(sequence)
        return sequence
    }

    /// The operation as the present session takes it.
    func marked(_ operation: FileOperation, _ number: UInt64, at time: WallTime) -> FileOperation {
        isResumable
            ? .sequenced(operation, SequenceMark(number: number, floor: min(number, outstanding.min() ?? number), time: time)) : operation
    }

    mutating func follow(_ status: SessionStatus) {
        if let count = status.reloads, count >= reloads ?? 0 {
            if count != reloads { snapshot.epoch += 1 }
            if count != reloads ?? count { plainVersion = nil }
            (reloads, snapshot.acceptsBatches) = (count, status.acceptsBatches)
            snapshot.view = count
        }
        isCutOff = status.lag.count { $0.isInTouch } * 2 <= status.lag.count
    }

    /// The file system is gone or the token is no longer valid, so a cache must not go on answering.
    mutating func stopCaching() {
        if snapshot.acceptsBatches { snapshot.epoch += 1 }
        snapshot.acceptsBatches = false
    }
}

extension WallTime {
    static var current: WallTime {
        var time = timespec()
        clock_gettime(CLOCK_REALTIME, &time)
        return WallTime(nanoseconds: Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec))
    }
}
