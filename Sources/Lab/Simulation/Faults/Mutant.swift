import Consensus
import FileAPI
import NodeCore
import Primitives

/// Faults built in on purpose, to see that the checkers see them. For tests only: nothing but
/// `atoll simulate --mutant` and the tests of this module sets one.
package enum Mutant: String, CaseIterable, Sendable {
    /// A restarted node has forgotten its term, for whom it voted, and that it may have promised to support a
    /// leader: a promise alone would hide that the rest was not kept.
    case voteNotPersisted = "vote-not-persisted"
    /// The log counts as durable before it is.
    case ackBeforeSync = "ack-before-sync"
    /// Chunks count as durable before they are.
    case chunkAckBeforeSync = "chunk-ack-before-sync"
    /// A pushed chunk counts as stored when it is sent.
    case pushAckBeforeStore = "push-ack-before-store"
    /// A commit does not wait for the copies of its chunks.
    case commitBeforeChunks = "commit-before-chunks"
    /// A snapshot claims an entry more than it has.
    case snapshotWithoutLastEntry = "snapshot-without-last-entry"
    /// A leader commits what it alone has.
    case commitAlone = "commit-alone"
    /// A leader answers reads without asking whether it still leads.
    case readWithoutConfirmation = "read-without-confirmation"
    /// A leader takes its lease for endless, and does not step down where no quorum answers it: either guard
    /// alone would hide the lack of the other.
    case leaseWithoutBound = "lease-without-bound"
    /// A leader takes nothing off its lease for the drift of clocks.
    case leaseWithoutDrift = "lease-without-drift"
    /// A follower acknowledges what it has received and not yet synced.
    case ackBeforeAppend = "ack-before-append"
    /// Votes go to candidates whose logs lack entries.
    case voteForShorterLog = "vote-for-shorter-log"
    /// A snapshot takes entries behind it off the disk.
    case snapshotCutsLog = "snapshot-cuts-log"
    /// After a crash the log has holes where writes were not synced.
    case holesInLog = "holes-in-log"
    /// A proposal that is sent again has lost its stamp and is applied again.
    case proposalWithoutStamp = "proposal-without-stamp"
    /// `reload latest` takes what is here.
    case reloadWithoutAsking = "reload-without-asking"
    /// A decayed chunk is served.
    case serveDecay = "serve-decay"
    /// Of several writes of one open file the first is lost.
    case lostWrite = "lost-write"
    /// Chunks that nobody names yet are collected at once.
    case sweepWithoutGrace = "sweep-without-grace"
    /// Nobody's word that a chunk is in use is heard, and a commit does not ask again for copies that were made long
    /// ago: either guard alone makes up for the lack of the other.
    case vouchIgnored = "vouch-ignored"
    /// Copies of chunks are not held against their names.
    case copiesUnverified = "copies-unverified"
    /// A commit that shall not overwrite does.
    case ifUnchangedIgnored = "if-unchanged-ignored"
    /// An exclusive lock is given to many.
    case lockShared = "lock-shared"
    /// No lock is given any more.
    case lockRefused = "lock-refused"
    /// Who gives a lock back has it until its session ends.
    case unlockIgnored = "unlock-ignored"
    /// A rename takes the name that it replaces away first.
    case renameInTwo = "rename-in-two"
    /// A shared lock is given beside an exclusive one.
    case sharedBesideExclusive = "shared-beside-exclusive"
    /// A volume goes back to a version before the one that was asked for.
    case rollbackToAnother = "rollback-to-another"
    /// A receipt tells nothing of conflicts.
    case conflictsForgotten = "conflicts-forgotten"
    /// A commit drops what was staged, and its receipt says that nothing had changed.
    case changesDropped = "changes-dropped"
    /// The collector takes for named only what the newest version names.
    case olderVersionsUnmarked = "older-versions-unmarked"
    /// The first machine sweeps all that is idle, named or not. The others have it still, and repair brings it back.
    case marksLost = "marks-lost"
    /// Replanning gives every region replicas of a restricted volume.
    case plansIgnoreRegions = "plans-ignore-regions"
    /// Every push also goes to the next machine, whatever its region.
    case strayCopies = "stray-copies"
    /// A node deletes the chunks of volumes without a replica on it.
    case remoteReferencesIgnored = "remote-references-ignored"
    /// A node takes a failed listing for an empty one.
    case failedListingIgnored = "failed-listing-ignored"
    /// A drain ends without moving content.
    case drainWithoutContent = "drain-without-content"
    /// A node confirms its copy without reading it, so that another frees the last intact one.
    case copiesNotRead = "copies-not-read"
    /// A survey ignores the chunks that no node has.
    case lossesUnreported = "losses-unreported"
    /// A tag is moved to the version before the one that was asked for.
    case tagOnAnother = "tag-on-another"
    /// A recovery rebuilds a group from the survivor with the oldest log.
    case rebuildFromOldest = "rebuild-from-oldest"
    /// Readers without a leader get an older version when a lagging replica returns to their region.
    case readersWithoutFloor = "readers-without-floor"
    /// A new replica serves readers from the part of the log that it has.
    case newReplicaServed = "new-replica-served"
    /// A node that restarts without a leader serves the version before its last.
    case commitNotSaved = "commit-not-saved"
    /// A clone onto fewer nodes than its source counts their corrupt copies.
    case cloneUnverified = "clone-unverified"
    /// A change is executed although it reaches the leader after its timeout.
    case callsNeverExpire = "calls-never-expire"
    /// A session on a snapshot reads the live tree.
    case snapshotFollowsLiveTree = "snapshot-follows-live-tree"
    /// The collector does not mark the chunks of file systems in the trash.
    case trashUnmarked = "trash-unmarked"
    /// No relay is sought for a cut link.
    case noRelays = "no-relays"
    /// A volume's messages take any relay, whatever its region.
    case relaysIgnoreRegions = "relays-ignore-regions"
    /// No node notices that its disk is stalled.
    case stallsIgnored = "stalls-ignored"
    /// A deleted replica returns without its term and vote, and campaigns with a log that it has only partly replayed.
    case returningReplicaForgets = "returning-replica-forgets"
    /// A takeover counts as complete although the former writer's node has not committed.
    case handoverWithoutCommit = "handover-without-commit"
    /// The restore of a volume's file restores its whole directory.
    case restoreTakesDirectory = "restore-takes-directory"
    /// A restore from a snapshot leaves a file that has changed since.
    case restoreKeepsNewer = "restore-keeps-newer"
    /// A volume keeps no version for undo beyond its limit.
    case undoVersionsDropped = "undo-versions-dropped"
    /// A volume with an undo history keeps every version.
    case versionLimitIgnored = "version-limit-ignored"
    /// The layout of a small file ignores the session's staged changes.
    case locateIgnoresStaged = "locate-ignores-staged"
    /// A cutover copies its source while it is only draining, so open files can still commit.
    case cutoverWhileDraining = "cutover-while-draining"
    /// A clone's image counts as durable a minute before it is.
    case seedAcknowledgedEarly = "seed-acknowledged-early"

    /// Most alter the stand-in for disks, or were pinned with it.
    package var needsStandIn: Bool { self != .marksLost }

    /// As what a checker must see it (`MutantTests`, `make mutants`): seen as something else it was met by chance.
    package var kind: Violation.Kind {
        switch self {
        case .voteNotPersisted: .election
        case .ackBeforeSync, .chunkAckBeforeSync, .pushAckBeforeStore, .commitBeforeChunks, .lostWrite, .sweepWithoutGrace, .vouchIgnored,
            .rollbackToAnother, .changesDropped, .voteForShorterLog, .rebuildFromOldest, .cloneUnverified, .undoVersionsDropped:
            .durability
        case .proposalWithoutStamp, .reloadWithoutAsking, .ifUnchangedIgnored, .conflictsForgotten, .tagOnAnother, .readersWithoutFloor,
            .newReplicaServed, .commitNotSaved, .handoverWithoutCommit, .restoreTakesDirectory, .versionLimitIgnored,
            .locateIgnoresStaged:
            .volume
        case .copiesUnverified, .serveDecay, .olderVersionsUnmarked, .marksLost, .plansIgnoreRegions, .strayCopies,
            .remoteReferencesIgnored, .failedListingIgnored, .drainWithoutContent, .copiesNotRead, .lossesUnreported,
            .snapshotFollowsLiveTree, .trashUnmarked, .relaysIgnoreRegions:
            .content
        case .readWithoutConfirmation, .leaseWithoutBound, .leaseWithoutDrift, .lockShared, .sharedBesideExclusive, .unlockIgnored,
            .renameInTwo, .callsNeverExpire, .restoreKeepsNewer, .cutoverWhileDraining:
            .linearizability
        case .snapshotWithoutLastEntry, .commitAlone, .ackBeforeAppend, .returningReplicaForgets: .convergence
        case .snapshotCutsLog, .holesInLog, .seedAcknowledgedEarly: .format
        case .lockRefused: .liveness
        case .noRelays, .stallsIgnored: .expectation
        }
    }

    /// Those that lie in the core itself.
    var raft: RaftMutant? {
        switch self {
        case .commitAlone: .commitAlone
        case .readWithoutConfirmation: .readWithoutConfirmation
        case .leaseWithoutBound: .leaseWithoutBound
        case .leaseWithoutDrift: .leaseWithoutDrift
        case .voteNotPersisted: .promiseForgotten
        case .returningReplicaForgets: .returningReplicaForgets
        default: nil
        }
    }

    /// The request that a client sends in place of `operation`.
    func altered(_ operation: FileOperation, on kind: FilesystemKind) -> FileOperation {
        switch (self, operation) {
        case (.reloadWithoutAsking, .reload(.latest, let discard)): return .reload(.local, discard: discard)
        case (.lockShared, .lock(let handle, let range, true, let wait)):
            return .lock(handle: handle, range: range, exclusive: false, wait: wait)
        case (.sharedBesideExclusive, .lock(let handle, let range, false, _)), (.unlockIgnored, .unlock(let handle, let range)):
            return .testLock(handle: handle, range: range, exclusive: false)
        case (.ifUnchangedIgnored, .commit(let options)): return .commit(CommitOptions(ifUnchanged: false, message: options.message))
        case (.rollbackToAnother, .rollback(let version)) where version.rawValue > 1: return .rollback(to: VersionID(version.rawValue - 1))
        case (.tagOnAnother, .versions(.changeTag(let change, _))):
            return .versions(.changeTag(TagChange(change.name, to: change.version.map { VersionID(max($0.rawValue, 1) - 1) })))
        case (_, .versions(.restore(var restore))):
            if self == .restoreTakesDirectory, kind == .volume { restore.path = Array("d".utf8) }
            if self == .restoreKeepsNewer, kind == .nfs { restore.onlyMissing = true }
            return .versions(.restore(restore))
        default: return operation
        }
    }

    /// What a node says that has the fault.
    func altered(_ message: Message) -> Message {
        switch (self, message) {
        case (_, .relayed(var relayed)):
            if case .message(let inner) = relayed.content { relayed.content = .message(altered(inner)) }
            return .relayed(relayed)
        case (.proposalWithoutStamp, _): return message.withoutStamp
        case (.callsNeverExpire, .expiringCall(let id, let call, _, let isTimed)): return isTimed ? .tellingCall(id, call) : .call(id, call)
        case (.ackBeforeAppend, .raft(var batch)), (.voteForShorterLog, .raft(var batch)):
            for place in batch.items.indices { batch.items[place].message = altered(batch.items[place].message) }
            return .raft(batch)
        default: return message
        }
    }

    private func altered(_ message: RaftMessage) -> RaftMessage {
        switch (self, message) {
        case (.ackBeforeAppend, .ack(var ack)):
            ack.match = ack.received
            return .ack(ack)
        case (.voteForShorterLog, .vote(var request)):
            request.lastTerm = request.term - 1
            request.lastIndex = .max
            return .vote(request)
        default: return message
        }
    }

    var node: NodeMutant? {
        switch self {
        case .commitBeforeChunks: .commitBeforeChunks
        case .vouchIgnored: .copiesTakenForFresh
        case .plansIgnoreRegions: .plansIgnoreRegions
        case .remoteReferencesIgnored: .remoteReferencesIgnored
        case .failedListingIgnored: .failedListingIgnored
        case .drainWithoutContent: .drainWithoutContent
        case .lossesUnreported: .lossesUnreported
        case .readersWithoutFloor: .readersWithoutFloor
        case .newReplicaServed: .newReplicaServed
        case .commitNotSaved: .commitNotSaved
        case .cloneUnverified: .cloneUnverified
        case .changesDropped: .changesDropped
        case .snapshotFollowsLiveTree: .snapshotFollowsLiveTree
        case .trashUnmarked: .trashUnmarked
        case .handoverWithoutCommit: .handoverWithoutCommit
        case .noRelays: .noRelays
        case .locateIgnoresStaged: .locateIgnoresStaged
        case .relaysIgnoreRegions: .relaysIgnoreRegions

        case .olderVersionsUnmarked: .olderVersionsUnmarked
        default: nil
        }
    }
}
