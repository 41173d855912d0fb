package import Catalog
package import FileAPI
package import FileServer
package import Namespace
package import Primitives

/// A command of a file system's log.
package struct FilesCommand: Hashable, Sendable {
    package enum Body: Hashable, Sendable {
        case namespace(NamespaceCommand)
        /// For a registered client of an NFS server: its own delegations for writing are not in the way.
        case clientChange(UInt64, NamespaceCommand)
        case lock(InodeID, LockRange, exclusive: Bool, LockOwner)
        case unlock(InodeID, LockRange, LockOwner)
        /// Hands a lock from one of the former owners to a successor session.
        case reclaimLock(InodeID, LockRange, exclusive: Bool, LockOwner, former: [LockOwner])
        /// The locks of a session of a client node; the registration of a client of an NFS server, with its locks.
        case endSession(NodeID, SessionID)
        /// As `endSession`, and refuses the session's later commands.
        case replaceSession(LoggedSession)
        /// Of clients of the NFS server of that node.
        case client(NodeID, NFSClientRequest)
        /// A part of a change that is too large for one entry (see `CommitUploads`).
        case stagePart(UploadID, part: UInt32, [UInt8])
        /// Puts an upload in force: the bytes of all its parts together are what `Uploaded` says.
        case publish(UploadID, parts: UInt32, Digest, Uploaded, CommandContext)
        /// The uploads of a session that gave up or ended.
        case dropUploads(NodeID, SessionID)
        /// Uploads are a tick older (see `CommitUploads`).
        case tick
        /// Of a resumable session (see `HoldTable`).
        case hold(HoldRequest, HoldAction)
        /// The group was rebuilt from a surviving replica. `skipsClaims` is false only in entries from below feature level 19.
        case rebuilt(isClone: Bool, skipsClaims: Bool)
        /// Installs a clone's tree, which the replica has stored before it appended this entry.
        case adoptImage(CloneImageName)
    }

    /// What an upload holds.
    package enum Uploaded: Hashable, Sendable {
        /// The changes of a session, to be committed.
        case changes(CommitInfo)
        /// The tree of a clone, in the pieces of a snapshot.
        case tree(CommitInfo)
    }
    package static let wireVersion: UInt32 = 3

    /// Nil for commands that may take effect twice without harm.
    package let stamp: ClientStamp?
    package let at: WallTime
    package let body: Body
    /// The command fails unless this lock is still held.
    package let fence: LockFence?
    /// The command fails if this session has been replaced.
    package let origin: LoggedSession?
    /// The log keeps a receipt for the command under this mark of its `origin`.
    package let mark: SequenceMark?
    /// The command fails unless these hold.
    package let conditions: [NameCondition]
    package init(
        stamp: ClientStamp?, at: WallTime, body: Body, fence: LockFence? = nil, origin: LoggedSession? = nil, mark: SequenceMark? = nil,
        conditions: [NameCondition] = []
    ) {
        self.conditions = conditions
        self.mark = origin == nil ? nil : mark
        self.fence = fence
        self.origin = origin
        self.stamp = stamp
        self.at = at
        self.body = body
    }
}

/// What a command did.
package enum FilesResult: Hashable, Sendable {
    case done
    case attributes(FileAttributes)
    case committed(VolumeCommit)
    case copied(UInt64)
    case restored(RestoreOutcome)
    case registered(NFSRegistration)
    case failed(FileFailure)
}

