import FileAPI
import FileServer
import Namespace
import Primitives

/// Stages the changes of one batch in a volume session. It works in place, so the tree's pages are copied once a batch at most.
struct BatchRun {
    var content: PackedContent
    /// The session's time and user.
    let context: CommandContext
    /// How many more files the session may open.
    let handlesLeft: Int

    private(set) var result = BatchResult(applied: 0)
    /// The files that stay open, in order.
    private(set) var opened: [(path: FilePath, inode: InodeID)] = []
    /// The chunks that applied changes reference.
    private(set) var chunks: [ChunkReference] = []

    init(content: PackedContent, context: CommandContext, handlesLeft: Int) {
        self.content = content
        self.context = context
        self.handlesLeft = handlesLeft
    }

    mutating func apply(_ changes: [ChangeBatch.Change], to volume: inout VolumeSession) {
        for change in changes {
            do throws(FileFailure) {
                var action = change.action
                if volume.numbers != nil {
                    guard action.paths.allSatisfy({ volume.use($0.base) }) else {
                        throw Self.refusal(.stale, "it belongs to an earlier version than the session's", hint: "look up its name again")
                    }
                    action = action.rebased { volume.numbers?.now($0) ?? $0 }
                }
                try apply(action, at: change.time ?? context.time, to: &volume)
            } catch {
                result.failure = error.about(change.action)
                return
            }
            result.applied += 1
        }
    }

    private mutating func apply(_ action: ChangeBatch.Action, at time: WallTime, to volume: inout VolumeSession) throws(FileFailure) {
        let context = CommandContext(time: time, credentials: context.credentials)
        switch action {
        case .operation(.mount(.keepingOrphan(let change))) where volume.numbers != nil && volume.journal == nil:
            try volume.stageKeepingOrphan(change, context: context)
        case .operation(.mount(.dropOrphan(let shown))): volume.dropOrphan(shown)
        case .operation(.mount): throw Self.refusal(.invalid, "this session cannot keep orphans", hint: "")
        case .operation(let operation):
            let command = try volume.staged.tree.change(for: operation)
            try volume.stage(command, context: context)
        case .make(let path, let object, let inode, let staysOpen):
            let opens = staysOpen && object.form == .file
            guard !opens || opened.count < handlesLeft else {
                throw Self.refusal(.overloaded, "too many open files", hint: "close some and try again")
            }
            try Self.make(path, object, as: inode, at: time, in: &volume)
            guard opens else { break }
            opened.append((path, inode))
            // At once, because a later change of this batch may rename it over another file.
            volume.openFiles.open(inode, before: volume.base)
        case .fill(let inode, let length):
            let file = try volume.staged.tree.walk(FilePath(base: inode, components: []), followLast: false)
            guard file.type != .file || file.size == 0 else { throw Self.refusal(.invalid, "it is not empty", hint: "open it and write") }
            let stored = content.next(length: Int(length))
            try volume.stage(.writing(inode, stored), context: context)
            noteChunks(of: stored)
        case .put(let path, let length, let mode, let modified, let refuseExisting):
            let stored = content.next(length: Int(length))
            var put = PutFile(path: path.bytes, content: FileContent(stored), mode: mode, createParents: true, exclusive: refuseExisting)
            put.modified = modified
            do throws(FileFailure) { try volume.stage(.putFile(put), context: context) } catch {
                throw error.code == .exists ? Self.refusal(.exists, "it exists", hint: "use `--force` to replace it") : error
            }
            noteChunks(of: stored)
        }
    }

    private static func make(_ path: FilePath, _ object: NewObject, as inode: InodeID, at time: WallTime, in volume: inout VolumeSession)
        throws(FileFailure)
    {
        // A journal holds commands, which have no field for the number.
        guard volume.journal == nil else {
            throw refusal(.notSupported, "a session with a journal cannot choose inode numbers", hint: "send make by itself")
        }
        guard !volume.isInUse(inode) else { throw refusal(.invalid, "inode number \(inode.rawValue) is in use", hint: "choose another") }
        let command = try volume.staged.tree.change(for: .make(path: path, object))
        let context = CommandContext(time: time, credentials: Credentials(user: object.owner, group: object.group))
        if case .failure(let error) = volume.staged.apply(command, creating: inode, context: context) { throw FileFailure(error) }
        // With a matching verifier the command succeeds on an existing object, which has another number.
        guard volume.staged.contains(inode) else { throw refusal(.exists, "the name is taken", hint: "") }
        volume.changes += 1
    }

    private mutating func noteChunks(of stored: StoredContent) {
        guard case .extents(let extents, _) = stored else { return }
        for extent in extents where extent.chunk != chunks.last { chunks.append(extent.chunk) }
    }

    /// `apply` fills in the operation and the object.
    private static func refusal(_ code: FileFailure.Code, _ cause: String, hint: String) -> FileFailure {
        FileFailure(code, operation: "", object: "", cause: cause, hint: hint)
    }
}

extension VolumeSession {
    /// Applies one change to the staged tree.
    @discardableResult
    mutating func stage(_ change: NamespaceOperation, context: CommandContext) throws(FileFailure) -> FilesResult {
        guard journal?.isSealed != true else {
            throw FileFailure(
                .readOnly, operation: "", object: "", cause: "the volume's replica is leaving this node", hint: "use another node")
        }
        if !openFiles.isEmpty, case .rename = change {
            // A rename that fails has replaced nothing.
            var trial = staged
            if trial.apply(change, context: context).error == nil { openFiles.willApply(change, to: staged.tree) }
        }
        let applied = staged.apply(change, context: context)
        // A recursive removal that stops at its limit has changed the tree, although its caller gets an error.
        if applied.error == nil {
            changes += 1
            journal?.append(NamespaceCommand(change, context: context), staged, count: changes)
        }
        let result = FilesResult(applied)
        if case .failed(let failure) = result { throw failure }
        return result
    }

    /// Notes that the client still uses a number that it was shown. Returns false if the number is retired.
    mutating func use(_ shown: InodeID) -> Bool {
        numbers?.touch(shown)
        return !isRetired(shown)
    }

    /// Whether a chosen number, in its provisional or its committed form, names something that the session knows.
    fileprivate func isInUse(_ inode: InodeID) -> Bool {
        staged.contains(inode) || staged.contains(inode.committed) || base.inode(inode) != nil || base.inode(inode.committed) != nil
            || retired.contains(inode) || (numbers?.now(inode) ?? inode) != inode
    }
}

extension FileFailure {
    fileprivate func about(_ action: ChangeBatch.Action) -> FileFailure {
        switch action {
        case .operation(let operation): about(operation)
        case .make(let path, let object, _, _): about(FileOperation.make(path: path, object))
        case .fill(let inode, _): FileFailure(code, operation: "fill", object: "\(inode)", cause: cause, hint: hint)
        case .put(let path, _, _, _, _): FileFailure(code, operation: "put", object: path.description, cause: cause, hint: hint)
        }
    }
}
