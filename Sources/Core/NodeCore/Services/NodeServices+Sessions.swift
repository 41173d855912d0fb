import Catalog
import FileAPI
import Namespace
import Primitives

// The part of a session's life cycle that is common to both kinds of file system.
extension NodeServices {
    var emptyAttributes: FileAttributes {
        FileAttributes(
            inode: InodeID(0), type: .file, mode: 0o644, links: 0, owner: 0, group: 0, size: 0, accessed: wallTime, modified: wallTime,
            changed: wallTime, changeID: 0)
    }

    /// Clients recognise a full disk by the word "disk" in the cause, so it must not occur here.
    func fileLimitFailure(_ operation: String, _ object: String) -> FileFailure {
        let node = settings.introduction?.name ?? "\(settings.id)"
        if memory.isTighter {
            return FileFailure(
                .noSpace, operation: operation, object: object,
                cause: "node '\(node)' has free memory for only \(memory.filesLeft) more files and directories",
                hint: "commit in smaller steps, delete files and prune old versions, or add memory")
        }
        return FileFailure(
            .noSpace, operation: operation, object: object,
            cause: "the limit of \(settings.fileLimit) files and directories on node '\(node)' would be exceeded",
            hint: "delete files (on a volume, commit that), or add memory and raise limits.files in the node's configuration")
    }

    /// Checks that a session may be opened, and chooses its id. The session exists once `addSession` is called.
    mutating func makeSession(_ filesystem: FilesystemID, _ options: SessionOptions) throws(FileFailure) -> (
        SessionContext, FilesystemRecord
    ) {
        guard sessions.count < settings.sessionLimit else {
            throw .sessionRefused(.overloaded, filesystem, "\(settings.sessionLimit) sessions are open", "close some and try again")
        }
        // A journal is replayed in the trash too: only a session can pin its chunks and commit its changes.
        let hasJournal = options.journal?.isEmpty == false
        guard let record = catalogRecord(filesystem), record.isActive || record.deletion != nil && hasJournal else {
            let isInTrash = catalogRecord(filesystem)?.deletion != nil
            throw .sessionRefused(
                .notFound, filesystem, "no such \(filesystem.kind.noun)",
                isInTrash ? filesystem.undeleteHint : "it may have been deleted; list what exists", reason: isInTrash ? .inTrash : nil)
        }
        guard serves(record) else { throw refusalOfRegion(record.group, FileFailure.Step.openSession.rawValue) }
        // Serial numbers in ids with an owner wrap around, and a long-lived session may still have this one.
        while sessions[identifiers.nextSession(owner: options.owner)] != nil { identifiers.advanceSession() }
        var options = options
        // The journal moves into the volume session.
        if options.journal != nil { options.journal = [] }
        let id = identifiers.nextSession(owner: options.owner)
        return (SessionContext(id: id, filesystem: filesystem, group: record.group, options: options, openedAt: now), record)
    }

    mutating func addSession(_ new: SessionContext) {
        identifiers.advanceSession()
        let isInTrash = catalogRecord(new.filesystem)?.deletion != nil
        sessions.add(new, isSuspended: isInTrash, now: now)
    }

    func isDeleted(_ session: SessionID) -> Bool { sessions.with(session) { $0.isDeleted } ?? true }

    /// Begins each run of an operation. The first run checks that the session permits it.
    mutating func enter(_ operation: FileOperation, session id: SessionID, _ progress: inout RequestProgress) throws(Interrupt) -> (
        session: SessionContext, isFirstRun: Bool
    ) {
        guard let session = sessions[id] else {
            throw .failure(
                FileFailure(
                    .badHandle, operation: operation.name, object: "session \(id.rawValue)", cause: "it has ended", hint: "open a new one",
                    reason: .sessionEnded))
        }
        func deleted() -> Interrupt {
            let hint = session.isDeleted ? "open a new session if it was recreated with the same name" : session.filesystem.undeleteHint
            let cause = "the \(session.filesystem.kind.noun) has been deleted"
            return .failure(FileFailure(.stale, operation, cause, hint: hint, reason: session.isDeleted ? nil : .inTrash))
        }
        guard !session.isDeleted else { throw deleted() }
        // Requests that wait for others end at once. Any other request in flight finishes, because the session may be used again.
        if session.isSuspended, operation.waitsForOthers { throw deleted() }
        var context = session.context
        context.mark = progress.session.mark
        guard progress.session.admitOnce() else { return (context, false) }
        sessions.beginOperation(in: id, now: now)
        if session.isSuspended, !session.allowsInTrash(operation) { throw deleted() }
        let (isReadOnly, isNFS) = (session.options.readOnly || session.options.version != nil, session.filesystem.kind == .nfs)
        if isReadOnly, operation.isChange { throw .refusal(.readOnly, operation, "the session is read-only") }
        if isReadOnly, isNFS, operation.locksExclusively {
            throw .refusal(
                .readOnly, operation, "a read-only session cannot take an exclusive lock",
                hint: "take a shared lock, or use a writable session")
        }
        if let failure = operation.tooLongName { throw .failure(failure) }
        if isNFS, operation.isForVolumes {
            throw .failure(
                FileFailure(
                    .notSupported, operation: operation.name, object: session.filesystem.description,
                    cause: "a network file system has no commits or versions; every change is visible at once"))
        }
        return (context, true)
    }

    /// The credentials and the time of a change.
    func commandContext(_ session: SessionContext, as owner: Credentials? = nil) -> CommandContext {
        let time = session.mark?.time ?? wallTime
        if let asker = session.asker { return CommandContext(time: time, credentials: asker, enforcePermissions: true) }
        return CommandContext(time: time, credentials: owner ?? Credentials(user: session.options.userID, group: session.options.groupID))
    }
}