/// A file system as a state machine: its tree, its locks, and what makes proposals safe to repeat.
package struct FilesMachine: Sendable {
    package let filesystem: FilesystemID
    package internal(set) var namespace: NamespaceState
    package internal(set) var locks = LockTable()
    package internal(set) var nfsClients = NFSClientTable()
    package internal(set) var delegations = DelegationTable()
    package internal(set) var shares = ShareTable()
    var clients = ClientTable()
    package internal(set) var uploads = CommitUploads()
    var holds = HoldTable()
    var replaced = ReplacedSessions()
    var receipts = ChangeReceipts()
    /// What the last entry has done to directories. No part of the state: who proposed it is told.
    private(set) var lastChanges: [ChangeInfo] = []

    package init(_ record: FilesystemRecord, allowsUndoVersions: Bool? = nil) {
        filesystem = record.id
        // The salt places page boundaries; the id's random bits are unknown beforehand and the same on
        // every replica.
        var settings = NamespaceSettings(salt: SeededGenerator.mix(record.id.high ^ record.id.low))
        settings.versionsKept = min(record.options.keptVersions, 100_000)
        settings.allowsUndoVersions = allowsUndoVersions
        if record.options.quotaBytes > 0 { settings.maximumBytes = record.options.quotaBytes }
        let root = record.options.root ?? RootDirectory()
        namespace = NamespaceState(settings: settings, time: record.created, rootMode: root.mode, owner: root.owner, group: root.group)
    }

    init(
        filesystem: FilesystemID, namespace: NamespaceState, locks: LockTable, nfsClients: NFSClientTable,
        delegations: DelegationTable, shares: ShareTable, clients: ClientTable, uploads: CommitUploads
    ) {
        self.filesystem = filesystem
        self.namespace = namespace
        self.locks = locks
        self.nfsClients = nfsClients
        self.delegations = delegations
        self.shares = shares
        self.clients = clients
        self.uploads = uploads
    }

    /// Applies one entry; the bytes are the result for its proposer, the same on every replica.
    mutating func apply(_ payload: [UInt8], index: UInt64, images: [GroupMachine] = [], adopting: inout [ChunkReference])
        throws(UndecodableEntry) -> [UInt8]
    {
        lastChanges = []
        let command: FilesCommand
        switch try Self.decodeCommand(payload) {
        case .success(let decoded): command = decoded
        case .failure(let excess): return Self.oversized("apply", "log entry \(index)", excess).xdrBytes
        }
        if !holds.isEmpty, holds.lapse(at: command.at) { namespace.hold(holds.versions, pruningAt: command.at) }
        if case .adoptImage(let name) = command.body { return try adopt(name, among: images, adopting: &adopting).xdrBytes }
        guard let stamp = command.stamp else { return try performOnce(command, adopting: &adopting).xdrBytes }
        switch clients.admit(stamp, index: index, at: command.at) {
        case .fresh:
            let result = try performOnce(command, adopting: &adopting)
            // It comes again under the same stamp when the delegation that is in its way has ended.
            if case .failed(let failure) = result, failure.has(.recall) { return result.xdrBytes }
            let bytes = result.xdrBytes
            clients.record(stamp, result: bytes)
            return bytes
        case .duplicate(let bytes): return bytes
        case .stale: return FilesResult.done.xdrBytes
        case .expired, .tooFarAhead:
            return FilesResult.failed(
                FileFailure(
                    .stale, operation: "apply", object: "log entry \(index)",
                    cause: "the proposer's session of this log has ended",
                    hint: "look whether the change was made, then try again", reason: .proposerForgotten)
            ).xdrBytes
        }
    }

    mutating func perform(_ command: FilesCommand, adopting: inout [ChunkReference]) throws(UndecodableEntry) -> FilesResult {
        if let origin = command.origin, replaced.contains(origin) { return .failed(.replaced(origin.session)) }
        if let fence = command.fence, !fence.holds(in: locks) { return .failed(fence.failure) }
        if let broken = command.conditions.first(where: { !satisfies($0) }) { return .failed(broken.failure) }
        if let inode = delegated(inTheWayOf: command.body) { return .failed(.delegated(inode)) }
        switch command.body {
        case .namespace(let change), .clientChange(_, let change):
            let subjects = namespace.tree.directories(changedBy: change.operation)
            let result = namespace.apply(change)
            if result.error == nil { adopting = change.operation.chunks }
            lastChanges = result.reply.map { $0.directories + namespace.tree.completing(subjects) } ?? []
            return FilesResult(result)
        case .lock(let inode, let range, let exclusive, let owner): return grantLock(inode, range, exclusive: exclusive, owner)
        case .reclaimLock(let inode, let range, let exclusive, let owner, let former):
            guard !range.isEmpty,
                locks.takeOver(inode, range, exclusive: exclusive, from: { $0 == owner || former.contains($0) }, to: owner)
            else {
                return .failed(FileFailure(.wouldBlock, operation: "lock", object: "\(inode)", cause: FileFailure.ReleasedText.lockLost))
            }
            return .done
        case .unlock(let inode, let range, let owner):
            guard locks.release(inode, range, owner: owner) else { return .failed(Self.full("unlock", inode)) }
            return .done
        case .client(let node, let request): return perform(request, of: node, at: command.at)
        case .endSession(let node, let session):
            if nfsClients.entry(session.rawValue, of: node) != nil {
                nfsClients.end(session.rawValue)
                delegations.releaseAll(of: session.rawValue)
                shares.releaseAll(of: session.rawValue)
            }
            locks.releaseAll(node: node, session: session)
            return .done
        case .replaceSession(let former):
            replaced.insert(former)
            locks.releaseAll(node: former.node, session: former.session)
            return .done
        case .stagePart(let id, let part, let bytes):
            return uploads.stage(id, part: part, bytes).map { .failed($0) } ?? .done
        case .publish(let id, let parts, let digest, let what, let context):
            let bytes: [UInt8]
            do throws(FileFailure) { bytes = try uploads.take(id, parts: parts, digest: digest) } catch { return .failed(error) }
            return try publish(bytes, what, context, adopting: &adopting)
        case .dropUploads(let node, let session):
            uploads.drop(node: node, session: session)
            return .done
        case .hold(let request, let action): return try perform(action, request, at: command.at, adopting: &adopting)
        case .rebuilt(let isClone, let skipsClaims):
            // A version would make an unfinished clone look complete.
            let isUnfinished = isClone && namespace.version == VersionID(0)
            namespace.skipLostNumbers(sealing: filesystem.kind == .volume && !isUnfinished, time: command.at)
            if skipsClaims, filesystem.kind == .volume, !isUnfinished { namespace.skipLostClaims() }
            return .done
        case .adoptImage: preconditionFailure("`apply` installs seeds")
        case .tick:
            uploads.tick()
            return .done
        }
    }

    private func satisfies(_ condition: NameCondition) -> Bool {
        guard let entry = namespace.tree.entry(condition.directory, condition.name) else { return true }
        return (entry.type == .directory) == condition.isDirectory && (condition.inode ?? entry.inode) == entry.inode
            && (condition.owner == nil || namespace.tree.inode(entry.inode)?.owner == condition.owner)
    }

    mutating func grantLock(_ inode: InodeID, _ range: LockRange, exclusive: Bool, _ owner: LockOwner) -> FilesResult {
        guard namespace.contains(inode) else {
            return .failed(FileFailure(.stale, operation: "lock", object: "\(inode)", cause: "there is no such file any more"))
        }
        guard !range.isEmpty else {
            return .failed(FileFailure(.invalid, operation: "lock", object: "\(inode)", cause: "the range holds no byte"))
        }
        if let holder = locks.conflict(inode, range, exclusive: exclusive, owner: owner) {
            return .failed(
                FileFailure(
                    .wouldBlock, operation: "lock", object: "\(inode)", cause: "a session of node \(holder.owner.node) holds it",
                    hint: "wait for it, or try again"))
        }
        guard locks.grant(inode, range, exclusive: exclusive, owner: owner) else { return .failed(Self.full("lock", inode)) }
        return .done
    }

    static func full(_ operation: String, _ inode: InodeID) -> FileFailure {
        FileFailure(
            .overloaded, operation: operation, object: "\(inode)",
            cause: "\(LockTable.capacity) locks are held, and a part of one that is given back makes two", hint: "unlock whole ranges")
    }

    private mutating func publish(
        _ bytes: [UInt8], _ what: FilesCommand.Uploaded, _ context: CommandContext, adopting: inout [ChunkReference]
    ) throws(UndecodableEntry) -> FilesResult {
        switch what {
        case .changes(let info):
            let changes: VolumeChanges
            switch try Self.decodeChanges(bytes) {
            case .success(let decoded): changes = decoded
            case .failure(let excess): return Self.oversized("commit", "changes", excess)
            }
            let result = namespace.apply(.commitChanges(changes, info), context: context)
            if result.error == nil { adopting = changes.chunks }
            return FilesResult(result)
        case .tree(let info): return try adopt(uploaded: bytes, info, adopting: &adopting)
        }
    }

    /// See `GroupMachine.inspect`.
    func inspect(_ payload: [UInt8]) throws(UndecodableEntry) -> GroupMachine.ProposalKind {
        guard case .success(let command) = try Self.decodeCommand(payload) else { return .other }
        if case .stagePart = command.body { return .uploadPart }
        if command.stamp == nil, case .namespace(let change) = command.body, case .pruneVersions(.withoutUndo) = change.operation {
            return .undoDrop
        }
        guard case .publish(let id, let parts, _, let what, _) = command.body.unwrapped else { return .other }
        guard let bytes = uploads.assembled(id, parts: parts) else { return .incompleteUpload }
        switch what {
        case .changes: _ = try Self.decodeChanges(bytes)
        case .tree: _ = try Self.decodeTree(bytes)
        }
        return .other
    }

    private static func decodeCommand(_ bytes: [UInt8]) throws(UndecodableEntry) -> Result<FilesCommand, XDRError> {
        try UndecodableEntry.decode(FilesCommand.self, from: bytes, layer: "file system command")
    }

    private static func decodeChanges(_ bytes: [UInt8]) throws(UndecodableEntry) -> Result<VolumeChanges, XDRError> {
        try UndecodableEntry.decode(VolumeChanges.self, from: bytes, layer: "uploaded change set")
    }

    private static func oversized(_ operation: String, _ object: String, _ excess: XDRError) -> FilesResult {
        .failed(FileFailure(.notSupported, operation: operation, object: object, cause: "a value or list is \(excess)", hint: "shorten it"))
    }
}

