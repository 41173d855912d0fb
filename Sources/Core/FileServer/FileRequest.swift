package import FileAPI
package import Primitives

/// What a server of a network file system is asked: one operation of a compound, by inode, in the
/// manner of NFSv4 (RFC 8881 §18). The client side of a node (`NFSClient`) turns `FileOperation`s
/// into compounds of these; the leader of the file system's group executes them in order and stops
/// at the first failure (RFC 8881 §2.3).
package enum FileRequest: Hashable, Sendable {
    case lookup(directory: InodeID, name: [UInt8])
    case getAttributes(InodeID)
    case readDirectory(InodeID, cookie: UInt64, limit: UInt32)
    /// OPEN of an existing file: attributes fresh from the leader (close-to-open).
    case open(InodeID, write: Bool)
    /// LOOKUP and OPEN of an existing file by name, in one compound as Linux's client sends them.
    case openName(directory: InodeID, name: [UInt8], write: Bool)
    /// OPEN with CREATE (UNCHECKED4 or GUARDED4).
    case create(directory: InodeID, name: [UInt8], mode: UInt32, exclusive: Bool, truncate: Bool)
    /// The bytes come beside the reply.
    case read(InodeID, offset: UInt64, length: UInt32)
    /// UNSTABLE4 write into the server's stage of this open; the bytes come beside the compound.
    /// `overwrites`: it begins within what the file had when the client was asked for it.
    case write(StageKey, offset: UInt64, length: UInt32, overwrites: Bool)
    /// COMMIT: what the stage holds becomes durable and visible, in one step. `base` is the size that
    /// offsets of `UInt64.max` (append) count from.
    case commit(InodeID, stage: StageKey, writes: UInt64)
    /// Publishes the stage as the whole content of `name`, which is created or replaced atomically.
    case replace(directory: InodeID, path: FilePath, mode: UInt32, refuseExisting: Bool, stage: StageKey, writes: UInt64)
    case dropStage(StageKey)
    case close(InodeID)
    case makeDirectory(directory: InodeID, name: [UInt8], mode: UInt32)
    case makePath(FilePath, mode: UInt32)
    case remove(directory: InodeID, name: [UInt8], recursive: Bool)
    case rename(fromDirectory: InodeID, fromName: [UInt8], toDirectory: InodeID, toName: [UInt8], noReplace: Bool)
    case link(InodeID, directory: InodeID, name: [UInt8])
    case symlink(target: [UInt8], directory: InodeID, name: [UInt8])
    case readLink(InodeID)
    case setAttributes(InodeID, AttributeChanges)
    case makeNode(directory: InodeID, name: [UInt8], mode: UInt32, type: FileType, device: UInt64)
    case exchange(directory: InodeID, name: [UInt8], otherDirectory: InodeID, otherName: [UInt8])
    case make(directory: InodeID, name: [UInt8], NewObject)
    /// SEEK (RFC 7862 §15.11).
    case seek(InodeID, offset: UInt64, hole: Bool)
    /// Of what chunks a file is made, for clients that keep chunks.
    case extents(InodeID, offset: UInt64, limit: UInt32)
    case zeroRange(InodeID, offset: UInt64, length: UInt64, extend: Bool)
    /// ALLOCATE (RFC 7862 §15.1), which sets nothing aside here. Answered with attributes.
    case allocate(InodeID, offset: UInt64, length: UInt64, extend: Bool)
    /// COPY and CLONE (RFC 7862 §15.2, §15.13).
    case copyRange(source: InodeID, target: InodeID, RangeCopy)
    case copy(from: FilePath, to: FilePath, recursive: Bool)
    case getXattr(InodeID, name: [UInt8])
    case setXattr(InodeID, name: [UInt8], value: [UInt8], rule: XattrRule = .either)
    case removeXattr(InodeID, name: [UInt8])
    case listXattrs(InodeID)
    case statistics
    case lock(InodeID, range: LockRange, exclusive: Bool, owner: UInt64)
    case unlock(InodeID, range: LockRange, owner: UInt64)
    /// LOCKT (RFC 8881 §18.11): what stands in the way of such a lock.
    case testLock(InodeID, range: LockRange, exclusive: Bool, owner: UInt64)
    case client(NFSClientRequest)
    /// First in a compound: its changes are made by the rights of its user, who is a member of these groups too.
    case enforce(groups: [UInt32])
    /// Before everything else in a compound: it is done for a registered client of the NFS server there, whose own delegations for
    /// writing are not in its way.
    case asClient(UInt64)
    /// Last in a compound, and without a result: the compound fails unless this owner holds a lock on the file.
    case ifLocked(InodeID, owner: UInt64)
    /// Last in a compound, or before `ifLocked`, and without a result: the log keeps a receipt for the compound's change. Requires feature
    /// level 12.
    case marked(SequenceMark)
    /// Directly after a change, and without a result: the change fails unless the conditions hold.
    case ifNamed([NameCondition])
    /// Answered with the result of that session's marked change.
    case receipt(NodeID, SessionID, SequenceMark)
    /// Ends the locks and stages of a session.
    case endSession
    /// Takes over a lock that one of `former` holds.
    case reclaimLock(InodeID, range: LockRange, exclusive: Bool, owner: UInt64, former: [LockOwner])
    /// Changes in order, up to the first that fails; their content comes beside the compound. Answered with a `BatchResult` as bytes.
    case batch(BatchPortion)
    /// Answered with an optional `FileSlice` for each path, as bytes. The files' content comes beside the reply.
    case readFiles([FilePath])
    /// Answered with a `SnapshotListing`, as bytes.
    case snapshots
    case changeSnapshots(SnapshotChange)
    /// Last in a compound, and without a result: the compound reads this snapshot instead of the live tree.
    case inSnapshot(VersionID)
    /// Answered with a `RestoreOutcome` as bytes.
    case restorePath(PathRestore)
    /// Answered with a `WriteState` as bytes.
    case writeState
    case setWriteState(WriteState)
}

/// A server's stage of one open file of one client session: writes that are not yet committed.
package struct StageKey: Hashable, Comparable, Sendable {
    package let session: SessionID
    package let handle: HandleID
    package init(session: SessionID, handle: HandleID) {
        self.session = session
        self.handle = handle
    }
    package static func < (a: StageKey, b: StageKey) -> Bool {
        a.session != b.session ? a.session < b.session : a.handle < b.handle
    }
}

/// Operations executed in order at the leader, for one session of one client node. Answered once.
package struct Compound: Hashable, Sendable {
    package var filesystem: FilesystemID
    package var session: SessionID
    package var userID: UInt32
    package var groupID: UInt32
    package var requests: [FileRequest]
    /// RFC 8881 §2.10.6.1 leaves the bound to the server; ours.
    package static let maximumRequests = 64

    package init(filesystem: FilesystemID, session: SessionID, userID: UInt32, groupID: UInt32, requests: [FileRequest]) {
        self.filesystem = filesystem
        self.session = session
        self.userID = userID
        self.groupID = groupID
        self.requests = requests
    }
}
