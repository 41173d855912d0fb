import Catalog
import FileAPI
import Namespace
import Primitives

// A mount whose machine has vanished leaves its session on the node. The node makes that mount's next background commit for it, as a
// recovery. The mount may only be slow or cut off, so the log refuses the commit if the mount has moved to another node, and remembers it
// until the mount has acknowledged it (`WriterTerms.silent`).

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

extension ClientSession {
    /// Whether the node has to decide a commit of unknown outcome, or to make one, in place of the client.
    fileprivate var needsSilentCommit: Bool {
        guard options.silentCommitMessage != nil, !isDeleted, let resume, resume.isInUse, !resume.isReleased, let volume,
            !volume.isChangingVersion
        else { return false }
        if let pending = volume.pending { return resume.silence.isLong || pending.number == resume.silence.attempt }
        // The hold remembers only one such commit.
        let isUnacknowledged = resume.isBehindCommit && resume.published?.number == resume.silence.attempt
        return resume.silence.isLong && !resume.silence.isDone && volume.changes > 0 && !isUnacknowledged
    }
}

extension NodeState {
    /// Runs every second.
    mutating func watchSilentClients(into effects: inout [Effect]) {
        guard supports(.writerHolds) else { return }
        for id in sessions.keys(where: { $0.resume != nil && !$0.options.readOnly }) {
            let isDue = sessions.update(id) { session -> Bool in
                let lastUse = session.lastUse
                session.resume?.silence.tick(lastUse: lastUse)
                return session.needsSilentCommit && session.resume?.isCommittingSilently == false
            }
            guard isDue == true, !requests.isFull, let volume = sessions[id]?.volume else { continue }
            _ = sessions.update(id) { $0.resume?.isCommittingSilently = true }
            let isLarge = isLargeChange(from: volume.base, to: volume.staged.tree)
            begin(.background(.commitForSilentClient(id)), deadline: now + .seconds(isLarge ? 900 : 60), into: &effects)
        }
    }

    mutating func commitForSilentClient(_ id: SessionID, _ progress: inout RequestProgress, into effects: inout [Effect])
        throws(Interrupt)
    {
        guard let group = sessions[id]?.group else { return }
        // Changes wait during the commit, so a client that returns in a cut-off region must not find one.
        if !progress.session.holdsVersion { _ = try patientReadIndex(group, &progress, into: &effects) }
        guard let session = sessions[id], let resume = session.resume else { return }
        var options = CommitOptions(message: session.options.silentCommitMessage ?? "")
        (options.leavesOutOpenFiles, options.setsAside, options.isRecovered) = (true, true, true)
        var context = session.context
        if !progress.session.holdsVersion {
            guard session.needsSilentCommit else { return }
            try takeTurn(.commit(options), context, &progress)
            if session.volume?.pending == nil {
                let number = max(resume.sequence, resume.silence.attempt) + 1
                progress.session.mark = SequenceMark(number: number, floor: number, time: civil)
                _ = sessions.update(id) { ($0.resume!.silence.attempt, $0.resume!.silence.sequence) = (number, resume.sequence) }
            }
        }
        guard let mark = progress.session.mark else {
            // An earlier commit is fenced instead of repeated. The next tick commits what it has not published.
            if let pending = session.volume?.pending { _ = try settleAttempt(pending.number, context, &progress) }
            return
        }
        context.mark = mark
        progress.commit.beginInBackground()
        try awaitWrites(before: .commit(options), context, &progress)
        _ = try commitInNewestForm(options, context, .commit(options), &progress, into: &effects)
    }

    mutating func finishSilentCommit(_ id: SessionID, _ failure: FileFailure?, _ progress: RequestProgress, into effects: inout [Effect]) {
        let isFinal = failure.map { ![.timedOut, .unavailable, .overloaded].contains($0.code) } ?? true
        let isDone = progress.commit.isBackground && isFinal
        _ = sessions.update(id) { session in
            session.resume?.isCommittingSilently = false
            if isDone, session.resume?.silence.isLong == true { session.resume?.silence.isDone = true }
        }
        if progress.session.holdsVersion { finishBackgroundCommit(id, failure, into: &effects) }
    }

    /// Nil for a read-only session. `commit` is the one that the request carries.
    func holdWriter(of session: ClientSession, commit: (info: CommitInfo, number: UInt64)?) -> HoldRequest.Writer? {
        guard supports(.writerHolds), !session.options.readOnly, let resume = session.resume, let volume = session.volume,
            volume.pinned == nil
        else { return nil }
        let isAllPublished = volume.changes == 0 && volume.pending == nil && !resume.isBehindCommit
        var writer = HoldRequest.Writer(mayHaveJournal: !resume.silence.isLong || !isAllPublished, interrupted: resume.interrupted)
        guard let commit else { return writer }
        writer.interrupted = commit.info.flags.contains(.recovered) ? resume.interrupted ?? lastChange(of: session) : nil
        if settings.mutant == .successorIgnored { writer.interrupted = writer.interrupted.map { $0 + .seconds(86_400) } }
        if commit.number == resume.silence.attempt, resume.isCommittingSilently { writer.silentAfter = resume.silence.sequence }
        return writer
    }

    /// A checkpoint does not have that time, so the session's last version stands in for it.
    func lastChange(of session: ClientSession) -> WallTime {
        let version = session.volume?.version ?? VersionID(0)
        let committed = groups.with(session.group) { $0.machine.files?.namespace.history[version]?.time } ?? nil
        return session.resume?.lastChange ?? committed ?? WallTime(nanoseconds: 0)
    }
}