extension FilesResult {
    package init(_ result: NamespaceResult) {
        switch result {
        case .failure(let error): self = .failed(FileFailure(error))
        case .success(let reply):
            switch reply {
            case .object(let object): self = .attributes(FileAttributes(object.id, object.inode))
            case .committed(let commit): self = .committed(commit)
            case .copied(_, let length): self = .copied(length)
            case .restored(let outcome): self = .restored(outcome)
            case .tree(_, let objects, more: true):
                self = .failed(
                    FileFailure(
                        .tooLarge, operation: "remove", object: "tree", cause: "\(objects) objects were removed, and more are left",
                        hint: "repeat it until all are gone"))
            // Several patches of one file.
            case .batch(let replies):
                if let last = replies.last?.object, replies.allSatisfy({ $0.object?.id == last.id }) {
                    self = .attributes(FileAttributes(last.id, last.inode))
                } else {
                    self = .done
                }
            case .done, .removed, .renamed, .tree: self = .done
            }
        }
    }
}

extension NamespaceOperation {
    /// The chunks that the operation puts into the tree.
    package var chunks: [ChunkReference] {
        switch self {
        case .putFile(let put): put.content.extents.map(\.chunk)
        case .writeExtents(_, let write): write.extents.map(\.chunk)
        case .commitChanges(let changes, _): changes.chunks
        case .copyRange(_, _, _, let standIn): standIn?.extents.map(\.chunk) ?? []
        case .batch(let operations): operations.flatMap(\.chunks)
        default: []
        }
    }
}

extension FilesResult: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        switch self {
        case .done: writer.write(UInt32(0))
        case .attributes(let attributes):
            writer.write(UInt32(1))
            writer.write(attributes)
        case .committed(let commit):
            writer.write(UInt32(2))
            writer.write(commit)
        case .failed(let failure):
            writer.write(UInt32(3))
            writer.write(failure)
        case .registered(let registration):
            writer.write(UInt32(4))
            writer.write(registration)
        case .copied(let length):
            writer.write(UInt32(5))
            writer.write(length)
        case .restored(let outcome):
            writer.write(UInt32(6))
            writer.write(outcome)
        }
    }
    package init(from reader: inout XDRReader) throws(XDRError) {
        switch try reader.uint32() {
        case 0: self = .done
        case 1: self = .attributes(try reader.value())
        case 2: self = .committed(try reader.value())
        case 3: self = .failed(try reader.value())
        case 4: self = .registered(try reader.value())
        case 5: self = .copied(try reader.uint64())
        case 6: self = .restored(try reader.value())
        case let other: throw .badValue(what: "file system's result", value: UInt64(other))
        }
    }
}
