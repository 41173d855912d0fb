import Catalog
import FileAPI
import Namespace
import Primitives

/// How long a session's client has sent nothing, and what the node has done about it.
struct ClientSilence {
    /// Well beyond the time that a mount takes to fail over.
    static let limitSeconds = 40

    /// Counted in ticks, so that a pause of the node itself does not count.
    private var seconds = 0
    private var lastUse = Instant.zero
    /// The sequence number of the node's last commit.
    var attempt: UInt64 = 0
    /// The highest sequence number of the client's that it includes.
    var sequence: UInt64 = 0
    /// That commit was published or refused, and the client has not been heard since.
    var isDone = false

    var isLong: Bool { seconds >= Self.limitSeconds }

    mutating func tick(lastUse: Instant) {
        if lastUse == self.lastUse { seconds += 1 } else { (seconds, self.lastUse, isDone) = (0, lastUse, false) }
    }
}

// A mount whose machine has vanished leaves its session on the node. The node makes that mount's next background commit for it, as a
// recovery. The mount may only be slow or cut off, so the log refuses the commit if the mount has moved to another node, and remembers it
// until the mount has acknowledged it (`WriterTerms.silent`).
extension SessionResumer {
    /// Runs every second.
    static func watchSilentClients(_ volumes: inout VolumeSessions, _ node: inout NodeServices) {
        for id in volumes.clients.keys(where: { $0.resume != nil && !$0.options.readOnly }) {
            guard let (lastUse, isDeleted) = node.sessions.with(id, { ($0.lastUse, $0.isDeleted) }) else { continue }
            let isDue = volumes.clients.update(id) { session -> Bool in
                session.resume?.silence.tick(lastUse: lastUse)
                return !isDeleted && session.needsSilentCommit && session.resume?.isCommittingSilently == false
            }
            guard isDue == true, !node.requests.isFull, let volume = volumes.clients[id]?.volume else { continue }
            _ = volumes.clients.update(id) { $0.resume?.isCommittingSilently = true }
            let isLarge = node.isLargeChange(from: volume.base, to: volume.staged.tree)
            volumes.start(.commitForSilentClient(id), within: .seconds(isLarge ? 900 : 60), &node)
        }
    }

    /// With `isHandover`, the commit is for a takeover, and the client need not be silent.
    static func commitForClient(
        _ id: SessionID, isHandover: Bool, _ volumes: inout VolumeSessions, _ node: inout NodeServices, _ mover: inout ContentMover,
        _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard let group = volumes.clients[id]?.group else { return }
        // Changes wait during the commit, so a client that returns in a cut-off region must not find one.
        if !progress.session.holdsVersion { _ = try node.readIndexWithRetry(group, &progress) }
        guard let session = volumes.clients[id], let resume = session.resume else { return }
        var options = CommitOptions(message: isHandover ? ExclusiveWriter.handoverMessage : session.options.silentCommitMessage ?? "")
        (options.leavesOutOpenFiles, options.setsAside, options.isRecovered) = (true, true, true)
        var context = session.context
        if !progress.session.holdsVersion {
            guard !node.isDeleted(id), isHandover || session.needsSilentCommit else { return }
            try volumes.takeTurn(.commit(options), context, &node, &progress)
            if session.volume.pending == nil {
                let number = max(resume.sequence, resume.silence.attempt) + 1
                progress.session.mark = SequenceMark(number: number, floor: number, time: node.wallTime)
                _ = volumes.clients.update(id) { ($0.resume!.silence.attempt, $0.resume!.silence.sequence) = (number, resume.sequence) }
            }
        }
        guard let mark = progress.session.mark else {
            // An earlier commit is fenced instead of repeated. The next tick commits what it has not published.
            if let pending = session.volume.pending { _ = try settleAttempt(pending.number, context, &volumes, &node, &progress) }
            return
        }
        context.mark = mark
        progress.commit.beginInBackground()
        try volumes.awaitWrites(before: .commit(options), context, &node, &progress)
        _ = try VolumeCommitter.commit(options, context, .commit(options), &volumes, &node, &mover, &progress)
    }

    static func finishSilentCommit(
        _ id: SessionID, _ failure: FileFailure?, _ progress: RequestProgress, _ volumes: inout VolumeSessions, _ node: inout NodeServices
    ) {
        let isFinal = failure.map { ![.timedOut, .unavailable, .overloaded].contains($0.code) } ?? true
        let isDone = progress.commit.isBackground && isFinal
        _ = volumes.clients.update(id) { session in
            session.resume?.isCommittingSilently = false
            if isDone, session.resume?.silence.isLong == true { session.resume?.silence.isDone = true }
        }
        if progress.session.holdsVersion { VolumeCommitter.finishBackgroundCommit(id, failure, &volumes, &node) }
    }

    /// Nil for a read-only session. `commit` is the one that the request carries.
    static func holdWriter(of session: VolumeClient, commit: (info: CommitInfo, number: UInt64)?, _ node: NodeServices) -> HoldRequest
        .Writer?
    {
        guard !session.options.readOnly, let resume = session.resume, session.volume.pinned == nil else {
            return nil
        }
        let volume = session.volume
        let isAllPublished = volume.changes == 0 && volume.pending == nil && !resume.isBehindCommit
        var writer = HoldRequest.Writer(mayHaveJournal: !resume.silence.isLong || !isAllPublished, interrupted: resume.interrupted)
        guard let commit else { return writer }
        writer.interrupted = commit.info.flags.contains(.recovered) ? resume.interrupted ?? lastChange(of: session, node) : nil
        if node.settings.mutant == .successorIgnored { writer.interrupted = writer.interrupted.map { $0 + .seconds(86_400) } }
        if commit.number == resume.silence.attempt, resume.isCommittingSilently { writer.silentAfter = resume.silence.sequence }
        return writer
    }

    /// A checkpoint does not have that time, so the session's last version stands in for it.
    static func lastChange(of session: VolumeClient, _ node: NodeServices) -> WallTime {
        let version = session.volume.version
        let committed = node.groups.with(session.group) { $0.machine.files?.namespace.history[version]?.time } ?? nil
        return session.resume?.lastChange ?? committed ?? WallTime(nanoseconds: 0)
    }
}

extension VolumeClient {
    /// Whether the node has to decide a commit of unknown outcome, or to make one, in place of the client.
    fileprivate var needsSilentCommit: Bool {
        guard options.silentCommitMessage != nil, let resume, resume.isInUse, !resume.isReleased,
            !volume.isChangingVersion
        else { return false }
        if let pending = volume.pending { return resume.silence.isLong || pending.number == resume.silence.attempt }
        // The hold remembers only one such commit.
        let isUnacknowledged = resume.isBehindCommit && resume.published?.number == resume.silence.attempt
        return resume.silence.isLong && !resume.silence.isDone && volume.changes > 0 && !isUnacknowledged
    }
}
